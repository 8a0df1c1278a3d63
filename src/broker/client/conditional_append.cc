// src/broker/client/conditional_append.cc: the comparison and the append are one event of the
// owner.
#include "millrace/broker/conditional_append.h"

#include <memory>
#include <string>
#include <utility>

#include "broker/hosted_partition.h"
#include "millrace/broker/shards.h"

namespace millrace::broker {

namespace {

class AppendAtOffset final : public PartitionRequest<AppendRecords> {
  public:
    explicit AppendAtOffset(Reply<ProduceOutcome> reply) : reply_(std::move(reply)) {}
    ~AppendAtOffset() override { reply_.abandon(); }

  private:
    void on_answered() override { reply_.send(std::move(parts.front().outcome)); }

    Reply<ProduceOutcome> reply_;
};

/// Leaves all other refusals to the append.
void check_expected_offset(Shard& owner, AppendRecords::Part& part, Offset expected) {
    const HostedPartition hosted = find_hosted(owner, part);
    if (hosted.error != ErrorCode::None) return;
    const Offset end = hosted.partition->log().log_end_offset();
    if (!hosted.partition->is_leader()) {
        part.outcome.error = ErrorCode::NotLeaderOrFollower;  // it must not wait for an election
    } else if (end != expected) {
        part.outcome.error = ErrorCode::OffsetOutOfRange;
        part.outcome.error_message = "The log ends at offset " + std::to_string(end.value) +
                                     ", not at " + std::to_string(expected.value);
    } else if (!hosted.partition->takes_now(part)) {
        part.outcome.error = ErrorCode::ThrottlingQuotaExceeded;
    } else {
        return;
    }
    part.answered = true;
}

}  // namespace

void append_if_at(Shard& here, AppendRecords::Part part, const AppendRecords& terms,
                  Offset expected, MoveFunction<void(ProduceOutcome)> done) {
    const ShardId owner = here.shards().owner(part.topic_id, part.partition);
    auto work = [asked = std::move(part), terms, expected](Shard& there,
                                                           Reply<ProduceOutcome> reply) mutable {
        const auto request = std::make_shared<AppendAtOffset>(std::move(reply));
        request->terms = terms;
        check_expected_offset(there, request->parts.emplace_back(std::move(asked)), expected);
        ask_partitions<AppendRecords>(there, request);
    };
    here.shards().ask<ProduceOutcome>(owner, std::move(work), std::move(done));
}

}  // namespace millrace::broker
