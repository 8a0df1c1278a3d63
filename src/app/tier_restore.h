// src/app/tier_restore.h: `tier restore`, and the options of `storage format` that restore.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/cli.h"
#include "millrace/config/config.h"
#include "millrace/tiering/restore.h"

namespace millrace::app {

struct RestoreFlags {
    std::string url;  // empty: nothing is restored
    std::string source_cluster;
    std::vector<int> brokers;
    bool old_cluster_is_gone = false;
    friend bool operator==(const RestoreFlags&, const RestoreFlags&) = default;
};

void add_restore_options(cli::Command format, RestoreFlags& flags);
void add_tier_restore(cli::Command tier, cli::Context& context);

/// The restore of one node.
class NodeRestore {
  public:
    /// Throws if the flags do not fit each other or the config. It does not contact the store.
    NodeRestore(const RestoreFlags& flags, const config::BrokerConfig& config,
                const std::string& cluster_id);
    ~NodeRestore();
    NodeRestore(const NodeRestore&) = delete;
    NodeRestore& operator=(const NodeRestore&) = delete;

    Result<tiering::RestorePlan> begin();
    /// Throws if begin() failed.
    void check() const;
    /// Adds what was restored, if begin() was called.
    void describe(std::vector<std::string>& lines) const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace millrace::app
