// src/worker/parquet_files.h: the Parquet files that the worker reads: checkpoints and merges.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/env/object_store.h"
#include "millrace/table/keeper.h"

namespace millrace::worker {

class JobSlot;

/// A Delta checkpoint of any writer, as the lines of a log entry. Corrupt if it cannot be read.
Result<std::string> read_checkpoint(std::string_view parquet);
Result<std::string> write_checkpoint(std::string_view lines);

/// A merge spools one source at a time, and its result, in `spool_directory`. The object holds
/// nothing between calls. The store and the slot must outlive it.
std::unique_ptr<table::KeeperFiles> make_keeper_files(env::ObjectStore& store,
                                                      std::string spool_directory, JobSlot& slot);

}  // namespace millrace::worker
