// tests/sim/share/streams_group.h: the members of the streams group, and its invariants (K1 to K5).
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/share/streams_member.h"

namespace millrace::sim::share {

class StreamsGroup {
  public:
    struct Commit {
        int32_t partition;
        int64_t offset;
        bool by_zombie;  // the task had another owner already
    };

    explicit StreamsGroup(Stage& stage);
    /// A member joins, leaves, hangs, vanishes or loses its connection.
    void disturb();
    void check_claims(const StreamsMember& member);
    Commit begin_commit(const StreamsMember& member, int32_t partition);
    void end_commit(const Commit& commit, ErrorCode error);

    /// Waits until no member has a task.
    void verify_not_ready();
    /// Waits until the group is stable, and checks its tasks and offsets.
    void verify(int64_t standbys);

  private:
    struct Offsets {
        int64_t confirmed = -1;
        std::set<int64_t> in_doubt;
    };
    void add_member(const StreamsMember* predecessor);
    std::vector<StreamsMember*> running();
    std::string wrong_tasks(int64_t standbys);
    std::string wrong_description(const char* state);
    std::string check_offsets();

    Stage& stage_;
    Rng rng_;
    Client client_;
    std::deque<StreamsMember> members_;
    std::map<int32_t, Offsets> offsets_;
    int64_t last_offset_ = 0;
};

}  // namespace millrace::sim::share
