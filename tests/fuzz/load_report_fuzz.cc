// tests/fuzz/load_report_fuzz.cc: any bytes as a load query and as a broker's load report.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "millrace/base/assert.h"
#include "services/plans/balancer_report.h"

using namespace millrace::services;  // NOLINT(google-build-using-namespace)

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view body(reinterpret_cast<const char*>(data), size);
    if (const auto query = decode_load_query(body)) {
        MILLRACE_ASSERT(decode_load_query(encode_load_query(*query)) == query,
                        "a query survives encoding");
    }
    const auto report = decode_load_report(body);
    if (!report) return 0;
    for (const auto& [topic, replicas] : report->topics) {
        for (const auto& [partition, replica] : replicas) {
            MILLRACE_ASSERT(replica.dir < static_cast<int>(report->dirs.size()),
                            "a replica is in a directory of its report");
        }
    }
    const std::string encoded = encode_load_report(*report);
    const auto again = decode_load_report(encoded);
    MILLRACE_ASSERT(again && encode_load_report(*again) == encoded, "a report survives encoding");
    return 0;
}
