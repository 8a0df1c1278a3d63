// tests/fuzz/plan_grant_fuzz.cc: any bytes as a grant, and as the body of each plans.* call. What
// is accepted must survive being written and read again.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "millrace/base/assert.h"
#include "millrace/plans/plan_grant.h"

namespace {

template <class Read, class Write>
void check_round_trip(std::string_view text, Read read, Write write) {
    if (const auto body = read(text)) MILLRACE_ASSERT(read(write(*body)) == body, "the same body");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    namespace plans = millrace::plans;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    check_round_trip(text, plans::read_grant, plans::grant_json);
    const auto read_any_grants = [](std::string_view value) {
        const plans::PlanGrants grants = plans::read_grants(value);
        return grants.empty() ? std::nullopt : std::optional(grants);
    };
    check_round_trip(text, read_any_grants, plans::grants_json);
    check_round_trip(text, plans::read_submission, plans::submission_json);
    check_round_trip(text, plans::read_prepared, plans::prepared_json);
    check_round_trip(text, plans::read_report_query, plans::report_query_json);
    check_round_trip(text, plans::read_report, plans::report_json);
    return 0;
}
