// tests/fuzz/table_messages_fuzz.cc: any bytes as a stream of frames and as each message of tables.
// What is accepted must survive being written and read again, and its sums must not overflow.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "millrace/base/assert.h"
#include "millrace/worker_link/frames.h"
#include "millrace/worker_link/table_messages.h"

namespace {

namespace worker_link = millrace::worker_link;

template <class Decode>
void read_twice(std::string_view message, Decode decode) {
    const auto value = decode(message);
    if (!value.ok()) return;
    const auto again = decode(worker_link::encode(*value));
    MILLRACE_ASSERT(again.ok() && *again == *value, "the same message");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    read_twice(bytes, worker_link::decode_worker_setup);
    read_twice(bytes, worker_link::decode_assignments);
    read_twice(bytes, worker_link::decode_table_status);
    read_twice(bytes, worker_link::decode_worker_log);
    read_twice(bytes, worker_link::decode_status_report);
    if (const auto table = worker_link::decode_table_status(bytes); table.ok()) {
        worker_link::TableStatus sum = *table;
        for (int node = 0; node < 5; ++node)
            merge_status(sum, *table);
        MILLRACE_ASSERT(lag_records(sum) >= 0 && lag_ms(sum, 0) >= 0, "no negative lag");
    }
    worker_link::FrameSplitter frames;
    frames.feed(bytes);
    for (auto next = frames.next(); next.ok() && next->has_value(); next = frames.next()) {
        MILLRACE_ASSERT((*next)->size() < size, "from the input");
    }
    return 0;
}
