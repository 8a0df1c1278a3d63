// tests/support/fake_object_store.h: an object store in memory that fails as real ones do.
//
// For unit tests and the simulator: one thread, and the same seed gives the same faults. It keeps
// the promises of env/object_store.h, so only an Unclear write may be applied, at once or later.
// Delays are the driver's matter: it chooses when to call perform() and when to deliver.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/env/object_store.h"

namespace millrace::support {

class FakeObjectStore final : public env::ObjectStore {
  public:
    struct Object {
        std::string bytes;
        WallMs modified;
        std::string tag;
    };

    /// Chances in thousandths, for each request.
    struct Faults {
        uint32_t refused = 0;      // Unavailable, Throttled or Denied; nothing is applied
        uint32_t lost_write = 0;   // Unclear, and never applied
        uint32_t lost_answer = 0;  // Unclear, and applied at once
        uint32_t late_write = 0;   // Unclear, and applied by land_late_write()
        uint32_t short_page = 0;   // a page of a listing has at most two entries, or none
    };

    explicit FakeObjectStore(uint64_t seed = 1) : rng_(seed) {}

    std::map<std::string, Object> objects;
    WallMs now;  // the time that new objects get
    Faults faults;
    /// While set, every request ends so, and nothing is applied.
    std::optional<env::ObjectOutcome> away;
    /// Like some S3 servers, overwrite whatever a put's condition says.
    bool ignores_conditions = false;
    /// Runs before each request. If it returns a response, the store does nothing more. It may
    /// call apply(), for example to lose an answer or to let another writer come first.
    std::function<std::optional<env::ObjectResponse>(const env::ObjectRequest&)> intercept;
    uint64_t requests = 0;
    uint64_t injected_faults = 0;

    env::ObjectResponse perform(const env::ObjectRequest& request) override {
        using env::ObjectOutcome;
        ++requests;
        if (cancelled_) return failure(ObjectOutcome::Cancelled, request);
        if (away) return failure(*away, request);
        if (intercept) {
            if (auto response = intercept(request)) return std::move(*response);
        }
        if (strikes(faults.refused)) {
            constexpr ObjectOutcome kRefusals[] = {ObjectOutcome::Unavailable,
                                                   ObjectOutcome::Throttled, ObjectOutcome::Denied};
            return failure(kRefusals[rng_.below(3)], request);
        }
        if (request.verb == env::ObjectVerb::Put || request.verb == env::ObjectVerb::Remove) {
            if (strikes(faults.lost_write)) return failure(ObjectOutcome::Unclear, request);
            if (strikes(faults.lost_answer)) {
                apply(request);
                return failure(ObjectOutcome::Unclear, request);
            }
            if (strikes(faults.late_write)) {
                delay(request);
                return failure(ObjectOutcome::Unclear, request);
            }
        }
        if (request.verb == env::ObjectVerb::List && strikes(faults.short_page)) {
            return list(request, std::min<size_t>(rng_.below(3), request.page_entries));
        }
        return apply(request);
    }

    void cancel() override { cancelled_ = true; }

    /// What a store without faults does.
    env::ObjectResponse apply(const env::ObjectRequest& request) {
        switch (request.verb) {
            case env::ObjectVerb::Put: return put(request);
            case env::ObjectVerb::Remove: objects.erase(request.key); return {};
            case env::ObjectVerb::List: return list(request, std::max(request.page_entries, 1U));
            case env::ObjectVerb::Get:
            case env::ObjectVerb::Head: break;
        }
        return get(request);
    }

    /// Keeps a write for land_late_write().
    void delay(env::ObjectRequest request) {
        request.bytes = content_of(request);
        request.file = {};
        late_.push_back(std::move(request));
    }

    size_t late_writes() const { return late_.size(); }

    /// Applies one of the delayed writes. Its condition is judged now. False if there is none.
    bool land_late_write() {
        if (late_.empty()) return false;
        std::swap(late_[rng_.below(late_.size())], late_.back());
        apply(late_.back());
        late_.pop_back();
        return true;
    }

    bool has(const std::string& key) const { return objects.contains(key); }

    std::vector<std::string> keys(const std::string& prefix = {}) const {
        std::vector<std::string> found;
        for (auto at = objects.lower_bound(prefix);
             at != objects.end() && at->first.starts_with(prefix); ++at) {
            found.push_back(at->first);
        }
        return found;
    }

  private:
    bool strikes(uint32_t thousandths) {
        const bool struck = thousandths > 0 && rng_.chance(thousandths, 1000);
        injected_faults += struck ? 1 : 0;
        return struck;
    }

    static env::ObjectResponse failure(env::ObjectOutcome outcome,
                                       const env::ObjectRequest& request) {
        return env::ObjectResponse::failure(outcome, "the fake store failed at " + request.key);
    }

    static std::string content_of(const env::ObjectRequest& request) {
        if (request.file.file == nullptr) return request.bytes;
        std::string bytes(request.file.size, '\0');
        const auto read = request.file.file->read_at(
            request.file.offset, {reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()});
        MILLRACE_ASSERT(read.ok() && *read == bytes.size(), "an upload's file holds its range");
        return bytes;
    }

    env::ObjectResponse put(const env::ObjectRequest& request) {
        const auto old = objects.find(request.key);
        const bool exists = old != objects.end();
        const bool matches =
            request.if_match.empty() || (exists && old->second.tag == request.if_match);
        if (!ignores_conditions && ((request.if_absent && exists) || !matches)) {
            return failure(env::ObjectOutcome::Conflict, request);
        }
        env::ObjectResponse response;
        response.tag = std::to_string(++puts_);
        objects[request.key] = Object{content_of(request), now, response.tag};
        return response;
    }

    env::ObjectResponse get(const env::ObjectRequest& request) const {
        const auto found = objects.find(request.key);
        if (found == objects.end()) return failure(env::ObjectOutcome::NotFound, request);
        const Object& object = found->second;
        env::ObjectResponse response;
        response.size = object.bytes.size();
        response.modified = object.modified;
        response.tag = object.tag;
        if (request.verb == env::ObjectVerb::Head || request.offset >= response.size) {
            return response;
        }
        response.bytes =
            object.bytes.substr(request.offset, request.length.value_or(response.size));
        if (request.sink != nullptr) {
            const Status written = request.sink->write_at(0, ByteView(response.bytes));
            if (!written.ok()) return failure(env::ObjectOutcome::Unavailable, request);
            response.bytes.clear();
        }
        return response;
    }

    /// A page token is ">" and the last key returned so far.
    env::ObjectResponse list(const env::ObjectRequest& request, size_t limit) const {
        env::ObjectResponse response;
        std::string after = request.page.empty() ? request.start_after : request.page.substr(1);
        for (auto at = objects.lower_bound(std::max(request.key, after));
             at != objects.end() && at->first.starts_with(request.key); ++at) {
            const bool nested = at->first.find('/', request.key.size()) != std::string::npos;
            if (at->first == after || (request.shallow && nested)) continue;
            if (response.entries.size() == limit) {
                response.next_page = ">" + after;
                break;
            }
            response.entries.push_back({at->first, at->second.bytes.size(), at->second.modified});
            after = at->first;
        }
        return response;
    }

    Rng rng_;
    std::vector<env::ObjectRequest> late_;
    uint64_t puts_ = 0;
    bool cancelled_ = false;
};

}  // namespace millrace::support
