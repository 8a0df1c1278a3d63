// src/broker/repair/kept_checks.h: reads and syncs the replicas that stay in a reassignment.
//
// The controller removes the other replicas only after that (metadata/kept_replicas.h). It checks
// one log at a time. Owner: the LogRepair of the control shard, with one for each duty, so that no
// sync waits for a long read.
#pragma once

#include <map>
#include <set>

#include "broker/repair/log_walk.h"
#include "millrace/metadata/kept_replicas.h"

namespace millrace::broker {

class KeptChecks {
  public:
    using Key = LogWalk::Key;

    /// `on_news` is called when add_confirmed() has more.
    KeptChecks(Shard& control, LogHealth& health, metadata::KeptDuty duty,
               std::function<void()> on_news);
    ~KeptChecks() { alive_.end(); }
    KeptChecks(const KeptChecks&) = delete;
    KeptChecks& operator=(const KeptChecks&) = delete;

    void on_image(const metadata::Changes& changes);
    void add_confirmed(std::vector<metadata::KeptReplica>& replicas) const;

  private:
    /// True if a confirmation has to be sent again.
    bool on_partition(const Key& key);
    void schedule();
    void begin();
    /// Continues with `next` if the log is intact, and else tries again later.
    void ask_owner(bool syncs, void (KeptChecks::*next)());
    void read();
    void confirm();
    void postpone();

    Shard& shard_;
    metadata::KeptDuty duty_;
    std::function<void()> on_news_;
    LogWalk walk_;
    /// A replica with this duty is in one of these four.
    std::set<Key> waiting_;
    std::set<Key> postponed_;
    std::optional<Key> running_;
    std::map<Key, int32_t> confirmed_;  // with the partition epoch
    env::Timer timer_;
    Lifetime alive_;  // of the running check
};

}  // namespace millrace::broker
