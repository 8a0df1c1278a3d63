// src/services/tier/tier_service.cc: the table of tiered replicas, their catalogs, and the parts.
#include "millrace/services/tier_service.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/base/rng.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/metadata/delta.h"
#include "millrace/tiering/sweeper.h"
#include "services/tier/tier_ask.h"
#include "services/tier/tier_backups.h"
#include "services/tier/tier_catalog_call.h"
#include "services/tier/tier_context.h"
#include "services/tier/tier_continuations.h"
#include "services/tier/tier_health.h"
#include "services/tier/tier_metadata_reader.h"
#include "services/tier/tier_metadata_topic.h"
#include "services/tier/tier_mounts.h"
#include "services/tier/tier_ownership.h"
#include "services/tier/tier_pace.h"
#include "services/tier/tier_presence.h"
#include "services/tier/tier_read_shards.h"
#include "services/tier/tier_status.h"
#include "services/tier/tier_switch_off.h"
#include "services/tier/tier_unrecorded.h"

namespace millrace::services {
namespace {

constexpr LogChannel kTierServiceLog{"tier"};
/// A replica that lags behind its catalog is inspected again after a delay that doubles.
constexpr Backoff kTierInspectDelay{milliseconds(100), seconds(30)};
constexpr Duration kTierWriteWarningInterval = seconds(60);
/// As leader-epoch-checkpoint: every record has tiering::kMountedEpoch.
constexpr std::string_view kMountedEpochCheckpoint = "0\n1\n0 0\n";

/// Whether the store has a segment that the replica, as last reported, does not have whole.
bool lags_behind_catalog(const TierReplica& replica) {
    const auto& segments = replica.catalog->segments();
    const Offset end = replica.state.log_end;
    for (size_t i = replica.catalog->first_reaching(end); i < segments.size(); ++i) {
        if (segments[i].finished() && segments[i].end >= end) return true;
    }
    return false;
}

class TierService final : public Service, public TierContext, public broker::TierPort {
    using PartitionId = tiering::PartitionId;

  public:
    explicit TierService(const ServiceContext& context)
        : context_(context),
          store_(context.objects->open_own()),
          rng_(context.shard.rng().fork()),
          topic_(context.shard) {
        add_parts();
        context_.shard.tier = this;
    }
    ~TierService() override {
        stop();
        context_.shard.tier = nullptr;
        while (!parts_.empty())
            parts_.pop_back();
    }
    TierService(const TierService&) = delete;
    TierService& operator=(const TierService&) = delete;

    // Service
    void start() override;
    void on_image(const metadata::Changes& changes) override;
    void stop() override;
    bool serves(std::string_view name) const override {
        return name == kCatalogsCall || part_for(name) != nullptr;
    }
    void on_call(ServiceCall call, Respond respond) override {
        if (call.name == kCatalogsCall) return respond(copy_catalogs(call));
        TierPart* const part = part_for(call.name);
        part->on_call(std::move(call), std::move(respond));
    }
    void add_metrics(std::vector<ServiceMetric>& out) const override;

    // TierPort
    void on_replica(broker::ReplicaState state) override;
    void on_replica_gone(const Uuid& topic_id, PartitionIndex partition) override;
    void find_replica_start(const broker::ReplicaStartQuery& query,
                            Reply<broker::ReplicaStart> reply) override;
    void check_switch_off(const std::vector<std::string>& topics,
                          Reply<broker::SwitchOffRefusals> reply) override {
        if (phase_ != Phase::Running) return reply.send({});
        survey_switch_off(*this, topics, std::move(reply));
    }
    void find_offset(broker::RemoteLookup lookup, Reply<broker::OffsetLookup> reply) override {
        reads_->find_offset(std::move(lookup), std::move(reply));
    }
    std::vector<broker::UnreadablePartition> unreadable_partitions() override {
        if (phase_ == Phase::Stopped) return {};
        return health_->unreadable();
    }
    bool give_up(const Uuid& topic_id, PartitionIndex partition, Offset first,
                 Offset last) override {
        return phase_ != Phase::Stopped &&
               continuations_->give_up({topic_id, partition}, first, last);
    }

