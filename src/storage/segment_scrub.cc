// src/storage/segment_scrub.cc: compares a segment's batches, epochs and aborted transactions.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "millrace/base/log.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/log_digest.h"
#include "storage/aborted_ranges.h"
#include "storage/checked_batches.h"
#include "storage/log_state.h"
#include "storage/read_errors.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kScrubLog{"storage"};
/// Above these, a segment's transaction index is not checked.
constexpr size_t kScrubbedProducersMax = 100'000;
constexpr uint32_t kScrubbedAbortsMax = 1'000'000;
/// A compacted log with a larger batch gets no digest.
constexpr uint64_t kDigestedBatchBytesMax = 128U << 20;

class DeviceFile final : public FileSource {
  public:
    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        return file->read_uncached(offset, out);
    }
    int descriptor() const override { return -1; }
    std::shared_ptr<env::File> file;
};

/// Whether a transaction index agrees with the batches of its segment.
class AbortCheck {
  public:
    explicit AbortCheck(std::vector<AbortedEntry> entries) : entries_(std::move(entries)) {}

    void on_data(ProducerId id, Offset base) {
        Seen& seen = producers_[id];
        seen.first = std::min(seen.first, base);
    }
    void on_marker(ProducerId id, Offset offset, bool commit) {
        const Seen seen = std::exchange(producers_[id], {offset, kOffsetMax});
        if (next_ == entries_.size() || entries_[next_].last_offset != offset) {
            agrees_ = agrees_ && (commit || seen.first == kOffsetMax);
            return;
        }
        const AbortedEntry& entry = entries_[next_++];
        agrees_ = agrees_ && !commit && entry.producer_id == id &&
                  entry.first_offset > seen.marker &&
                  entry.first_offset <= std::min(seen.first, offset) &&
                  entry.last_stable_offset <= offset + 1;
    }
    bool is_too_large() const { return producers_.size() > kScrubbedProducersMax; }
    bool agrees() const { return agrees_ && next_ == entries_.size(); }

  private:
    struct Seen {
        Offset marker = kNoOffset;
        Offset first = kOffsetMax;  // of the batches since
    };
    std::vector<AbortedEntry> entries_;
    size_t next_ = 0;
    std::map<ProducerId, Seen> producers_;
    bool agrees_ = true;
};

class Scrub final : public SegmentScrub {
  public:
    Scrub(Log::State& log, size_t index, std::shared_ptr<LogDigester> digester)
        : files_(*log.home.files),
          digester_(std::move(digester)),
          directory_(log.home.directory),
          token_(log.share_token()),
          generation_(log.sync.generation()),
          swaps_(log.segments.swaps()),
          aborts_count_(log.segments[index]->txns().count()),
          // The cleaner leaves entries without markers, and the reverse.
          checks_aborts_(log.markers.damage() == nullptr && log.home.unwritten.empty() &&
                         aborts_count_ <= kScrubbedAbortsMax && !log.config->cleanup_compact &&
                         log.segments[index]->base() >= log.markers.dense_from()),
          is_last_(index + 1 == log.segments.size()) {
        const TxnIndex& aborts = log.segments[index]->txns();
        if (aborts.is_checked()) aborts_crc_ = aborts.crc();
        dense_from_ = log.dense_from(index);
        options_.size = log.written_bytes(index);
        options_.offsets = {log.segments[index]->base(), log.end_of_segment(index)};
        options_.chunk_bytes = std::clamp<size_t>(options_.size, BatchScanner::kLookupChunkBytes,
                                                  options_.chunk_bytes);
        if (!log.segments[index]->has_odd_epochs) epochs_ = log.epochs;
        if (digester_) aborted_.emplace(log, index, digester_->goal().end);
    }

    uint64_t run(uint64_t bytes) override {
        const uint64_t before = walk_ ? walk_->position() : 0;
        if (!walk_) status_ = open();
        while (!done() && walk_->position() - before < bytes)
            status_ = check_next();
        return walk_ ? walk_->position() - before : 0;
    }
    bool done() const override { return at_end_ || !status_.ok(); }
    Offset end() const override { return is_last_ ? kOffsetMax : options_.offsets.end; }
    Result<Offset> finish() override;

  private:
    Status open();
    Status check_next();
    Status digest(BatchScanner& batch);

    env::FileSystem& files_;
    std::shared_ptr<LogDigester> digester_;  // may be null
    std::optional<AbortedRanges> aborted_;   // with a digester
    std::string directory_;
    std::shared_ptr<Log::State*> token_;
    uint32_t generation_;
    uint32_t swaps_;
    uint32_t aborts_count_;
    bool checks_aborts_;
    bool is_last_;
    std::optional<uint32_t> aborts_crc_;
    Offset dense_from_;
    bool met_transactions_ = false;
    CheckedBatches::Options options_;
    LeaderEpochs epochs_;
    DeviceFile device_;
    std::optional<CheckedBatches> walk_;
    std::optional<AbortCheck> aborts_;
    bool aborts_unreadable_ = false;
    bool at_end_ = false;
    Status status_;
};

Status Scrub::open() {
    const std::string path =
        join_path(directory_, segment_file_name(options_.offsets.begin, SegmentFile::Log));
    MILLRACE_TRY_ASSIGN(device_.file, files_.open(path, env::OpenMode::ReadOnly));
    walk_.emplace(device_, options_);
    if (aborts_count_ > kScrubbedAbortsMax) return {};
    FileCache cache(1);
    FileHome home{&files_, &cache, directory_};
    TxnIndex index(home, options_.offsets.begin);
    index.load(uint64_t{aborts_count_} * TxnIndex::kEntryBytes);
    if (aborts_crc_) index.vouch(*aborts_crc_);
    auto entries = index.entries();
    aborts_unreadable_ = entries.status().errc() == Errc::Corrupt;
    if (entries.ok() && checks_aborts_) aborts_.emplace(*std::move(entries));
    return {};
}

