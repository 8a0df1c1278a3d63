// src/worker/job_slots.cc: a queue of tickets for the slots.
#include "worker/job_slots.h"

#include <utility>

namespace millrace::worker {

int JobSlots::take() {
    std::unique_lock lock(mutex_);
    const uint64_t ticket = asked_++;
    changed_.wait(lock, [&] { return ticket == served_ && !free_.empty(); });
    ++served_;
    const int socket = free_.back();
    free_.pop_back();
    if (!free_.empty()) changed_.notify_all();
    return socket;
}

void JobSlots::give_back(int socket) {
    const std::lock_guard lock(mutex_);
    free_.push_back(socket);
    changed_.notify_all();
}

bool JobSlots::has_waiting() {
    const std::lock_guard lock(mutex_);
    return asked_ > served_;
}

void JobSlot::take() {
    if (socket_ < 0) socket_ = slots_.take();
}

void JobSlot::give_back() {
    if (socket_ >= 0) slots_.give_back(std::exchange(socket_, -1));
}

std::vector<Fetched> JobSlot::fetch(Uuid topic_id, const std::vector<table::Range>& ranges) {
    return with([&](NodeClient& node) { return node.fetch(topic_id, ranges); });
}

int64_t JobSlot::end_of_epoch(const std::string& topic, const table::LedPartition& partition,
                              int32_t epoch) {
    return with([&](NodeClient& node) { return node.end_of_epoch(topic, partition, epoch); });
}

Result<wire::ServiceResponse> JobSlot::call_service(const wire::ServiceRequest& request) {
    return with([&](NodeClient& node) { return node.call_service(request); });
}

}  // namespace millrace::worker
