// src/services/mirror/record_check.cc: drives mirroring::RecordComparison with reads of both logs.
#include "services/mirror/record_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "millrace/base/backoff.h"
#include "millrace/broker/mirror_reads.h"
#include "millrace/env/background.h"
#include "millrace/mirroring/batches.h"

namespace millrace::services {
namespace {

using mirroring::ComparisonResult;

constexpr size_t kChecksInFlight = 16;
/// Of all reads of the source that are in flight. Those of the copy take as much again.
constexpr size_t kCheckBytesMax = size_t{16} << 20;
constexpr size_t kCheckPieceBytesMax = size_t{4} << 20;
constexpr size_t kCheckPieceBytesMin = size_t{16} << 10;
constexpr int kCheckAttempts = 6;
constexpr Backoff kCheckBackoff{milliseconds(50), seconds(2)};
/// An idle source makes this connection's later requests wait too, so the first waits are short.
constexpr Backoff kCheckWait{milliseconds(250), seconds(8)};

CheckTask check_task_in(const MirrorJson& entry) {
    const auto number = [&](const char* key) { return number_in(field_in(entry, key)); };
    const auto offset = [&](const char* key) {
        return std::clamp(Offset(number(key)), Offset(0), mirroring::kSourceOffsetMax);
    };
    return {Uuid::parse(text_in(entry, "topic")).value_or(Uuid()),
            static_cast<int32_t>(number("partition")),
            static_cast<int32_t>(number("epoch")),
            {text_in(entry, "host"), static_cast<uint16_t>(number("port"))},
            {offset("start"), offset("end"), offset("verified"), field_in(entry, "whole") == true,
             field_in(entry, "compacted") == true, static_cast<uint64_t>(number("seed")),
             offset("suspectEnd") - 1, field_in(entry, "mayBeCompacted") == true,
             field_in(entry, "followsKeys") == true},
            field_in(entry, "sourceCompacted") == true,
            field_in(entry, "readsOn") == true};
}

class RecordCheck final : public PolledJob {
  public:
    RecordCheck(const MirrorContext& context, const metadata::MirrorLink& link,
                const MirrorJson& body)
        : shard_(context.shard),
          client_(context.shard, link),
          throttle_(number_in(field_in(body, "throttle"), -1)) {
        for (const MirrorJson& entry : array_in(body, "tasks")) {
            if (work_.size() == kCheckTasksMax) break;
            Work& work = work_.emplace_back();
            work.task = check_task_in(entry);
            work.result = mirroring::RecordComparison(work.task.goal).result();
            work.result.is_done = false;
        }
    }

    void start(MoveFunction<void()> on_done) override {
        on_done_ = std::move(on_done);
        begin_more();
    }

    MirrorJson state() const override {
        MirrorJson results = MirrorJson::array();
        for (const Work& work : work_) {
            const ComparisonResult& one = work.result;
            results.push_back(MirrorJson::array({one.records, one.bytes, one.undecided, one.left,
                                                 one.verified.value, one.difference, one.problem,
                                                 one.is_done, one.differs_from.value}));
        }
        return {{"done", begun_ == work_.size() && running_ == 0}, {"results", std::move(results)}};
    }

  private:
    /// A background thread has it during a step.
    struct Step {
        mirroring::RecordComparison comparison;
        mirroring::LogPiece source{};
        mirroring::LogPiece copy{};
        bool has_advanced = false;
    };
    struct Work {
        CheckTask task;
        TopicPartition name;
        ComparisonResult result;
        std::shared_ptr<Step> step;
        int failures = 0;  // in a row
        int awaited = 0;
        ErrorCode source_error = ErrorCode::None;
        ErrorCode copy_error = ErrorCode::None;
        std::string problem;
        env::Timer timer;
    };

