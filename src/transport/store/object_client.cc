// src/transport/store/object_client.cc: drives the machines of `objects` with libcurl, clocks and
// threads.
#include "millrace/transport/object_client.h"

#include <atomic>
#include <chrono>
#include <cstring>
#include <mutex>
#include <random>
#include <utility>

#include "millrace/objects/credentials.h"
#include "millrace/objects/object_call.h"
#include "millrace/objects/pacing.h"
#include "millrace/objects/part_upload.h"
#include "millrace/transport/portable_wait.h"
#include "transport/http_client.h"
#include "transport/store/directory_store.h"
#include "transport/store/process_identity.h"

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

class CloudStore final : public TransferStore {
  public:
    CloudStore(const objects::StoreSettings& settings, ObjectClientOptions options)
        : variables_(variables_of(settings)),
          given_url_(settings.url),
          options_(options),
          http_({.trust_fix = "Name the server's certificate authority in the URL, as ca=FILE.",
                 .stall_time = options.stall_time},
                cancelled_) {}

    env::ObjectResponse transfer(const env::ObjectRequest& request,
                                 ObjectTransfer& transfer) override {
        if (auto refusal = objects::refusal_of(request)) return std::move(*refusal);
        if (auto failure = resolve()) return std::move(*failure);
        if (objects::goes_in_parts(request)) return send_in_parts(request, transfer);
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

    /// The first request reads the files, so that opening a store never blocks. A failure is not
    /// kept, because a file may appear later.
    std::optional<env::ObjectResponse> resolve() {
        const std::lock_guard lock(resolve_mutex_);
        if (is_resolved_) return std::nullopt;
        Result<objects::StoreUrl> url = objects::resolve_store(given_url_, variables_, identity_);
        if (url.ok()) {
            url_ = *std::move(url);
            is_resolved_ = true;
            return std::nullopt;
        }
        const bool of_file = url.status().errc() == Errc::Permission;
        return env::ObjectResponse::failure(
            of_file ? env::ObjectOutcome::Denied : env::ObjectOutcome::Invalid,
            "cannot use " + given_url_.location() + ": " + url.status().message(),
            of_file ? objects::kCredentialsFileFix : "Correct that setting, or remove it.");
    }

    env::ObjectResponse unreadable(const env::ObjectRequest& request, const Status& why) const {
        return env::ObjectResponse::failure(
            env::ObjectOutcome::Unavailable,
            "cannot write " + url_.location(request.key) + ": " + why.message());
    }

    env::ObjectResponse send_in_parts(const env::ObjectRequest& request,
                                      const ObjectTransfer& transfer) {
        std::random_device entropy;
        objects::PartUpload upload(url_, request, transfer.crc32c,
                                   (uint64_t{entropy()} << 32U) | entropy());
        while (!upload.result()) {
            Result<objects::RequestForm> form = upload.form();
            if (!form.ok()) {
                upload.take(unreadable(request, form.status()));
                continue;
            }
            const bool aborts = form->stage.kind == objects::UploadStage::Kind::Abort;
            upload.take(aborts && ends(transfer)
                            ? send_last(upload.request(), *std::move(form))
                            : send_as(upload.request(), *std::move(form), transfer));
        }
        return upload.was_refused() ? send(request, transfer) : *upload.result();
    }

    /// One short attempt that no cancellation ends. A store bills the parts of an upload until it
    /// is aborted.
    env::ObjectResponse send_last(const env::ObjectRequest& request, objects::RequestForm form) {
        constexpr Duration kLastRequestTime = seconds(2);
        std::unique_lock lock(mutex_);
        const objects::CredentialResult found = cache_.current(now());
        lock.unlock();
        if (!found.credentials) return found.failure;
        const std::atomic<bool> never = false;
        HttpClient http({.stall_time = kLastRequestTime, .total_time = kLastRequestTime}, never);
        objects::ObjectCall call(url_, request, std::move(form), {}, 0);
        return call.take(http.exchange(call.attempt(*found.credentials, wall_time())), now())
            .response;
    }

    env::ObjectResponse send(const env::ObjectRequest& request, const ObjectTransfer& transfer) {
        Result<objects::ContentChecksums> checksums =
            objects::ContentChecksums{transfer.crc32c.value_or(0)};
        if (!ends(transfer) && (!transfer.crc32c || !objects::crc32c_suffices(url_))) {
            checksums = objects::checksums_of(request, url_);
        }
        if (!checksums.ok()) return unreadable(request, checksums.status());
        return send_as(request, {*std::move(checksums)}, transfer);
    }

    env::ObjectResponse send_as(const env::ObjectRequest& request, objects::RequestForm form,
                                const ObjectTransfer& transfer) {
        std::unique_lock lock(mutex_);
        objects::ObjectCall call(url_, request, std::move(form), options_.retry_time,
                                 seeds_.next());
        while (true) {
            const objects::CredentialResult found = credentials(transfer, lock);
            const uint64_t generation = cache_.generation();
            const Duration asked = ends(transfer) ? Duration{} : pauses_.left(request.verb, now());
            objects::CallStep step = asked.nanos > 0 ? call.must_wait(asked, now())
                                                     : attempt(call, found, transfer, lock);
            pauses_.take(request.verb, step.asked_pause, now());
            using Kind = objects::CallStep::Kind;
            if (step.kind == Kind::Finish ||
                (step.kind == Kind::Renew && !cache_.refused(generation, now()))) {
                return std::move(step.response);
            }
            changed_.wait_for(lock, std::chrono::nanoseconds(step.pause.nanos),
                              [&] { return ends(transfer); });
        }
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
            auto result = objects::obtain_credentials(url_, variables_, identity_, wall_time());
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

    const objects::Variables variables_;
    const objects::StoreUrl given_url_;
    std::mutex resolve_mutex_;
    bool is_resolved_ = false;
    objects::StoreUrl url_;  // constant once it is resolved
    const ObjectClientOptions options_;
    std::atomic<bool> cancelled_ = false;
    HttpClient http_;
    ProcessIdentity identity_{http_};
    std::mutex mutex_;  // for all that follows
    std::condition_variable changed_;
    objects::CredentialCache cache_;
    objects::RequestWindow window_;
    objects::AskedPauses pauses_;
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

Result<std::vector<std::string>> inspect_store(const objects::StoreSettings& settings) {
    const std::atomic<bool> cancelled = true;  // nothing here sends a request
    HttpClient http({}, cancelled);
    ProcessIdentity identity(http);
    const objects::Variables variables = variables_of(settings);
    MILLRACE_TRY(objects::resolve_store(settings.url, variables, identity).status());
    return objects::store_warnings(settings.url, variables, identity);
}

std::unique_ptr<TransferStore> open_transfer_store(const objects::StoreSettings& settings,
                                                   ObjectClientOptions options) {
    const objects::StoreUrl& url = settings.url;
    if (url.kind == objects::StoreKind::Directory) return open_directory_store(url);
    return std::make_unique<CloudStore>(settings, options);
}

}  // namespace millrace::transport
