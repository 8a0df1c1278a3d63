// src/worker/topic_source.cc: the loop of columns/rows.h. A turn ends only between two chunks.
#include "worker/topic_source.h"

#include <utility>

#include "millrace/registry/lookup.h"
#include "worker/registry_decoder.h"

namespace millrace::worker {
namespace {

Result<RegistryAnswer> ask_registry(TopicReads& node, const std::string& path) {
    const Result<wire::ServiceResponse> called = node.call_service(
        {std::string(registry::kRequestCall), registry::encode_request({"GET", path})});
    if (!called.ok()) return Status(Errc::Unsupported, "this broker has no schema registry");
    if (called->error != ErrorCode::None) return Status(Errc::Disconnected, called->body);
    MILLRACE_TRY_ASSIGN(registry::Response response, registry::decode_response(called->body));
    return RegistryAnswer{response.status, std::move(response.body)};
}

}  // namespace

TopicSource::TopicSource(TopicReads& node, const worker_link::TableAssignment& assignment,
                         columns::RowOptions options, std::string spool_directory,
                         const std::atomic<bool>& cancelled)
    : node_(node),
      assignment_(assignment),
      options_(std::move(options)),
      spool_directory_(std::move(spool_directory)),
      cancelled_(cancelled) {
    if (options_.format != columns::Format::Registry) return;
    decoder_ = make_registry_decoder(
        [&node](const std::string& path) { return ask_registry(node, path); }, assignment.schema);
    options_.decoder = decoder_.get();
}

Result<int64_t> TopicSource::end_of_epoch(const table::LedPartition& partition, int32_t epoch) {
    return node_.end_of_epoch(assignment_.topic, partition, epoch);
}

Status TopicSource::begin(const std::vector<table::Range>& ranges) {
    pending_ = {};
    rows_.reset();
    data_ = {};
    dead_letters_ = {};
    pieces_ = 0;
    reader_ = std::make_unique<TurnReader>(node_, assignment_.topic, assignment_.topic_id, ranges);
    return {};
}

Result<table::Piece> TopicSource::read(const columns::Schema& schema) {
    if (rows_) {
        rows_->use_schema(schema);
    } else {
        rows_ = std::make_unique<columns::RowBuilder>(options_, schema);
    }
    pieces_ += 1;
    for (;;) {
        if (cancelled_) return Status(Errc::Cancelled, "this broker no longer writes the table");
        if (pending_.empty()) {
            // The other half of the pieces is for the columns that the last chunk may add.
            if (reader_->bytes() >= table::kTurnBytesMax || pieces_ > table::kTurnPiecesMax / 2) {
                return end_turn(true);
            }
            const RecordChunk* chunk = reader_->next();
            if (chunk == nullptr) return end_turn(false);
            pending_ = chunk->records;
            continue;
        }
        const columns::Added added = rows_->add(pending_);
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
            return piece;
        }
        if (added.stop != columns::Stop::Full) continue;
        MILLRACE_TRY(write_rows());
        if (data_.writer && data_.writer->bytes() >= uint64_t{table::kFileBytesMax}) {
            return end_piece();
        }
    }
}

Status TopicSource::write(OpenFile& file, const columns::Schema& schema,
                          const columns::Batch& batch) {
    if (batch.rows == 0) return {};
    if (!file.writer) {
        MILLRACE_TRY_ASSIGN(file.spool, transport::make_spool_file(spool_directory_));
        MILLRACE_TRY_ASSIGN(file.writer, ParquetWriter::create(schema, file.spool));
    }
    return file.writer->write(batch);
}

Status TopicSource::write_rows() {
    Status status = write(data_, rows_->schema(), rows_->rows());
    if (status.ok()) status = write(dead_letters_, dead_letter_schema_, rows_->dead_letters());
    rows_->clear();
    return status.ok() ? status : spool_failure(status);
}

Result<std::optional<table::SpooledFile>> TopicSource::finish(OpenFile& file) const {
    const OpenFile last = std::exchange(file, {});
    if (!last.writer) return std::optional<table::SpooledFile>();
    Result<WrittenParquet> written = last.writer->finish();
    if (!written.ok()) return spool_failure(written.status());
    return std::optional(
        table::SpooledFile{{last.spool, 0, written->bytes}, std::move(written->stats)});
}

Result<table::Piece> TopicSource::end_piece() {
    MILLRACE_TRY(write_rows());
    table::Piece piece;
    MILLRACE_TRY_ASSIGN(piece.rows, finish(data_));
    return piece;
}

Result<table::Piece> TopicSource::end_turn(bool more) {
    MILLRACE_TRY_ASSIGN(table::Piece piece, end_piece());
    MILLRACE_TRY_ASSIGN(piece.dead_letters, finish(dead_letters_));
    piece.last = true;
    piece.reached = reader_->reached();
    piece.more = more;
    return piece;
}

Status TopicSource::spool_failure(const Status& cause) const {
    return table::failure(cause.errc(), cause.message(),
                          "Check the free space and the permissions of " + spool_directory_ +
                              ", where Parquet files are written before their upload.");
}

}  // namespace millrace::worker
