// src/services/plans/plan_log.h: the plan topic as its leader reads and writes it in one leader
// epoch.
//
// Records are parsed on the shard, a slice per turn. Work that grows with a whole plan reads the
// book on a background thread, and the book does not change meanwhile. No callback runs inside the
// call that took it, or after the log is destroyed. Owner: services/plans/plan_leader.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/lifetime.h"
#include "millrace/base/log.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/env/timer.h"
#include "millrace/plans/plan_book.h"
#include "millrace/services/service.h"

namespace millrace::services {

inline constexpr LogChannel kPlansLog{"plans"};

class PlanLog {
  public:
    /// No callback may destroy the log.
    struct Events {
        /// The book has taken this record.
        std::function<void(std::string_view key, std::optional<std::string_view> value)> record;
        /// After a slice of records, and when caught_up() becomes true.
        std::function<void()> progress;
        /// The records that were read are no longer those of the topic. Nothing follows.
        std::function<void()> lost;
    };

    PlanLog(const ServiceContext& context, LeaderEpoch epoch, Events events);
    PlanLog(const PlanLog&) = delete;
    PlanLog& operator=(const PlanLog&) = delete;

    /// The book has everything that earlier leaders committed.
    bool caught_up() const { return complete_at_ && taken_ >= *complete_at_; }
    const plans::PlanBook& book() const { return *book_; }
    const std::optional<std::string>& memory() const { return memory_; }
    static plans::Record memory_record(const std::string& memory);

    /// Runs `work` on a background thread, when the book has all records that arrived so far.
    void read(MoveFunction<void(const plans::PlanBook&)> work, MoveFunction<void()> done);
    /// Appends in order, in as many batches as needed. On success the book has the records.
    void append(plans::Records records, MoveFunction<void(const Status&)> done);

  private:
    void follow();
    void on_update(broker::FollowUpdate update);
    void append_from(const std::shared_ptr<plans::Records>& records, size_t first,
                     MoveFunction<void(const Status&)> done);
    void when_taken(Offset next, MoveFunction<void()> then);
    void arm();
    void take_slice();
    void take(const broker::TopicRecord& record);

    ServiceContext context_;
    LeaderEpoch epoch_;
    Events events_;
    std::shared_ptr<plans::PlanBook> book_ = std::make_shared<plans::PlanBook>();
    std::optional<std::string> memory_;

    std::unique_ptr<broker::TopicFollower> follower_;  // null while the queue is full
    std::deque<broker::TopicRecord> queue_;
    size_t queued_bytes_ = 0;
    Offset arrived_{0};  // records below it are in the queue or in the book
    Offset taken_{0};    // records below it are in the book
    std::optional<Offset> complete_at_;
    std::multimap<Offset, MoveFunction<void()>> waiting_;  // for taken_
    int readers_ = 0;
    bool lost_ = false;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