    void begin_more() {
        while (running_ < kChecksInFlight && begun_ < work_.size()) {
            Work& work = work_[begun_++];
            const metadata::TopicImage* topic = shard_.image().topics.find(work.task.topic_id);
            work.name = {topic != nullptr ? topic->name : "", PartitionIndex(work.task.partition)};
            work.step = std::make_shared<Step>(Step{mirroring::RecordComparison(work.task.goal)});
            ++running_;
            go_on(work, Duration());
        }
        if (running_ == 0) std::exchange(on_done_, nullptr)();
    }

    void go_on(Work& work, Duration pause) {
        const env::Env& env = shard_.env();
        work.result = work.step->comparison.result();
        const bool is_done = std::exchange(work.result.is_done, false);
        const Instant at = env.clock.now() + pause;
        work.timer.arm(env.timers, is_done ? at : std::max(at, free_at_),
                       [this, &work, is_done] { is_done ? end(work) : read(work); });
    }

    size_t piece_bytes() const {
        constexpr int64_t kPiecesPerSecond = 4;
        const size_t share =
            std::min({kCheckBytesMax / running_, kCheckPieceBytesMax, quota_bytes_});
        if (throttle_ <= 0) return share;
        return std::min(share,
                        std::max(kCheckPieceBytesMin,
                                 static_cast<size_t>(throttle_ / kPiecesPerSecond) / running_));
    }

    void read(Work& work) {
        if (shard_.env().clock.now() < free_at_) return go_on(work, Duration());
        const mirroring::RecordComparison& comparison = work.step->comparison;
        const broker::PieceWanted wanted{work.name, comparison.position(),
                                         comparison.bytes_wanted(piece_bytes()), true};
        work.awaited = 2;
        work.problem.clear();
        broker::read_source(client_, work.task.source, wanted, kCheckWait.after(work.failures + 1),
                            [this, &work](Result<broker::SourceRead> found) {
                                take_source(work, std::move(found));
                                if (--work.awaited == 0) compare(work);
                            });
        broker::read_copy(shard_, work.task.topic_id, LeaderEpoch(work.task.epoch), wanted,
                          alive_.watch(), [this, &work](broker::CopyRead found) {
                              work.copy_error = found.error;
                              work.step->copy = std::move(found.piece);
                              if (--work.awaited == 0) compare(work);
                          });
    }

    void take_source(Work& work, Result<broker::SourceRead> found) {
        constexpr int64_t kMicrosPerSecond = 1'000'000;
        work.source_error = found.ok() ? found->error : ErrorCode::NetworkException;
        work.step->source = found.ok() ? std::move(found->piece) : mirroring::LogPiece();
        if (!found.ok()) {
            work.problem = found.status().message();
            return;
        }
        const Instant now = shard_.env().clock.now();
        const auto bytes = static_cast<int64_t>(work.step->source.batches.size());
        if (throttle_ > 0)
            free_at_ = std::max(free_at_, now) + microseconds(bytes * kMicrosPerSecond / throttle_);
        if (found->throttle == Duration()) return;
        free_at_ = std::max(free_at_, now + found->throttle);
        if (bytes > 0) return;
        // See SourceLane::adapt(). Only the smallest request counts as an attempt.
        work.problem = "the source's quota holds the records back";
        if (quota_bytes_ > kCheckPieceBytesMin) work.failures = 0;
        quota_bytes_ = std::max(piece_bytes() / 2, kCheckPieceBytesMin);
    }

    void compare(Work& work) {
        if (work.source_error == ErrorCode::OffsetOutOfRange ||
            work.copy_error == ErrorCode::OffsetOutOfRange)
            return follow_start(work);
        if (work.source_error != ErrorCode::None && work.problem.empty())
            work.problem =
                std::string("the source responds with ") + error_code_name(work.source_error);
        if (work.copy_error != ErrorCode::None)
            work.problem =
                std::string("the copy's leader responds with ") + error_code_name(work.copy_error);
        if (!work.problem.empty()) return retry(work);
        // Kafka's cleaner may remove a log's last batches. Their keys are then still compared.
        mirroring::LogPiece& source = work.step->source;
        source.is_last =
            work.task.is_source_compacted && source.batches.empty() && work.failures >= 2;
        shard_.env().background.run(
            [step = work.step] {
                step->has_advanced = step->comparison.on_pieces(step->source, step->copy);
            },
            [this, alive = alive_.watch(), &work, step = work.step] {
                if (!alive) return;
                work.problem = step->source.batches.empty() ? "the source" : "the copy";
                step->source = step->copy = {};
                if (step->has_advanced) work.failures = 0;
                if (step->has_advanced) return go_on(work, Duration());
                work.problem += fmt::format(" gives no records at offset {}",
                                            step->comparison.position().value);
                retry(work);
            });
    }

