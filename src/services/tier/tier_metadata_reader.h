// src/services/tier/tier_metadata_reader.h: follows one partition of __remote_log_metadata.
//
// It feeds a tiering::Replay, finds out when each replica's catalog is ready, and saves the replay
// in a file from time to time. Catalogs that are not in that file are copied from the partition's
// leader, so that the history of deleted segments need not be read. If the leader cannot copy them,
// it is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/env/timer.h"
#include "millrace/services/service.h"
#include "millrace/tiering/replay.h"

namespace millrace::services {

class TierMetadataReader {
  public:
    struct News {
        /// Hosted partitions whose catalog or readiness changed. Earlier pointers to their catalogs
        /// are void.
        std::set<tiering::PartitionId> changed;
        std::vector<tiering::Replay::Step> applied;
        size_t unreadable = 0;
    };
    /// Never called from inside a method. It must not destroy the reader.
    using Listener = std::function<void(const News&)>;

    TierMetadataReader(const ServiceContext& context, tiering::ReplaySource source,
                       Listener listener);
    ~TierMetadataReader();
    TierMetadataReader(const TierMetadataReader&) = delete;
    TierMetadataReader& operator=(const TierMetadataReader&) = delete;

    /// The catalogs stay as they are, and the listener is not called again.
    void stop();
    void host(const tiering::RemotePartition& name);
    void unhost(const tiering::PartitionId& id);
    bool hosts_any() const { return !hosted_.empty(); }
    void keep_all(bool all);

    bool is_ready(const tiering::PartitionId& id) const;
    /// The catalog has every record that was committed before this time. Nothing if that is
    /// unknown.
    std::optional<Instant> complete_at(const tiering::PartitionId& id) const;
    /// Moves complete_at() to the present, once the leader has named the end. It stays ready.
    void catch_up(const tiering::PartitionId& id);
    std::string why_not_ready() const;
    /// Whether it keeps all catalogs, and has read to the end of the log in this leader epoch.
    bool has_all_in(LeaderEpoch epoch) const { return keeps_all_ && caught_up_in_ == epoch; }
    const tiering::Replay& replay() const { return *replay_; }
    /// See Replay::copy.
    std::optional<std::string> copy(
        const std::optional<std::set<tiering::PartitionId>>& wanted) const {
        return skipped_batch_ ? std::nullopt : replay_->copy(wanted);
    }
    void set_missing(const tiering::PartitionId& id, const Uuid& segment_id, bool missing) {
        replay_->set_missing(id, segment_id, missing);
    }

  private:
    struct Hosted {
        tiering::RemotePartition name;
        std::optional<Instant> complete_at{};  // nothing until it is ready
    };
    struct Wait {
        Instant since;
        bool asked = false;           // the request in flight was sent after the wait began
        std::optional<Offset> end{};  // its answer
    };

    TopicPartition followed() const;
    std::string saved_path() const;
    Wait new_wait() const;
    void load();
    void begin(std::unique_ptr<tiering::Replay> replay);
    void copy_or_follow();
    void on_copy(const std::set<tiering::PartitionId>& wanted,
                 const Result<wire::ServiceResponse>& response);
    void follow();
    void on_update(const broker::FollowUpdate& update);
    void note_unreadable(Offset offset, const std::string& problem, News& news);
    void start_over(News& news);
    void ask_for_end();
    void on_end(Result<Offset> end);
    void end_waits(News& news);
    void save();

    ServiceContext context_;
    Listener listener_;
    std::unique_ptr<tiering::Replay> replay_;  // never null; empty until the file is loaded
    std::unique_ptr<broker::TopicFollower>
        follower_;  // null until then, and while it waits for a copy
    bool is_loaded_ = false;
    bool is_copying_ = false;
    bool may_copy_ = true;
    std::map<tiering::PartitionId, Hosted> hosted_;
    std::map<tiering::PartitionId, Wait> waits_;  // the hosted ones that are not ready, or catch up
    bool keeps_all_ = false;
    Offset reached_{0};  // by the present follower
    LeaderEpoch read_in_ = kNoLeaderEpoch;
    std::optional<LeaderEpoch> caught_up_in_;
    bool asking_ = false;
    env::Timer ask_timer_;
    std::string ask_problem_;
    size_t unsaved_ = 0;  // records
    bool saving_ = false;
    bool skipped_batch_ = false;  // nothing is saved then: another replica may have it whole
    Instant warn_at_{};
    Lifetime alive_;
};

}  // namespace millrace::services
