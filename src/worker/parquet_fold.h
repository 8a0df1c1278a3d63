// src/worker/parquet_fold.h: merges sorted changes with the files of the current rows.
#pragma once

#include <memory>

#include "millrace/columns/keyed.h"
#include "millrace/table/fold.h"
#include "worker/spool.h"

namespace millrace::worker {

/// It holds nothing between calls. `io` must outlive it.
std::unique_ptr<table::FoldFiles> make_fold_files(table::Io& io, Spool spool);

}  // namespace millrace::worker
