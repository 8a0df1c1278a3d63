// src/transport/store/object_client.cc: drives the machines of `objects` with libcurl, clocks and
// threads.
#include "millrace/transport/object_client.h"

#include <fcntl.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <random>
#include <utility>

#include "millrace/objects/credentials.h"
#include "millrace/objects/object_call.h"
#include "millrace/objects/pacing.h"
#include "millrace/transport/portable_wait.h"
#include "transport/http_client.h"
#include "transport/store/directory_store.h"
#include "transport/store/local_file.h"

namespace millrace::transport {
namespace {

/// Receives a range of a known length.
class BufferSink final : public env::ObjectSink {
  public:
    explicit BufferSink(size_t size) : buffer_(Buffer::allocate(size)) {}

    Status write_at(uint64_t offset, ByteView bytes) override {
        if (offset + bytes.size > buffer_.size()) return {Errc::IoError, "the range is too long"};
        if (!bytes.empty()) std::memcpy(buffer_.mutable_data() + offset, bytes.data, bytes.size);
        return {};
    }
    /// A short result does not keep the whole buffer.
    Buffer first(uint64_t bytes) const {
        const Buffer part = buffer_.slice(0, std::min<uint64_t>(bytes, buffer_.size()));
        return part.size() < buffer_.size() / 2 ? Buffer::copy_of(part.view()) : part;
    }

  private:
    Buffer buffer_;
};

class CloudStore final : public TransferStore, private objects::IdentityPort {
  public:
    CloudStore(const objects::StoreSettings& settings, ObjectClientOptions options)
        : variables_([own = settings.variables](const char* name) {
              const auto found = own.find(name);
              return found == own.end() ? variable(name) : found->second;
          }),
          url_(objects::with_region(settings.url, variables_)),
          options_(options),
          http_({.ca_file = url_.ca_file,
                 .trust_fix = "Name the server's certificate authority in the URL, as ca=FILE.",
                 .stall_time = options.stall_time},
                cancelled_) {
        if (settings.instance_as_last_resort &&
            objects::auth_of_variables(url_.kind, variables_) == objects::StoreAuth::Automatic) {
            url_.auth = objects::StoreAuth::Instance;
        }
    }

    env::ObjectResponse transfer(const env::ObjectRequest& request,
                                 ObjectTransfer& transfer) override {
        if (auto refusal = objects::refusal_of(request)) return std::move(*refusal);
        if (!transfer.into_buffer || request.verb != env::ObjectVerb::Get) {
            return send(request, transfer);
        }
        if (request.length.value_or(UINT64_MAX) > env::kObjectInMemoryBytesMax) {
            env::ObjectResponse response = send(request, transfer);
            transfer.data = Buffer::copy_of(std::exchange(response.bytes, {}));
            return response;
        }
        const auto sink = std::make_shared<BufferSink>(*request.length);
        env::ObjectRequest into_sink = request;
        into_sink.sink = sink;
        env::ObjectResponse response = send(into_sink, transfer);
        if (response.ok() && response.size > request.offset) {
            transfer.data = sink->first(response.size - request.offset);
        }
        return response;
    }

    void abort(ObjectTransfer& transfer) override {
        const std::lock_guard lock(mutex_);
        transfer.cancelled = true;
        changed_.notify_all();
    }

    void cancel() override {
        const std::lock_guard lock(mutex_);
        cancelled_ = true;
        changed_.notify_all();
    }

  private:
    bool ends(const ObjectTransfer& transfer) const { return cancelled_ || transfer.cancelled; }

    env::ObjectResponse send(const env::ObjectRequest& request, const ObjectTransfer& transfer) {
        Result<objects::ContentChecksums> checksums =
            objects::ContentChecksums{transfer.crc32c.value_or(0), 0};
        if (!ends(transfer) && (!transfer.crc32c || url_.kind == objects::StoreKind::Azure)) {
            checksums = objects::checksums_of(request, url_.kind);
        }
        if (!checksums.ok()) {
            return env::ObjectResponse::failure(
                env::ObjectOutcome::Unavailable,
                "cannot write " + url_.location(request.key) + ": " + checksums.status().message());
        }
        std::unique_lock lock(mutex_);
        objects::ObjectCall call(url_, request, *checksums, options_.retry_time, seeds_.next());
        while (true) {
            const objects::CredentialResult found = credentials(transfer, lock);
            const uint64_t generation = cache_.generation();
            objects::CallStep step = attempt(call, found, transfer, lock);
            using Kind = objects::CallStep::Kind;
            if (step.kind == Kind::Finish ||
                (step.kind == Kind::Renew && !cache_.refused(generation, now()))) {
                return std::move(step.response);
            }
            changed_.wait_for(lock, std::chrono::nanoseconds(step.pause.nanos),
                              [&] { return ends(transfer); });
        }
    }

