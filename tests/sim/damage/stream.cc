// tests/sim/damage/stream.cc: the requests, and the checks of log starts and of replicas.
#include "sim/damage/stream.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/delete_records_response.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/produce_response.h"
#include "millrace/wire/gen/write_txn_markers_request.h"
#include "millrace/wire/gen/write_txn_markers_response.h"
#include "sim/damage/faults.h"

namespace millrace::sim::damage {

namespace {
constexpr int64_t kFirstProducerId = 1'000'000;
/// A record overwrites or deletes one of so many newest keys. Older keys stay as they are.
constexpr int64_t kActiveKeys = 16;
/// DeleteRecords leaves several segments.
constexpr int64_t kKeptOffsets = 80;
constexpr int32_t kRequestTimeoutMs = 1500;
/// The last version of Fetch that followers refuse.
constexpr int16_t kLeaderOnlyVersion = 10;

std::string text_of(int16_t error) { return error_code_name(static_cast<ErrorCode>(error)); }

std::vector<record::AbortedFrom> aborted_in(const wire::FetchResponse::PartitionData& answer) {
    std::vector<record::AbortedFrom> aborted;
    if (!answer.aborted_transactions) return aborted;
    for (const auto& one : *answer.aborted_transactions)
        aborted.push_back({ProducerId(one.producer_id), one.first_offset});
    return aborted;
}
}  // namespace

Stream::Stream(World& world, Cluster& cluster, Coverage& coverage, std::string topic,
               Options options)
    : world_(world),
      cluster_(cluster),
      coverage_(coverage),
      topic_(std::move(topic)),
      options_(options),
      rng_(world.rng().fork()),
      ledger_(world, coverage, topic_, options.compacted),
      writer_(world, cluster, "writer-" + topic_),
      consumer_(world, cluster, "consumer-" + topic_) {
    writer_.timeout = consumer_.timeout = seconds(2);
    write();
    consume();
}

void Stream::on_leader(int node, LeaderEpoch epoch, int64_t log_end) {
    leader_epoch_ = epoch;
    if (log_end < acked())
        ledger_.fail("D1",
                     fmt::format("node {} leads with {} of {} records", node, log_end, acked()));
}

std::string Stream::obstacle() const {
    if (finishing_ && !finished_)
        return fmt::format("{} cannot be written: {}", topic_, text_of(write_error_));
    if (reading_.position >= reread_to_) return "";
    return fmt::format("{} cannot be read at offset {}: {}", topic_, reading_.position,
                       text_of(read_error_));
}

void Stream::after_pause(MoveFunction<void()> next) {
    world_.after(milliseconds(rng_.between(1, 150)), std::move(next));
}

void Stream::write() {
    if (finishing_) {
        for (size_t i = 0; i < producers_.size(); ++i) {
            if (producers_[i].open != Ledger::kNoTransaction)
                return send_marker(i, rng_.chance(1, 2));
        }
        finished_ = true;
        return;
    }
    const int64_t deletable = acked() - kKeptOffsets - deletion_asked_;
    if (options_.deletes_records && deletable > 0 && rng_.chance(1, 10))
        return send_deletion(deletion_asked_ + rng_.between(1, std::min<int64_t>(deletable, 30)));
    const size_t producer = options_.has_transactions ? rng_.below(producers_.size()) : 0;
    if (producers_[producer].open != Ledger::kNoTransaction && rng_.chance(2, 5))
        return send_marker(producer, rng_.chance(1, 2));
    send_batch(draw_batch(producer), producer > 0);
}

Ledger::Record Stream::draw_record(Ledger::Transaction transaction) {
    const bool is_new = keys_ == 0 || rng_.chance(2, 5);
    const int64_t key = is_new ? keys_++ : keys_ - rng_.between(1, std::min(keys_, kActiveKeys));
    Ledger::Record record{std::to_string(key), std::nullopt, world_.wall(), transaction};
    if (is_new || rng_.chance(2, 3))
        record.value = std::to_string(values_++) + std::string(rng_.below(90), 'v');
    return record;
}

Buffer Stream::draw_batch(size_t producer) {
    Producer& state = producers_[producer];
    if (producer > 0 && state.open == Ledger::kNoTransaction) {
        // With a new epoch, a late copy of the last marker cannot end this transaction.
        state = {static_cast<int16_t>(state.epoch + 1), 0, ledger_.begin_transaction()};
    }
    record::BatchOptions options;
    options.producer_id = ProducerId(kFirstProducerId + static_cast<int64_t>(producer));
    options.producer_epoch = ProducerEpoch(state.epoch);
    options.base_sequence = state.sequence;
    options.is_transactional = producer > 0;
    record::BatchBuilder builder;
    builder.start(options);
    std::vector<Ledger::Record> records;
    for (int64_t left = rng_.between(1, 3); left > 0; --left, ++state.sequence) {
        const Ledger::Record& one = records.emplace_back(draw_record(state.open));
        builder.append({one.time, ByteView(one.key),
                        one.value ? std::optional(ByteView(*one.value)) : std::nullopt});
    }
    ledger_.on_batch_sent(std::move(records));
    return builder.finish();
}

void Stream::send_batch(const Buffer& batch, bool is_transactional) {
    wire::ProduceRequest request;
    if (is_transactional) request.transactional_id = writer_.name();
    request.acks = -1;
    request.timeout_ms = kRequestTimeoutMs;
    request.topic_data.emplace_back().name = topic_;
    request.topic_data[0].partition_data.emplace_back().records = BufferChain(batch);
    writer_.call<wire::ProduceResponse>(
        request, 9,
        [this, batch, is_transactional](const std::optional<wire::ProduceResponse>& response) {
            if (response) {
                const auto& answer = response->responses.at(0).partition_responses.at(0);
                write_error_ = answer.error_code;
                if (answer.error_code == 0) {
                    ledger_.on_batch_acked(answer.base_offset);
                    return after_pause([this] { write(); });
                }
            }
            after_pause([this, batch, is_transactional] { send_batch(batch, is_transactional); });
        });
}

void Stream::send_marker(size_t producer, bool commits) {
    wire::WriteTxnMarkersRequest request;
    auto& marker = request.markers.emplace_back();
    marker.producer_id = kFirstProducerId + static_cast<int64_t>(producer);
    marker.producer_epoch = producers_[producer].epoch;
    marker.transaction_result = commits;
    marker.topics.emplace_back().name = topic_;
    marker.topics[0].partition_indexes.push_back(0);
    ledger_.on_marker_sent(producers_[producer].open, commits);
    writer_.talk_to(cluster_.server_for({Target::Kind::Leader, topic_, {}, 0}));
    writer_.call<wire::WriteTxnMarkersResponse>(
        request, 1,
        [this, producer, commits](const std::optional<wire::WriteTxnMarkersResponse>& response) {
            if (response)
                write_error_ = response->markers.at(0).topics.at(0).partitions.at(0).error_code;
            if (!response || write_error_ != 0)
                return after_pause([this, producer, commits] { send_marker(producer, commits); });
            ledger_.on_marker_acked();
            producers_[producer].open = Ledger::kNoTransaction;
            after_pause([this] { write(); });
        });
    writer_.talk_to(nullptr);
}

void Stream::send_deletion(int64_t offset) {
    wire::DeleteRecordsRequest request;
    request.timeout_ms = kRequestTimeoutMs;
    request.topics.emplace_back().name = topic_;
    request.topics[0].partitions.emplace_back().offset = offset;
    deletion_asked_ = offset;
    writer_.call<wire::DeleteRecordsResponse>(
        request, 2, [this, offset](const std::optional<wire::DeleteRecordsResponse>& response) {
            if (response && response->topics.at(0).partitions.at(0).error_code == 0) {
                world_.say(fmt::format("{}: records below {} are deleted", topic_, offset));
                coverage_.add(Covered::DeletionAcked);
                deletion_acked_ = offset;
            } else {
                failed_deletions_.insert(offset);
            }
            after_pause([this] { write(); });
        });
}

void Stream::begin_pass(int64_t offset) {
    ++pass_;
    reading_.position = offset;
    reading_.values.clear();
}

void Stream::reread() {
    begin_pass(deletion_acked_);
    reread_to_ = ledger_.stable_end();
}

void Stream::consume() {
    ignores_fetch_ = false;
    const bool rereads = reading_.position < reread_to_;
    if (!rereads) {
        reread_to_ = 0;
        if (!options_.compacted && rng_.chance(1, 10)) return look_up_time();
        if (rng_.chance(1, 5))
            begin_pass(rng_.between(std::max<int64_t>(0, deletion_acked_ - 10), acked()));
    }
    Fetch fetch{reading_.position, deletion_acked_, acked(), pass_, rereads || rng_.chance(3, 4)};
    fetch.needs_leader = rereads || rng_.chance(1, 2);
    wire::FetchRequest request;
    request.session_epoch = -1;
    request.isolation_level = fetch.reads_committed ? 1 : 0;
    request.topics.emplace_back().topic = topic_;
    auto& wanted = request.topics[0].partitions.emplace_back();
    // A deposed leader refuses it, and so cannot answer with an older log start.
    wanted.current_leader_epoch = leader_epoch_.value;
    wanted.fetch_offset = fetch.offset;
    wanted.partition_max_bytes = rereads ? 10'000 : static_cast<int32_t>(rng_.between(1, 5000));
    fetch.node = cluster_.server_for({Target::Kind::Leader, topic_, {}, 0});
    fetch.incarnation = fetch.node->incarnation();
    consumer_.talk_to(fetch.node);
    consumer_.call<wire::FetchResponse>(
        request, fetch.needs_leader ? kLeaderOnlyVersion : int16_t{12},
        [this, fetch](const std::optional<wire::FetchResponse>& response) {
            if (response && !response->responses.empty() && fetch.pass == pass_ && !ignores_fetch_)
                on_fetched(fetch, response->responses[0].partitions.at(0));
            const bool hurries = reading_.position < reread_to_ && reading_.position > fetch.offset;
            world_.after(milliseconds(rng_.between(1, hurries ? 5 : 150)), [this] { consume(); });
        });
}

void Stream::on_fetched(const Fetch& fetch, const wire::FetchResponse::PartitionData& answer) {
    const int node = fetch.node->site().number;
    read_error_ = answer.error_code;
    if (static_cast<ErrorCode>(answer.error_code) == ErrorCode::OffsetOutOfRange) {
        if (fetch.offset < deletion_asked_) return begin_pass(deletion_asked_);
        if (fetch.needs_leader && fetch.offset <= fetch.end)
            ledger_.fail("D2",
                         fmt::format("offset {} is out of range on node {}", fetch.offset, node));
    }
    if (answer.error_code != 0) return;
    if (answer.log_start_offset > deletion_asked_) {
        ledger_.fail("D2", fmt::format("it starts at {} on node {}, not at {}",
                                       answer.log_start_offset, node, deletion_asked_));
    }
    if (const int64_t start = std::min(answer.log_start_offset, fetch.offset);
        fetch.needs_leader && start < fetch.deleted) {
        ledger_.fail("D7", fmt::format("it starts at {} on node {}, after a deletion below {}",
                                       start, node, fetch.deleted));
    }
    const Result<Buffer> batches = answer.records ? answer.records->flatten() : Buffer();
    record::AbortFilter aborted(aborted_in(answer));
    reading_.who = fmt::format("a consumer of node {}", node);
    ledger_.read(reading_, batches->view(), INT64_MAX, fetch.reads_committed ? &aborted : nullptr);
    const std::optional<int64_t> undeleted = std::exchange(reading_.undeleted, std::nullopt);
    if (undeleted && fetch.node->up() && fetch.node->incarnation() == fetch.incarnation)
        check_undeleted(*fetch.node, *undeleted);
}

/// A slow consumer may read a value and miss its tombstone. But the log that has removed the
/// tombstone has no such value any more.
void Stream::check_undeleted(Process& node, int64_t offset) {
    const std::string batches = batches_in(node, folder_of(node, partition()));
    for (record::BatchIterator walk{ByteView(batches)}; walk.next() && walk.valid_crc();) {
        const record::BatchView batch = walk.batch();
        auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView one; records->next(one);) {
            if (record::record_offset(batch, one).value != offset) continue;
            ledger_.fail("D6", fmt::format("node {} serves the deleted key at offset {}",
                                           node.site().number, offset));
        }
    }
}

