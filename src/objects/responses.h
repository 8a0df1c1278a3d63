// src/objects/responses.h: what the HTTP response of a cloud store means for an object request.
#pragma once

#include "millrace/objects/object_call.h"

namespace millrace::objects {

/// What the attempt was.
struct Asked {
    const StoreUrl& url;
    const env::ObjectRequest& request;
    const RequestForm& form;
    StoreAuth signed_by = StoreAuth::Key;  // Azure: Key, Sas, or Workload for any token
    WallMs at;
    const std::vector<std::string>& secrets;
};

struct Verdict {
    enum class Next : uint8_t { Finish, Repeat, Renew, AskSize, ListFromFirstKey };
    Next next = Next::Finish;
    env::ObjectResponse response;  // if nothing better follows
    bool may_be_applied = false;   // although it failed
    Duration asked_pause{};        // Retry-After
};

inline constexpr const char* kThrottledFix = "Send fewer requests, or raise the store's limits.";

Verdict verdict_of(const Asked& asked, HttpResponse response);

/// The problem is "cannot VERB LOCATION: WHY".
Verdict failed(const Asked& asked, Verdict::Next next, env::ObjectOutcome outcome,
               std::string_view why, std::string fix = {});
/// The response contradicts the request, which is sent again.
Verdict damaged(const Asked& asked, std::string_view why);
/// Of a response that reports an error. The problem has the store's message and request id.
Verdict error_verdict(const Asked& asked, const HttpResponse& http);

}  // namespace millrace::objects
