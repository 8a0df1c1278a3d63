// src/services/lake/registry_relay.cc: passes look-ups to schema.registry.url.
//
// One look-up runs at a time, because it blocks a background thread that the logs need too.
#include <deque>
#include <string>
#include <utility>

#include "millrace/base/lifetime.h"
#include "millrace/broker/shard.h"
#include "millrace/env/background.h"
#include "services/lake/registry_calls.h"

namespace millrace::services {

namespace {

constexpr size_t kRelayedLookupsMax = 64;

class RegistryRelay final : public RegistryCalls {
  public:
    RegistryRelay(const ServiceContext& context, registry::HttpGet http_get)
        : shard_(context.shard), http_get_(std::move(http_get)) {}

    void start() override {}
    void on_image(const metadata::Changes& /*changes*/) override {}
    void stop() override {
        alive_.end();
        waiting_.clear();
    }

  private:
    struct Waiting {
        std::string path;
        Respond respond;
    };

    void on_request(const registry::Request& request, registry::Rights rights,
                    Respond respond) override {
        if (shard_.config().schema_registry_url.empty() || http_get_ == nullptr) {
            return respond({ErrorCode::InvalidConfig,
                            "broker " + std::to_string(shard_.config().node_id.value) +
                                " has neither schema.registry.enable nor schema.registry.url"});
        }
        std::string path;
        if (const auto refusal = registry::outside_path(request, rights, path)) {
            return respond(carrying(*refusal));
        }
        if (waiting_.size() >= kRelayedLookupsMax) {
            return respond({ErrorCode::ThrottlingQuotaExceeded,
                            "too many look-ups wait for schema.registry.url"});
        }
        waiting_.push_back({std::move(path), std::move(respond)});
        if (waiting_.size() == 1) ask_first();
    }

    void ask_first() {
        auto outcome = std::make_shared<Result<registry::Response>>(Errc::Cancelled, "not asked");
        shard_.env().background.run(
            [outcome, get = http_get_, path = waiting_.front().path] { *outcome = get(path); },
            [this, alive = alive_.watch(), outcome] {
                if (alive) on_outcome(*outcome);
            });
    }

    void on_outcome(const Result<registry::Response>& outcome) {
        if (outcome.ok()) {
            Respond respond = std::move(waiting_.front().respond);
            waiting_.pop_front();
            if (!waiting_.empty()) ask_first();
            if (outcome->status != 401 && outcome->status != 403)
                return respond(carrying(*outcome));
            // A refusal is about the broker's credentials, not the caller's, and may name them.
            return respond({ErrorCode::NetworkException,
                            "schema.registry.url refuses the broker with HTTP status " +
                                std::to_string(outcome->status) +
                                "; check schema.registry.basic.auth.user.info or "
                                "schema.registry.bearer.auth.token"});
        }
        // The others would wait as long for the same.
        const ServiceResponse failure{
            ErrorCode::NetworkException,
            "schema.registry.url does not answer: " + outcome.status().message()};
        for (Waiting& one : std::exchange(waiting_, {})) {
            one.respond(failure);
        }
    }

    broker::Shard& shard_;
    registry::HttpGet http_get_;
    std::deque<Waiting> waiting_;  // the first one is being asked
    Lifetime alive_;
};

}  // namespace

std::unique_ptr<Service> make_registry_relay(const ServiceContext& context,
                                             registry::HttpGet http_get) {
    return std::make_unique<RegistryRelay>(context, std::move(http_get));
}

}  // namespace millrace::services
