// src/worker/table_server.h: the mode --tables: threads that write the tables that the node
// assigns.
#pragma once

namespace millrace::worker {

/// Ends the process when the node closes the link. Nothing needs to be finished first: a turn
/// counts only once it is committed.
[[noreturn]] void serve_tables();

}  // namespace millrace::worker
