// tests/sim/tables/stage.h: the clock, the store and the processes of a table simulation.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "millrace/table/keeper.h"
#include "sim/tables/fiber.h"
#include "sim/tables/run.h"
#include "sim/tables/witness.h"

namespace millrace::sim::tables {

/// What all processes of a run share.
struct Stage {
    Stage(uint64_t seed, const Fault* planted, bool tracing);

    WallMs wall() const;
    bool lies(Lie lie) const { return fault != nullptr && fault->lie == lie; }
    /// Goes into the hash and the trace.
    void event(const std::string& who, const std::string& text);
    void violate(const char* invariant, const std::string& text);
    /// After each write to the store.
    void look();
    /// A leader has told the retention hold its captured offset.
    void captured(int32_t partition, const table::LedPartition& led, int64_t offset);

    Rng rng;
    const Fault* fault;
    bool trace;
    int64_t now = 0;  // milliseconds
    int64_t interval = 0;
    bool over = false;
    table::KeeperSettings settings;
    support::FakeObjectStore store;
    std::map<std::string, std::string> authors;  // of objects; only for the lies
    Witness rows;
    Witness dead_letters;
    LedLogs logs;                      // of the true leaders
    std::map<int32_t, int64_t> holds;  // retention may delete below
    Report report;
};

/// A worker process, or the other writer. Every effect takes time, in which others run.
class Process final : public table::Io, public table::KeeperFiles {
  public:
    enum class Role : uint8_t { Node, OtherWriter };
    Process(Stage& stage, std::string name, Role role);

    int64_t due() const { return std::max(wake_, frozen_until); }
    void resume() { fiber_.resume(); }

    LedLogs leads;  // as the node believes
    int64_t frozen_until = 0;
    bool killed = false;  // it starts again by itself

    env::ObjectResponse store(const env::ObjectRequest& request) override;
    void pause(Duration time) override { sleep(time.millis()); }
    Result<std::string> read_checkpoint(std::string_view parquet) override;
    Instant now() override { return Instant() + milliseconds(stage_.now); }
    WallMs wall() override { return WallMs{stage_.wall().value + skew_}; }
    Rng& rng() override { return rng_; }
    Result<std::string> write_checkpoint(std::string_view lines) override;
    /// Some files of other writers have them.
    Result<bool> has_view_types(const std::string& /*key*/, int64_t size) override {
        return size % 2 == 0;
    }
    table::Merged merge(const std::vector<table::MergeSource>& sources,
                        const columns::Schema& schema, const std::string& target) override;

  private:
    bool alive() const { return !killed && !stage_.over; }
    bool sleep(int64_t ms);
    bool take_time();
    env::ObjectResponse perform(const env::ObjectRequest& request);
    void live_as_node();
    void live_as_other_writer();
    void optimize(table::DeltaLog& log);
    void add_foreign_column(table::DeltaLog& log);
    void clean_log(table::DeltaLog& log);

    Stage& stage_;
    std::string name_;
    Rng rng_;
    int64_t skew_;
    int64_t wake_ = 0;
    ModelSource source_;
    std::map<std::string, env::ObjectResponse> cached_;  // only for a lie
    Fiber fiber_;
};

}  // namespace millrace::sim::tables
