// src/services/tier/tier_backups.cc: the backups of metadata, group offsets and schemas.
#include "services/tier/tier_backups.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/log.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/group_offsets.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/tiering/backups.h"

namespace millrace::services {
namespace {

constexpr LogChannel kBackupLog{"tier"};
constexpr size_t kBackupGroupsPerStep = 100;
/// Short, because a segment with a new schema id may be uploaded at any moment.
constexpr Duration kSchemasBackupInterval = seconds(1);

/// The time between two backups of the metadata: the task interval, within limits.
Duration backup_interval(const config::BrokerConfig& config) {
    return std::clamp(milliseconds(config.remote_log_manager_task_interval_ms), milliseconds(500),
                      seconds(30));
}

/// Writes the objects of one series, one at a time, and deletes outdated ones.
class BackupSeries {
  public:
    /// What all series of the node share.
    struct Shared {
        const TierOwnership& ownership;
        int64_t written = 0;
        int64_t failed = 0;
        bool failing = false;
    };

    BackupSeries(env::AsyncObjectStore& store, std::string prefix, Shared& shared)
        : store_(store), prefix_(std::move(prefix)), shared_(shared) {}

    /// Another node may have written since.
    void doubt() { listed_ = false; }

    void write(const std::string& key, std::string bytes, MoveFunction<void(bool)> done) {
        done_ = std::move(done);
        written_ = key;
        submit(env::ObjectRequest::put(key, std::move(bytes)), &BackupSeries::on_put);
    }

  private:
    void submit(env::ObjectRequest request,
                void (BackupSeries::*then)(const env::ObjectResponse&)) {
        store_.submit(std::move(request), [this, then, alive = alive_.watch()](
                                              const env::ObjectResponse& response, const Buffer&) {
            if (alive) (this->*then)(response);
        });
    }

    void on_put(const env::ObjectResponse& response) {
        const bool was_failing = std::exchange(shared_.failing, !response.ok());
        if (!response.ok()) {
            ++shared_.failed;
            if (!was_failing) {
                log_warn(kBackupLog, "cannot write the backup {}; retrying: {}", written_,
                         response.problem);
            }
            doubt();
            return std::exchange(done_, nullptr)(false);
        }
        ++shared_.written;
        keys_.insert(written_);
        if (listed_) return remove_next();
        submit(env::ObjectRequest::list(prefix_), &BackupSeries::on_list);
    }

    /// Further pages wait for the next backup.
    void on_list(const env::ObjectResponse& response) {
        listed_ = response.ok() && response.next_page.empty();
        for (const env::ObjectEntry& entry : response.entries) {
            if (shared_.ownership.protects(entry.key)) continue;
            if (tiering::parse_backup_key(entry.key)) keys_.insert(entry.key);
        }
        remove_next();
    }

    void remove_next() {
        const std::vector<std::string> outdated = tiering::outdated_backups(keys_, written_);
        if (outdated.empty()) return std::exchange(done_, nullptr)(true);
        keys_.erase(outdated.front());
        submit(env::ObjectRequest::remove(outdated.front()), &BackupSeries::on_removed);
    }

    void on_removed(const env::ObjectResponse& response) {
        if (response.ok()) return remove_next();
        doubt();
        std::exchange(done_, nullptr)(true);
    }

    env::AsyncObjectStore& store_;
    const std::string prefix_;
    Shared& shared_;
    std::set<std::string> keys_;
    bool listed_ = false;
    std::string written_;
    MoveFunction<void(bool)> done_;
    Lifetime alive_;
};

class MetadataBackups {
  public:
    MetadataBackups(TierContext& context, BackupSeries::Shared& shared)
        : context_(context),
          shard_(context.shard()),
          series_(context.store(), tiering::metadata_backup_prefix(shard_.cluster_id()), shared) {}
    MetadataBackups(const MetadataBackups&) = delete;
    MetadataBackups& operator=(const MetadataBackups&) = delete;

    void on_image(const metadata::Changes& changes) {
        if (!context_.leads_metadata_partition(PartitionIndex(0))) {
            saved_ = nullptr;
            due_ = false;
            return series_.doubt();
        }
        due_ = due_ || saved_ == nullptr ||
               tiering::needs_metadata_backup(*saved_, shard_.image(), changes);
        schedule();
    }

  private:
    void schedule() {
        if (!due_ || writing_ || timer_.is_armed()) return;
        timer_.arm(shard_.env().timers, std::max(not_before_, shard_.env().clock.now()), [this] {
            if (std::exchange(due_, false)) encode();
        });
    }

