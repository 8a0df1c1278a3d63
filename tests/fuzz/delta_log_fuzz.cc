// tests/fuzz/delta_log_fuzz.cc: any bytes as an entry of a Delta log and as _last_checkpoint.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "millrace/base/assert.h"
#include "millrace/table/actions.h"

using namespace millrace::table;  // NOLINT(google-build-using-namespace)

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    MILLRACE_ASSERT(parse_last_checkpoint(text).value_or(0) >= 0, "a version is not negative");
    auto actions = parse_actions(text);
    if (!actions) return 0;
    // These are only read.
    if (actions->info) actions->info->by_other_engine = actions->info->by_delta_rs = false;
    for (AddFile& file : actions->adds)
        file.has_deletion_vector = false;
    const auto again = parse_actions(action_lines(*actions));
    MILLRACE_ASSERT(again && *again == *actions, "actions survive their text");

    Snapshot snapshot;
    snapshot.apply(*actions);
    snapshot.apply(*actions);
    const auto rows = parse_actions(action_lines(snapshot.checkpoint({INT64_MIN})));
    MILLRACE_ASSERT(rows.ok(), "a checkpoint can be read");
    Snapshot loaded;
    loaded.apply(*rows);
    MILLRACE_ASSERT(loaded.rows == snapshot.rows && loaded.txns == snapshot.txns &&
                        loaded.files.size() == snapshot.files.size() &&
                        loaded.removed.size() == snapshot.removed.size(),
                    "a checkpoint holds the table");
    return 0;
}
