// src/services/tier/tier_loader.cc: GETs, their retries, and read-ahead.
#include "services/tier/tier_loader.h"

#include <algorithm>
#include <utility>

#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/tiering/audit.h"
#include "millrace/tiering/keys.h"

namespace millrace::services {

namespace {

using tiering::IndexKind;
using tiering::PiecePtr;
using tiering::ReadPiece;

constexpr LogChannel kTierReadLog{"tier"};
constexpr Duration kReadReportPause = seconds(10);
constexpr Duration kReadExpiryPause = seconds(10);
constexpr Duration kLoadPauseMax = milliseconds(1600);
constexpr Backoff kLoadPause{milliseconds(100), kLoadPauseMax};
constexpr uint64_t kManifestBytesGuess = 1024;

uint64_t indexes_bytes_guess(const tiering::RemoteSegment& segment) {
    // Kafka's default is an entry of 8 and one of 12 bytes for every 4,096.
    return static_cast<uint64_t>(segment.size) / 200 + 1024;
}

/// Other programs write no checksums of indexes, so sizes are all that can be compared.
bool has_expected_size(ReadPiece::Kind kind, const tiering::OpenedSegment* stored,
                       uint64_t object_bytes, const Buffer& data) {
    if (kind == ReadPiece::Kind::Aborts) {
        return object_bytes == stored->manifest().indexes_object_bytes();
    }
    return kind != ReadPiece::Kind::Indexes || object_bytes == data.size();
}

}  // namespace

TierLoader::TierLoader(broker::Shard& shard, const ReadShardSetup& setup,
                       const std::function<void(uint64_t)>& wake)
    : shard_(shard),
      setup_(setup),
      wake_(wake),
      views_(shard, setup, wake),
      buffer_(setup.buffer_bytes) {}

TierLoader::~TierLoader() = default;

void TierLoader::stop() {
    alive_.end();
    views_.stop();
    expiry_.cancel();
    counts_timer_.cancel();
    for (const auto& [id, load] : std::exchange(loads_, {}))
        load.store->cancel(load.ticket);
}

Instant TierLoader::time_now() const { return shard_.env().clock.now(); }

const ReplicaView* TierLoader::view(const tiering::PartitionId& id, uint64_t call) {
    arm_expiry();
    return views_.current(id, call);
}

ReadTarget TierLoader::target(const ReplicaView& replica, const tiering::RemoteSegment& segment) {
    arm_expiry();
    return {replica, segment, buffer_.segment(replica.name.topic_id, segment.id, time_now())};
}

void TierLoader::arm_expiry() {
    if (expiry_.is_armed()) return;
    expiry_.arm(shard_.env().timers, time_now() + kReadExpiryPause, [this] {
        buffer_.expire(time_now());
        views_.expire();
        std::erase_if(failures_, [this](auto& one) { return views_.last(one.first) == nullptr; });
        send_counts_soon();
        if (!buffer_.empty() || !views_.empty()) arm_expiry();
    });
}

void TierLoader::compute(MoveFunction<void()> work, MoveFunction<void()> done) {
    setup_.objects->compute(false, std::move(work),
                            [alive = alive_.watch(), done = std::move(done)]() mutable {
                                if (alive) done();
                            });
}

TopicReadCounts& TierLoader::counts_of(const tiering::RemotePartition& partition) {
    TopicReadCounts& counts = unsent_.counts[partition.topic_id];
    if (counts.topic.empty()) counts.topic = partition.topic;
    return counts;
}

void TierLoader::count_fetch(const tiering::RemotePartition& partition, uint64_t bytes) {
    TopicReadCounts& counts = counts_of(partition);
    ++counts.requests;
    counts.bytes += bytes;
    const Instant now = time_now();
    if (burst_free_at_ > now + kReportPause * kReportBurst) return send_counts_soon();
    burst_free_at_ = std::max(burst_free_at_, now) + kReportPause;
    send_counts();
}

void TierLoader::note_fetching() {
    unsent_.is_fetching = true;
    send_counts_soon();
}

void TierLoader::send_counts_soon() {
    if (counts_timer_.is_armed()) return;
    counts_timer_.arm(shard_.env().timers, time_now() + kReportPause, [this] { send_counts(); });
}

void TierLoader::send_counts() {
    counts_timer_.cancel();
    unsent_.buffer_bytes = buffer_.used_bytes();
    shard_.shards().tell(broker::kControlShard, [setup = setup_, sent = std::exchange(unsent_, {})](
                                                    broker::Shard& control) {
        if (control.tier != nullptr) setup.home->on_report(sent, setup.index);
    });
}

void TierLoader::suspect(const tiering::PartitionId& id, Offset offset) {
    shard_.shards().tell(broker::kControlShard,
                         [home = setup_.home, id, offset](broker::Shard& control) {
                             if (control.tier != nullptr) home->on_object_suspect(id, offset);
                         });
}

void TierLoader::note_failure(const tiering::PartitionId& id, Offset offset,
                              const std::string& problem) {
    failures_[id] = offset;
    send_failure(id, offset, problem);
}

void TierLoader::note_success(const tiering::PartitionId& id, Offset first, Offset last) {
    const auto failure = failures_.find(id);
    if (failure == failures_.end() || failure->second < first || failure->second > last) return;
    failures_.erase(failure);
    send_failure(id, kNoOffset, {});
}

void TierLoader::send_failure(const tiering::PartitionId& id, Offset offset,
                              const std::string& problem) {
    shard_.shards().tell(broker::kControlShard,
                         [home = setup_.home, id, offset, problem](broker::Shard& control) {
                             if (control.tier != nullptr) home->on_read_failed(id, offset, problem);
                         });
}

void TierLoader::report(const tiering::RemotePartition& partition, const std::string& problem) {
    // A deleted topic loses its objects.
    if (shard_.image().topics.find(partition.topic_id) == nullptr) return;
    ++counts_of(partition).errors;
    send_counts();
    if (time_now() < next_report_) return;
    next_report_ = time_now() + kReadReportPause;
    log_warn(kTierReadLog, "{}: cannot read from the store: {}", partition.to_string(), problem);
}

bool TierLoader::await(const ReadTarget& target, const PiecePtr& piece, const StoredPtr& stored,
                       ReadWait& wait) {
    const auto retry = [&wait](Instant at, bool stalled) {
        wait.retry_at = std::min(wait.retry_at, at);
        wait.stalled = wait.stalled || stalled;
        return false;
    };
    if (!piece) return retry(time_now() + kRetryPause, true);
    if (piece->state == ReadPiece::State::Ready) return true;
    if (piece->state != ReadPiece::State::Loading) {
        if (time_now() < piece->retry_at) {
            if (piece->state == ReadPiece::State::Broken) wait.problem = piece->problem;
            return retry(piece->retry_at, true);
        }
        if (loads_.size() >= kLoadsMax) {
            return retry(time_now() + kRetryPause,
                         time_now() - loads_.begin()->second.began > kStalledAfter);
        }
        start(target, piece, stored);
    }
    Load& load = loads_.at(piece->load);
    if (std::ranges::find(load.calls, wait.call) == load.calls.end()) {
        load.calls.push_back(wait.call);
    }
    return retry(Instant::never(), piece->failures > 0 || time_now() - load.began > kStalledAfter);
}

TierLoader::StoredPtr TierLoader::manifest(const ReadTarget& target, ReadWait& wait) {
    const PiecePtr piece = buffer_.need(target.cached, ReadPiece::Kind::Manifest,
                                        kManifestBytesGuess, wait.pinned, time_now());
    return await(target, piece, nullptr, wait) ? piece->stored : nullptr;
}

std::optional<Buffer> TierLoader::indexes(const ReadTarget& target, ReadWait& wait) {
    const PiecePtr piece =
        buffer_.need(target.cached, ReadPiece::Kind::Indexes, indexes_bytes_guess(target.segment),
                     wait.pinned, time_now());
    if (!await(target, piece, nullptr, wait)) return std::nullopt;
    return piece->bytes;
}

std::optional<Buffer> TierLoader::aborts(const ReadTarget& target, ReadWait& wait) {
    if (target.segment.txn_index_empty) return Buffer();
    const StoredPtr stored = manifest(target, wait);
    if (!stored) return std::nullopt;
    const uint64_t size = stored->manifest().index(IndexKind::Transaction).size;
    if (size == 0) return Buffer();
    const PiecePtr piece =
        buffer_.need(target.cached, ReadPiece::Kind::Aborts, size, wait.pinned, time_now());
    if (!await(target, piece, stored, wait)) return std::nullopt;
    return piece->bytes;
}

std::optional<BufferChain> TierLoader::records(const ReadTarget& target, const StoredPtr& stored,
                                               tiering::StoredRange range, bool widen,
                                               ReadWait& wait) {
    const size_t first = wait.pinned.size();
    if (!buffer_.need_records(target.cached, *stored, range.position, range.end(), widen,
                              wait.pinned, time_now())) {
        await(target, nullptr, stored, wait);
        return std::nullopt;
    }
    BufferChain bytes;
    bool complete = true;
    for (size_t i = first; i < wait.pinned.size(); ++i) {
        const PiecePtr& piece = wait.pinned[i];
        complete = await(target, piece, stored, wait) && complete;
        if (!complete) continue;
        const uint64_t skipped = range.position - std::min(range.position, piece->position);
        bytes.append(piece->bytes.slice(skipped, piece->size - skipped));
    }
    if (!complete) return std::nullopt;
    return bytes;
}

/// False: read-ahead ends here. A piece that failed waits for a reader who needs it.
bool TierLoader::start_ahead(const ReadTarget& target, const PiecePtr& piece,
                             const StoredPtr& stored) {
    if (!piece || piece->state == ReadPiece::State::Failed ||
        piece->state == ReadPiece::State::Broken) {
        return false;
    }
    if (piece->state != ReadPiece::State::Wanted) return true;
    if (loads_.size() >= kLoadsAheadMax) return false;
    start(target, piece, stored);
    return true;
}

void TierLoader::read_ahead(const ReadTarget& from, uint64_t position, uint32_t window,
                            const tiering::Lineage& lineage, Offset offset, Offset upper) {
    const tiering::RemoteSegment* segment = &from.segment;
    // One manifest more than the window needs, so that a border costs no round trip.
    for (bool is_first = true; segment != nullptr; is_first = false) {
        const ReadTarget here = target(from.replica, *segment);
        const PiecePtr head =
            buffer_.ahead(here.cached, ReadPiece::Kind::Manifest, kManifestBytesGuess, time_now());
        if (!start_ahead(here, head, nullptr)) return;
        if (!is_first && segment->start != offset) {
            // It overlaps the one before, so its index tells where to go on.
            start_ahead(here,
                        buffer_.ahead(here.cached, ReadPiece::Kind::Indexes,
                                      indexes_bytes_guess(*segment), time_now()),
                        nullptr);
            return;
        }
        if (window == 0) return;
        for (; window > 0 && position < static_cast<uint64_t>(segment->size); --window) {
            if (!head->stored) {
                position += buffer_.range_bytes();
                continue;
            }
            const PiecePtr piece =
                buffer_.records_ahead(here.cached, *head->stored, position, time_now());
            if (!start_ahead(here, piece, head->stored)) return;
            position = piece->position + piece->size;
        }
        const Offset next = tiering::agreed_until(*segment, lineage, offset);
        if (next >= upper || next <= offset || (!is_first && segment->size == 0)) return;
        offset = next;
        position = 0;
        segment = from.replica.catalog->holding(offset, lineage);
    }
}

void TierLoader::start(const ReadTarget& target, const PiecePtr& piece, const StoredPtr& stored) {
    using Kind = ReadPiece::Kind;
    const tiering::ObjectKind object = piece->kind == Kind::Records ? tiering::ObjectKind::Log
                                       : piece->kind == Kind::Manifest
                                           ? tiering::ObjectKind::Manifest
                                           : tiering::ObjectKind::Indexes;
    const uint64_t id = ++last_load_;
    piece->state = ReadPiece::State::Loading;
    piece->load = id;
    Load& load = loads_[id];
    load.piece = piece;
    load.partition = target.replica.name;
    load.segment = target.segment;
    load.stored = stored;
    load.store = target.replica.store;
    load.key = tiering::object_key(target.replica.stored_as, target.segment, object);
    load.began = time_now();
    env::ObjectRequest request = env::ObjectRequest::get(load.key);
    if (stored) {
        const tiering::StoredRange range = piece->kind == Kind::Records
                                               ? stored->stored_range(piece->position, piece->size)
                                               : stored->manifest().index(IndexKind::Transaction);
        request.offset = range.position;
        request.length = std::max<uint64_t>(range.size, 1);
    }
    env::ObjectOptions options;
    options.prefix = tiering::object_prefix(target.segment);
    load.ticket = load.store->submit(
        std::move(request), std::move(options),
        [this, id, alive = alive_.watch()](const env::ObjectResponse& response, Buffer data) {
            if (alive) on_response(id, response, std::move(data));
        });
}

void TierLoader::on_response(uint64_t id, const env::ObjectResponse& response, Buffer data) {
    using Kind = ReadPiece::Kind;
    const Load& load = loads_.at(id);
    if (response.outcome == env::ObjectOutcome::NotFound) {
        suspect(load.partition.id(), load.segment.start);
        return fail(id, ReadPiece::State::Broken, "the object is missing");
    }
    if (tiering::is_unreadable(response)) {
        suspect(load.partition.id(), load.segment.start);
        return fail(id, ReadPiece::State::Broken, response.problem);
    }
    if (!response.ok()) {
        return fail(
            id,
            response.outcome == env::ObjectOutcome::Invalid ? ReadPiece::State::Broken
                                                            : ReadPiece::State::Failed,
            response.fix.empty() ? response.problem : response.problem + "; fix: " + response.fix);
    }
    const Kind kind = load.piece->kind;
    if (!has_expected_size(kind, load.stored.get(), response.size, data)) {
        return on_decoded(id, {Status(Errc::Corrupt, "the object has a wrong size"), {}, {}});
    }
    if (kind == Kind::Indexes) return on_decoded(id, {{}, std::move(data), {}});

    const auto decoded = std::make_shared<Decoded>();
    auto decode = [decoded, kind, data = std::move(data), stored = load.stored,
                   segment = load.segment, position = load.piece->position, size = load.piece->size,
                   cipher = setup_.objects->cipher()] {
        if (kind == Kind::Manifest) {
            auto opened = tiering::OpenedSegment::open(data.view(), segment, cipher);
            decoded->status = opened.status();
            if (opened.ok()) {
                decoded->stored = std::make_shared<tiering::OpenedSegment>(*std::move(opened));
            }
            return;
        }
        Result<Buffer> bytes =
            kind == Kind::Records
                ? stored->records(position, size, data)
                : stored->index(IndexKind::Transaction, data,
                                stored->manifest().index(IndexKind::Transaction).position);
        decoded->status = bytes.status();
        if (bytes.ok()) decoded->bytes = *std::move(bytes);
    };
    if (kind == Kind::Records && !load.stored->manifest().transformed()) {
        decode();
        return on_decoded(id, std::move(*decoded));
    }
    compute(std::move(decode), [this, id, decoded] { on_decoded(id, std::move(*decoded)); });
}

void TierLoader::on_decoded(uint64_t id, Decoded decoded) {
    ReadPiece& piece = *loads_.at(id).piece;
    if (piece.home == nullptr) return end(id);
    if (!decoded.status.ok()) {
        // The fault may be in the manifest. Both are read once more before the object is blamed.
        const uint64_t fingerprint =
            ~(piece.position << 32U) - 1 - static_cast<uint64_t>(piece.kind);
        if (buffer_.confirms(*piece.home, fingerprint, time_now())) {
            const Load& load = loads_.at(id);
            suspect(load.partition.id(), load.segment.start);
            return fail(id, ReadPiece::State::Broken, decoded.status.message());
        }

        return end(id);
    }
    piece.state = ReadPiece::State::Ready;
    piece.bytes = std::move(decoded.bytes);
    piece.stored = std::move(decoded.stored);
    buffer_.set_size(
        piece,
        piece.stored
            ? kManifestBytesGuess + piece.stored->manifest().chunk_ends.size() * sizeof(uint64_t)
            : piece.bytes.size(),
        time_now());
    end(id);
}

void TierLoader::fail(uint64_t id, ReadPiece::State state, const std::string& problem) {
    const Load& load = loads_.at(id);
    ReadPiece& piece = *load.piece;
    piece.state = state;
    piece.problem = load.store->location(load.key) + ": " + problem;
    const bool is_broken = state == ReadPiece::State::Broken;
    piece.retry_at = time_now() + (is_broken ? kLoadPauseMax : kLoadPause.after(++piece.failures));
    const ReplicaView* const replica = views_.last(load.partition.id());
    const bool has_expired = replica != nullptr && load.segment.end < replica->log_start;
    if (!has_expired) report(load.partition, piece.problem);
    end(id);
}

void TierLoader::end(uint64_t id) {
    Load load = std::move(loads_.extract(id).mapped());
    // The store of a topic that was unmounted must not end inside its own callback.
    if (load.store.use_count() == 1) {
        shard_.env().timers.post([store = std::move(load.store)] {});
    }
    const Lifetime::Watch alive = alive_.watch();
    for (const uint64_t call : load.calls) {
        if (alive) wake_(call);
    }
}

}  // namespace millrace::services