    void retry(Work& work) {
        if (++work.failures == kCheckAttempts) work.step->comparison.on_problem(work.problem);
        go_on(work, kCheckBackoff.after(work.failures));
    }

    /// Retention may pass a long comparison. Where only the copy has deleted records, the next
    /// verification judges its start.
    void follow_start(Work& work) {
        const Offset at = work.step->comparison.position();
        work.problem =
            fmt::format("the {} no longer has offset {}",
                        work.copy_error == ErrorCode::None ? "source" : "copy", at.value);
        broker::read_source_start(client_, work.task.source, work.name,
                                  [this, &work, at](Offset start) {
                                      if (start <= at) return retry(work);
                                      work.step->comparison.on_start(start);
                                      go_on(work, Duration());
                                  });
    }

    void end(Work& work) {
        if (!std::exchange(work.task.reads_on, false)) {
            work.result.is_done = true;
            work.step.reset();
            --running_;
            return begin_more();
        }
        const broker::PieceWanted next{work.name, work.task.goal.end,
                                       kCheckBytesMax / kChecksInFlight};
        const auto take = [this, &work](const Result<broker::SourceRead>& found) {
            const bool is_readable = found.ok() && found->error == ErrorCode::None &&
                                     mirroring::are_readable(found->piece, work.task.goal.end);
            if (!is_readable) work.result.problem = "the next batch cannot be read";
            end(work);
        };
        broker::read_source(client_, work.task.source, next, Duration(), take);
    }

    broker::Shard& shard_;
    broker::SourceClient client_;
    int64_t throttle_;
    std::vector<Work> work_;  // it does not grow after the start
    size_t begun_ = 0;
    size_t running_ = 0;
    size_t quota_bytes_ = SIZE_MAX;
    Instant free_at_{};
    MoveFunction<void()> on_done_;
    Lifetime alive_;
};

}  // namespace

MirrorJson check_task_json(const CheckTask& task) {
    const mirroring::ComparisonGoal& goal = task.goal;
    return {{"topic", task.topic_id.to_string()},
            {"partition", task.partition},
            {"epoch", task.epoch},
            {"host", task.source.host},
            {"port", task.source.port},
            {"start", goal.start.value},
            {"end", goal.end.value},
            {"verified", goal.verified.value},
            {"whole", goal.is_whole},
            {"compacted", goal.is_copy_compacted},
            {"seed", static_cast<int64_t>(goal.seed >> 1)},
            {"suspectEnd", goal.suspect.value + 1},
            {"mayBeCompacted", goal.may_source_be_compacted},
            {"followsKeys", goal.follows_keys},
            {"sourceCompacted", task.is_source_compacted},
            {"readsOn", task.reads_on}};
}

ComparisonResult check_result_in(const MirrorJson& result) {
    constexpr size_t kFields = 9;
    if (!result.is_array() || result.size() != kFields || !result[5].is_string() ||
        !result[6].is_string())
        return {};
    return {number_in(result[0]),         number_in(result[1]),
            number_in(result[2]),         number_in(result[3]),
            Offset(number_in(result[4])), result[5].get<std::string>(),
            result[6].get<std::string>(), result[7] == true,
            Offset(number_in(result[8]))};
}

std::unique_ptr<PolledJob> make_record_check(const MirrorContext& context,
                                             const metadata::MirrorLink& link,
                                             const MirrorJson& body) {
    return std::make_unique<RecordCheck>(context, link, body);
}

}  // namespace millrace::services
