// tests/sim/mirror/operator.h: the commands of `millrace mirror`, sent to one target.
//
// A command that fails is repeated.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/mirrors/mirror_client.h"
#include "sim/mirror/client_view.h"

namespace millrace::sim::mirror {

using cli::Json;

/// Offsets that a dry run has listed.
struct Removal {
    TopicPartition partition;
    int64_t first = 0;
    int64_t last = 0;
};

class Operator {
  public:
    Operator(World& world, Side& source, Side& target);

    void create(bool copies_acls);
    /// Adds what its dry run says to `kept`.
    void fail_back(Kept& kept);
    void resync(const std::string& topic);
    /// What the dry runs of both commands have listed.
    const std::vector<Removal>& removals() const { return removals_; }
    void change(const char* action, int64_t gap = 0);
    /// Until the promotion has no obstacle. Returns the offset gap, and adds its warnings to
    /// `kept`.
    int64_t prove(const std::vector<std::string>& accepted, Kept& kept);
    /// Returns the offset of each partition's stop.
    std::map<TopicPartition, int64_t> await_stop();
    void await_state(const char* state);
    /// Its item of `mirror status`, with the source's ends.
    Json topic_status(const std::string& topic);

  private:
    /// As Side::wait(). A failure of the command is an obstacle.
    void repeat(const std::function<std::string()>& command);
    Json setup_request(const char* mode);
    /// M6. It orders a resync for a transaction that has no marker, unless the topics are stopping.
    void check_states(const Json& status);
    std::optional<TopicPartition> lacks_marker(const Json& topic) const;

    World& world_;
    Rng rng_;
    Side& source_;
    Side& target_;
    cli::MirrorClient client_;
    std::vector<Removal> removals_;
    std::map<TopicPartition, int64_t> own_starts_;  // before the failback, and until a resync
    bool is_stopping_ = false;
    Json status_;  // the last one of await_state()
};

}  // namespace millrace::sim::mirror
