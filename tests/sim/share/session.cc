// tests/sim/share/session.cc: ShareFetch and ShareAcknowledge, and the rules of sessions (S8).
#include "sim/share/session.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "millrace/wire/gen/share_acknowledge_request.h"
#include "millrace/wire/gen/share_acknowledge_response.h"
#include "millrace/wire/gen/share_fetch_request.h"

namespace millrace::sim::share {

namespace {

constexpr int32_t kFinalEpoch = -1;

std::map<int64_t, std::string> values_in(World& world, const std::optional<BufferChain>& chain) {
    std::map<int64_t, std::string> values;
    if (!chain || chain->empty()) return values;
    const Buffer bytes = *chain->flatten();
    for (record::BatchIterator walk{ByteView(bytes.text())}; walk.next();) {
        world.check(walk.valid_crc(), "S5", "a delivered batch has a wrong checksum");
        const record::BatchView batch = walk.batch();
        if (batch.is_control()) continue;
        Result<record::BatchRecords> records =
            record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView view; records->next(view);) {
            values[record::record_offset(batch, view).value] = view.value->text();
        }
    }
    return values;
}

}  // namespace

Session::Session(Stage& stage, Ledger& ledger, ConsumerState& consumer, Process& broker)
    : stage_(stage),
      ledger_(ledger),
      consumer_(consumer),
      broker_(broker),
      rng_(stage.world.rng().fork()),
      client_(stage.world, stage.cluster, consumer.member) {
    client_.talk_to(&broker);
    // Some outwait the broker's own timeouts.
    client_.timeout = rng_.chance(1, 3) ? seconds(20) : milliseconds(rng_.between(1500, 6000));
    think();
}

void Session::say(int32_t partition, const std::string& text) {
    stage_.world.say(fmt::format("{} queue-{} at node {}: {}", consumer_.member, partition,
                                 broker_.site().number, text));
}

void Session::think() {
    const int64_t most = epoch_ == 0                     ? 400
                         : stage_.calm && !held_.empty() ? 20
                                                         : consumer_.think_max_ms;
    stage_.world.after(milliseconds(rng_.between(1, most)), [this] { act(); });
}

void Session::forget() {
    life_->closed = true;
    epoch_ = 0;
    partitions_.clear();
    held_.clear();
    decisions_.clear();
}

void Session::act() {
    if (consumer_.phase == ConsumerState::Phase::Gone) return;
    if (stage_.world.now() < consumer_.hung_until) return think();
    if (epoch_ > 0 && client_.connection_to(broker_) == nullptr) forget();
    const bool leaving = consumer_.phase == ConsumerState::Phase::Leaving;
    std::set<int32_t> wanted;
    for (auto& [partition, leader] : consumer_.leaders) {
        if (leader == nullptr) leader = stage_.leader_of(kQueue, partition);
        if (leader == &broker_ && !leaving) wanted.insert(partition);
    }
    if (epoch_ == 0 && wanted.empty()) return leaving ? disconnect() : think();
    if (epoch_ > 1 && !stage_.calm && rng_.chance(1, 100)) return repeat_epoch();
    decide(wanted.empty());
    if (wanted.empty()) return acknowledge(kFinalEpoch);
    if (!decisions_.empty() && rng_.chance(1, 3)) return acknowledge(epoch_);
    fetch(wanted);
}

Ack Session::draw_ack() {
    if (stage_.calm || !rng_.chance(consumer_.trouble_percent, 100)) return Ack::Accept;
    if (rng_.chance(1, 6)) return Ack::Reject;
    return rng_.chance(1, 2) ? Ack::Release : Ack::Renew;
}

void Session::decide(bool closing) {
    const bool may_renew = consumer_.version >= 2 && !closing && rng_.chance(2, 3);
    const bool all_alike = rng_.chance(1, 2);
    Ack drawn = draw_ack();
    renews_ = false;
    for (auto it = held_.begin(); it != held_.end();) {
        if (!all_alike && rng_.chance(1, 2)) drawn = draw_ack();
        const Ack ack = it->second->value ? drawn : Ack::Gap;
        // A record that is not renewed stays unacknowledged.
        if (ack != Ack::Renew || may_renew) {
            renews_ |= ack == Ack::Renew;
            decisions_[it->first.first].push_back({it->second, ack});
            ledger_.on_ack_sent(*it->second, ack);
        }
        it = ack == Ack::Renew ? std::next(it) : held_.erase(it);
    }
}

