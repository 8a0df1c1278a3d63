// src/admin/records/record_stream.cc: takes records from shared pages, a piece at a time.
#include "admin/records/record_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::admin {
namespace {

/// With more partitions, an id follows each piece instead of standing in each event.
constexpr size_t kPositionsInEventMax = 32;
constexpr Duration kStreamPulseInterval = seconds(15);
/// Until skipOffline reports a partition.
constexpr Duration kOutageReportTime = seconds(1);
/// A turn ends after this many bytes. A write to a socket counts like kRunBytesMin.
constexpr size_t kTurnBytes = 128U << 10;
constexpr size_t kRunBytesMin = 4U << 10;

}  // namespace

uint64_t StreamTurns::add(RecordStream& stream) {
    streams_[++last_id_] = &stream;
    check_later();
    return last_id_;
}

void StreamTurns::schedule(uint64_t id) {
    due_.push_back(id);
    run_later();
}

/// A message to the own shard lets its sockets come first.
void StreamTurns::run_later() {
    if (due_.empty() || std::exchange(is_posted_, true)) return;
    shard_.env().shards.post(shard_.shards().here(), [this, alive = alive_.watch()] {
        if (alive) run_some();
    });
}

void StreamTurns::run_some() {
    for (size_t bytes = 0; bytes < kTurnBytes && !due_.empty(); due_.pop_front()) {
        const auto stream = streams_.find(due_.front());
        if (stream != streams_.end()) bytes += std::max(stream->second->run(), kRunBytesMin);
    }
    is_posted_ = false;
    run_later();
}

void StreamTurns::check_later() {
    if (timer_.is_armed() || streams_.empty()) return;
    timer_.arm(shard_.env().timers, shard_.env().clock.now() + kCheckInterval, [this] {
        for (const auto& [id, stream] : streams_)
            stream->check();
        check_later();
    });
}

RecordStream::RecordStream(ShardRecords& records, StreamPlan plan, HttpRequest credentials,
                           GrantPtr grant)
    : records_(records),
      records_alive_(records.alive.watch()),
      id_(records.turns.add(*this)),
      topic_(std::move(plan.topic)),
      filter_(std::move(plan.filter)),
      skips_offline_(plan.skips_offline),
      credentials_(std::move(credentials)),
      grant_(std::move(grant)),
      left_(plan.count.value_or(INT64_MAX)),
      last_sent_(records.shard.env().clock.now()) {
    lanes_.reserve(plan.partitions.size());
    for (size_t i = 0; i < plan.partitions.size(); ++i) {
        const int32_t partition = plan.partitions[i];
        lanes_.push_back(
            {records.feeds.open({plan.topic_id, partition, plan.committed, plan.decode}, topic_),
             partition, plan.starts[i], plan.ends.empty() ? INT64_MAX : plan.ends[i]});
        if (lanes_.back().position < lanes_.back().end) ready_.push_back(i);
    }
    open_lanes_ = ready_.size();
}

RecordStream::~RecordStream() {
    reply_.abandon();
    if (!records_alive_) return;
    records_.turns.remove(id_);
    for (const Lane& lane : lanes_) {
        RecordFeeds::stop_waiting(*lane.feed, lane.position, id_);
        records_.feeds.close(*lane.feed);
    }
}

std::string RecordStream::positions() const {
    std::string text;
    for (const Lane& lane : lanes_) {
        fmt::format_to(std::back_inserter(text), "{}{}:{}", text.empty() ? "" : ",", lane.partition,
                       lane.position);
    }
    return text;
}

std::string RecordStream::opening() { return "retry: 1000\nid: " + positions() + "\n\n"; }

void RecordStream::next(Reply<std::string> piece) {
    reply_ = std::move(piece);
    if (records_alive_) schedule();
}

void RecordStream::schedule() {
    if (!reply_.pending() || is_scheduled_ ||
        (throttle_.is_armed() && !(last_words_ && piece_.empty())))
        return;
    const bool can_go_on =
        !awaits_partial_ && (!ready_.empty() || !notices_.empty() || is_complete());
    if (!can_go_on && !last_words_ && piece_.empty() && read_bytes_ == 0) return;
    is_scheduled_ = true;
    records_.turns.schedule(id_);
}

