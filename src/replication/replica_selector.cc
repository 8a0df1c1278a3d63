// src/replication/replica_selector.cc: the nearest replica for a consumer.
#include "millrace/replication/replica_selector.h"

namespace millrace::replication {
namespace {

bool is_domain_number(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Whether `name` is the whole rack or its fault domain: "a" for /a/b, and "FD0" or "0" for FD0UD1.
/// These are the racks that placement::labels_of_rack() splits into two axes.
bool names_rack(std::string_view name, std::string_view rack) {
    if (name == rack) return true;
    if (rack.starts_with('/')) {
        const size_t slash = rack.find('/', 1);
        return slash == rack.rfind('/') && slash + 1 < rack.size() && name == rack.substr(1, slash - 1);
    }
    const size_t update = rack.find("UD");
    if (!rack.starts_with("FD") || update == std::string_view::npos) return false;
    const std::string_view number = rack.substr(2, update - 2);
    return is_domain_number(number) && is_domain_number(rack.substr(update + 2)) &&
           (name == number || name == rack.substr(0, update));
}

}  // namespace

std::optional<NodeId> select_read_replica(std::string_view rack, std::string_view leader_rack,
                                          Offset fetch_offset,
                                          const std::vector<ReadReplica>& followers) {
    if (rack.empty() || names_rack(rack, leader_rack)) return std::nullopt;
    const ReadReplica* best = nullptr;
    for (const ReadReplica& follower : followers) {
        if (!names_rack(rack, follower.rack)) continue;
        if (follower.log_start > fetch_offset || follower.log_end < fetch_offset) continue;
        const bool better = best == nullptr || follower.log_end > best->log_end ||
                            (follower.log_end == best->log_end && follower.id > best->id);
        if (better) best = &follower;
    }
    if (best == nullptr) return std::nullopt;
    return best->id;
}

}  // namespace millrace::replication
