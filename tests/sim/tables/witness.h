// tests/sim/tables/witness.h: sees every version of a table at the moment it is written.
//
// It looks at the store after each write, so neither checkpoints nor cleaning hide a version.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/tables/model.h"
#include "support/fake_object_store.h"

namespace millrace::sim::tables {

/// Called with the name of a broken invariant and what happened.
using Violation = std::function<void(const char*, const std::string&)>;

class Witness {
  public:
    Witness(std::string folder, const support::FakeObjectStore& store, Violation violation)
        : folder_(std::move(folder)), store_(store), violation_(std::move(violation)) {}

    /// Rows from before `expirable` may be removed by table.retention.ms.
    void look(WallMs expirable);

    const table::Snapshot& snapshot() const { return snapshot_; }
    /// Every row that a version has added.
    std::set<int64_t> ids;
    /// The dead letters that versions of this table carried.
    std::set<int64_t> carried;

  private:
    void judge(const table::Actions& actions, WallMs expirable);
    void judge_schema(const table::Metadata& metadata);
    std::vector<Row> rows_at(const std::string& key) const;

    std::string folder_;
    const support::FakeObjectStore& store_;
    Violation violation_;
    table::Snapshot snapshot_;
    columns::Schema schema_;
    std::map<std::string, std::vector<Row>> live_;  // by key
};

}  // namespace millrace::sim::tables