    static std::string variable(const char* name) {
        const char* value = std::getenv(name);
        return value == nullptr ? "" : value;
    }

    static Instant now() {
        const auto since = std::chrono::steady_clock::now().time_since_epoch();
        return {std::chrono::duration_cast<std::chrono::nanoseconds>(since).count()};
    }

    static WallMs wall_time() {
        const auto since = std::chrono::system_clock::now().time_since_epoch();
        return {std::chrono::duration_cast<std::chrono::milliseconds>(since).count()};
    }

    /// One thread renews. The others go on with the old credentials, if they have any.
    objects::CredentialResult credentials(const ObjectTransfer& transfer,
                                          std::unique_lock<std::mutex>& lock) {
        changed_.wait(lock, [&] {
            return ends(transfer) || !renewing_ || cache_.current(now()).credentials.has_value();
        });
        if (!ends(transfer) && !renewing_ && cache_.due(now())) {
            renewing_ = true;
            lock.unlock();
            auto result = objects::obtain_credentials(url_, variables_, *this, wall_time());
            lock.lock();
            renewing_ = false;
            cache_.take(std::move(result), now());
            changed_.notify_all();
        }
        return cache_.current(now());
    }

    objects::CallStep attempt(objects::ObjectCall& call, const objects::CredentialResult& found,
                              const ObjectTransfer& transfer, std::unique_lock<std::mutex>& lock) {
        // A paced upload may take minutes, and would keep reads out of a narrow window.
        const bool counts = !transfer.pace;
        changed_.wait(lock, [&] { return ends(transfer) || !counts || window_.has_place(); });
        if (ends(transfer)) {
            return call.cannot_attempt(env::ObjectResponse::failure(env::ObjectOutcome::Cancelled,
                                                                    "the request was cancelled"),
                                       now());
        }
        if (!found.credentials) return call.cannot_attempt(found.failure, now());
        if (counts) window_.begin();
        lock.unlock();
        objects::HttpResponse response =
            http_.exchange(call.attempt(*found.credentials, wall_time()), &transfer);
        objects::CallStep step = call.take(std::move(response), now());
        lock.lock();
        if (counts) window_.end(step.throttled);
        changed_.notify_all();
        return step;
    }

    Result<std::string> read_file(const std::string& path) override {
        LocalFile file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        if (!file.is_open()) return system_failure(errno);
        std::string text(objects::kSmallBodyBytesMax, '\0');
        MILLRACE_TRY_ASSIGN(
            const size_t size,
            file.read_at(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()}));
        if (size == text.size()) return Status(Errc::LimitExceeded, "it is too large");
        text.resize(size);
        return text;
    }

    objects::HttpResponse exchange(const objects::HttpRequest& request) override {
        return http_.exchange(request);
    }

    const objects::Variables variables_;
    objects::StoreUrl url_;  // constant once constructed
    const ObjectClientOptions options_;
    std::atomic<bool> cancelled_ = false;
    HttpClient http_;
    std::mutex mutex_;  // for all that follows
    std::condition_variable changed_;
    objects::CredentialCache cache_;
    objects::RequestWindow window_;
    Rng seeds_{std::random_device()()};
    bool renewing_ = false;
};

}  // namespace

std::unique_ptr<env::ObjectStore> open_object_store(const objects::StoreUrl& url,
                                                    ObjectClientOptions options) {
    objects::StoreSettings settings;
    settings.url = url;
    return open_transfer_store(settings, options);
}

std::unique_ptr<TransferStore> open_transfer_store(const objects::StoreSettings& settings,
                                                   ObjectClientOptions options) {
    const objects::StoreUrl& url = settings.url;
    if (url.kind == objects::StoreKind::Directory) return open_directory_store(url);
    return std::make_unique<CloudStore>(settings, options);
}

}  // namespace millrace::transport