    void encode() {
        writing_ = true;
        saved_ = shard_.image_pointer();
        not_before_ = shard_.env().clock.now() + backup_interval(shard_.config());
        const auto bytes = std::make_shared<std::string>();
        context_.objects().compute(
            true, [bytes, image = saved_] { *bytes = tiering::encode_metadata_backup(*image); },
            [this, bytes, offset = saved_->provenance.offset, alive = alive_.watch()] {
                if (!alive) return;
                series_.write(tiering::metadata_backup_key(shard_.cluster_id(), offset),
                              std::move(*bytes), [this](bool written) {
                                  writing_ = false;
                                  due_ = due_ || (!written && saved_ != nullptr);
                                  schedule();
                              });
            });
    }

    TierContext& context_;
    broker::Shard& shard_;
    BackupSeries series_;
    metadata::ImagePtr saved_;  // of the last attempt; null if there was none as this leader
    bool due_ = false;
    bool writing_ = false;
    Instant not_before_;
    env::Timer timer_;
    Lifetime alive_;
};

/// A round looks at the high watermarks of the led partitions, then saves those that moved, one by
/// one.
class OffsetsBackups {
  public:
    OffsetsBackups(TierContext& context, BackupSeries::Shared& shared)
        : context_(context), shard_(context.shard()), shared_(shared) {}
    OffsetsBackups(const OffsetsBackups&) = delete;
    OffsetsBackups& operator=(const OffsetsBackups&) = delete;

    void schedule() {
        if (in_round_ || timer_.is_armed() || offsets_topic() == nullptr) return;
        const Instant when =
            std::max(last_round_ + backup_interval(shard_.config()) * 2, shard_.env().clock.now());
        timer_.arm(shard_.env().timers, when, [this] { begin_round(); });
    }

  private:
    struct Position {
        PartitionIndex partition;
        LeaderEpoch epoch = kNoLeaderEpoch;
        Offset end = kNoOffset;
        friend bool operator==(const Position&, const Position&) = default;
    };
    struct Saved {
        std::unique_ptr<BackupSeries> series;
        Position position;
        std::optional<uint32_t> checksum;  // of the newest object, if this node knows it
    };
    struct Encoded {
        tiering::OffsetsBackup backup;
        std::string bytes;
        uint32_t checksum = 0;
    };
    struct EndsRequest : broker::PartitionRequest<broker::FindOffsets> {
        MoveFunction<void(const std::vector<Part>&)> done;
        void on_answered() override { done(parts); }
    };

    /// Null while there is nothing to back up.
    const metadata::TopicImage* offsets_topic() const {
        const metadata::TopicsImage& topics = shard_.image().topics;
        if (topics.find(tiering::kMetadataTopic) == nullptr) return nullptr;
        return topics.find(internal_topics::kOffsets);
    }

    void begin_round() {
        const metadata::TopicImage* topic = offsets_topic();
        if (topic == nullptr) return;
        in_round_ = true;
        last_round_ = shard_.env().clock.now();
        topic_id_ = topic->id;
        partitions_ = static_cast<int32_t>(topic->partitions.size());
        const auto request = std::make_shared<EndsRequest>();
        for (const auto& [index, state] : topic->partitions) {
            if (state->leader != shard_.config().node_id) continue;
            broker::FindOffsets::Part& part = request->parts.emplace_back();
            part.topic_id = topic_id_;
            part.partition = index;
            part.current_leader_epoch = state->leader_epoch.value;
        }
        if (request->parts.empty()) return next_partition();
        request->done = [this, alive = alive_.watch()](const auto& parts) {
            if (!alive) return;
            for (const broker::FindOffsets::Part& part : parts) {
                const Position position{part.partition, LeaderEpoch(part.current_leader_epoch),
                                        Offset(part.found.offset)};
                if (part.found.error != ErrorCode::None || position.end <= Offset(0)) continue;
                if (saved_[part.partition].position != position) moved_.push_back(position);
            }
            later(&OffsetsBackups::next_partition);
        };
        broker::ask_partitions<broker::FindOffsets>(shard_, request);
    }

    /// Each step has its own event, outside any call of a coordinator.
    void later(void (OffsetsBackups::*step)()) {
        timer_.arm(shard_.env().timers, shard_.env().clock.now(),
                   [this, step] { (this->*step)(); });
    }

