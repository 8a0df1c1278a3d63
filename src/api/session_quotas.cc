// src/api/session_quotas.cc: what a request used is charged to its sender, who then waits (KIP-219).
//
// Produce is charged when it arrives: requests sent ahead of an answer wait already, as they would if each
// were answered before the next is read. Request time is charged with the answer, and what comes after
// it without one. Fetch charges its answer itself (fetch.cc), the controller its changes.
// Quotas apply on every broker listener. Other brokers are exempt by who they are and what they ask.
#include <algorithm>
#include <limits>
#include <string_view>
#include <utility>

#include "api/relayed.h"
#include "millrace/api/dispatch.h"
#include "millrace/api/session.h"
#include "millrace/broker/relay.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"

namespace millrace::api {

namespace {

int32_t to_throttle_ms(Duration wait) {
    return static_cast<int32_t>(
        std::min<int64_t>(wait.millis(), std::numeric_limits<int32_t>::max()));
}

/// Brokers name their links "broker-3-fetcher-0", "broker-3-survey" and so on.
bool names_a_broker(std::string_view client_id) {
    constexpr std::string_view kPrefix = "broker-";
    if (!client_id.starts_with(kPrefix)) return false;
    const size_t end = client_id.find_first_not_of("0123456789", kPrefix.size());
    return end != std::string_view::npos && end > kPrefix.size() && client_id[end] == '-';
}

/// Without an authorizer every principal may act as a broker; then only the listener tells.
bool has_a_brokers_name(const RequestContext& context) {
    return names_a_broker(context.client_id()) &&
           (context.access != nullptr ||
            context.connection->listener == context.shard().config().inter_broker_listener_name);
}

bool may_act_as_broker(const RequestContext& context) {
    return context.may_see(security::Operation::ClusterAction, security::ResourceType::Cluster,
                           security::kClusterResource);
}

/// A request that a broker sends for the cluster, from a principal that may act as a broker. An administrator with
/// that permission is still charged for ordinary requests. Fetch decides by its replica id (fetch.cc).
bool is_of_a_broker(const RequestContext& context) {
    constexpr int16_t kAddPartitionsOfBrokersFrom = 4;
    if (context.api_key == wire::ApiKey::Fetch) return is_relayed(context);
    const bool claims =
        context.api_key == wire::ApiKey::WriteTxnMarkers ||
        (context.api_key >= wire::ApiKey::InitializeShareGroupState &&
         context.api_key <= wire::ApiKey::ReadShareGroupStateSummary) ||
        (context.api_key == wire::ApiKey::AddPartitionsToTxn && context.version >= kAddPartitionsOfBrokersFrom) ||
        has_a_brokers_name(context);
    return claims && may_act_as_broker(context);
}

}  // namespace

bool is_relayed(const RequestContext& context) {
    return context.client_id().ends_with(broker::kRelayNameEnd) && has_a_brokers_name(context) &&
           may_act_as_broker(context);
}

void Session::change_facts(std::shared_ptr<const ConnectionFacts> changed) {
    facts_ = std::move(changed);
    quota_place_ = {};
}

broker::QuotaClient Session::quota_client(const ConnectionFacts& facts) {
    return {facts.principal, facts.client_id, &facts == facts_.get() ? &quota_place_ : nullptr};
}

void Session::serve_charged(ServeCall&& call, void (*handler)(ServeCall&&)) {
    broker::ClientQuotas& quotas = host_.shard_->client_quotas();
    Duration wait;
    if (call.context.api_key == wire::ApiKey::Produce) {
        if (is_relayed(call.context)) return handler(std::move(call));
        wait = quotas.charge_produce(quota_client(*facts_), call.context.request_bytes);
        // As for nearly all: the answer has nothing to add.
        if (wait.nanos == 0 && !quotas.counts_time()) return handler(std::move(call));
    } else if (facts_->kind == ListenerKind::Controller || host_.options_.trusted ||
               is_of_a_broker(call.context)) {
        return handler(std::move(call));
    }
    serve_measured(std::move(call), handler, wait);
}

// `wait`: what the request cost its sender when it came.
void Session::serve_measured(ServeCall&& call, void (*handler)(ServeCall&&), Duration wait) {
    broker::ClientQuotas& quotas = host_.shard_->client_quotas();
    env::Clock& clock = host_.shard_->env().clock;
    const std::shared_ptr<const ConnectionFacts> facts = facts_;  // as they are for this request
    const uint64_t sequence = first_sequence_ + (slots_.size() - slots_head_ - 1);
    Slot& slot = *find_slot(sequence);
    slot.charged = call.context.charged = true;
    slot.wait = wait;
    if (wait.nanos > 0) call.context.throttle(wait);
    if (!quotas.counts_time()) return handler(std::move(call));
    slot.work = Duration{} - clock.work_time();
    slot.at_work = true;
    handler(std::move(call));
    Slot* const served = find_slot(sequence);
    if (served == nullptr) return;
    served->work = served->work + clock.work_time();
    served->at_work = false;
    if (served->charged && !served->pending) quotas.add_time(quota_client(*facts), served->work);
}

Duration Session::charge_time(Slot& slot) {
    if (!slot.charged || std::exchange(slot.time_charged, true)) return {};
    broker::ClientQuotas& quotas = host_.shard_->client_quotas();
    if (!quotas.counts_time()) return {};
    const Duration now = slot.at_work ? host_.shard_->env().clock.work_time() : Duration{};
    const Duration used = slot.work + now;
    slot.work = Duration{} - now;
    slot.wait = std::max(slot.wait, quotas.charge_time(quota_client(*facts_), used));
    return slot.wait;
}

// `throttle_ms`: what the answer says already. The answer leaves at once, and the client waits from now on.
int32_t Session::settle_throttle(Slot& slot, int32_t throttle_ms) {
    charge_time(slot);
    const Duration wait = std::max(slot.wait, milliseconds(throttle_ms));
    throttle_ = std::max(throttle_, wait);
    return to_throttle_ms(wait);
}

}  // namespace millrace::api
