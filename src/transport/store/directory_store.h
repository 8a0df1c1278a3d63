// src/transport/store/directory_store.h: an object store whose keys are paths below a directory.
#pragma once

#include <memory>

#include "millrace/transport/object_transfer.h"

namespace millrace::transport {

std::unique_ptr<TransferStore> open_directory_store(const objects::StoreUrl& url);

}  // namespace millrace::transport