void Stream::look_up_time() {
    const int64_t known_end = acked();
    const WallMs time =
        ledger_.time_at(rng_.between(deletion_asked_, known_end)).value_or(world_.wall());
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    request.topics.emplace_back().name = topic_;
    request.topics[0].partitions.emplace_back().timestamp = time.value;
    request.topics[0].partitions[0].current_leader_epoch = leader_epoch_.value;
    consumer_.talk_to(nullptr);
    consumer_.call<wire::ListOffsetsResponse>(
        request, 7,
        [this, time, known_end](const std::optional<wire::ListOffsetsResponse>& response) {
            after_pause([this] { consume(); });
            if (!response || ignores_fetch_) return;
            const auto& answer = response->topics.at(0).partitions.at(0);
            const std::optional<int64_t> first = ledger_.first_at(deletion_asked_, time);
            if (answer.error_code != 0 || !first || *first >= known_end) return;
            // The answer may be a marker, which has a time of its own.
            if (answer.offset >= 0 && answer.offset <= *first &&
                ledger_.time_at(answer.offset).value_or(time) >= time) {
                return;
            }
            ledger_.fail("D2", fmt::format("the time of offset {} is found at offset {}", *first,
                                           answer.offset));
        });
}

void Stream::check_replica(Process& node, int64_t start, int64_t end) {
    Ledger::Reading reading{"D3", fmt::format("node {}", node.site().number), start};
    const std::string batches = batches_in(node, folder_of(node, partition()), start);
    ledger_.read(reading, ByteView(batches), end);
    if (reading.position < end)
        ledger_.fail("D3",
                     fmt::format("{} ends at {}, not at {}", reading.who, reading.position, end));
    if (reading.undeleted) {
        ledger_.fail("D6", fmt::format("{} has the deleted key at offset {}", reading.who,
                                       *reading.undeleted));
    }
}

}  // namespace millrace::sim::damage
