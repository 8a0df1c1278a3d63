// src/storage/log_comparison.cc: the passes over two replicas, and what each one confirms.
#include "millrace/storage/log_comparison.h"

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "storage/offset_map.h"
#include "storage/record_cursor.h"

namespace millrace::storage {
namespace {

constexpr int kSightingsNeeded = 3;
constexpr size_t kStraysMax = 10'000;
constexpr uint64_t kComparisonStepBytes = 256U << 10;
/// Open transactions of one replica, and their records of collected keys.
constexpr size_t kUndecidedRecordsMax = LogComparison::kKeysMax + 100'000;
constexpr double kKeyMapLoad = 0.75;

struct Differences {
    OffsetRange offsets;
    LogComparison::Side holder = LogComparison::Side::Own;

    void add(OffsetRange more, LogComparison::Side side) {
        if (more.empty()) return;
        if (offsets.empty() || more.begin < offsets.begin) holder = side;
        offsets = offsets.empty() ? more
                                  : OffsetRange{std::min(offsets.begin, more.begin),
                                                std::max(offsets.end, more.end)};
    }
};

}  // namespace

class LogComparison::Passes {
  public:
    explicit Passes(const Goal& goal) : goal_(goal), collect_from_(goal.start) {}

    void begin(Offset end);
    void skip_to(Offset start);
    void run();
    RecordCursor& cursor() { return replica(side).cursor; }

    Need need = Need::End;
    Side side = Side::Own;
    Outcome outcome;

  private:
    using Record = RecordCursor::Record;
    struct Last {
        Offset offset = kNoOffset;
        bool has_value = false;
    };
    struct Key {
        Offset seen = kNoOffset;  // the value that only one replica had in the last pass
        bool is_settled = false;
    };
    struct Transaction {
        std::map<size_t, Last> last;
        Offset first_single = kNoOffset;  // of a record that the other replica lacks
    };
    struct Replica {
        RecordCursor cursor;
        std::vector<Last> last;  // committed, by the index of the key
        std::map<ProducerId, Transaction> transactions;
        size_t undecided = 0;  // entries on both levels of `transactions`
    };

    Replica& replica(Side one) { return replicas_[static_cast<size_t>(one)]; }
    void take_pair();
    void take_single(Side holder);
    void note_stray(Offset offset, Side holder);
    void collect(const Record& record);
    void apply(Replica& into);
    void end_pass();
    Differences compare_keys();
    void end_round();
    void finish(const Outcome& result);

