// src/broker/share/share_reader.cc: reads of local and remote segments for share partitions.
#include "broker/share/share_reader.h"

#include <algorithm>
#include <memory>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_reads.h"
#include "millrace/env/disk.h"

namespace millrace::broker {

namespace {
/// Times that one read waits for the disk in the background. Then the shard waits itself.
constexpr uint8_t kShareLoadsMax = 6;
/// After a read that failed, or that the store left without records.
constexpr Duration kShareReadPause = milliseconds(100);
}  // namespace

class ShareReader::StoreRead final : public PartitionRequest<ReadRecords> {
  public:
    explicit StoreRead(ShareReader& reader) : reader_(reader), alive_(reader.alive_.watch()) {}

  private:
    void on_answered() override {
        if (!alive_) return;
        const bool has_records = reader_.take(parts.front().read).ok() && !reader_.batches_.empty();
        return has_records ? reader_.resume() : reader_.pause();
    }

    ShareReader& reader_;
    Lifetime::Watch alive_;
};

std::span<const share::LogBatch> ShareReader::known(int64_t offset, bool read_committed) const {
    if (offset < from_ || read_committed != read_committed_) return {};
    return {std::ranges::lower_bound(batches_, offset, {}, &share::LogBatch::last), batches_.end()};
}

std::span<const share::LogBatch> ShareReader::batches_at(Partition& partition, int64_t offset,
                                                         bool read_committed) {
    const std::span<const share::LogBatch> batches = known(offset, read_committed);
    used_ |= !batches.empty();
    if (!batches.empty() || waiting_) return batches;
    if (offset >= partition.high_watermark().value) {
        error_ = ErrorCode::None;
        return {};
    }
    batches_.clear();
    records_ = {};
    from_ = offset;
    read_committed_ = read_committed;
    read(partition);
    return known(offset, read_committed);
}

void ShareReader::forget_if_unused(size_t& spare_bytes) {
    if (std::exchange(used_, false)) return;
    if (!records_.memory.empty() && records_.size() <= spare_bytes) {
        spare_bytes -= records_.size();
        if (!std::exchange(copied_, true))
            records_.memory = Buffer::copy_of(records_.memory.view());
        return;
    }
    batches_ = std::vector<share::LogBatch>();
    records_ = {};
}

void ShareReader::read(Partition& partition) {
    PartitionFetch fetch;
    fetch.fetch_offset = from_;
    fetch.max_bytes = kReadBytes;
    fetch.read_committed = read_committed_;
    fetch.leader_only = true;
    fetch.min_one_message = true;
    fetch.may_wait = loads_ >= kShareLoadsMax;
    PartitionRead result = partition.read_uncounted(fetch);
    if (result.misses_bytes()) return load(partition, result.extras->missing);
    for (const ChainPiece& piece : result.records.pieces()) {
        if (!piece.is_file() || fetch.may_wait) continue;
        const auto file = std::static_pointer_cast<env::File>(piece.file.file);
        if (file->in_memory(piece.file.offset, piece.file.size)) continue;
        return load(partition, {file, piece.file.offset, piece.file.size});
    }
    loads_ = 0;
    if (result.is_remote()) return read_store(partition, std::move(result));
    const Status status = take(result);
    if (error_ != ErrorCode::None) pause();
    if (!status.ok() && status.errc() != Errc::Corrupt) partition.on_read_failed(status);
}

void ShareReader::load(const Partition& partition, const storage::MissingBytes& missing) {
    ++loads_;
    waiting_ = true;
    auto done = [this, alive = alive_.watch(), id = partition.topic_id(),
                 index = partition.name().partition](const Status& loaded) {
        if (!alive) return;
        resume();
        Partition* const hosted = shard_.partition(id, index);
        if (!loaded.ok() && hosted != nullptr) hosted->on_read_failed(loaded);
    };
    missing.file->load_async(missing.offset, missing.size,
                             shard_.shards().await<Status>(std::move(done)));
}

void ShareReader::read_store(const Partition& partition, PartitionRead described) {
    waiting_ = true;
    const auto request = std::make_shared<StoreRead>(*this);
    request->terms.max_bytes = kReadBytes;
    request->terms.read_committed = read_committed_;
    ReadRecords::Part& part = request->parts.emplace_back();
    part.topic_id = partition.topic_id();
    part.partition = partition.name().partition;
    part.max_bytes = kReadBytes;
    part.read = std::move(described);
    read_remote(shard_, request, Instant::never());
}

Status ShareReader::take(const PartitionRead& result) {
    // The caller finds the new start of the log by itself.
    error_ = result.error == ErrorCode::OffsetOutOfRange ? ErrorCode::None : result.error;
    if (result.records.empty()) return {};
    records_ = result.records.pieces().front();
    copied_ = false;
    if (result.records.pieces().size() > 1) {
        MILLRACE_TRY_ASSIGN(Buffer joined, result.records.flatten());
        records_ = {std::move(joined), {}};
    }
    std::vector<record::AbortedFrom> aborted;
    for (size_t i = 0; result.aborted && i < result.aborted->size(); ++i) {
        const storage::AbortedTransaction& transaction = (*result.aborted)[i];
        aborted.push_back({transaction.producer_id, transaction.first_offset.value});
    }
    auto listed = share::list_batches(records_, std::move(aborted));
    if (!listed.ok()) {
        const bool is_corrupt = listed.status().errc() == Errc::Corrupt;
        error_ = is_corrupt ? ErrorCode::CorruptMessage : ErrorCode::KafkaStorageError;
        return listed.status();
    }
    batches_ = *std::move(listed);
    // The checksum does not cover a batch's offset. A damaged one must not move the start offset.
    std::erase_if(batches_, [&](const share::LogBatch& batch) {
        return batch.last < from_ || batch.last >= result.high_watermark;
    });
    used_ = true;
    return {};
}

void ShareReader::pause() {
    waiting_ = true;
    shard_.env().timers.arm(shard_.env().clock.now() + kShareReadPause,
                            [this, alive = alive_.watch()] {
                                if (alive) resume();
                            });
}

void ShareReader::resume() {
    waiting_ = false;
    wake_();
}

}  // namespace millrace::broker