    void next_partition() {
        if (moved_.empty()) {
            in_round_ = false;
            return schedule();
        }
        current_ = moved_.front();
        moved_.pop_front();
        encoded_ = std::make_shared<Encoded>();
        encoded_->backup.partitions = partitions_;
        broker::list_partition_groups(
            shard_, topic_id_, current_.partition,
            [this, alive = alive_.watch()](std::optional<std::vector<std::string>> groups) {
                if (!alive) return;
                if (!groups) return later(&OffsetsBackups::next_partition);
                groups_ = *std::move(groups);
                later(&OffsetsBackups::read_groups);
            });
    }

    void read_groups() {
        if (groups_.empty()) return encode();
        const auto count = static_cast<ptrdiff_t>(std::min(groups_.size(), kBackupGroupsPerStep));
        std::vector<std::string> some(groups_.end() - count, groups_.end());
        groups_.erase(groups_.end() - count, groups_.end());
        broker::fetch_partition_offsets(
            shard_, topic_id_, current_.partition, std::move(some),
            [this, alive = alive_.watch()](std::optional<wire::OffsetFetchResponse> found) {
                if (!alive) return;
                if (!found) return later(&OffsetsBackups::next_partition);
                std::ranges::move(found->groups,
                                  std::back_inserter(encoded_->backup.offsets.groups));
                later(&OffsetsBackups::read_groups);
            });
    }

    void encode() {
        context_.objects().compute(
            true,
            [encoded = encoded_] {
                encoded->bytes = tiering::encode_offsets_backup(std::move(encoded->backup));
                // A CRC over bytes that end in their own CRC would be a constant.
                const ByteView bytes(encoded->bytes);
                encoded->checksum = crc32c(bytes.sub(0, bytes.size - sizeof(uint32_t)));
            },
            [this, alive = alive_.watch()] {
                if (alive) write(*std::exchange(encoded_, nullptr));
            });
    }

    void write(Encoded& encoded) {
        Saved& saved = saved_[current_.partition];
        if (saved.position.epoch != current_.epoch) {
            saved.checksum.reset();
            saved.series = std::make_unique<BackupSeries>(
                context_.store(),
                tiering::offsets_backup_prefix(shard_.cluster_id(), current_.partition), shared_);
            saved.position = {current_.partition, current_.epoch, kNoOffset};
        }
        if (saved.checksum == encoded.checksum) {
            saved.position = current_;
            return next_partition();
        }
        saved.checksum.reset();
        saved.series->write(tiering::offsets_backup_key(shard_.cluster_id(), current_.partition,
                                                        current_.epoch, current_.end),
                            std::move(encoded.bytes),
                            [this, &saved, checksum = encoded.checksum](bool written) {
                                if (written) {
                                    saved.position = current_;
                                    saved.checksum = checksum;
                                }
                                later(&OffsetsBackups::next_partition);
                            });
    }

    TierContext& context_;
    broker::Shard& shard_;
    BackupSeries::Shared& shared_;
    std::map<PartitionIndex, Saved> saved_;
    env::Timer timer_;
    Instant last_round_;

    bool in_round_ = false;
    Uuid topic_id_;
    int32_t partitions_ = 0;
    std::deque<Position> moved_;
    Position current_;
    std::vector<std::string> groups_;  // of current_, not read yet
    std::shared_ptr<Encoded> encoded_;
    Lifetime alive_;
};

/// Exists while this node leads the schemas' topic in one epoch.
class SchemasBackups {
  public:
    SchemasBackups(TierContext& context, BackupSeries::Shared& shared)
        : context_(context),
          shard_(context.shard()),
          shared_(shared),
          series_(context.store(), tiering::schemas_backup_prefix(shard_.cluster_id()), shared),
          follower_(context.cluster().follow(
              {internal_topics::kSchemas, PartitionIndex(0)}, Offset(0),
              [this](broker::FollowUpdate update) { on_update(std::move(update)); })) {}

  private:
    using Records = std::vector<tiering::SchemaRecord>;

    void on_update(broker::FollowUpdate update) {
        if (update.restarted) return give_up("the log was truncated");
        if (update.damaged != kNoOffset) return give_up("a batch is damaged");
        for (broker::TopicRecord& record : update.records) {
            if (!record.key) continue;
            bytes_ += sizeof(tiering::SchemaRecord) + record.key->size() +
                      (record.value ? record.value->size() : 0);
            added_.push_back({*std::move(record.key), std::move(record.value)});
            due_ = true;
        }
        if (bytes_ > tiering::kSchemasBackupBytesMax) return give_up("it is too large");
        end_ = update.next;
        caught_up_ = caught_up_ || update.caught_up;
        schedule();
    }

