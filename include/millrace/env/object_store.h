// include/millrace/env/object_store.h: named objects in S3, Azure Storage or a directory.
//
// Production: transport/object_client.h. Tests and simulator: tests/support/fake_object_store.h.
// Pure machines emit an ObjectRequest and take the ObjectResponse; a driver calls the store.
// A key is relative to the store's URL, such as "orders/_delta_log/_last_checkpoint". Its parts
// are separated by '/', and none is empty, "." or "..". Reads and listings see every finished
// write. An object appears whole or not at all.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::env {

/// The most that a Get returns in memory. Larger objects need a range or a sink.
inline constexpr uint64_t kObjectInMemoryBytesMax = uint64_t{256} << 20;
inline constexpr uint32_t kObjectPageEntriesMax = 1000;

/// Where a download goes. A repeated attempt writes the same offsets again.
class ObjectSink {
  public:
    virtual ~ObjectSink() = default;
    virtual Status write_at(uint64_t offset, ByteView bytes) = 0;
};

enum class ObjectVerb : uint8_t { Get, Head, Put, Remove, List };

struct ObjectRequest {
    ObjectVerb verb = ObjectVerb::Get;
    /// List: the text with which the keys begin. It may be empty or end within a name.
    std::string key;

    /// Get: the range, which is cut at the object's end. Beyond the end it gives no bytes.
    uint64_t offset = 0;
    std::optional<uint64_t> length;  // at least 1; none: to the end
    /// Get: if set, it receives the bytes, from its offset 0, and `bytes` of the response is empty.
    std::shared_ptr<ObjectSink> sink;

    /// Put: the content is `file` if file.file is set, else `bytes`.
    std::string bytes;
    FileSlice file;
    bool if_absent = false;
    std::string if_match;  // the `tag` of an earlier response; empty: no condition

    /// List: only keys above this one. Azure filters in the client, so it saves no requests there.
    std::string start_after;
    /// List: `next_page` of the last response. All other fields must be the same as before.
    std::string page;
    /// List: leave out keys that have a '/' after the prefix.
    bool shallow = false;
    uint32_t page_entries = kObjectPageEntriesMax;

    bool conditional() const { return if_absent || !if_match.empty(); }

    static ObjectRequest of(ObjectVerb verb, std::string key) {
        ObjectRequest request;
        request.verb = verb;
        request.key = std::move(key);
        return request;
    }
    static ObjectRequest get(std::string key) { return of(ObjectVerb::Get, std::move(key)); }
    static ObjectRequest head(std::string key) { return of(ObjectVerb::Head, std::move(key)); }
    static ObjectRequest remove(std::string key) { return of(ObjectVerb::Remove, std::move(key)); }
    static ObjectRequest put(std::string key, std::string bytes) {
        ObjectRequest request = of(ObjectVerb::Put, std::move(key));
        request.bytes = std::move(bytes);
        return request;
    }
    static ObjectRequest put_if_absent(std::string key, std::string bytes) {
        ObjectRequest request = put(std::move(key), std::move(bytes));
        request.if_absent = true;
        return request;
    }
    static ObjectRequest put_file(std::string key, FileSlice file) {
        ObjectRequest request = of(ObjectVerb::Put, std::move(key));
        request.file = std::move(file);
        return request;
    }
    static ObjectRequest list(std::string prefix, std::string start_after = {}) {
        ObjectRequest request = of(ObjectVerb::List, std::move(prefix));
        request.start_after = std::move(start_after);
        return request;
    }
};

/// After every outcome but Done and Unclear, the request has changed nothing and never will.
enum class ObjectOutcome : uint8_t {
    Done,         // also Remove of an absent key, and List without matches
    NotFound,     // Get, Head: the store exists and the object does not
    Conflict,     // Put: the condition does not hold, because of some other request
    Unclear,      // Put, Remove: it may have been applied, or may still be applied later
    Denied,       // credentials are missing or wrong, or lack a permission
    NoStore,      // no such bucket, container or directory
    Throttled,    // still after the client's retries
    Unavailable,  // still after the client's retries; also a local disk error
    Invalid,      // the request or the store's URL is wrong; repeating it does not help
    Cancelled,
};

struct ObjectEntry {
    std::string key;  // relative to the store's URL, like a request's
    uint64_t size = 0;
    WallMs modified;  // by the store's clock; S3 and Azure may cut it to whole seconds
};

struct ObjectResponse {
    ObjectOutcome outcome = ObjectOutcome::Done;
    /// Unless Done: what failed, and what the operator can do (may be empty). Never a secret.
    std::string problem;
    std::string fix;

    std::string bytes;  // Get
    uint64_t size = 0;  // Get, Head: of the whole object
    WallMs modified;    // Get, Head
    std::string tag;    // Get, Head, Put: changes when the content does

    /// List: ascending by key. A page may be empty although more follow.
    std::vector<ObjectEntry> entries;
    std::string next_page;  // empty: this was the last page

    bool ok() const { return outcome == ObjectOutcome::Done; }

    static ObjectResponse failure(ObjectOutcome outcome, std::string problem,
                                  std::string fix = {}) {
        ObjectResponse response;
        response.outcome = outcome;
        response.problem = std::move(problem);
        response.fix = std::move(fix);
        return response;
    }
};

class ObjectStore {
  public:
    virtual ~ObjectStore() = default;
    /// Blocking; from any thread. Passing failures are retried for a limited time. A conditional
    /// put is never sent again after an attempt that may have arrived: it ends as Unclear.
    virtual ObjectResponse perform(const ObjectRequest& request) = 0;
    /// From any thread. Running and later requests end soon, as Cancelled or Unclear.
    virtual void cancel() = 0;
};

}  // namespace millrace::env
