// src/worker/job_slots.h: the right to read records and to compute, which table.threads jobs have.
//
// Many more jobs may wait for the store at the same time. They hold no records then. Each slot has
// one connection to the node.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <vector>

#include "worker/node_client.h"

namespace millrace::worker {

/// Jobs get slots in the order in which they ask.
class JobSlots {
  public:
    explicit JobSlots(std::vector<int> sockets) : free_(std::move(sockets)) {}

    /// Blocks. Returns the slot's socket.
    int take();
    void give_back(int socket);
    bool has_waiting();

  private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<int> free_;
    uint64_t asked_ = 0;
    uint64_t served_ = 0;
};

/// One job's use of a slot. It belongs to the job's thread.
class JobSlot final : public TopicReads {
  public:
    explicit JobSlot(JobSlots& slots) : slots_(slots) {}
    ~JobSlot() override { give_back(); }
    JobSlot(const JobSlot&) = delete;
    JobSlot& operator=(const JobSlot&) = delete;

    /// Both do nothing if it is so already.
    void take();
    void give_back();
    bool is_wanted() const { return slots_.has_waiting(); }

    /// Runs `work(NodeClient&)` with a slot, which is taken for that time if need be.
    template <class Work>
    auto with(const Work& work) {
        const bool had_it = socket_ >= 0;
        take();
        NodeClient node(socket_);
        auto result = work(node);
        if (!had_it) give_back();
        return result;
    }

    std::vector<Fetched> fetch(Uuid topic_id, const std::vector<table::Range>& ranges) override;
    int64_t end_of_epoch(const std::string& topic, const table::LedPartition& partition,
                         int32_t epoch) override;
    Result<wire::ServiceResponse> call_service(const wire::ServiceRequest& request) override;

  private:
    JobSlots& slots_;
    int socket_ = -1;
};

}  // namespace millrace::worker