    /// An incomplete backup would replace a complete one. The next leader tries again.
    void give_up(const char* reason) {
        log_error(kBackupLog, "cannot back up {}: {}", internal_topics::kSchemas, reason);
        ++shared_.failed;
        caught_up_ = false;
        added_ = {};
        timer_.cancel();
        follower_.reset();
    }

    void schedule() {
        if (!due_ || !caught_up_ || writing_) return;
        timer_.arm_if_earlier(shard_.env().timers, std::max(not_before_, shard_.env().clock.now()),
                              [this] { write(); });
    }

    void write() {
        due_ = false;
        writing_ = true;
        std::ranges::move(std::exchange(added_, {}), std::back_inserter(*records_));
        const auto bytes = std::make_shared<std::string>();
        context_.objects().compute(
            true,
            [bytes, records = records_] { *bytes = tiering::encode_schemas_backup(*records); },
            [this, bytes, end = end_, alive = alive_.watch()] {
                if (!alive) return;
                const std::string key = tiering::schemas_backup_key(
                    shard_.cluster_id(), shard_.image().provenance.offset, end);
                series_.write(key, std::move(*bytes), [this](bool written) {
                    writing_ = false;
                    due_ = due_ || !written;
                    not_before_ = shard_.env().clock.now() + kSchemasBackupInterval;
                    schedule();
                });
            });
    }

    TierContext& context_;
    broker::Shard& shard_;
    BackupSeries::Shared& shared_;
    BackupSeries series_;
    std::shared_ptr<Records> records_ = std::make_shared<Records>();  // constant while `writing_`
    Records added_;
    size_t bytes_ = 0;  // of both
    Offset end_;
    bool caught_up_ = false;
    bool due_ = false;
    bool writing_ = false;
    Instant not_before_;
    env::Timer timer_;
    std::unique_ptr<broker::TopicFollower> follower_;
    Lifetime alive_;
};

class TierBackups final : public TierPart {
  public:
    TierBackups(TierContext& context, TierOwnership& ownership)
        : context_(context), shared_{ownership} {
        ownership.when_own([this] {
            metadata_ = std::make_unique<MetadataBackups>(context_, shared_);
            offsets_ = std::make_unique<OffsetsBackups>(context_, shared_);
            on_image({});
        });
    }

    void stop() override {
        metadata_.reset();
        offsets_.reset();
        schemas_.reset();
    }
    void on_image(const metadata::Changes& changes) override {
        if (!metadata_) return;
        metadata_->on_image(changes);
        offsets_->schedule();
        follow_schemas();
    }
    void add_metrics(std::vector<ServiceMetric>& out) const override {
        out.push_back(
            {"millrace_tier_backups_total",
             "Backups of metadata, group offsets and schemas that were written to the store.",
             static_cast<double>(shared_.written),
             {},
             true});
        out.push_back(
            {"millrace_tier_backup_errors_total",
             "Backups of metadata, group offsets and schemas that the store did not take.",
             static_cast<double>(shared_.failed),
             {},
             true});
    }

  private:
    void follow_schemas() {
        const metadata::TopicsImage& topics = context_.shard().image().topics;
        const metadata::TopicImage* topic = topics.find(internal_topics::kSchemas);
        const metadata::PartitionImage* partition =
            topic == nullptr ? nullptr : topic->partition(PartitionIndex(0));
        if (partition == nullptr || partition->leader != context_.shard().config().node_id ||
            topics.find(tiering::kMetadataTopic) == nullptr) {
            return schemas_.reset();
        }
        const std::pair term(topic->id, partition->leader_epoch);
        if (std::exchange(schemas_term_, term) == term && schemas_) return;
        schemas_ = std::make_unique<SchemasBackups>(context_, shared_);
    }

    TierContext& context_;
    BackupSeries::Shared shared_;
    std::pair<Uuid, LeaderEpoch> schemas_term_;
    std::unique_ptr<SchemasBackups> schemas_;
    std::unique_ptr<MetadataBackups> metadata_;
    std::unique_ptr<OffsetsBackups> offsets_;
};

}  // namespace

std::unique_ptr<TierPart> make_tier_backups(TierContext& context, TierOwnership& ownership) {
    return std::make_unique<TierBackups>(context, ownership);
}

}  // namespace millrace::services
