// src/worker/topic_source.cc: the loop of columns/rows.h. A turn ends only between two chunks.
#include "worker/topic_source.h"

#include <utility>

#include "millrace/registry/lookup.h"
#include "worker/registry_decoder.h"
#include "worker/table_work.h"

namespace millrace::worker {
namespace {

/// A larger record gets a file of its own, which is written with few copies of it.
constexpr size_t kLargeRecordBytes = size_t{16} << 20;
/// A turn ends after this time if another job waits for its slot.
constexpr std::chrono::seconds kTurnTimeWhileWanted(5);
/// A turn that has read no more than this leaves its slot to others while columns are committed.
constexpr int64_t kSmallTurnBytes = 1 << 20;

Result<RegistryAnswer> ask_registry(TopicReads& node, const std::string& path) {
    const Result<wire::ServiceResponse> called = node.call_service(
        {std::string(registry::kRequestCall), registry::encode_request({"GET", path})});
    if (!called.ok()) return Status(Errc::Unsupported, "this broker has no schema registry");
    if (called->error != ErrorCode::None) return Status(Errc::Disconnected, called->body);
    MILLRACE_TRY_ASSIGN(registry::Response response, registry::decode_response(called->body));
    return RegistryAnswer{response.status, std::move(response.body)};
}

}  // namespace

TopicSource::TopicSource(JobSlot& slot, const worker_link::TableAssignment& assignment,
                         columns::RowOptions options, Spool spool,
                         const std::atomic<bool>& cancelled)
    : slot_(slot),
      assignment_(assignment),
      options_(std::move(options)),
      spool_(std::move(spool)),
      grouping_(columns::stored_grouping(assignment.partition_by)),
      cancelled_(cancelled) {
    if (options_.format != columns::Format::Registry) return;
    decoder_ = make_registry_decoder(
        [&slot](const std::string& path) { return ask_registry(slot, path); }, assignment.schema);
    options_.decoder = decoder_.get();
}

Result<int64_t> TopicSource::end_of_epoch(const table::LedPartition& partition, int32_t epoch) {
    return slot_.end_of_epoch(assignment_.topic, partition, epoch);
}

Status TopicSource::begin(const std::vector<table::Range>& ranges) {
    pending_ = {};
    rows_.reset();
    data_ = {};
    dead_letters_ = {};
    groups_.reset();
    clearing_ = ranges;
    std::erase_if(clearing_, [](const table::Range& range) { return !range.clears; });
    pieces_ = 0;
    reader_ = std::make_unique<TurnReader>(slot_, assignment_.topic, assignment_.topic_id, ranges);
    return {};
}

Result<table::Piece> TopicSource::read(const columns::Schema& schema) {
    slot_.take();
    if (pieces_ == 0) began_ = std::chrono::steady_clock::now();
    if (rows_) {
        rows_->use_schema(schema);
    } else {
        rows_ = std::make_unique<columns::RowBuilder>(options_, schema);
    }
    pieces_ += 1;
    for (const table::Range& range : std::exchange(clearing_, {}))
        rows_->add_clear(range.partition, range.from - 1, wall_now());
    for (;;) {
        if (cancelled_) return Status(Errc::Cancelled, "this broker no longer writes the table");
        if (pending_.empty()) {
            // The other half of the pieces is for the columns that the last chunk may add.
            const bool is_long = std::chrono::steady_clock::now() - began_ > kTurnTimeWhileWanted;
            if (reader_->bytes() >= table::kTurnBytesMax || pieces_ > table::kTurnPiecesMax / 2 ||
                (is_long && slot_.is_wanted())) {
                return end_turn(true);
            }
            const RecordChunk* chunk = reader_->next();
            if (chunk == nullptr) return end_turn(false);
            pending_ = chunk->records;
        } else if (std::optional<Result<table::Piece>> piece = add_pending()) {
            return *std::move(piece);
        }
    }
}

std::optional<Result<table::Piece>> TopicSource::add_pending() {
    // A large record fills its chunk, so it is the last one.
    const bool ends_large = reader_->last_record_bytes() > kLargeRecordBytes;
    const bool is_large = ends_large && pending_.size() == 1;
    if (is_large && (data_.writer || groups_ || rows_->rows().rows > 0)) return end_piece();
    const columns::Added added =
        rows_->add(pending_.first(pending_.size() - (ends_large && !is_large ? 1 : 0)));
    pending_ = pending_.subspan(added.taken);
    if (added.stop == columns::Stop::Unavailable) {
        return table::failure(rows_->failure().errc(), rows_->failure().message(),
                              "Check the schema registry, and the brokers' "
                              "schema.registry.url or schema.registry.enable.");
    }
    if (added.stop == columns::Stop::NeedsColumns) {
        std::vector<columns::Field> wanted = rows_->wanted();
        Result<table::Piece> piece = end_piece();
        if (piece.ok()) piece->wanted = std::move(wanted);
        if (reader_->bytes() <= kSmallTurnBytes) slot_.give_back();
        return piece;
    }
    if (is_large && pending_.empty()) {
        reader_->drop_records();
        has_large_record_ = true;
        return end_piece();
    }
    if (added.stop != columns::Stop::Full) return std::nullopt;
    if (Status written = write_rows(); !written.ok()) return written;
    if (data_.writer && data_.writer->bytes() >= uint64_t{table::kFileBytesMax}) return end_piece();
    return std::nullopt;
}

Status TopicSource::write(OpenFile& file, const columns::Schema& schema,
                          const columns::Batch& batch) {
    if (batch.rows == 0) return {};
    if (!file.writer) {
        const bool may_be_large = has_large_record_ || &file == &dead_letters_;
        MILLRACE_TRY_ASSIGN(file.spool, transport::make_spool_file(spool_.directory));
        MILLRACE_TRY_ASSIGN(file.writer, ParquetWriter::create(schema, file.spool, may_be_large));
    }
    MILLRACE_TRY(file.writer->write(batch));
    return has_large_record_ ? file.writer->end_large_row() : Status();
}

Status TopicSource::write_data() {
    if (!grouping_ || rows_->rows().rows == 0) return write(data_, rows_->schema(), rows_->rows());
    if (!groups_ && !has_large_record_)
        groups_ = GroupedWriter::create(rows_->schema(), grouping_, spool_);
    return groups_ ? groups_->write(rows_->rows())
                   : write(data_, grouping_.bounded(rows_->schema()), rows_->rows());
}

Status TopicSource::write_rows() {
    Status status = write_data();
    if (status.ok()) status = write(dead_letters_, dead_letter_schema_, rows_->dead_letters());
    rows_->clear();
    // Buffers keep their memory while most of it was used.
    if (std::exchange(has_large_record_, false)) rows_->clear();
    return status.ok() ? status : spool_.explained(status);
}

Result<std::optional<table::SpooledFile>> TopicSource::finish(OpenFile& file) const {
    const OpenFile last = std::exchange(file, {});
    if (!last.writer) return std::optional<table::SpooledFile>();
    Result<WrittenParquet> written = last.writer->finish();
    if (!written.ok()) return spool_.explained(written.status());
    return std::optional(
        table::SpooledFile{{last.spool, 0, written->bytes}, std::move(written->stats)});
}

Result<table::Piece> TopicSource::end_piece() {
    MILLRACE_TRY(write_rows());
    table::Piece piece;
    MILLRACE_TRY_ASSIGN(piece.rows, finish(data_));
    if (!groups_) return piece;
    auto grouped = std::exchange(groups_, nullptr)->finish();
    if (!grouped.ok()) return spool_.explained(grouped.status());
    piece.grouped_rows = *std::move(grouped);
    return piece;
}

Result<table::Piece> TopicSource::end_turn(bool more) {
    MILLRACE_TRY_ASSIGN(table::Piece piece, end_piece());
    MILLRACE_TRY_ASSIGN(piece.dead_letters, finish(dead_letters_));
    piece.last = true;
    piece.reached = reader_->reached();
    piece.first_gaps = reader_->first_gaps();
    if (rows_) piece.evidence = rows_->evidence();
    piece.more = more;
    end();
    return piece;
}

TopicSource::Totals TopicSource::end() {
    if (rows_) totals_.counts = rows_->counts();
    if (reader_) {
        totals_.bytes = reader_->bytes();
        totals_.problem = reader_->problem();
    }
    pending_ = {};
    rows_.reset();
    groups_.reset();
    reader_.reset();
    slot_.give_back();
    return totals_;
}

}  // namespace millrace::worker
