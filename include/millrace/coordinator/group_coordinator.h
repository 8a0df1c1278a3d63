// include/millrace/coordinator/group_coordinator.h: the groups and offsets of one partition.
//
// The machine that leads one partition of __consumer_offsets: classic, consumer, share and streams
// groups, committed offsets, and the offsets pending in transactions. A request becomes records
// and one reply; joins and syncs wait inside for their group. Requests and responses are the wire
// floor's structs after the API floor's work: permissions checked, topic names and ids resolved
// against the image (both filled in), batches cut to one group.
//
// Owner: broker/coordinator_host, one machine per partition and leadership (CoordinatorMachine in
// coordinator.h says what the driver owes). It draws no time and no randomness of its own.
// Source: coordinator/KAFKA.md 1-5; org.apache.kafka.coordinator.group.GroupCoordinatorShard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/coordinator/coordinator_output.h"
#include "millrace/metadata/image.h"
#include "millrace/metadata/missing_topics.h"

namespace millrace::coordinator {

struct GroupRequest;
struct GroupResponse;

/// Whether who asked may know of a topic; empty: of every one. Called on the machine's thread, for some
/// time after the request was answered.
using TopicSight = std::function<bool(std::string_view topic)>;

/// Who asks.
struct GroupCaller {
    int16_t version = 0;  // of the API
    std::string client_id;
    std::string client_host;  // "/127.0.0.1", as Java prints an address
    TopicSight sees = {};     // for ConsumerGroupHeartbeat: what its expression may match
    TopicSight may_create = {};  // for StreamsGroupHeartbeat: its internal topics
};

/// The whole request refused, in the shape of its response and version; also for the driver, when
/// there is no machine (NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE).
GroupResponse group_error(const GroupRequest& request, int16_t version, ErrorCode error);

enum class MigrationPolicy { Disabled, Upgrade, Downgrade, Bidirectional };

/// The broker's value of a group config, and the range in which a group may set its own.
struct BoundedSetting {
    int32_t value = 0;
    int32_t min = 0;
    int32_t max = INT32_MAX;
};

/// Keys that exist under both group.share. and group.streams.
struct MembershipSettings {
    int32_t max_size = INT32_MAX;
    BoundedSetting session_timeout_ms{45'000, 45'000, 60'000};
    BoundedSetting heartbeat_interval_ms{5'000, 5'000, 15'000};
    BoundedSetting assignment_interval_ms{1'000, 0, 15'000};
};

struct StreamsSettings : MembershipSettings {
    BoundedSetting initial_rebalance_delay_ms{3'000};
    BoundedSetting task_offset_interval_ms{60'000, 15'000};
    BoundedSetting standby_replicas{0, 0, 2};
    BoundedSetting warmup_replicas{0, 0, 20};  // 0 unless the key is set: Kafka 4.4 assigns none
    int64_t acceptable_recovery_lag = 10'000;
    std::vector<std::string> rack_tags;
    bool stores_descriptions = false;  // group.streams.topology.description.plugin.class is set
};

/// Broker keys by the same names; values as Kafka's defaults.
struct GroupSettings {
    int32_t min_session_timeout_ms = 6000;
    int32_t max_session_timeout_ms = 1'800'000;
    int32_t initial_rebalance_delay_ms = 3000;
    int32_t max_size = INT32_MAX;
    int32_t consumer_session_timeout_ms = 45'000;
    int32_t consumer_min_session_timeout_ms = 45'000;
    int32_t consumer_max_session_timeout_ms = 60'000;
    int32_t consumer_heartbeat_interval_ms = 5'000;
    int32_t consumer_min_heartbeat_interval_ms = 5'000;
    int32_t consumer_max_heartbeat_interval_ms = 15'000;
    int32_t consumer_assignment_interval_ms = 1'000;
    int32_t consumer_min_assignment_interval_ms = 0;
    int32_t consumer_max_assignment_interval_ms = 15'000;
    int32_t consumer_max_size = INT32_MAX;
    std::vector<std::string> consumer_assignors = {"uniform", "range"};
    MigrationPolicy consumer_migration_policy = MigrationPolicy::Bidirectional;
    int32_t consumer_regex_refresh_interval_ms = 600'000;
    MembershipSettings share{200};
    int32_t share_initialize_retry_interval_ms = 30'000;
    StreamsSettings streams;
    int32_t offset_metadata_max_bytes = 4096;
    int64_t offsets_retention_ms = int64_t{10'080} * 60 * 1000;
    int64_t offsets_retention_check_interval_ms = 600'000;
    int32_t offsets_commit_timeout_ms = 5'000;
    int32_t append_linger_ms = 0;  // group.coordinator.append.linger.ms, 0 for -1
};

class GroupCoordinator {
  public:
    using Request = GroupRequest;
    using Response = GroupResponse;
    using Output = CoordinatorOutput<GroupResponse>;

    /// `seed` makes member ids; it must differ between leaderships.
    GroupCoordinator(std::shared_ptr<const GroupSettings> settings, uint64_t seed);
    ~GroupCoordinator();
    GroupCoordinator(const GroupCoordinator&) = delete;
    GroupCoordinator& operator=(const GroupCoordinator&) = delete;

    // Life: see CoordinatorMachine.
    void on_elected(const Tick& tick, LeaderEpoch epoch, Output& out);
    Status on_load_batch(const Tick& tick, const LoadedBatch& batch, Offset high_watermark,
                         Output& out);
    void on_loaded(const Tick& tick, Offset log_end, Offset high_watermark, Output& out);
    void on_load_failed(const Tick& tick, Output& out);
    void on_high_watermark(const Tick& tick, Offset high_watermark, Output& out);
    void on_append_failed(const Tick& tick, Offset base, ErrorCode error, Output& out);
    void on_resign(const Tick& tick, Output& out);
    void on_tick(const Tick& tick, Output& out);
    /// The newest image of the cluster, before and after loading alike.
    void on_image(const Tick& tick, const metadata::ImagePtr& image, Output& out);
    /// max.message.bytes of the partition's topic, at election and whenever it changes.
    void set_message_bytes_max(size_t bytes);
    /// Whether the partition has other replicas, at election and whenever that changes.
    void set_replicated(bool replicated);
    /// `missing` outlives the machine. Without it, every missing topic counts as deleted.
    void set_missing_topics(const metadata::MissingTopics& missing);

    /// One request, in any phase.
    void run(const Tick& tick, RequestId id, const GroupCaller& caller, GroupRequest request,
             Output& out);
    /// An OffsetCommit that gets UNSTABLE_OFFSET_COMMIT if one of its offsets is no longer the one
    /// in `read`. A commit that is still being replicated counts.
    void commit_unless_changed(const Tick& tick, RequestId id, const GroupCaller& caller,
                               GroupRequest commit, const std::map<TopicPartition, int64_t>& read,
                               Output& out);
    /// A marker of WriteTxnMarkers for this partition; answered by MarkerWritten.
    void end_transaction(const Tick& tick, RequestId id, const Marker& marker, Output& out);

    /// One line for logs and the simulator.
    std::string debug_line() const;

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace millrace::coordinator