Status Scrub::check_next() {
    const uint64_t position = walk_->position();
    const Offset expected = walk_->next_offset();
    MILLRACE_TRY_ASSIGN(const bool more, walk_->next());
    const record::BatchView header = walk_->batch().header();
    const char* problem = walk_->problem();
    met_transactions_ = met_transactions_ || (more && header.is_transactional());
    if (more && leaves_hole(header, expected, dense_from_)) problem = kHoleProblem;
    if (more && contradicts(epochs_, header)) {
        problem = "the batch's leader epoch differs from that in leader-epoch-checkpoint";
    }
    if (problem != nullptr)
        return {Errc::Corrupt, fmt::format("at position {}: {}", position, problem)};
    at_end_ = !more;
    if (more && digester_ && digester_->wants(header)) MILLRACE_TRY(digest(walk_->batch()));
    if (!more || !(aborts_ || aborted_) || !header.is_transactional()) return {};
    if (header.is_control()) {
        MILLRACE_TRY_ASSIGN(const auto marker, end_marker_of(walk_->batch()));
        const bool commits = !marker || marker->commit;
        if (aborted_ && !commits) aborted_->on_abort_marker(header);
        if (aborts_) aborts_->on_marker(header.producer_id(), header.base_offset(), commits);
    } else if (aborts_) {
        aborts_->on_data(header.producer_id(), header.base_offset());
    }
    if (aborts_ && aborts_->is_too_large()) aborts_.reset();
    return {};
}

Status Scrub::digest(BatchScanner& batch) {
    ByteView stored;
    std::vector<uint8_t> large;
    if (digester_->goal().by_key) {
        MILLRACE_TRY_ASSIGN(stored, batch.bytes());
        if (batch.size_bytes() > kDigestedBatchBytesMax) {
            digester_->spoil();
            return {};
        }
        if (stored.empty()) {
            large.resize(batch.size_bytes());
            MILLRACE_TRY(
                read_stored(device_, batch.position(), {large.data(), large.size()}).status());
            stored = {large.data(), large.size()};
        }
        // A truncation may have come between the two reads of these bytes.
        if (record::BatchIterator again(stored);
            !again.next() || again.stored().size != stored.size || !again.valid_crc())
            return {Errc::Corrupt, "two reads of a batch give different bytes"};
    }
    const std::optional<bool> is_aborted = aborted_->has(batch.header());
    is_aborted ? digester_->add(batch.header(), stored, *is_aborted) : digester_->spoil();
    return {};
}

Result<Offset> Scrub::finish() {
    Log::State* log = *token_;
    if (digester_ && (log == nullptr || !status_.ok() || log->sync.generation() != generation_))
        digester_->spoil();
    if (log == nullptr || log->failed) return kOffsetMax;
    const size_t index = log->segment_index(options_.offsets.begin);
    Segment& segment = *log->segments[index];
    if (segment.base() != options_.offsets.begin) return end();
    // What it found may be no damage, so the segment is read again.
    if (log->sync.generation() != generation_ || log->segments.swaps() != swaps_)
        return status_.ok() ? end() : segment.base();
    if (status_.errc() == Errc::Corrupt || status_.errc() == Errc::NotFound) {
        log->suspect(index, status_.message());
        if (!is_unreadable(status_)) return end();
    }
    if (status_.errc() == Errc::IoError) log->suspect(index, status_.message());
    MILLRACE_TRY(status_);
    if (log->markers.damage() != nullptr) return end();
    log->met_transactions = log->met_transactions || met_transactions_;
    // It has not looked for gaps if some were noted when it began.
    if (dense_from_ <= log->dense_from(index)) segment.unchecked.remove(0, options_.size);
    if (aborts_unreadable_ || (aborts_ && !aborts_->agrees())) {
        log_error(kScrubLog, "{}: its transaction index is damaged", segment.log_path());
        segment.txns().distrust();
    }
    // Now, so that no reader has to wait for it, and Apache Kafka finds it right.
    if (!log->met_transactions && !segment.txns().exists()) return end();
    Status checked = check_txn_indexes(*log, index, index, false);
    if (!checked.ok() && checked.errc() != Errc::Busy)
        log->keeper->on_failure(log->fail(std::move(checked)));
    return end();
}

}  // namespace

std::shared_ptr<SegmentScrub> SegmentScrub::plan(Log& log, Offset from) {
    return plan_scrub(log, from, nullptr);
}

bool prepare_digest(Log& log) {
    Log::State& s = log.state();
    if (s.failed || !s.met_transactions) return !s.failed;
    Status checked = check_txn_indexes(s, 0, s.segments.size() - 1, false);
    if (checked.ok() || checked.errc() == Errc::Busy) return checked.ok();
    s.keeper->on_failure(s.fail(std::move(checked)));
    return false;
}

std::shared_ptr<SegmentScrub> plan_scrub(Log& log, Offset from,
                                         std::shared_ptr<LogDigester> digester) {
    Log::State& s = log.state();
    if (s.failed || from >= s.log_end) return nullptr;
    for (size_t i = s.segment_index(from); i < s.segments.size(); ++i) {
        if (s.written_bytes(i) > 0) return std::make_shared<Scrub>(s, i, std::move(digester));
    }
    return nullptr;
}

}  // namespace millrace::storage
