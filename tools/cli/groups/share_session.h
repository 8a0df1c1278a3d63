// tools/cli/groups/share_session.h: a member's share session with one partition leader.
//
// The session has its own connection, because the broker ends it and releases its records when the
// connection closes. No record stays locked between two calls of consume().
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "cli/client/fetcher.h"
#include "cli/groups/share_acks.h"

namespace millrace::cli {

using SharePartitionId = std::pair<Uuid, int32_t>;
using SharePartitions = std::map<SharePartitionId, TopicPartition>;

struct ShareMember {
    std::string group;
    std::string id;
    std::string client_id;
    AckType ack_type = AckType::Accept;  // for a record that was written out
};

class ShareSession {
  public:
    /// Connects. `member` must outlive the session.
    ShareSession(const Address& leader, const ShareMember& member);

    /// Fetches at most `limit` records, passes them to `sink`, flushes standard output, and then
    /// acknowledges them. Returns the failure of a partition, if there is one. After an exception
    /// the session must be dropped.
    std::optional<Failure> consume(const SharePartitions& partitions, int32_t wait_ms,
                                   std::optional<int64_t> limit, const Fetcher::Sink& sink);
    bool is_closed() const { return connection_.is_closed(); }

  private:
    struct Delivery {
        ShareAcks acks;
        wire::FetchResponse::PartitionData data{};
        int64_t printed = 0;
    };
    using Deliveries = std::map<SharePartitionId, Delivery>;

    Deliveries fetch(const SharePartitions& partitions, int32_t wait_ms,
                     std::optional<int64_t> limit, std::optional<Failure>& failure);
    void print(Deliveries& deliveries, const Fetcher::Sink& sink) const;
    void acknowledge(Deliveries& deliveries);
    void warn_unacknowledged(const Deliveries::value_type& delivery,
                             const std::string& cause) const;
    template <class Response, class Request>
    Response ask(Request& request);

    const ShareMember& member_;
    Connection connection_;
    SharePartitions partitions_;
    int32_t epoch_ = 0;
    int32_t throttle_ms_ = 0;
};

}  // namespace millrace::cli
