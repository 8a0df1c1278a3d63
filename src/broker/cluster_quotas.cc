// src/broker/cluster_quotas.cc: questions to brokers, parts to shards.
#include "broker/cluster_quotas.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "broker/quota_news.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/peers.h"
#include "millrace/wire/gen/describe_client_quotas_request.h"

namespace millrace::broker {

namespace {
/// A broker that takes longer is no help to clients who wait now.
constexpr Duration kAnswerTime = milliseconds(500);
}  // namespace

ClusterQuotas::ClusterQuotas(Shard& shard, QuotaCounters& counters)
    : shard_(shard),
      counters_(counters),
      machine_(counters.row()),
      brokers_(shard, env::PeerPurpose::Quotas, "quotas") {}

ClusterQuotas::~ClusterQuotas() {
    alive_.end();
}

void ClusterQuotas::follow(const metadata::Image& image) {
    std::map<NodeId, BrokerEpoch> others;
    for (const auto& [id, broker] : image.cluster.brokers) {
        if (!broker->fenced && id != shard_.config().node_id) others.emplace(id, broker->epoch);
    }
    machine_.on_brokers(others);
    counters_.look_above_half_of(others.empty() ? 0 : machine_.equal_part());
}

void ClusterQuotas::look() {
    const Instant now = shard_.env().clock.now();
    QuotaParts::Output out;
    machine_.on_use(now, counters_.take_seen(now), out);
    carry_out(std::move(out));
}

void ClusterQuotas::carry_out(QuotaParts::Output out) {
    if (!out.parts.empty()) {
        const auto parts = std::make_shared<const std::vector<QuotaPart>>(std::move(out.parts));
        for (uint32_t i = 0; i < shard_.shards().count(); ++i) {
            shard_.shards().tell(ShardId{i},
                                 [parts](Shard& shard) { shard.client_quotas().take_parts(*parts); });
        }
    }
    for (const QuotaParts::Question& question : out.questions) ask(question);
    if (timer_.is_armed()) return;
    timer_.arm(shard_.env().timers, out.wake_at, [this] {
        QuotaParts::Output next;
        machine_.on_timer(shard_.env().clock.now(), next);
        carry_out(std::move(next));
    });
}

void ClusterQuotas::ask(const QuotaParts::Question& question) {
    const NodeId to = question.to;
    std::vector<QuotaUse> about;
    about.reserve(question.about.size());
    for (const QuotaId& who : question.about) about.push_back({who});
    wire::DescribeClientQuotasRequest request;
    request.strict = true;  // without components: nothing matches
    request.unknown_tags.add(encode_quota_news(about));
    brokers_.call<wire::DescribeClientQuotasResponse>(
        to, std::move(request), {{kQuotaNewsVersion, kQuotaNewsVersion}, kAnswerTime, nullptr},
        [this, to, alive = alive_.watch()](const Result<wire::DescribeClientQuotasResponse>& response) {
            if (alive) on_answer(to, response);
        });
}

void ClusterQuotas::on_answer(NodeId from,
                              const Result<wire::DescribeClientQuotasResponse>& response) {
    if (!response.ok()) return fail(from, QuotaParts::NoAnswer::Silent);
    const auto there = find_quota_news(response->unknown_tags);
    if (!there) return fail(from, QuotaParts::NoAnswer::Foreign);
    QuotaParts::Output out;
    machine_.on_answer(shard_.env().clock.now(), from, *there, out);
    carry_out(std::move(out));
}

void ClusterQuotas::fail(NodeId from, QuotaParts::NoAnswer why) {
    QuotaParts::Output out;
    machine_.on_no_answer(shard_.env().clock.now(), from, why, out);
    carry_out(std::move(out));
}

}  // namespace millrace::broker
