// src/admin/records/record_write.cc: POST /topics/T/records: appends the batches of one request in
// turn.
//
// A batch is sent again only after an error for which `produce` would send it again. The first
// failure ends the request.
#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "admin/api_json.h"
#include "admin/records/record_batches.h"
#include "admin/records/shard_records.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"

namespace millrace::admin {
namespace {

constexpr size_t kWriteBatchBytesMax = 512U << 10;
/// A larger body, or one that is to be compressed, is parsed on a background thread.
constexpr size_t kInlineBodyBytesMax = 4U << 10;
constexpr Duration kWriteRetryPause = milliseconds(100);
/// What an attempt gets, also near the end of kLeaderWaitMax: without an answer nobody knows
/// whether it wrote.
constexpr Duration kWriteAttemptTimeMin = seconds(2);

bool may_be_written_later(ErrorCode code) {
    return code == ErrorCode::NotLeaderOrFollower || code == ErrorCode::LeaderNotAvailable ||
           code == ErrorCode::UnknownTopicOrPartition || code == ErrorCode::UnknownTopicId ||
           code == ErrorCode::KafkaStorageError || code == ErrorCode::NotEnoughReplicas;
}

HttpResponse quota_refusal(NodeId broker, Duration wait) {
    return response_of(
        {1, fmt::format("the quota on broker {} is exceeded; nothing was written", broker.value),
         fmt::format("Try again in {} s, or raise the quota.", wait.millis() / 1000 + 1),
         ErrorCode::ThrottlingQuotaExceeded});
}

class RecordWrite : public std::enable_shared_from_this<RecordWrite> {
  public:
    RecordWrite(ShardRecords& records, RecordRequest asked)
        : records_(records), alive_(records.alive.watch()), asked_(std::move(asked)) {}

    void start() {
        broker::Shard& shard = records_.shard;
        const metadata::TopicImage& topic =
            *shard.image().topics.find(std::string_view(asked_.topic));
        topic_id_ = topic.id;
        rules_.partition_count = static_cast<int32_t>(topic.partitions.size());
        if (!read_query()) return asked_.reply(std::nullopt);
        const auto topic_max =
            static_cast<size_t>(shard.settings_for(asked_.topic)->produce.max_message_bytes);
        // Half leaves room for the batch's header, and for a codec that makes it larger.
        rules_.bytes_max = std::min(kWriteBatchBytesMax, topic_max / 2);
        rules_.now = shard.env().clock.wall();
        const std::string& body = asked_.request->body;
        const bool is_small = body.size() <= kInlineBodyBytesMax;
        // A small body has one round of batches, whose records without a key go to the first online
        // partition.
        for (const auto& [index, partition] : topic.partitions) {
            if (partition->leader == kNoNode) rules_.offline.push_back(index.value);
            if (partition->leader != kNoNode && is_small) break;
        }
        if (is_small && rules_.compression == record::CompressionType::None) {
            return take(batches_of_body(body, rules_, records_.forms));
        }
        const auto made = std::make_shared<std::optional<std::vector<PartitionBatch>>>();
        shard.env().background.run(
            [made, copy = body, rules = rules_, &forms = records_.forms] {
                *made = batches_of_body(copy, rules, forms);
            },
            [made, self = shared_from_this()] {
                if (self->alive_) self->take(std::move(*made));
            });
    }

  private:
    /// False for all that the command has to explain.
    bool read_query() {
        std::set<std::string_view> seen;
        for (const auto& [name, value] : asked_.query) {
            if (!seen.insert(name).second) return false;
            const auto codec = record::compression_from_name(value);
            const auto number = plain_count(value);
            if (name == "partition" && number && *number < rules_.partition_count) {
                rules_.partition = static_cast<int32_t>(*number);
            } else if (name == "compression" && codec) {
                rules_.compression = *codec;
            } else if (name == "acks" && (value == "all" || value == "1" || value == "0")) {
                acks_ = value == "all" ? int16_t{-1} : int16_t{1};
                lists_offsets_ = value != "0";
            } else {
                return false;
            }
        }
        return true;
    }

    void take(std::optional<std::vector<PartitionBatch>> batches) {
        if (!batches || batches->empty()) return asked_.reply(std::nullopt);
        batches_ = *std::move(batches);
        if (records_.shard.client_quotas().in_force()) add_quota_checks();
        begin_batch();
    }

