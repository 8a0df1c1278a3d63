// include/millrace/mirroring/failback.h: what a topic keeps when its mirror is reversed.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "millrace/mirroring/refresh.h"

namespace millrace::mirroring {

/// The settings of the reversed mirror that decide what is copied, unless `given` has them.
metadata::ConfigMap inherited_settings(metadata::ConfigMap given,
                                       const metadata::ConfigMap& reversed);

/// This cluster may have the only copy of older records. So a config stays if the source's value
/// would delete more, and the log start stays if the source has deleted more or may do so.
/// `own_value` gives this topic's effective config.
metadata::MirrorNotes kept_by_failback(
    const SourceTopic& source, const std::function<std::string(std::string_view)>& own_value,
    const Settings& settings, bool does_source_start_later);

}  // namespace millrace::mirroring
