// src/objects/responses.h: what the HTTP response of S3 or Azure means for an object request.
#pragma once

#include "millrace/objects/object_call.h"

namespace millrace::objects {

/// What the attempt was.
struct Asked {
    const StoreUrl& url;
    const env::ObjectRequest& request;
    bool size_only = false;
    StoreAuth signed_by = StoreAuth::Key;  // Azure: Key, Sas, or Workload for any token
    WallMs at;
};

struct Verdict {
    enum class Next : uint8_t { Finish, Repeat, Renew, AskSize };
    Next next = Next::Finish;
    env::ObjectResponse response;  // if nothing better follows
    bool may_be_applied = false;   // although it failed
    Duration asked_pause{};        // Retry-After
};

/// Of the server's texts, a problem quotes only the error code. Messages may repeat secrets.
Verdict verdict_of(const Asked& asked, HttpResponse response);

}  // namespace millrace::objects