    // TierContext
    broker::Shard& shard() override { return context_.shard; }
    broker::ClusterClient& cluster() override { return context_.cluster; }
    env::AsyncObjects& objects() override { return *context_.objects; }
    env::AsyncObjectStore& store() override { return *store_; }
    TierPace& pace() override { return *pace_; }
    Uuid random_id() override;
    const std::map<PartitionId, TierReplica>& replicas() const override { return replicas_; }
    std::string why_not_ready(const TierReplica& replica) const override;
    std::optional<Instant> catalog_complete_at(const PartitionId& id) const override {
        const TierMetadataReader* reader = reader_of(id);
        return reader == nullptr ? std::nullopt : reader->complete_at(id);
    }
    void catch_up(const PartitionId& id) override {
        if (TierMetadataReader* reader = reader_of(id)) reader->catch_up(id);
    }
    void on_object_suspect(const PartitionId& id, Offset offset) override {
        presence_->doubt(id, offset);
    }
    void on_read_failed(const PartitionId& id, Offset offset, std::string problem) override {
        health_->on_read_failed(id, offset, std::move(problem));
    }
    void write(tiering::SegmentRecord record, MoveFunction<void(WriteOutcome)> done) override;
    std::vector<PartitionIndex> led_metadata_partitions() const override;
    bool leads_metadata_partition(PartitionIndex index) const override;
    void for_each_led_catalog(PartitionIndex index,
                              const std::function<void(const LedCatalog&)>& visit) const override;
    const tiering::Catalog* catalog_of(const PartitionId& id) const override;

  private:
    enum class Phase : uint8_t { New, Running, Stopped };
    /// What the service keeps of a replica, besides its TierReplica.
    struct Tracking {
        uint64_t reports = 0;
        std::optional<broker::TieredEnd> offered{};  // since the last report
        size_t offers = 0;                           // that the replica has not answered
        bool offer_crossed = false;                  // the last report, which may be outdated
        bool inspecting = false;
        int64_t inspections = 0;  // since the catalog changed
        env::Timer inspect_timer{};
        Lifetime alive{};
    };
    /// A segment, the state that it is to get, and the number of the write. The marks of a sweep
    /// have the same segment id in all partitions.
    using WriteKey = std::tuple<PartitionId, Uuid, tiering::SegmentState, uint64_t>;
    struct Write {
        MoveFunction<void(WriteOutcome)> done;
        env::Timer timer{};
    };

    void add_parts();
    template <class Part>
    Part* add(std::unique_ptr<Part> part) {
        Part* const added = part.get();
        parts_.push_back(std::move(part));
        return added;
    }
    TierPart* part_for(std::string_view name) const;

    const metadata::PartitionImage* metadata_partition(PartitionIndex index) const;
    TierMetadataReader* reader_of(const PartitionId& id) const;
    bool is_led(PartitionIndex index) const;
    ServiceResponse copy_catalogs(const ServiceCall& call) const;
    void follow_metadata_topic();
    TierMetadataReader& open_reader(PartitionIndex index);
    void close_reader_if_unused(PartitionIndex index);
    void host(const TierReplica& replica);
    void on_news(PartitionIndex index, const TierMetadataReader::News& news);
    void end_write(const WriteKey& key, WriteOutcome outcome);

    void follow_switch(const metadata::ConfigTarget& target);
    void on_catalog(const PartitionId& id);
    void refresh(TierReplica& replica);
    void announce(TierReplica& replica);
    void offer_tiered_end(const TierReplica& replica);
    void inspect_if_lagging(const TierReplica& replica);
    void inspect(const PartitionId& id);

    ServiceContext context_;
    std::shared_ptr<env::AsyncObjectStore> store_;
    Rng rng_;
    Phase phase_ = Phase::New;
    const tiering::Catalog no_catalog_;
    std::map<PartitionId, TierReplica> replicas_;
    std::map<PartitionId, Tracking> tracking_;  // the same keys
    size_t own_replicas_ = 0;                   // those that are not mounted
    std::set<Uuid> switched_off_;               // topics, in the last image

    TierMetadataTopic topic_;
    Uuid topic_id_;           // of the metadata topic that the readers follow
    int32_t partitions_ = 0;  // of that topic; 0: there is none
    std::map<PartitionIndex, std::unique_ptr<TierMetadataReader>> readers_;
    std::map<WriteKey, Write> writes_;
    uint64_t next_write_ = 0;
    Instant warn_at_{};
    uint64_t unreadable_records_ = 0;

