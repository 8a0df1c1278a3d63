// include/millrace/transport/object_transfer.h: a blocking store whose requests are steered singly.
//
// For tiered storage: net/object_threads.h runs these requests on threads.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "millrace/objects/store_settings.h"
#include "millrace/transport/object_client.h"

namespace millrace::transport {

/// What accompanies one request.
struct ObjectTransfer {
    std::atomic<bool> cancelled = false;  // set through TransferStore::abort
    /// Put: the CRC-32C of the content, if it is known.
    std::optional<uint32_t> crc32c;
    /// Put of a file: if set, it blocks until some of the wanted bytes may be sent, and returns
    /// their number.
    std::function<size_t(size_t wanted)> pace;
    /// Put to a directory: the key has one writer. Its unfinished file is then named after the key,
    /// so that a Remove of the key also deletes what a killed writer left.
    bool single_writer = false;
    /// Get without a sink: if true, the bytes come in `data` and not in the response.
    bool into_buffer = false;
    Buffer data;
};

class TransferStore : public env::ObjectStore {
  public:
    virtual env::ObjectResponse transfer(const env::ObjectRequest& request,
                                         ObjectTransfer& transfer) = 0;
    /// From any thread. It does not block. That request ends soon.
    virtual void abort(ObjectTransfer& transfer) { transfer.cancelled = true; }

    env::ObjectResponse perform(const env::ObjectRequest& request) final {
        ObjectTransfer plain;
        return transfer(request, plain);
    }
};

/// objects::store_warnings(), or the error of objects::resolve_store(). It only reads files.
Result<std::vector<std::string>> inspect_store(const objects::StoreSettings& settings);

/// Keys are relative to the prefix of the settings' URL.
std::unique_ptr<TransferStore> open_transfer_store(const objects::StoreSettings& settings,
                                                   ObjectClientOptions options = {});

}  // namespace millrace::transport
