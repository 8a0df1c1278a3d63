// src/storage/topic_id_file.cc: the text of partition.metadata, and its repair.
#include "millrace/storage/topic_id_file.h"

#include <bit>

#include "millrace/base/text.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"

namespace millrace::storage {

std::string topic_id_text(const Uuid& topic_id) {
    return "version: 0\ntopic_id: " + topic_id.to_string();
}

Result<bool> correct_topic_id(env::FileSystem& files, const std::string& folder,
                              const Uuid& topic_id) {
    MILLRACE_TRY_ASSIGN(const auto found,
                        read_replaceable_file(files, join_path(folder, kPartitionMetadataFile)));
    const std::string right = topic_id_text(topic_id);
    if (!found || found->size() < right.size()) return false;
    int flipped = 0;
    for (size_t i = 0; i < right.size(); ++i)
        flipped += std::popcount(static_cast<uint8_t>(right[i] ^ (*found)[i]));
    // Topic ids are random, so no other topic has such a similar one.
    if (flipped != 1) return false;
    MILLRACE_TRY(
        replace_file(files, folder, kPartitionMetadataFile, ByteView(right), Durability::Synced));
    return true;
}

Status create_lost_folder(env::FileSystem& files, const std::string& folder, const Uuid& topic_id) {
    MILLRACE_TRY(files.make_directories(folder));
    MILLRACE_TRY(replace_file(files, folder, kPartitionMetadataFile,
                              ByteView(topic_id_text(topic_id)), Durability::Synced));
    return files.sync_directory(folder.substr(0, folder.rfind('/')));
}

Uuid stored_topic_id(env::FileSystem& files, const std::string& folder) {
    const auto text = read_small_file(files, join_path(folder, kPartitionMetadataFile));
    if (!text.ok() || !*text) return kZeroUuid;
    const std::string_view lines = trimmed(**text);
    return Uuid::parse(lines.substr(lines.rfind(' ') + 1)).value_or(kZeroUuid);
}

}  // namespace millrace::storage
