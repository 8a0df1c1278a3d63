// src/storage/read_errors.cc: the message of an unreadable block, and the file that it names.
#include "storage/read_errors.h"

namespace millrace::storage {
namespace {
constexpr std::string_view kUnreadableNote = " (unreadable block)";
}  // namespace

Status as_damage(Status failed_read) {
    if (failed_read.errc() != Errc::IoError) return failed_read;
    return {Errc::Corrupt, failed_read.message() + std::string(kUnreadableNote)};
}

bool tells_of_unreadable(std::string_view message) { return message.ends_with(kUnreadableNote); }

std::optional<SegmentFileName> segment_file_in(const Status& status) {
    const std::string_view message = status.message();
    for (size_t slash = message.find('/'); slash != std::string_view::npos;
         slash = message.find('/', slash + 1)) {
        const std::string_view rest = message.substr(slash + 1);
        const auto name = parse_segment_file_name(rest.substr(0, rest.find_first_of(": ")));
        if (name && name->stage == FileStage::Live && name->file != SegmentFile::Snapshot)
            return name;
    }
    return std::nullopt;
}

}  // namespace millrace::storage
