// src/services/lake/table_book.h: the tables that a node works on, and what its worker said of
// them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/broker/service_port.h"
#include "millrace/worker_link/table_messages.h"

namespace millrace::services {

class TableBook {
  public:
    /// Keeps what is known of tables and partitions that stay. Returns whether anything changed.
    bool assign(worker_link::Assignments assignments);
    const worker_link::Assignments& assignments() const { return assignments_; }

    /// Ignores what concerns an earlier assignment. Returns the table if a captured offset changed.
    const worker_link::TableStatus* take(worker_link::TableStatus reported);
    /// Every table shows this until the worker reports on it.
    void pause_all(const std::string& cause, const std::string& fix);

    /// By topic. Each has exactly its assigned partitions.
    const std::map<std::string, worker_link::TableStatus>& tables() const { return tables_; }
    void add_metrics(int64_t now_ms, std::vector<broker::ServiceMetric>& out) const;

  private:
    worker_link::Assignments assignments_;
    std::map<std::string, worker_link::TableStatus> tables_;
};

}  // namespace millrace::services
