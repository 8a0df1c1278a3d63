// src/table/skipping.h: the columns by whose statistics readers of Delta may skip files.
//
// deltalake drops a file that has no statistics for a column of this list. So the list names a
// column only while every live file has them.
#pragma once

#include <bitset>
#include <map>
#include <string>
#include <vector>

#include "millrace/columns/statistics.h"
#include "millrace/table/actions.h"

namespace millrace::table {

inline constexpr const char* kSkippingColumnsKey = "delta.dataSkippingStatsColumns";

/// Remembers the files that it has looked at.
class SkippingColumns {
  public:
    /// The value of kSkippingColumnsKey.
    std::string list(const std::map<std::string, AddFile>& files, const columns::Schema& schema);

  private:
    using Covered = std::bitset<columns::kBoundedColumnsMax + 1>;

    std::vector<std::string> names_;  // that `covered_` is about
    std::map<std::string, Covered> covered_;
};

}  // namespace millrace::table
