// tools/cli/groups/share_consumer.h: reads topics as a member of a share group.
//
// Heartbeats and fetches alternate on one thread. An unavailable leader or coordinator is tried
// again in later rounds, while the other leaders are read. The caller decides when to give up.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/groups/group_client.h"
#include "cli/groups/share_session.h"

namespace millrace::cli {

class ShareConsumer {
  public:
    /// Fails if a topic does not exist, or if the group has another type. Chooses the member id.
    ShareConsumer(Client& client, ShareMember member, std::vector<std::string> topics);
    /// Leaves the group. Records that were not acknowledged are released.
    ~ShareConsumer();
    ShareConsumer(const ShareConsumer&) = delete;
    ShareConsumer& operator=(const ShareConsumer&) = delete;

    /// One fetch from each leader, for at most `limit` records in all.
    void round(int32_t wait_ms, std::optional<int64_t> limit, const Fetcher::Sink& sink);

    bool creates_group() const { return creates_group_; }
    size_t assigned() const { return assignment_.size(); }
    /// A topic is not assigned yet, and is not overdue.
    bool is_joining() const;
    /// Each assigned partition has had its one fetch of records to release.
    bool has_released_all() const {
        return !released_.empty() && released_.size() >= assigned() && !is_joining();
    }
    /// Fails if the last round may have missed records because something is unavailable.
    void check_available();

  private:
    struct Leader {
        Address address;
        SharePartitions partitions;
    };

    void check_group();
    void follow_cluster();
    void heartbeat();
    void find_leaders();
    void fetch(int32_t wait_ms, std::optional<int64_t> limit, const Fetcher::Sink& sink);
    /// Throws a failure that another attempt cannot mend.
    void tolerate(const Failure& failure);
    void report_outage();

    Client& client_;
    GroupClient groups_;
    ShareMember member_;
    std::vector<std::string> topics_;
    bool creates_group_ = false;
    int32_t epoch_ = 0;
    std::set<SharePartitionId> assignment_;
    std::map<int32_t, Leader> leaders_;
    std::map<int32_t, ShareSession> sessions_;
    bool leaders_are_stale_ = true;
    bool had_records_ = false;  // in the last round
    TimePoint next_heartbeat_;
    TimePoint assignment_due_;
    TimePoint topics_due_;
    std::set<TopicPartition> released_;
    std::optional<Failure> outage_;  // why the last round could not read all partitions
    TimePoint warn_at_;
};

}  // namespace millrace::cli
