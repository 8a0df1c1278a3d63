// tests/sim/mirror/side_disks.cc: the faults of --damage, on the files of a mirror's target.
#include "sim/damage/file_faults.h"
#include "sim/mirror/side.h"

namespace millrace::sim::mirror {
namespace {

/// A restart, and two rounds of the scrubber.
constexpr Duration kScrubTime = seconds(6);

}  // namespace

/// It spares the files without which a node does not start, and logs that have no other replica.
void Side::damage_a_node() {
    heal();
    Process& node = any_node();
    const damage::Files older = damage::copy_of(node);
    world_.run_for(milliseconds(rng_.between(0, 500)));
    const uint64_t kind = rng_.below(8);
    if (kind > 0) node.kill(rng_.chance(1, 2) ? Crash::Machine : Crash::Process);
    scrubbed_at_ = world_.now() + kScrubTime;
    if (kind == 1 || kind == 2) {
        for (const TopicPartition& partition : all_partitions()) {
            const std::string folder = damage::folder_of(node, partition.to_string());
            if (kind == 1) damage::Faults(world_).damage_log(node, folder);
            if (kind == 2 && !folder.empty()) node.disk().erase_folder(folder);
        }
        return;
    }
    damage::FileFaults(world_).strike(node, older, [this](const std::string& path) {
        const std::string name = damage::relative_path(path);
        return name.starts_with(kPlain) || name.starts_with(kCompacted) ||
               (are_offsets_replicated_ &&
                (name.starts_with("__consumer_offsets") || name.ends_with("-checkpoint")));
    });
}

void Side::damage_all_replicas(const TopicPartition& partition, int64_t offset) {
    heal();
    for (Process* node : cluster_.all_servers()) {
        damage::Faults(world_).flip_in_batch(*node, damage::folder_of(*node, partition.to_string()),
                                             offset, offset + 1);
    }
    scrubbed_at_ = world_.now() + kScrubTime;
}

void Side::await_scrub() {
    if (world_.now() < scrubbed_at_) world_.run_for(scrubbed_at_ - world_.now());
}

Records Side::set_aside(const TopicPartition& partition) {
    const std::string suffix = "." + partition.to_string() + ".aside.log";
    LogView all;
    for (Process* node : cluster_.all_servers()) {
        for (const std::string& directory : node->log_dirs()) {
            const auto entries = node->disk().list(directory);
            for (size_t i = 0; entries.ok() && i < entries->size(); ++i) {
                const std::string path = directory + "/" + (*entries)[i].name;
                if (!path.ends_with(suffix)) continue;
                const std::string bytes = node->disk().contents(path);
                add_records(ByteView(bytes), all);
            }
        }
    }
    return all.records;
}

}  // namespace millrace::sim::mirror
