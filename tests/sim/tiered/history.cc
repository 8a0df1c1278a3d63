// tests/sim/tiered/history.cc: the tree of committed batches, and questions about one branch.
#include "sim/tiered/history.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/record/batch_iterator.h"
#include "millrace/record/control_record.h"

namespace millrace::sim::tiered {

std::string Batch::text() const {
    return fmt::format("the batch {}-{} of epoch {}", base, next - 1, epoch);
}

void Branch::reach(Batch* batch) {
    if (has(*batch)) return;
    batches_.resize(batch->depth + 1);
    for (; batch != nullptr && batches_[batch->depth] != batch; batch = batch->before) {
        batches_[batch->depth] = batch;
    }
}

const Batch* Branch::at(int64_t offset) const {
    const auto found = std::ranges::upper_bound(batches_, offset, {}, &Batch::next);
    return found != batches_.end() && (*found)->base <= offset ? *found : nullptr;
}

const Batch* Branch::marker_of(const Batch& batch) const {
    const ProducerId producer = batch.view().producer_id();
    for (size_t i = batch.depth + 1; i < batches_.size(); ++i) {
        if (batches_[i]->commit && batches_[i]->view().producer_id() == producer) {
            return batches_[i];
        }
    }
    return nullptr;
}

int64_t Branch::transaction_start(const Batch& batch) const {
    int64_t start = batch.base;
    for (const Batch* older = batch.before; older != nullptr; older = older->before) {
        if (older->view().producer_id() != batch.view().producer_id()) continue;
        if (older->commit) break;
        start = older->base;
    }
    return start;
}

std::optional<int64_t> Branch::first_at_time(int64_t time, int64_t from, int64_t to) const {
    for (const Batch* batch : batches_) {
        for (int64_t at = std::max(from, batch->base); at < std::min(to, batch->next); ++at) {
            if (batch->times[static_cast<size_t>(at - batch->base)] >= time) return at;
        }
    }
    return std::nullopt;
}

Batch* Story::find(int64_t next, int32_t epoch) const {
    const auto found = batches.find({next, epoch});
    return found == batches.end() ? nullptr : found->second;
}

Story* History::story(const tiering::RemotePartition& name) {
    if (const auto found = stories.find(name.id()); found != stories.end()) return &found->second;
    const auto topic = std::ranges::find(topics, name.topic, &Topic::name);
    if (topic == topics.end()) return nullptr;
    Story& story = stories[name.id()];
    story.topic = &*topic;
    story.name = name;
    return &story;
}

Batch& History::add(Story& story, const record::BatchView& view, Batch* before) {
    Batch& batch = batches_.emplace_back();
    batch.bytes = view.bytes().text();
    batch.base = view.base_offset().value;
    batch.next = view.next_offset().value;
    batch.epoch = view.leader_epoch().value;
    batch.before = before;
    batch.depth = before == nullptr ? 0 : before->depth + 1;
    if (view.is_control()) batch.commit = record::read_end_txn_batch(view).value().commit;
    Result<record::BatchRecords> records =
        record::BatchRecords::open(view, record::kInflatedBytesMax);
    for (record::RecordView record; records->next(record);) {
        batch.times.push_back(record::record_timestamp(view, record).value);
    }
    story.batches[{batch.next, batch.epoch}] = &batch;
    return batch;
}

}  // namespace millrace::sim::tiered
