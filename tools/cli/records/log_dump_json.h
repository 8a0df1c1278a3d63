// tools/cli/records/log_dump_json.h: the contents of a log file as JSON, for `log dump -o json`.
#pragma once

#include <string>

#include "cli/records/record_json.h"
#include "cli/text/json_stream.h"

namespace millrace::cli {

/// {"file", "kind", "entries"}; batches carry their records when `deep`, keys and values when
/// `data` too, as `decoder` reads them. False for a file that is none of a log's.
bool dump_json(const std::string& path, bool deep, bool data, RecordDecoder decoder,
               JsonStream& out);

}  // namespace millrace::cli