    Goal goal_;
    Offset end_{0};
    int pass_ = 0;  // the first of a round collects keys
    Offset collect_from_;
    Offset collect_to_ = kNoOffset;  // the first pass's end, or producers could prolong the rounds
    Offset collected_to_ = kOffsetMax;  // less once the map is full
    std::optional<OffsetMap> indexes_;  // its offsets are indexes of `keys_`
    std::vector<Key> keys_;
    std::array<Replica, 2> replicas_;
    /// Records of this pass that only one replica has, although no cleaner removes them.
    std::map<Offset, Side> strays_;
    std::map<Offset, Side> earlier_strays_;  // that all earlier passes of the round have seen
    bool has_more_strays_ = false;
};

void LogComparison::Passes::begin(Offset end) {
    end_ = end;
    if (collect_to_ == kNoOffset) collect_to_ = end;
    earlier_strays_ = std::exchange(strays_, {});
    if (pass_ == 0) {
        const auto offsets = static_cast<size_t>(std::max<int64_t>(collect_to_ - collect_from_, 1));
        const double slots = static_cast<double>(std::min(goal_.keys_max, offsets)) / kKeyMapLoad;
        indexes_.emplace(static_cast<uint64_t>(slots + 2) * OffsetMap::kEntryBytes, kKeyMapLoad);
    }
    for (Replica& one : replicas_) {
        one.cursor.restart(goal_.start, end);
        one.last.assign(keys_.size(), {});
        one.transactions.clear();
        one.undecided = 0;
    }
    need = Need::Work;
}

void LogComparison::Passes::skip_to(Offset start) {
    cursor().skip_to(start);
    if (goal_.allows_deletion) {
        goal_.start = std::max(goal_.start, start);
        for (Replica& one : replicas_)
            one.cursor.skip_to(start);
    }
    need = Need::Work;
}

void LogComparison::Passes::run() {
    using State = RecordCursor::State;
    for (uint64_t bytes = 0; bytes < kComparisonStepBytes && need == Need::Work;) {
        const State own = replica(Side::Own).cursor.advance(bytes);
        const State other = replica(Side::Other).cursor.advance(bytes);
        const auto either = [&](State state) { return own == state || other == state; };
        if (either(State::Unreadable)) {
            finish({.verdict = Verdict::Undecided, .reason = "a batch is damaged or too large"});
        } else if (either(State::BetweenBatches)) {
            continue;
        } else if (either(State::NeedsBatches)) {
            need = Need::Batches;
            side = own == State::NeedsBatches ? Side::Own : Side::Other;
        } else if (own == State::AtEnd && other == State::AtEnd) {
            end_pass();
        } else if (either(State::AtEnd)) {
            take_single(own == State::AtEnd ? Side::Other : Side::Own);
        } else {
            take_pair();
        }
        if (std::max(replicas_[0].undecided, replicas_[1].undecided) > kUndecidedRecordsMax)
            finish({.verdict = Verdict::Undecided, .reason = "too many transactions are open"});
    }
}

void LogComparison::Passes::take_pair() {
    const Record& own = replica(Side::Own).cursor.record();
    const Record& other = replica(Side::Other).cursor.record();
    if (own.offset != other.offset)
        return take_single(own.offset < other.offset ? Side::Own : Side::Other);
    // A former leader may not have truncated its log yet.
    if (own.epoch != other.epoch)
        return finish({.verdict = Verdict::Undecided, .reason = "their leader epochs differ"});
    for (Replica& one : replicas_)
        apply(one);
}

void LogComparison::Passes::take_single(Side holder) {
    const Record& record = replica(holder).cursor.record();
    const Replica& lacking = replica(holder == Side::Own ? Side::Other : Side::Own);
    const bool is_marker =
        record.kind == Record::Kind::Commit || record.kind == Record::Kind::Abort;
    // A cleaner removes a marker only after the records of its transaction.
    if ((is_marker && lacking.transactions.contains(record.transaction)) ||
        record.kind == Record::Kind::Opaque ||
        (holder == Side::Other && record.offset >= goal_.dense_from))
        note_stray(record.offset, holder);
    if (pass_ == 0 && !is_marker) collect(record);
    apply(replica(holder));
    auto& open = replica(holder).transactions;
    if (const auto found = open.find(record.transaction);
        found != open.end() && found->second.first_single == kNoOffset)
        found->second.first_single = record.offset;
}

void LogComparison::Passes::note_stray(Offset offset, Side holder) {
    if (offset >= collect_to_ || (pass_ > 0 && !earlier_strays_.contains(offset))) return;
    has_more_strays_ = has_more_strays_ || strays_.size() == kStraysMax;
    if (strays_.size() < kStraysMax) strays_.emplace(offset, holder);
}

void LogComparison::Passes::collect(const Record& record) {
    if (!record.key || record.offset < collect_from_ || record.offset >= collect_to_ ||
        collected_to_ != kOffsetMax || indexes_->get(*record.key) != kNoOffset)
        return;
    if (indexes_->full() || keys_.size() == goal_.keys_max) {
        collected_to_ = record.offset;
        return;
    }
    indexes_->put(*record.key, Offset(std::ssize(keys_)));
    keys_.emplace_back();
    for (Replica& one : replicas_)
        one.last.emplace_back();
}

void LogComparison::Passes::apply(Replica& into) {
    const Record& record = into.cursor.record();
    into.cursor.pop();
    if (record.kind == Record::Kind::Commit || record.kind == Record::Kind::Abort) {
        const auto ended = into.transactions.extract(record.transaction);
        if (ended.empty()) return;
        into.undecided -= ended.mapped().last.size() + 1;
        for (const auto& [index, last] : ended.mapped().last) {
            if (record.kind == Record::Kind::Commit && last.offset > into.last[index].offset)
                into.last[index] = last;
        }
        return;
    }
    const bool is_decided = record.transaction == kNoProducerId;
    if (!is_decided && into.transactions.try_emplace(record.transaction).second) ++into.undecided;
    const Offset found = record.key && !keys_.empty() ? indexes_->get(*record.key) : kNoOffset;
    const auto index = static_cast<size_t>(found.value);
    if (found == kNoOffset || keys_[index].is_settled) return;
    const Last last{record.offset, record.kind == Record::Kind::Value};
    if (is_decided) {
        into.last[index] = last;
    } else if (into.transactions[record.transaction].last.insert_or_assign(index, last).second) {
        ++into.undecided;
    }
}

/// Settles the keys that are the same now, or whose difference is another one than before.
Differences LogComparison::Passes::compare_keys() {
    const auto served = [this](const Last& last) {
        // The first pass has not looked for the values before a tombstone.
        return (last.has_value || pass_ == 0) && last.offset >= goal_.start ? last.offset
                                                                            : kNoOffset;
    };
    Differences found;
    for (size_t i = 0; i < keys_.size(); ++i) {
        Key& key = keys_[i];
        const Offset own = served(replica(Side::Own).last[i]);
        const Offset other = served(replica(Side::Other).last[i]);
        const Offset later = std::max(own, other);
        key.is_settled = key.is_settled || own == other || (pass_ > 1 && key.seen != later);
        key.seen = later;
        if (!key.is_settled) found.add({later, later + 1}, own > other ? Side::Own : Side::Other);
    }
    return found;
}

void LogComparison::Passes::end_pass() {
    // A cleaner removes no record of an open transaction. An older segment may bring one back whose
    // marker has expired.
    for (const Side holder : {Side::Own, Side::Other}) {
        for (const auto& [producer, open] : replica(holder).transactions) {
            if (open.first_single != kNoOffset) note_stray(open.first_single, holder);
        }
    }
    strays_.erase(strays_.begin(), strays_.lower_bound(goal_.start));
    Differences found = compare_keys();
    for (const auto& [offset, holder] : strays_)
        found.add({offset, offset + 1}, holder);
    if (found.offsets.empty()) return end_round();
    // The first pass does not count, because it has not seen all records of its keys.
    if (pass_++ < kSightingsNeeded) {
        need = Need::End;
        return;
    }
    // What did not fit is not compared any more.
    if (collected_to_ != kOffsetMax || has_more_strays_)
        found.add({goal_.start, end_}, found.holder);
    finish({Verdict::Different, found.offsets, found.holder});
}

void LogComparison::Passes::end_round() {
    if (has_more_strays_)
        return finish({.verdict = Verdict::Undecided, .reason = "the logs keep changing"});
    if (collected_to_ == kOffsetMax) return finish({});
    MILLRACE_ASSERT(collected_to_ > collect_from_, "each round compares further keys");
    collect_from_ = std::exchange(collected_to_, kOffsetMax);
    keys_.clear();
    pass_ = 0;
    need = Need::End;
}

void LogComparison::Passes::finish(const Outcome& result) {
    outcome = result;
    need = Need::Nothing;
}

LogComparison::LogComparison(const Goal& goal) : passes_(std::make_unique<Passes>(goal)) {
    MILLRACE_ASSERT(goal.keys_max > 0 && goal.keys_max <= kKeysMax, "the keys are bounded");
}
LogComparison::~LogComparison() = default;

LogComparison::Need LogComparison::need() const { return passes_->need; }
LogComparison::Side LogComparison::side() const { return passes_->side; }
Offset LogComparison::position() const { return passes_->cursor().position(); }

void LogComparison::on_end(Offset end) {
    MILLRACE_ASSERT(need() == Need::End, "no pass is running");
    passes_->begin(end);
}

void LogComparison::on_batches(Buffer batches) {
    MILLRACE_ASSERT(need() == Need::Batches, "a replica was asked");
    passes_->cursor().feed(std::move(batches));
    passes_->need = Need::Work;
}

void LogComparison::on_log_start(Offset start) {
    MILLRACE_ASSERT(need() == Need::Batches && start > position(), "the replica lacks the offset");
    passes_->skip_to(start);
}

void LogComparison::on_gap(Offset until) {
    MILLRACE_ASSERT(need() == Need::Batches && until > position(), "the replica lacks the offset");
    passes_->cursor().skip_to(until);
    passes_->need = Need::Work;
}

void LogComparison::run() {
    MILLRACE_ASSERT(need() == Need::Work, "there are batches to decode");
    passes_->run();
}

const LogComparison::Outcome& LogComparison::outcome() const {
    MILLRACE_ASSERT(need() == Need::Nothing, "the comparison has ended");
    return passes_->outcome;
}

}  // namespace millrace::storage
