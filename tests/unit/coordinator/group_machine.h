// tests/unit/coordinator/group_machine.h: a group coordinator whose log commits at once.
//
// For seeded tests and fuzzing, which need typed responses. Transcripts use group_world.h.
#pragma once

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/coordinator/group_coordinator.h"
#include "millrace/coordinator/group_request.h"

namespace millrace::coordinator {

/// Subtopology 0 reads "in" and writes "app-r". Subtopology 1 reads that, with changelog "app-c".
inline wire::StreamsGroupHeartbeatRequest streams_join(const std::string& process) {
    wire::StreamsGroupHeartbeatRequest request;
    request.rebalance_timeout_ms = 20'000;
    request.process_id = process;
    request.active_tasks = request.standby_tasks = request.warmup_tasks.emplace();
    auto& parts = request.topology.emplace().subtopologies;
    parts.resize(2);
    parts[0].subtopology_id = "0";
    parts[0].source_topics = {"in"};
    parts[0].repartition_sink_topics = {"app-r"};
    parts[1].subtopology_id = "1";
    parts[1].repartition_source_topics.emplace_back().name = "app-r";
    parts[1].state_changelog_topics.emplace_back().name = "app-c";
    return request;
}

/// The topics get the ids 1, 2 and so on.
inline metadata::ImagePtr image_with_topics(
    const std::vector<std::pair<std::string, int32_t>>& topics) {
    auto image = std::make_shared<metadata::Image>(*metadata::empty_image());
    for (const auto& [name, partitions] : topics) {
        auto topic = std::make_shared<metadata::TopicImage>();
        topic->name = name;
        topic->id = Uuid{0, image->topics.by_id.size() + 1};
        for (int32_t i = 0; i < partitions; ++i)
            topic->partitions.set(PartitionIndex(i), std::make_shared<metadata::PartitionImage>());
        image->topics.ids_by_name.set(name, topic->id);
        image->topics.by_id.set(topic->id, topic);
    }
    return image;
}

class GroupMachine {
  public:
    GroupMachine(const GroupSettings& settings, metadata::ImagePtr image)
        : settings_(std::make_shared<GroupSettings>(settings)), image_(std::move(image)) {
        load();
    }

    GroupResponse ask(GroupRequest request) {
        GroupCoordinator::Output out;
        responses_.clear();
        machine_->run(tick(), ++last_id_, {1, "c", "/127.0.0.1"}, std::move(request), out);
        carry_out(out);
        MILLRACE_ASSERT(responses_.size() == 1, "a request has one response");
        return std::move(responses_.front());
    }
    void wait(Duration time) {
        now_ = now_ + time;
        GroupCoordinator::Output out;
        machine_->on_tick(tick(), out);
        carry_out(out);
    }
    /// Removes the first `count` records if they are tombstones or their key occurs again.
    void compact(size_t count) {
        std::set<std::string> later;
        std::vector<CoordinatorRecord> kept;
        for (size_t i = log.size(); i-- > 0;) {
            const bool last = later.emplace(log[i].key.text()).second;
            if (i >= count || (last && log[i].value)) kept.push_back(log[i]);
        }
        log.assign(kept.rbegin(), kept.rend());
    }
    /// A new coordinator takes over. False if it cannot load the log.
    bool load() {
        machine_ = std::make_unique<GroupCoordinator>(settings_, last_id_);
        GroupCoordinator::Output out;
        machine_->on_elected(tick(), LeaderEpoch(1), out);
        machine_->on_image(tick(), image_, out);
        const Offset end(static_cast<int64_t>(log.size()));
        LoadedBatch batch{Offset(0), end - 1, {}, {}, {}};
        for (const auto& [key, value] : log) {
            batch.records.push_back({Offset(static_cast<int64_t>(batch.records.size())), key.view(),
                                     value ? std::optional(value->view()) : std::nullopt});
        }
        if (!machine_->on_load_batch(tick(), batch, end, out).ok()) return false;
        machine_->on_loaded(tick(), end, end, out);
        carry_out(out);
        return true;
    }

    std::vector<CoordinatorRecord> log;  // call load() after a change
    bool refuse_next_append = false;

  private:
    Tick tick() const { return {now_, WallMs{1'700'000'000'000 + now_.nanos / 1'000'000}}; }
    void carry_out(GroupCoordinator::Output& out) {
        for (auto& reply : out.replies)
            responses_.push_back(std::move(reply.response));
        if (out.append.empty()) return;
        GroupCoordinator::Output next;
        if (std::exchange(refuse_next_append, false)) {
            machine_->on_append_failed(tick(), out.append.front().base_offset,
                                       ErrorCode::NotEnoughReplicas, next);
        } else {
            for (const CoordinatorBatch& batch : out.append)
                log.insert(log.end(), batch.records.begin(), batch.records.end());
            machine_->on_high_watermark(tick(), out.append.back().end(), next);
        }
        carry_out(next);
    }

    std::shared_ptr<const GroupSettings> settings_;
    metadata::ImagePtr image_;
    std::unique_ptr<GroupCoordinator> machine_;
    std::vector<GroupResponse> responses_;
    Instant now_{0};
    RequestId last_id_ = 0;
};

}  // namespace millrace::coordinator
