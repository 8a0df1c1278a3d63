// src/broker/dedup_windows.cc: the windows' memory, their turns to read logs, and their figures.
#include "millrace/broker/dedup_windows.h"

#include <algorithm>

#include "broker/partition_dedup.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/dedup/budget.h"
#include "millrace/env/timers.h"

namespace millrace::broker {

namespace {
/// Together the shards leave one part in so many of dedup.memory.bytes unreported.
constexpr uint64_t kUnreportedShare = 128;
/// Windows of a shard that read their logs at once. Each holds a file and the ids of one range.
constexpr size_t kReadingWindowsMax = 4;

uint64_t dedup_memory_of(const Shard& shard) {
    return static_cast<uint64_t>(shard.config().dedup_memory_bytes);
}
}  // namespace

DedupFigures& DedupFigures::operator+=(const DedupFigures& more) {
    duplicates += more.duplicates;
    forgotten_for_count += more.forgotten_for_count;
    forgotten_for_memory += more.forgotten_for_memory;
    short_of_memory_until = std::max(short_of_memory_until, more.short_of_memory_until);
    ids += more.ids;
    bytes += more.bytes;
    rebuilding += more.rebuilding;
    return *this;
}

DedupWindows::DedupWindows(Shard& shard)
    : shard_(shard),
      report_step_(dedup_memory_of(shard) / kUnreportedShare / shard.shards().count()),
      limit_(dedup_memory_of(shard) - dedup_memory_of(shard) / kUnreportedShare),
      window_bytes_max_(limit_) {}

DedupWindows::~DedupWindows() = default;

DedupFiguresByTopic DedupWindows::figures() const {
    DedupFiguresByTopic figures;
    for (const auto& [id, counters] : counters_) {
        const metadata::TopicImage* topic = shard_.image().topics.find(id);
        if (topic == nullptr) continue;
        if (shard_.settings_for(topic->name)->topic.dedup_header.empty()) continue;
        DedupFigures& of_topic = figures[topic->name] = *counters;
        auto window = windows_.lower_bound({id, PartitionIndex(0)});
        for (; window != windows_.end() && window->first.first == id; ++window) {
            of_topic.ids += window->second->window().size();
            of_topic.bytes += window->second->window().bytes();
            of_topic.rebuilding += window->second->is_rebuilding() ? 1U : 0U;
        }
    }
    return figures;
}

std::shared_ptr<DedupFigures> DedupWindows::add(PartitionDedup& window) {
    if (!scratch_) scratch_ = std::make_unique<dedup::Scratch>();
    const Uuid topic_id = window.key().first;
    windows_[window.key()] = &window;
    if (const auto known = counters_.find(topic_id); known != counters_.end()) return known->second;
    std::erase_if(counters_, [this](const auto& entry) {
        return shard_.image().topics.find(entry.first) == nullptr;
    });
    return counters_[topic_id] = std::make_shared<DedupFigures>();
}

void DedupWindows::remove(PartitionDedup& window) {
    windows_.erase(window.key());
    waiting_.remove(&window);
}

void DedupWindows::on_resized(uint64_t bytes_before, uint64_t bytes_now) {
    unreported_ += std::max(bytes_before, bytes_now) - std::min(bytes_before, bytes_now);
    if (unreported_ <= report_step_ || std::exchange(report_posted_, true)) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (alive) report_sizes();
    });
}

void DedupWindows::report_sizes() {
    report_posted_ = false;
    unreported_ = 0;
    std::vector<uint64_t> sizes;
    sizes.reserve(windows_.size());
    for (const auto& [key, window] : windows_) {
        sizes.push_back(window->window().bytes());
    }
    shard_.shards().tell(kControlShard, [from = shard_.shards().here(),
                                         sizes = std::move(sizes)](Shard& control) mutable {
        control.dedup_windows().on_sizes(from, std::move(sizes));
    });
}

void DedupWindows::on_sizes(ShardId from, std::vector<uint64_t> sizes) {
    Shards& shards = shard_.shards();
    sizes_by_shard_.resize(shards.count());
    sizes_by_shard_[from.value] = std::move(sizes);
    std::vector<uint64_t> all;
    for (const std::vector<uint64_t>& of_shard : sizes_by_shard_) {
        all.insert(all.end(), of_shard.begin(), of_shard.end());
    }
    const uint64_t bytes = dedup::window_bytes_max(std::move(all), limit_);
    if (bytes == window_bytes_max_) return;
    for (uint32_t i = 0; i < shards.count(); ++i) {
        shards.tell(ShardId{i},
                    [bytes](Shard& shard) { shard.dedup_windows().set_window_bytes_max(bytes); });
    }
}

void DedupWindows::set_window_bytes_max(uint64_t bytes) {
    window_bytes_max_ = bytes;
    for (const auto& [key, window] : windows_) {
        if (window->window().bytes() > bytes) window->trim();
    }
}

void DedupWindows::ask_for_turn(PartitionDedup& window) {
    waiting_.push_back(&window);
    give_turns_later();
}

void DedupWindows::end_turn() {
    --reading_;
    give_turns_later();
}

void DedupWindows::give_turns_later() {
    if (waiting_.empty() || reading_ == kReadingWindowsMax) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (!alive || waiting_.empty() || reading_ == kReadingWindowsMax) return;
        PartitionDedup& window = *waiting_.front();
        waiting_.pop_front();
        ++reading_;
        give_turns_later();
        window.on_turn_to_read();
    });
}

}  // namespace millrace::broker