template <class Request>
Request Session::make_request(int32_t epoch, const std::set<int32_t>& added) {
    sent_at_ = stage_.world.now();
    Request request;
    request.group_id = ledger_.group().name;
    request.member_id = consumer_.member;
    request.share_session_epoch = epoch;
    request.is_renew_ack = renews_;
    for (int32_t partition = 0; partition < kPartitionsMax; ++partition) {
        const auto decided = decisions_.find(partition);
        if (decided == decisions_.end() && !added.contains(partition)) continue;
        if (request.topics.empty())
            request.topics.emplace_back().topic_id = stage_.topic(kQueue)->id;
        auto& entry = request.topics[0].partitions.emplace_back();
        entry.partition_index = partition;
        if (decided == decisions_.end()) continue;
        auto& batches = entry.acknowledgement_batches;
        for (const auto& [delivery, ack] : decided->second) {
            if (batches.empty() || batches.back().last_offset + 1 != delivery->offset ||
                rng_.chance(1, 10)) {
                batches.emplace_back().first_offset = delivery->offset;
            }
            batches.back().last_offset = delivery->offset;
            batches.back().acknowledge_types.push_back(static_cast<int8_t>(ack));
        }
        for (auto& batch : batches) {
            auto& types = batch.acknowledge_types;
            if (std::ranges::count(types, types[0]) == std::ssize(types)) types.resize(1);
            if (!stage_.world.trace) continue;
            say(partition, fmt::format("acknowledges {}-{} as {}", batch.first_offset,
                                       batch.last_offset, fmt::join(types, "")));
        }
    }
    return request;
}

template <class Response>
bool Session::is_served(const std::optional<Response>& response) {
    if (response && response->error_code == 0) {
        ++epoch_;
        return true;
    }
    if (response) {
        stage_.world.fail(kExitSafety, "S8",
                          fmt::format("{} got {} in epoch {} from node {}", consumer_.member,
                                      error_code_name(static_cast<ErrorCode>(response->error_code)),
                                      epoch_, broker_.site().number));
    }
    for (auto& [partition, leader] : consumer_.leaders) {
        if (leader != &broker_) continue;
        leader = nullptr;
        if (stage_.world.trace) say(partition, "no response");
    }
    forget();
    return false;
}

void Session::fetch(const std::set<int32_t>& wanted) {
    std::set<int32_t> added;
    std::ranges::set_difference(wanted, partitions_, std::inserter(added, added.end()));
    auto request = make_request<wire::ShareFetchRequest>(epoch_, added);
    for (int32_t partition = 0; partition < kPartitionsMax; ++partition) {
        terms_[partition] = stage_.term(broker_, kQueue, partition);
        if (wanted.contains(partition) || decisions_.contains(partition)) {
            partitions_.insert(partition);
        } else if (partitions_.erase(partition) > 0) {
            auto& forgotten = request.forgotten_topics_data;
            if (forgotten.empty()) forgotten.emplace_back().topic_id = stage_.topic(kQueue)->id;
            forgotten[0].partitions.push_back(partition);
        }
    }
    request.max_bytes = 0;
    if (!renews_) {
        request.max_wait_ms = static_cast<int32_t>(stage_.calm ? 900 : rng_.between(0, 700));
        request.min_bytes = rng_.chance(1, 10) ? 300 : 1;
        request.max_bytes = consumer_.max_bytes;
        request.max_records = stage_.calm ? 200 : consumer_.max_records;
        request.batch_size = static_cast<int32_t>(rng_.between(1, request.max_records));
        request.share_acquire_mode = consumer_.record_limit ? 1 : 0;
    }
    max_records_ = request.max_records;
    using Response = wire::ShareFetchResponse;
    client_.call<Response>(request, consumer_.version,
                           [this](const std::optional<Response>& response) {
                               for (const int32_t partition : partitions_) {
                                   if (!response && connected_ && !renews_)
                                       ledger_.on_lost_fetch(partition);
                               }
                               if (is_served(response)) on_fetched(*response);
                               think();
                           });
    connected_ = client_.connection_to(broker_) != nullptr;
    if (epoch_ > 0) return;
    life_ = std::make_shared<SessionLife>(
        SessionLife{consumer_.member, &broker_, client_.connection_to(broker_)});
}

