// include/millrace/env/async_objects.h: object stores for shards, which must not block.
//
// Production: net/object_threads.h. It reaches services through their ServiceContext.
// A store belongs to the shard that opened it. Callbacks run in later events of the calling shard.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/env/object_store.h"

namespace millrace::env {

class SegmentCipher;

/// Names a request of one store. Never 0.
using ObjectTicket = uint64_t;
/// `data` has the bytes of a Get, and `bytes` of the response is empty. Other verbs have no data.
using ObjectDone = MoveFunction<void(ObjectResponse response, Buffer data)>;

struct ObjectOptions {
    /// In place of the store's own key prefix: the one that a segment's custom metadata names.
    std::optional<std::string> prefix;
    /// Put: the CRC-32C of the content, if it is known. It saves one pass over a file.
    std::optional<uint32_t> crc32c;
};

/// Keys are relative to the store's prefix, in requests and in listings.
class AsyncObjectStore {
  public:
    /// Cancels all requests, and calls none of their callbacks. It does not wait for them.
    virtual ~AsyncObjectStore() = default;
    /// `done` runs exactly once. Passing failures are retried for about ten seconds. Callers limit
    /// their requests in flight. Reads never wait behind uploads. A Get has no `sink`. The `file`
    /// of a Put is read on another thread, maybe several times, and may compute its bytes.
    virtual ObjectTicket submit(ObjectRequest request, ObjectOptions options, ObjectDone done) = 0;
    ObjectTicket submit(ObjectRequest request, ObjectDone done) {
        return submit(std::move(request), {}, std::move(done));
    }
    /// The request ends soon, with any outcome. Does nothing if it has ended.
    virtual void cancel(ObjectTicket ticket) = 0;
    /// The URL of a key, for messages. An empty key gives the store itself. It holds no secret.
    virtual std::string location(std::string_view key) const = 0;
};

struct ObjectRequestCount {
    ObjectVerb verb = ObjectVerb::Get;
    ObjectOutcome outcome = ObjectOutcome::Done;
    uint64_t count = 0;
};

/// Outlives the node and the stores that it opens. Opening does no I/O.
class AsyncObjects {
  public:
    virtual ~AsyncObjects() = default;
    /// The store of remote.log.storage.url, or of the plugin's keys. Never null.
    virtual std::unique_ptr<AsyncObjectStore> open_own() = 0;
    /// Another store, with the credentials of the node's environment. InvalidInput for a bad URL.
    virtual Result<std::unique_ptr<AsyncObjectStore>> open(std::string_view url) = 0;
    /// Paces the bytes of all Puts of a file together. INT64_MAX, as at the start, is no limit.
    virtual void limit_uploads(int64_t bytes_per_second) = 0;
    /// Like Background::run, on threads that do no work for logs. `bulk` work, such as a pass over
    /// a segment, yields the processor to shards and never delays other work.
    virtual void compute(bool bulk, MoveFunction<void()> work, MoveFunction<void()> done) = 0;
    /// Null without key pairs. It may be used from any thread.
    virtual std::shared_ptr<const SegmentCipher> cipher() const { return nullptr; }
    /// The requests that have ended, for metrics. Only counts above zero.
    virtual std::vector<ObjectRequestCount> request_counts() const { return {}; }
};

}  // namespace millrace::env