void RecordStream::on_feed(size_t lane, ErrorCode error) {
    if (error == ErrorCode::None) {
        outages_.erase(lane);
        const bool resumes = partial_ && awaits_partial_ && lane == partial_lane_;
        awaits_partial_ = awaits_partial_ && !resumes;
        ready_.insert(resumes ? ready_.begin() : ready_.end(), lane);
        return schedule();
    }
    if (leader_may_come(error)) {
        outages_.try_emplace(lane, Outage{records_.shard.env().clock.now()}).first->second.error =
            error;
        return;
    }
    const std::string name = fmt::format("{}-{}", topic_, lanes_[lane].partition);
    if (error != ErrorCode::OffsetOutOfRange)
        return fail(response_of(records_.forms.failure_of(error, {}, name)));
    constexpr int kNotFound = 5;
    fail(response_of(
        {kNotFound, fmt::format("{} has no offset {}", name, lanes_[lane].position),
         "Use --from earliest, or look up the valid offsets: millrace topic describe " + topic_,
         error}));
}

size_t RecordStream::run() {
    is_scheduled_ = false;
    if (!reply_.pending()) return 0;
    if (throttle_.is_armed() && !piece_.empty()) return 0;
    if (last_words_ && piece_.empty()) {
        reply_.send(std::exchange(*last_words_, {}));  // the next one is empty, and ends the body
        return 0;
    }
    if (piece_.empty() && read_bytes_ == 0)
        make_piece();  // otherwise a quota has held the last one back
    const size_t work = read_bytes_ + piece_.size();
    send_piece();
    return work;
}

void RecordStream::make_piece() {
    while (!ready_.empty() && !awaits_partial_ && !last_words_ && left_ > 0 &&
           piece_.size() < kPieceBytes && read_bytes_ < kPieceBytes) {
        const size_t lane = ready_.front();
        ready_.pop_front();
        if (!read_lane(lane)) continue;
        ready_.insert(partial_ ? ready_.begin() : ready_.end(), lane);
    }
    if (partial_) return;
    if (std::exchange(has_moved_, false)) piece_ += "id: " + positions() + "\n\n";
    piece_ += std::exchange(notices_, {});
    if (is_complete()) finish("event: end\nid: end\ndata: {}\n\n");
}

bool RecordStream::read_lane(size_t index) {
    Lane& lane = lanes_[index];
    const RecordPage* page = records_.feeds.find(*lane.feed, lane.position);
    if (page == nullptr) {
        awaits_partial_ = partial_.has_value();
        partial_lane_ = index;
        records_.feeds.wait(lane.feed, lane.position, id_, *this, index);
        return false;
    }
    if (lane.position == page->next && page->failure) {
        fail(response_of(*page->failure));
        return false;
    }
    auto record = std::ranges::lower_bound(page->records, lane.position, {}, &PageRecord::offset);
    if (partial_ && (record == page->records.end() || record->offset != partial_->offset)) {
        finish(
            {});  // compaction has removed it; the client discards the event, and resumes before it
        return false;
    }
    for (; record != page->records.end() && record->offset < lane.end; ++record) {
        if (left_ == 0 || piece_.size() >= kPieceBytes || read_bytes_ >= kPieceBytes) return true;
        if (!add_record(lane, *record)) return true;
    }
    const int64_t reached = std::min(page->next, lane.end);
    has_moved_ = has_moved_ || lane.position != reached;
    lane.position = reached;
    if (lane.position < lane.end) return true;
    --open_lanes_;
    return false;
}

bool RecordStream::add_record(Lane& lane, const PageRecord& record) {
    const std::string_view json = record.json;
    const bool has_id = lanes_.size() <= kPositionsInEventMax;
    if (!partial_) {
        read_bytes_ += record.view.size_bytes;
        lane.position = record.offset + 1;
        has_moved_ = true;
        if (filter_ && !filter_(record.view)) return true;
        piece_ +=
            has_id ? "event: record\nid: " + positions() + "\ndata: " : "event: record\ndata: ";
    } else if (partial_->size != json.size()) {
        finish({});  // it was decoded differently this time
        return false;
    }
    const size_t sent = partial_ ? partial_->sent : 0;
    const std::string_view part = json.substr(sent, kPieceBytes);
    piece_ += part;
    if (sent + part.size() < json.size()) {
        partial_ = {record.offset, sent + part.size(), json.size()};
        lane.position = record.offset;
        return false;
    }
    piece_ += "\n\n";
    partial_.reset();
    lane.position = record.offset + 1;
    has_moved_ = !has_id;
    --left_;
    return true;
}

