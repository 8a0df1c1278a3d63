// src/services/mirror/mirror_actions.h: the call mirror.change: pause, resume, stop, resync and
// delete.
#pragma once

#include "services/mirror/mirror_runner.h"

namespace millrace::services {

/// Responds when the controller has committed the change.
void serve_mirror_change(const MirrorContext& context, const std::shared_ptr<MirrorRunner>& runner,
                         const MirrorJson& body, Respond respond);

}  // namespace millrace::services
