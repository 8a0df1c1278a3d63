// include/millrace/storage/topic_id_file.h: partition.metadata, which ties a log to its topic.
//
// All of it is blocking, and for a folder whose log is not open.
#pragma once

#include <string>

#include "millrace/base/uuid.h"
#include "millrace/env/disk.h"

namespace millrace::storage {

std::string topic_id_text(const Uuid& topic_id);
/// Zero if the file is missing or damaged.
Uuid stored_topic_id(env::FileSystem& files, const std::string& folder);
/// True if the file named this topic except for one flipped bit, and is right now.
Result<bool> correct_topic_id(env::FileSystem& files, const std::string& folder,
                              const Uuid& topic_id);
/// Creates the folder of a log that has vanished. Its load then finds the offsets missing.
Status create_lost_folder(env::FileSystem& files, const std::string& folder, const Uuid& topic_id);

}  // namespace millrace::storage