    std::vector<std::unique_ptr<TierPart>> parts_;
    TierPace* pace_ = nullptr;
    TierReadShards* reads_ = nullptr;
    TierMounts* mounts_ = nullptr;
    TierPresence* presence_ = nullptr;
    TierContinuations* continuations_ = nullptr;
    TierHealth* health_ = nullptr;
    Lifetime alive_;
};

/// A part may use those before it.
void TierService::add_parts() {
    pace_ = add(std::make_unique<TierPace>(*this, [this] { reads_->share_rate(); }));
    reads_ = add(std::make_unique<TierReadShards>(*this));
    mounts_ =
        add(std::make_unique<TierMounts>(*this, [this](const PartitionId& id) { on_catalog(id); }));
    presence_ = add(std::make_unique<TierPresence>(
        *this, [this](const PartitionId& id, const Uuid& segment_id, bool missing) {
            reader_of(id)->set_missing(id, segment_id, missing);
            if (!missing) health_->on_read_failed(id, kNoOffset, {});
            refresh(replicas_.at(id));
            on_catalog(id);
        }));
    TierUnrecorded* unrecorded = add(std::make_unique<TierUnrecorded>(*this));
    continuations_ =
        add(std::make_unique<TierContinuations>(*this, *reads_, *presence_, *unrecorded));
    health_ = add(std::make_unique<TierHealth>(*this, *continuations_));
    TierOwnership* ownership = add(std::make_unique<TierOwnership>(*this));
    add_leading_parts(*this, {*presence_, *continuations_, *ownership}, parts_);
    add(make_tier_backups(*this, *ownership));
}

TierPart* TierService::part_for(std::string_view name) const {
    for (const auto& part : parts_) {
        if (part->serves(name)) return part.get();
    }
    return nullptr;
}

void TierService::start() {
    phase_ = Phase::Running;
    for (const auto& part : parts_)
        part->start();
    for (const auto& [target, configs] : context_.shard.image().configs.by_target)
        follow_switch(target);
    follow_metadata_topic();
    for (auto& [id, replica] : replicas_)
        announce(replica);
}

void TierService::stop() {
    if (std::exchange(phase_, Phase::Stopped) != Phase::Running) return;
    for (auto part = parts_.rbegin(); part != parts_.rend(); ++part)
        (*part)->stop();
    alive_.end();
    topic_.set_wanted(false);
    for (const auto& [index, reader] : readers_)
        reader->stop();
    const auto dropped = std::exchange(writes_, {});
    for (auto& [id, tracking] : tracking_) {
        tracking.alive.end();
        tracking.inspect_timer.cancel();
    }
}

void TierService::on_image(const metadata::Changes& changes) {
    for (const auto& [id, name] : changes.topics_deleted)
        switched_off_.erase(id);
    const metadata::TopicImage* topic = context_.shard.image().topics.find(tiering::kMetadataTopic);
    if ((topic == nullptr ? kZeroUuid : topic->id) != topic_id_ ||
        changes.partitions.contains(topic_id_)) {
        follow_metadata_topic();
    }
    for (const metadata::ConfigTarget& target : changes.configs)
        follow_switch(target);
    for (const auto& part : parts_)
        part->on_image(changes);
}

void TierService::add_metrics(std::vector<ServiceMetric>& out) const {
    const auto waiting =
        std::ranges::count_if(replicas_, [](auto& one) { return !one.second.ready; });
    out.push_back({"millrace_tier_catalogs_not_ready",
                   "Tiered replicas whose list of remote segments is still being read.",
                   static_cast<double>(waiting)});
    out.push_back({"millrace_tier_metadata_records_skipped_total",
                   "Records of __remote_log_metadata that this broker could not read.",
                   static_cast<double>(unreadable_records_),
                   {},
                   true});
    for (const auto& part : parts_)
        part->add_metrics(out);
}

/// The incarnation keeps the ids of two starts apart, even if they have the same seed.
Uuid TierService::random_id() {
    const Uuid& start = context_.shard.incarnation();
    const uint64_t high = rng_.next() ^ start.high;
    return Uuid::from_random_bits(high, rng_.next() ^ start.low);
}

// --- the metadata topic

const metadata::PartitionImage* TierService::metadata_partition(PartitionIndex index) const {
    return context_.shard.image().topics.partition(topic_id_, index);
}

bool TierService::leads_metadata_partition(PartitionIndex index) const {
    const metadata::PartitionImage* partition = metadata_partition(index);
    return partition != nullptr && partition->leader == context_.shard.config().node_id;
}

TierMetadataReader* TierService::reader_of(const PartitionId& id) const {
    if (partitions_ == 0) return nullptr;
    const auto found = readers_.find(tiering::metadata_partition_of(id, partitions_));
    return found == readers_.end() ? nullptr : found->second.get();
}

bool TierService::is_led(PartitionIndex index) const {
    const auto found = readers_.find(index);
    return found != readers_.end() && leads_metadata_partition(index) &&
           found->second->has_all_in(metadata_partition(index)->leader_epoch);
}

ServiceResponse TierService::copy_catalogs(const ServiceCall& call) const {
    if (!call.may_on_cluster(security::Operation::ClusterAction))
        return {ErrorCode::ClusterAuthorizationFailed, ""};
    const Result<CatalogsWanted> wanted = decode_catalogs_wanted(call.body);
    if (!wanted.ok()) return {ErrorCode::InvalidRequest, wanted.status().message()};
    auto copy =
        is_led(wanted->index) ? readers_.at(wanted->index)->copy(wanted->partitions) : std::nullopt;
    if (!copy)
        return {ErrorCode::ReplicaNotAvailable,
                "this broker has no complete catalogs of that partition"};
    return {ErrorCode::None, *std::move(copy)};
}

std::vector<PartitionIndex> TierService::led_metadata_partitions() const {
    std::vector<PartitionIndex> led;
    for (const auto& [index, reader] : readers_) {
        if (is_led(index)) led.push_back(index);
    }
    return led;
}

void TierService::for_each_led_catalog(PartitionIndex index,
                                       const std::function<void(const LedCatalog&)>& visit) const {
    if (!is_led(index)) return;
    for (const auto& [id, entry] : readers_.at(index)->replay().entries()) {
        if (!entry.catalog.empty()) visit({entry.name, entry.catalog});
    }
}

const tiering::Catalog* TierService::catalog_of(const PartitionId& id) const {
    if (const TierReplica* hosted = replica(id); hosted != nullptr && hosted->ready) {
        return hosted->catalog;
    }
    const TierMetadataReader* reader = reader_of(id);
    if (reader == nullptr || !is_led(reader->replay().source().index)) return nullptr;
    return reader->replay().catalog_of(id);
}

void TierService::follow_metadata_topic() {
    const metadata::TopicImage* topic = context_.shard.image().topics.find(tiering::kMetadataTopic);
    const Uuid id = topic == nullptr ? kZeroUuid : topic->id;
    const auto partitions = static_cast<int32_t>(topic == nullptr ? 0 : topic->partitions.size());
    std::vector<TierReplica*> unready;
    if (id != topic_id_ || partitions != partitions_) {
        if (partitions_ > 0) {
            log_error(
                kTierServiceLog,
                "{} was deleted or got more partitions, so uploaded segments cannot be "
                "found until their leaders or `millrace tier verify --repair` record them again",
                tiering::kMetadataTopic);
        }
        topic_id_ = id;
        partitions_ = partitions;
        readers_.clear();
        for (auto& [key, replica] : replicas_) {
            if (replica.mounted) continue;
            if (replica.ready) unready.push_back(&replica);
            refresh(replica);
            host(replica);
        }
    }
    topic_.set_wanted(partitions_ == 0 && own_replicas_ > 0);
    std::vector<PartitionIndex> led;
    for (PartitionIndex index(0); index.value < partitions_; ++index.value) {
        const bool was_led = is_led(index);
        if (leads_metadata_partition(index) || readers_.contains(index)) open_reader(index);
        close_reader_if_unused(index);
        if (!was_led && is_led(index)) led.push_back(index);
    }
    for (TierReplica* replica : unready)
        announce(*replica);
    for (const PartitionIndex index : led)
        on_news(index, {});
}

/// Replicas of a metadata partition keep all its catalogs, so that a new leader has them already.
TierMetadataReader& TierService::open_reader(PartitionIndex index) {
    std::unique_ptr<TierMetadataReader>& reader = readers_[index];
    if (!reader) {
        reader = std::make_unique<TierMetadataReader>(
            context_, tiering::ReplaySource{topic_id_, index, partitions_},
            [this, index](const TierMetadataReader::News& news) { on_news(index, news); });
    }
    const metadata::PartitionImage* partition = metadata_partition(index);
    reader->keep_all(partition != nullptr &&
                     partition->has_replica(context_.shard.config().node_id));
    return *reader;
}

void TierService::close_reader_if_unused(PartitionIndex index) {
    const auto found = readers_.find(index);
    if (found == readers_.end() || found->second->hosts_any()) return;
    if (!leads_metadata_partition(index)) readers_.erase(found);
}

void TierService::host(const TierReplica& replica) {
    if (partitions_ == 0) return topic_.set_wanted(true);
    open_reader(tiering::metadata_partition_of(replica.name.id(), partitions_)).host(replica.name);
}

void TierService::on_news(PartitionIndex index, const TierMetadataReader::News& news) {
    unreadable_records_ += news.unreadable;
    // All pointers to catalogs are renewed before any part runs.
    for (const PartitionId& id : news.changed)
        refresh(replicas_.at(id));
    for (const PartitionId& id : news.changed)
        on_catalog(id);
    std::vector<std::pair<WriteKey, WriteOutcome>> ended;
    for (const tiering::Replay::Step& step : news.applied) {
        const tiering::RemoteSegment& segment = step.record.segment;
        const PartitionId id = step.record.partition.id();
        const bool dropped = step.applied == tiering::Catalog::Applied::Dropped;
        for (auto write = writes_.lower_bound({id, segment.id, segment.state, 0});
             write != writes_.end() &&
             write->first < WriteKey{id, segment.id, segment.state, UINT64_MAX};
             ++write) {
            ended.emplace_back(write->first,
                               dropped ? WriteOutcome::Dropped : WriteOutcome::Accepted);
        }
    }
    for (const auto& [key, outcome] : ended)
        end_write(key, outcome);
    if (!is_led(index)) return;
    for (const auto& part : parts_)
        part->on_led_catalogs(index);
}

/// The record is recognized by its content, so a write also ends if the leader's answer is lost.
void TierService::write(tiering::SegmentRecord record, MoveFunction<void(WriteOutcome)> done) {
    if (phase_ != Phase::Running) return;
    const env::Env& env = context_.shard.env();
    const PartitionId id = record.partition.id();
    const TierMetadataReader* reader = reader_of(id);
    const bool is_kept = reader != nullptr && reader->replay().catalog_of(id) != nullptr;
    const WriteKey key{id, record.segment.id, record.segment.state, next_write_++};
    const Instant deadline = env.clock.now() + (is_kept ? kTierWriteTimeout : Duration{});
    Write& write = writes_[key];
    write.done = std::move(done);
    write.timer.arm(env.timers, deadline, [this, key] { end_write(key, WriteOutcome::Failed); });
    if (!is_kept) return;
    const TopicPartition target{std::string(tiering::kMetadataTopic),
                                reader->replay().source().index};
    context_.cluster.append(
        target, {{std::nullopt, tiering::encode_record(record)}}, {kTierWriteTimeout - seconds(1)},
        [this, alive = alive_.watch(), key, target](broker::Appended appended) {
            if (!alive || appended.error == ErrorCode::None || !writes_.contains(key)) return;
            if (const Instant now = context_.shard.env().clock.now(); now >= warn_at_) {
                warn_at_ = now + kTierWriteWarningInterval;
                log_warn(kTierServiceLog, "cannot write to {}: {}", target.to_string(),
                         error_code_name(appended.error));
            }
            end_write(key, WriteOutcome::Failed);
        });
}

void TierService::end_write(const WriteKey& key, WriteOutcome outcome) {
    auto write = writes_.extract(key);
    if (write.empty()) return;
    write.mapped().timer.cancel();
    write.mapped().done(outcome);
}

// --- replicas

void TierService::on_replica(broker::ReplicaState state) {
    const PartitionId id{state.topic_id, state.name.partition};
    if (!state.tiered) return on_replica_gone(id.topic_id, id.index);
    // The configs of a deleted topic are gone, or belong to another topic of its name.
    if (phase_ == Phase::Stopped || context_.shard.image().topics.find(id.topic_id) == nullptr) {
        return;
    }
    const auto [place, is_new] = replicas_.try_emplace(id);
    TierReplica& replica = place->second;
    Tracking& tracking = tracking_[id];
    ++tracking.reports;
    tracking.offered.reset();
    tracking.offer_crossed = tracking.offers > 0;
    replica.settings = context_.shard.settings_for(state.name.topic);
    const bool begins_to_wait =
        state.awaits_store &&
        (!replica.state.awaits_store || replica.state.leader_epoch != state.leader_epoch);
    replica.state = std::move(state);
    if (is_new) {
        replica.name = replica.stored_as = {replica.state.name.topic, id.topic_id, id.index};
        replica.store = store_;
        replica.mounted = !replica.settings->topic.remote_mount_url.empty();
        if (replica.mounted) {
            mounts_->attach(replica);
        } else {
            ++own_replicas_;
            if (phase_ == Phase::Running) host(replica);
        }
    } else if (begins_to_wait && phase_ == Phase::Running) {
        host(replica);  // not ready until it has read the last leader's uploads
    }
    refresh(replica);
    if (phase_ == Phase::Running) announce(replica);
}

void TierService::on_replica_gone(const Uuid& topic_id, PartitionIndex partition) {
    const PartitionId id{topic_id, partition};
    if (phase_ == Phase::Stopped) return;
    const auto gone = replicas_.extract(id);
    if (gone.empty()) return;
    tracking_.erase(id);
    if (!gone.mapped().mounted && --own_replicas_ == 0) topic_.set_wanted(false);
    if (phase_ == Phase::New) return mounts_->on_replica_gone(id);
    if (TierMetadataReader* reader = reader_of(id); reader != nullptr && !gone.mapped().mounted) {
        reader->unhost(id);
        close_reader_if_unused(reader->replay().source().index);
    }
    for (const auto& part : parts_)
        part->on_replica_gone(id);
}

std::string TierService::why_not_ready(const TierReplica& replica) const {
    if (replica.mounted) return mounts_->problem_of(replica.name.id());
    if (phase_ != Phase::Running) return "the broker is starting or stopping";
    const TierMetadataReader* reader = reader_of(replica.name.id());
    return reader == nullptr ? topic_.problem() : reader->why_not_ready();
}

void TierService::find_replica_start(const broker::ReplicaStartQuery& query,
                                     Reply<broker::ReplicaStart> reply) {
    const PartitionId id{query.topic_id, query.partition};
    const TierReplica* asking = replica(id);
    const bool mounted = asking != nullptr && asking->mounted;
    if (mounted && asking->catalog->holding(query.offset, query.epoch) == nullptr)
        mounts_->hurry(id);
    const auto own =
        presence_->check_local_log(id, {query.own_epochs, query.own_end},
                                   {mounted ? query.own_end : query.own_begin, query.own_end});
    if (!own.is_done) {
        broker::ReplicaStart later;
        later.error = ErrorCode::ReplicaNotAvailable;
        later.reason = "the store has not shown the records that this replica would discard";
        return reply.send(std::move(later));
    }
    const Offset unstored = own.unstored.value_or(kNoOffset);
    // The reads may abandon their reply.
    const std::shared_ptr<Reply<broker::ReplicaStart>> owed(
        new Reply<broker::ReplicaStart>(std::move(reply)), [](auto* unsent) {
            unsent->abandon();
            delete unsent;
        });
    reads_->find_replica_start(
        query, Reply<broker::ReplicaStart>([this, alive = alive_.watch(), id, mounted, unstored,
                                            owed](broker::ReplicaStart start) {
            start.unstored = unstored;
            if (!alive) return owed->send(std::move(start));
            if (const auto found = replicas_.find(id); found != replicas_.end()) {
                found->second.start_problem = start.error == ErrorCode::None ? "" : start.reason;
                found->second.start_failed_at = context_.shard.env().clock.now();
            }
            if (mounted) start.epoch_checkpoint = Buffer::copy_of(kMountedEpochCheckpoint);
            owed->send(std::move(start));
        }));
}

/// A replica must know all marks of the sweep that precede a switch-on (tiering/sweeper.h). One
/// that comes anew reads them before it is ready. After a quick switch it may never have left the
/// table.
void TierService::follow_switch(const metadata::ConfigTarget& target) {
    if (target.type != metadata::ConfigResource::Topic) return;
    const metadata::Image& image = context_.shard.image();
    const metadata::TopicImage* topic = image.topics.find(std::string_view(target.name));
    if (topic == nullptr) return;
    const tiering::RemotePartition first{topic->name, topic->id, PartitionIndex(0)};
    if (tiering::fate_of(image, first) == tiering::TopicFate::SwitchedOff) {
        switched_off_.insert(topic->id);
        return;
    }
    if (switched_off_.erase(topic->id) == 0) return;
    for (auto at = replicas_.lower_bound(first.id());
         at != replicas_.end() && at->first.topic_id == topic->id; ++at) {
        if (at->second.mounted) continue;
        host(at->second);  // not ready until the reader has passed the present end
        refresh(at->second);
        announce(at->second);
    }
}

void TierService::on_catalog(const PartitionId& id) {
    Tracking& tracking = tracking_.at(id);
    reads_->on_catalog(id);
    health_->on_catalog(id);
    tracking.inspections = 0;
    tracking.inspect_timer.cancel();
    TierReplica& replica = replicas_.at(id);
    if (replica.mounted) refresh(replica);
    announce(replica);
}

/// Sets the fields that follow from the replica's state and its catalog.
void TierService::refresh(TierReplica& replica) {
    const PartitionId id = replica.name.id();
    const tiering::Catalog* catalog = nullptr;
    if (replica.mounted) {
        catalog = mounts_->catalog_of(id);
    } else if (const TierMetadataReader* reader = reader_of(id); reader && reader->is_ready(id)) {
        catalog = reader->replay().catalog_of(id);
    }
    replica.ready = catalog != nullptr;
    replica.catalog = replica.ready ? catalog : &no_catalog_;
    replica.tiered_end = replica.catalog->chain_end(replica.state.local_start, replica.lineage());
}

void TierService::announce(TierReplica& replica) {
    offer_tiered_end(replica);
    inspect_if_lagging(replica);
    for (const auto& part : parts_)
        part->on_replica(replica);
}

/// A catalog that is no longer ready withdraws its chain.
void TierService::offer_tiered_end(const TierReplica& replica) {
    const PartitionId id = replica.name.id();
    // The replica's shard may have seen a switch-on that this one has not.
    if (switched_off_.contains(id.topic_id)) return;
    Tracking& tracking = tracking_.at(id);
    const auto& known = tracking.offered ? tracking.offered : replica.state.tiered_end;
    const tiering::TieredEnd& end = replica.tiered_end;
    const bool agrees =
        known ? known->last == end.offset && known->epoch == end.epoch : !replica.ready;
    if (!std::exchange(tracking.offer_crossed, false) && agrees) return;
    broker::SetTieredEnds::Part part;
    part.end = {std::min(replica.state.local_start, end.offset), end.offset, end.epoch};
    tracking.offered = part.end;
    ++tracking.offers;
    // A replica that refuses has changed, and reports that.
    ask_tier_replica<broker::SetTieredEnds>(
        context_.shard, id, part, tracking.alive.watch(),
        [&tracking](const broker::SetTieredEnds::Part&) { --tracking.offers; });
}

/// A replica does not report that its log grows. A follower that rolls elsewhere than its leader
/// may therefore have a whole remote segment before it says so.
void TierService::inspect_if_lagging(const TierReplica& replica) {
    const PartitionId id = replica.name.id();
    Tracking& tracking = tracking_.at(id);
    if (tracking.inspecting || tracking.inspect_timer.is_armed()) return;
    if (replica.mounted || !lags_behind_catalog(replica)) return;
    const env::Env& env = context_.shard.env();
    const int64_t earlier = tracking.inspections++;
    const Duration delay = earlier == 0 ? Duration{} : kTierInspectDelay.after(earlier);
    tracking.inspect_timer.arm(env.timers, env.clock.now() + delay, [this, id] { inspect(id); });
}

void TierService::inspect(const PartitionId& id) {
    Tracking& tracking = tracking_.at(id);
    tracking.inspecting = true;
    ask_tier_replica<broker::InspectReplicas>(
        context_.shard, id, {}, tracking.alive.watch(),
        [this, id, &tracking, reports = tracking.reports](broker::InspectReplicas::Part& answer) {
            tracking.inspecting = false;
            const TierReplica& replica = replicas_.at(id);
            // A report that came meanwhile may be newer than this answer.
            if (answer.error != ErrorCode::None || tracking.reports != reports ||
                !answer.state.tiered || answer.state.log_end == replica.state.log_end) {
                return inspect_if_lagging(replica);
            }
            on_replica(std::move(answer.state));
        });
}

}  // namespace

std::unique_ptr<Service> make_tier_service(const ServiceContext& context) {
    MILLRACE_ASSERT(context.objects != nullptr, "tiered storage has a store");
    return std::make_unique<TierService>(context);
}

}  // namespace millrace::services
