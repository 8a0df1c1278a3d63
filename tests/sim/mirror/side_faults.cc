// tests/sim/mirror/side_faults.cc: crashes, cut links and failing disks, and the operator who
// restarts nodes.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/broker/log_health.h"
#include "millrace/format/storage_format.h"
#include "sim/mirror/side.h"

namespace millrace::sim::mirror {

Side::Side(World& world, const ClusterOptions& options, uint64_t seed, const char* cluster_id)
    : world_(world),
      rng_(world.rng().fork()),
      cluster_(world, options, seed),
      client_(world, cluster_, cluster_id),
      are_offsets_replicated_(options.config.at("offsets.topic.replication.factor") != "1") {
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

void Side::pair_with(Side& other) {
    other_ = &other;
    cluster_.neighbour = &other.cluster_;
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
        run_deferred();
        other_->run_deferred();
    }
}

void Side::defer(Duration time, std::function<void()> task) {
    deferred_.emplace(world_.now() + time, std::move(task));
}

void Side::run_deferred(bool all) {
    while (!is_down_ && !deferred_.empty() && (all || deferred_.begin()->first <= world_.now()))
        deferred_.extract(deferred_.begin()).mapped()();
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

void Side::fault_ends_after(Duration time, const std::function<void()>& mend) {
    ++faults_;
    world_.after(time, [this, mend] {
        mend();
        --faults_;
    });
}

void Side::disturb() {
    Process& node = any_node();
    const int site = node.site().number;
    const Duration time = milliseconds(rng_.between(100, 4000));
    const uint64_t kind = rng_.below(9);
    if (!node.up()) return;
    world_.say(fmt::format("site {} gets fault {} for {} ms", site, kind, time.millis()));
    if (kind < 2) return crash(node);
    if (kind == 2) return node.stop();
    if (kind == 3) return node.pause(time);
    if (kind == 4) return node.break_a_connection(rng_);
    if (kind == 5) {
        node.disk().fail_at(node.disk().steps() + 1 + rng_.below(40), Errc::IoError);
        return fault_ends_after(time, [this, &node] {
            crash(node);
            node.disk().clear_faults();
        });
    }
    if (kind == 6) {
        constexpr uint64_t kCapacity = uint64_t{1} << 20;
        node.volumes().resize("/d1", {{kCapacity, kCapacity}});
        return fault_ends_after(time, [&node] { node.volumes().resize("/d1", std::nullopt); });
    }
    const int peer = (kind == 7 ? *this : *other_).any_node().site().number;
    if (peer == site) return;
    cluster_.links.cut(site, peer);
    other_->cluster_.links.cut(site, peer);
    fault_ends_after(time, [this, site, peer] {
        cluster_.links.mend(site, peer);
        other_->cluster_.links.mend(site, peer);
    });
}

void Side::depose(const Target& led, Duration time) {
    if (deposed_ != nullptr) return;
    deposed_ = cluster_.server_for(led);
    const int site = deposed_->site().number;
    world_.say(fmt::format("site {} is cut off from its cluster for {} ms", site, time.millis()));
    const auto change_links = [this, site](void (Network::*change)(int, int)) {
        for (Process* peer : cluster_.all_servers()) {
            if (peer->site().number == site) continue;
            (cluster_.links.*change)(site, peer->site().number);
            (cluster_.links.*change)(peer->site().number, site);
        }
    };
    change_links(&Network::cut);
    fault_ends_after(time, [this, change_links] {
        change_links(&Network::mend);
        deposed_ = nullptr;
    });
}

void Side::hold_down(const Target& led, Duration time) {
    Process& node = *cluster_.server_for(led);
    crash(node);
    world_.say(fmt::format("site {} stays down for {} ms", node.site().number, time.millis()));
    starts_at_[node.site().number] = world_.now() + time;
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
    int64_t newest = -1;
    wait([&]() -> std::string {
        if (std::string text = unrest(); !text.empty()) return text;
        std::set<int64_t> offsets;
        for (Process* node : cluster_.all_servers())
            offsets.insert(node->image().provenance.offset.value);
        if (newest < 0) newest = *offsets.rbegin();
        return *offsets.begin() < newest ? "a node's metadata stays behind" : "";
    });
}

}  // namespace millrace::sim::mirror