void Session::acknowledge(int32_t epoch) {
    life_->closed = epoch == kFinalEpoch;
    using Response = wire::ShareAcknowledgeResponse;
    client_.call<Response>(make_request<wire::ShareAcknowledgeRequest>(epoch, {}),
                           consumer_.version, [this](const std::optional<Response>& response) {
                               think();
                               if (!is_served(response)) return;
                               for (const auto& topic : response->responses) {
                                   for (const auto& data : topic.partitions) {
                                       on_acknowledged(data.partition_index, data.error_code);
                                   }
                               }
                               stage_.world.check(decisions_.empty(), "S8",
                                                  "an acknowledgement has no result");
                               if (life_->closed) forget();
                           });
}

void Session::repeat_epoch() {
    renews_ = false;
    using Response = wire::ShareAcknowledgeResponse;
    client_.call<Response>(make_request<wire::ShareAcknowledgeRequest>(epoch_ - 1, {}),
                           consumer_.version, [this](const std::optional<Response>& response) {
                               stage_.world.check(
                                   !response || static_cast<ErrorCode>(response->error_code) ==
                                                    ErrorCode::InvalidShareSessionEpoch,
                                   "S8", "a repeated session epoch is not refused");
                               // As a real client does, it opens a new session on the same
                               // connection.
                               forget();
                               think();
                           });
}

void Session::on_fetched(const wire::ShareFetchResponse& response) {
    int32_t records = 0;
    for (const auto& topic : response.responses) {
        for (const auto& data : topic.partitions) {
            const int32_t partition = data.partition_index;
            stage_.world.check(partitions_.contains(partition) || data.acquired_records.empty(),
                               "S8", "a partition outside the session is fetched");
            on_acknowledged(partition, data.acknowledge_error_code);
            records += take_records(data);
            if (data.error_code == 0) continue;
            say(partition, error_code_name(static_cast<ErrorCode>(data.error_code)));
            if (consumer_.leaders.contains(partition)) consumer_.leaders[partition] = nullptr;
        }
    }
    stage_.world.check(decisions_.empty(), "S8", "an acknowledgement has no result");
    if (!consumer_.record_limit && !renews_) return;
    stage_.world.check(records <= max_records_, "S5",
                       consumer_.member + " got more records than its limit");
    if (records > 0 && records == max_records_) stage_.coverage.add(Covered::RecordLimit);
}

void Session::on_acknowledged(int32_t partition, int16_t error) {
    const auto decided = decisions_.extract(partition);
    if (decided.empty()) return;
    const auto code = static_cast<ErrorCode>(error);
    if (stage_.world.trace) say(partition, fmt::format("acknowledged: {}", error_code_name(code)));
    bool all_locked = true;
    for (const auto& [delivery, ack] : decided.mapped()) {
        all_locked = all_locked && ledger_.lock_lasts(*delivery);
        if (code == ErrorCode::None) {
            ledger_.on_ack_confirmed(*delivery, ack, sent_at_);
        } else {
            held_.erase({partition, delivery->offset});
        }
    }
    if (code == ErrorCode::InvalidRecordState || code == ErrorCode::InvalidRequest) {
        stage_.coverage.add(Covered::AckTooLate);
        stage_.world.check(!all_locked, "S2",
                           fmt::format("{} queue-{}: {} although its locks last", consumer_.member,
                                       partition, error_code_name(code)));
    } else if (code != ErrorCode::None) {
        stage_.coverage.add(Covered::AckFailed);
    }
}

int32_t Session::take_records(const wire::ShareFetchResponse::PartitionData& data) {
    if (data.acquired_records.empty()) return 0;
    const int32_t partition = data.partition_index;
    const std::map<int64_t, std::string> values = values_in(stage_.world, data.records);
    int32_t records = 0;
    int64_t last = -1;
    for (const auto& range : data.acquired_records) {
        if (stage_.world.trace) {
            say(partition, fmt::format("acquired {}-{} count {}", range.first_offset,
                                       range.last_offset, range.delivery_count));
        }
        stage_.world.check(last < range.first_offset && range.first_offset <= range.last_offset,
                           "S5", "acquired ranges are out of order");
        last = range.last_offset;
        for (int64_t offset = range.first_offset; offset <= last; ++offset) {
            const auto delivery = std::make_shared<Delivery>(Delivery{
                partition, offset, range.delivery_count, std::nullopt, life_, terms_[partition],
                sent_at_, sent_at_ + milliseconds(ledger_.group().lock_ms)});
            if (const auto found = values.find(offset); found != values.end()) {
                delivery->value = found->second;
                ++records;
            }
            ledger_.on_delivery(delivery);
            held_[{partition, offset}] = delivery;
        }
    }
    ledger_.check_lock_count(partition);
    return records;
}

}  // namespace millrace::sim::share
