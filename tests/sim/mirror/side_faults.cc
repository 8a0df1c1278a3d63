// tests/sim/mirror/side_faults.cc: crashes, cut links and failing disks, and the operator who
// restarts nodes.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/broker/log_health.h"
#include "millrace/format/storage_format.h"
#include "sim/damage/faults.h"
#include "sim/mirror/side.h"

namespace millrace::sim::mirror {

Side::Side(World& world, const ClusterOptions& options, uint64_t seed, const char* cluster_id)
    : world_(world),
      rng_(world.rng().fork()),
      cluster_(world, options, seed),
      client_(world, cluster_, cluster_id) {
    client_.timeout = seconds(3);
    for (Process* node : cluster_.all_servers()) {
        node->formatter = [this, node, cluster_id](format::StorageFormatOptions wanted, Rng& rng) {
            wanted.cluster_id = cluster_id;
            return format::format_storage(node->disk(), world_.wall(), rng, wanted,
                                          [](const std::string&) {});
        };
        world_.check(node->format().ok(), "M7", "a node cannot be formatted");
    }
    world_.after(milliseconds(1), [this] { supervise(); });
    cluster_.begin_discovery();
}

std::string Side::address() {
    std::string all;
    for (Process* node : cluster_.all_servers())
        all += fmt::format("n{}:9092,", node->site().number);
    return all;
}

void Side::wait(const std::function<std::string()>& obstacle) {
    const Instant end = world_.now() + seconds(150);
    for (std::string text = obstacle(); !text.empty(); text = obstacle()) {
        if (world_.now() >= end) world_.fail(kExitLiveness, "M7", text);
        world_.run_for(milliseconds(100));
    }
}

void Side::supervise() {
    for (Process* node : cluster_.all_servers()) {
        if (node->state() != Process::State::Down && node->fatal()) crash(*node);
        if (node->state() != Process::State::Down || is_down_ ||
            world_.now() < starts_at_[node->site().number])
            continue;
        node->disk().clear_faults();
        world_.say(fmt::format("site {} starts", node->site().number));
        node->start();
    }
    world_.after(milliseconds(100), [this] { supervise(); });
}

void Side::crash(Process& node) {
    if (node.state() == Process::State::Down) return;
    world_.say(fmt::format("site {} crashes", node.site().number));
    node.kill(rng_.chance(1, 2) ? Crash::Machine : Crash::Process);
    starts_at_[node.site().number] = world_.now() + milliseconds(rng_.between(0, 3000));
}

void Side::go_down() {
    is_down_ = true;
    for (Process* node : cluster_.all_servers())
        crash(*node);
}

void Side::disturb(Side& other) {
    Process& node = any_node();
    const int site = node.site().number;
    const Duration time = milliseconds(rng_.between(100, 4000));
    const auto ends = [&](auto mend) {
        ++faults_;
        world_.after(time, [this, mend] {
            mend();
            --faults_;
        });
    };
    const uint64_t kind = rng_.below(9);
    if (!node.up()) return;
    world_.say(fmt::format("site {} gets fault {} for {} ms", site, kind, time.millis()));
    if (kind < 2) return crash(node);
    if (kind == 2) return node.stop();
    if (kind == 3) return node.pause(time);
    if (kind == 4) return node.break_a_connection(rng_);
    if (kind == 5) {
        node.disk().fail_at(node.disk().steps() + 1 + rng_.below(40), Errc::IoError);
        return ends([this, &node] {
            crash(node);
            node.disk().clear_faults();
        });
    }
    if (kind == 6) {
        constexpr uint64_t kCapacity = uint64_t{1} << 20;
        node.volumes().resize("/d1", {{kCapacity, kCapacity}});
        return ends([&node] { node.volumes().resize("/d1", std::nullopt); });
    }
    const int peer = (kind == 7 ? *this : other).any_node().site().number;
    if (peer == site) return;
    cluster_.links.cut(site, peer);
    other.cluster_.links.cut(site, peer);
    ends([this, &other, site, peer] {
        cluster_.links.mend(site, peer);
        other.cluster_.links.mend(site, peer);
    });
}

void Side::flip_a_bit(const TopicPartition& partition) {
    heal();
    const LogView log = read(partition);
    Process& node = any_node();
    const std::string folder = damage::folder_of(node, partition.to_string());
    if (folder.empty() || log.end - log.start < 2) return;
    node.kill(Crash::Process);
    damage::Faults(world_).flip_in_batch(node, folder, rng_.between(log.start, log.end - 1));
    world_.run_for(seconds(5));
    heal();
}

std::string Side::unrest() {
    if (faults_ > 0) return "a fault does not end";
    for (Process* node : cluster_.all_servers()) {
        if (!node->up() || node->paused())
            return fmt::format("site {} is not up: {}", node->site().number, node->last_error());
        const auto& damaged = broker::log_health(node->node().shard()).damaged;
        if (!damaged.empty())
            return damaged.begin()->second.partition.to_string() + " stays damaged";
        for (const auto& [id, topic] : node->image().topics.by_id) {
            for (const auto& [index, state] : topic->partitions) {
                if (state->has_leader() && state->isr.size() == state->replicas.size()) continue;
                return fmt::format("{}-{} is not in sync at site {}", topic->name, index.value,
                                   node->site().number);
            }
        }
    }
    return "";
}

void Side::heal() {
    wait([this] { return unrest(); });
}

}  // namespace millrace::sim::mirror