    /// Nothing is written if any of the leaders would refuse. The first batch checks its own.
    void add_quota_checks() {
        const metadata::TopicImage* topic = records_.shard.image().topics.find(topic_id_);
        if (topic == nullptr) return;
        std::set<NodeId> leaders{kNoNode};
        std::vector<PartitionBatch> checks;
        for (const PartitionBatch& batch : batches_) {
            const bool is_new =
                leaders.insert(topic->partition(PartitionIndex(batch.partition))->leader).second;
            if (is_new && &batch != &batches_.front()) checks.push_back({batch.partition, 0, {}});
        }
        batches_.insert(batches_.begin(), checks.begin(), checks.end());
    }

    void begin_batch() {
        deadline_ = records_.shard.env().clock.now() + kLeaderWaitMax;
        attempt();
    }

    void attempt() {
        const PartitionBatch& batch = batches_[next_];
        const Duration left = deadline_ - records_.shard.env().clock.now();
        records_.relay.append({{asked_.topic, PartitionIndex(batch.partition)},
                               topic_id_,
                               batch.bytes,
                               acks_,
                               std::max(left, kWriteAttemptTimeMin),
                               {asked_.grant->access.principal, !has_written_}},
                              [self = shared_from_this()](const broker::Relay::Written& written) {
                                  self->on_written(written);
                              });
    }

    void on_written(const broker::Relay::Written& written) {
        PartitionBatch& batch = batches_[next_];
        if (written.error == ErrorCode::ThrottlingQuotaExceeded && !has_written_) {
            return asked_.reply(quota_refusal(written.leader, written.quota_wait));
        }
        if (written.error != ErrorCode::None && !batch.bytes.empty()) return on_error(written);
        if (!batch.bytes.empty() && lists_offsets_) {
            items_ +=
                fmt::format(R"({{"topic":"{}","partition":{},"offset":{},"records":{}}})"
                            "\n",
                            asked_.topic, batch.partition, written.base_offset, batch.records);
        }
        has_written_ = has_written_ || !batch.bytes.empty();
        batch.bytes = {};
        if (++next_ < batches_.size()) return begin_batch();
        asked_.reply(HttpResponse{200, "application/json", list_of_lines("Produced", items_)});
    }

    void on_error(const broker::Relay::Written& written) {
        env::Env& env = records_.shard.env();
        // The leader refuses this broker's principal or versions, or the topic was created again.
        const bool needs_command = written.error == ErrorCode::TopicAuthorizationFailed ||
                                   written.error == ErrorCode::UnsupportedVersion ||
                                   records_.shard.image().topics.find(topic_id_) == nullptr;
        if (needs_command && !has_written_) return asked_.reply(std::nullopt);
        if (!needs_command && may_be_written_later(written.error) &&
            env.clock.now() + kWriteRetryPause < deadline_) {
            env.timers.arm(env.clock.now() + kWriteRetryPause, [self = shared_from_this()] {
                if (self->alive_) self->attempt();
            });
            return;
        }
        const std::string subject = fmt::format("{}-{}", asked_.topic, batches_[next_].partition);
        asked_.reply(
            response_of(records_.forms.failure_of(written.error, written.message, subject)));
    }

    ShardRecords& records_;
    Lifetime::Watch alive_;
    RecordRequest asked_;
    Uuid topic_id_;
    BatchRules rules_;
    int16_t acks_ = -1;
    bool lists_offsets_ = true;
    std::vector<PartitionBatch> batches_;  // one without bytes only checks a quota
    size_t next_ = 0;
    Instant deadline_;  // of that batch
    bool has_written_ = false;
    std::string items_;
};

}  // namespace

void start_write(ShardRecords& records, RecordRequest request) {
    broker::ClientQuotas& quotas = records.shard.client_quotas();
    env::Clock& clock = records.shard.env().clock;
    const GrantPtr grant = request.grant;
    const broker::QuotaClient who{grant->access.principal, broker::kRelayedClientId};
    const bool counts_time = quotas.in_force() && quotas.counts_time();
    const Duration wait = counts_time ? quotas.charge_time(who, {}) : Duration{};
    if (wait != Duration{})
        return request.reply(quota_refusal(records.shard.config().node_id, wait));
    const Duration before = counts_time ? clock.work_time() : Duration{};
    std::make_shared<RecordWrite>(records, std::move(request))->start();
    if (counts_time) quotas.add_time(who, clock.work_time() - before);
}

}  // namespace millrace::admin
