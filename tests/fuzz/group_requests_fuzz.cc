// tests/fuzz/group_requests_fuzz.cc: damaged requests and records of share and streams groups.
//
// The input chooses valid requests and the bytes to change in them, so that most reach the rules.
#include <cstddef>
#include <cstdint>
#include <string>

#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"
#include "unit/coordinator/group_machine.h"

namespace millrace::coordinator {

namespace {

class Script {
  public:
    Script(const uint8_t* data, size_t size)
        : data_(data), left_(size), machine_(settings(), image()) {}

    void run() {
        constexpr int kStepsMax = 10;
        for (int i = 0; i < kStepsMax && left_ > 0; ++i) {
            switch (next() % 10) {
                case 0: machine_.wait(seconds(next())); break;
                case 1: damage_log(); break;
                case 2: administer(); break;
                case 3:
                case 4:
                case 5: share_heartbeat(); break;
                default: streams_heartbeat();
            }
        }
        wire::StreamsGroupDescribeRequest streams;
        streams.group_ids = {"t"};
        machine_.ask(streams);
        wire::ShareGroupDescribeRequest share;
        share.group_ids = {"s"};
        machine_.ask(share);
        machine_.compact(next());
        const bool loaded = machine_.load();
        MILLRACE_ASSERT(loaded, "what a coordinator wrote can be loaded");
    }

  private:
    static GroupSettings settings() {
        GroupSettings result;
        result.share.assignment_interval_ms = result.streams.assignment_interval_ms = {};
        result.streams.initial_rebalance_delay_ms = {};
        result.streams.standby_replicas = result.streams.warmup_replicas = {1};
        return result;
    }
    static metadata::ImagePtr image() {
        static const auto topics = image_with_topics({{"in", 2}, {"app-r", 2}, {"app-c", 2}});
        return topics;
    }
    uint8_t next() {
        if (left_ == 0) return 0;
        --left_;
        return *data_++;
    }
    Buffer damaged(const Buffer& bytes) {
        std::string text(bytes.text());
        for (int edits = next() % 3; edits > 0; --edits) {
            const size_t at = next() % text.size();
            text[at] = static_cast<char>(next());
        }
        return Buffer::copy_of(text);
    }
    template <class Request>
    GroupResponse ask_damaged(const Request& valid) {
        wire::Writer writer;
        valid.encode(writer, Request::kMaxVersion);
        wire::Reader reader(damaged(writer.finish_flat()));
        Request request;
        machine_.refuse_next_append = next() % 16 == 1;
        return machine_.ask(request.decode(reader, Request::kMaxVersion) ? request : valid);
    }
    void damage_log() {
        if (machine_.log.empty()) return;
        const auto intact = machine_.log;
        auto& value = machine_.log[next() % intact.size()].value;
        value = value && next() % 4 != 0 ? std::optional(damaged(*value)) : std::nullopt;
        if (machine_.load()) return;
        machine_.log = intact;
        machine_.load();
    }
    /// Sometimes lets the member leave or join again.
    int32_t epoch_of(int32_t last) { return next() % 4 == 0 ? -(next() % 3) : std::max(last, 0); }

    void share_heartbeat() {
        const size_t member = next() % 2;
        wire::ShareGroupHeartbeatRequest request;
        request.group_id = "s";
        request.member_id = std::to_string(member);
        request.member_epoch = epoch_of(share_epochs_[member]);
        request.subscribed_topic_names.emplace(1, next() % 2 == 0 ? "in" : "app-r");
        const auto [response, step] =
            std::get<ThenInitialize<wire::ShareGroupHeartbeatResponse>>(ask_damaged(request));
        share_epochs_[member] = response.member_epoch;
        machine_.ask(ShareStateInitialized{step, next() % 4 != 1});
    }
    void streams_heartbeat() {
        const size_t member = next() % 2;
        auto request = streams_join(std::to_string(next() % 2));
        request.group_id = "t";
        request.member_id = std::to_string(member);
        request.member_epoch = epoch_of(streams_epochs_[member]);
        if (next() % 4 == 1) request.instance_id = "i";
        request.user_endpoint.emplace();
        request.task_offsets.emplace(1).front().subtopology_id = "1";
        request.task_end_offsets = request.task_offsets;
        request.topology->subtopologies[1]
            .copartition_groups.emplace_back()
            .repartition_source_topics = {0};
        if (request.member_epoch != 0) request.topology.reset();
        if (request.member_epoch != 0 && next() % 2 == 0)
            request.active_tasks = request.standby_tasks = request.warmup_tasks = std::nullopt;
        streams_epochs_[member] =
            std::get<ThenCreate<wire::StreamsGroupHeartbeatResponse>>(ask_damaged(request))
                .response.member_epoch;
    }
    void administer() {
        wire::AlterShareGroupOffsetsRequest alter;
        wire::DeleteShareGroupOffsetsRequest unset;
        wire::DeleteGroupsRequest remove;
        alter.group_id = unset.group_id = "s";
        alter.topics.emplace_back().topic_name = unset.topics.emplace_back().topic_name = "in";
        alter.topics[0].partitions.emplace_back();
        remove.groups_names = {"s", "t"};
        const uint8_t chosen = next();
        if ((chosen & 1U) != 0) ask_damaged(alter);
        if ((chosen & 2U) != 0) ask_damaged(unset);
        if ((chosen & 4U) != 0) machine_.ask(PrepareGroupDeletion{"s"});
        if ((chosen & 8U) != 0) machine_.ask(ShareStateDeleted{"s", {Uuid{0, 1}}});
        if ((chosen & 16U) != 0) ask_damaged(remove);
    }

    const uint8_t* data_;
    size_t left_;
    GroupMachine machine_;
    int32_t share_epochs_[2] = {};
    int32_t streams_epochs_[2] = {};
};

}  // namespace

}  // namespace millrace::coordinator

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    millrace::coordinator::Script(data, size).run();
    return 0;
}