/// consumer_byte_rate counts on this node, whichever broker leads the partition.
void RecordStream::send_piece() {
    env::Env& env = records_.shard.env();
    broker::ClientQuotas& quotas = records_.shard.client_quotas();
    if (read_bytes_ > 0 && quotas.in_force()) {
        const auto charge =
            quotas.charge_fetch({grant_->access.principal, broker::kRelayedClientId},
                                static_cast<int64_t>(read_bytes_), false);
        if (charge.wait != Duration{})
            throttle_.arm(env.timers, env.clock.now() + charge.wait, [this] {
                if (records_alive_) schedule();
            });
        if (!charge.sent) return;
    }
    read_bytes_ = 0;
    if (piece_.empty()) return schedule();
    last_sent_ = env.clock.now();
    reply_.send(std::exchange(piece_, {}));
}

void RecordStream::check() {
    if (last_words_) return;
    check_access();
    check_outages();
    if (reply_.pending() && notices_.empty() &&
        last_sent_ + kStreamPulseInterval <= records_.shard.env().clock.now()) {
        notices_ = ":\n\n";
    }
    schedule();
}

void RecordStream::check_access() {
    if (is_renewing_ || grant_->holds(records_.shard.image(), records_.shard.env().clock.wall()))
        return;
    is_renewing_ = true;
    records_.grants.renew(credentials_, grant_, [this, alive = alive_.watch()](GrantAnswer answer) {
        if (!alive) return;
        is_renewing_ = false;
        if (answer.grant != nullptr) grant_ = std::move(answer.grant);
        if (!answer.refusal &&
            !grant_->allows(security::Operation::Read, topic_, credentials_.client_address)) {
            answer.refusal = response_of(
                records_.forms.failure_of(ErrorCode::TopicAuthorizationFailed, {}, topic_));
        }
        if (!answer.refusal) return;
        // What a quota has held back is not sent any more. It may be the rest of an event.
        const bool is_cut = !std::exchange(piece_, {}).empty();
        read_bytes_ = 0;
        is_cut ? finish({}) : fail(*answer.refusal);
    });
}

void RecordStream::check_outages() {
    const Instant now = records_.shard.env().clock.now();
    std::string missing;
    for (const auto& [lane, outage] : outages_) {
        const bool is_deleted = outage.error == ErrorCode::UnknownTopicOrPartition;
        if ((!skips_offline_ || is_deleted) && outage.since + kLeaderWaitMax <= now) {
            const std::string name = fmt::format("{}-{}", topic_, lanes_[lane].partition);
            return fail(response_of(records_.forms.failure_of(outage.error, {}, name)));
        }
        if (!skips_offline_ || outage.since + kOutageReportTime > now) continue;
        missing += fmt::format(R"({}{{"partition":{},"reason":"{}"}})", missing.empty() ? "" : ",",
                               lanes_[lane].partition,
                               outage.error == ErrorCode::LeaderNotAvailable
                                   ? "the partition is offline (no leader)"
                                   : "the leader does not respond");
    }
    if (missing == reported_missing_ || !notices_.empty()) return;
    notices_ = "event: missing\ndata: [" + missing + "]\n\n";
    reported_missing_ = std::move(missing);
}

/// A client discards an event that the end of the stream cuts off; more text would complete it.
void RecordStream::fail(const HttpResponse& failure) {
    std::string line = failure.body;
    std::ranges::replace(line, '\n', ' ');
    finish(partial_ ? "" : "event: failure\ndata: " + line + "\n\n");
}

void RecordStream::finish(std::string last_words) {
    if (!last_words_) last_words_ = std::move(last_words);
    schedule();
}

}  // namespace millrace::admin
