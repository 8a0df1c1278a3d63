// include/millrace/broker/schema_uses.h: which schema ids are registered under which subjects.
//
// One shard's cache for the topics with confluent.key.schema.validation or
// confluent.value.schema.validation. It asks the registry service of the control shard.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/time.h"
#include "millrace/wire/service_call.h"

namespace millrace::broker {

/// No client can make this call, because the protocol allows no colon in a name. Its body is
/// SchemaUse::text(). The response is NONE, INVALID_RECORD for "no", or why the registry is silent.
inline constexpr std::string_view kSchemaUseCall = "registry:use";

struct SchemaUse {
    std::string subject;
    int32_t id = 0;  // or
    std::string guid;

    std::string text() const;
    static SchemaUse of_text(std::string_view text);
    friend auto operator<=>(const SchemaUse&, const SchemaUse&) = default;
};

class SchemaUses {
  public:
    static constexpr size_t kEntriesMax = 10'000;
    /// A registered id is asked about again after this time, and passes meanwhile.
    static constexpr Duration kRegisteredTime = seconds(60);
    static constexpr Duration kRefusedTime = milliseconds(500);

    using Verdict = wire::ServiceResponse;
    /// Calls on_verdict() later. One question is open at a time.
    using Ask = std::function<void(const SchemaUse&)>;

    explicit SchemaUses(Ask ask) : ask_(std::move(ask)) {}

    /// Null if the registry is being asked. on_verdict() then returns `wake`.
    const Verdict* find(Instant now, const SchemaUse& use, const std::function<void()>& wake);
    /// Of the open question. The caller calls what is returned.
    std::vector<std::function<void()>> on_verdict(Instant now, const Verdict& verdict);

  private:
    struct Entry {
        Verdict verdict{ErrorCode::RequestTimedOut, {}};
        Instant until;
        bool is_asked = false;
        std::vector<std::function<void()>> waiting;  // one for each partition
    };

    Ask ask_;
    std::map<SchemaUse, Entry> entries_;
    std::deque<SchemaUse> asked_;  // the first one is with the registry
};

}  // namespace millrace::broker
