// src/broker/fetch_sessions.cc: a session's subscription begins, brings news, and ends.
#include "millrace/broker/fetch_sessions.h"

#include <algorithm>
#include <utility>

#include "broker/fetch_subscriptions.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {

/// Whether a partition that was idle under the earlier terms is idle under the later ones.
bool reads_alike(const ReadRecords& earlier, const ReadRecords& later) {
    return earlier.replica == later.replica && earlier.replica_epoch == later.replica_epoch &&
           earlier.replica_eligible == later.replica_eligible &&
           earlier.read_committed == later.read_committed &&
           earlier.leader_only == later.leader_only && earlier.rack == later.rack &&
           earlier.subscriber.min_bytes == later.subscriber.min_bytes;
}

}  // namespace

FetchSessions::FetchSessions(Shard& shard, uint32_t slots)
    : shard_(shard), cache_(slots, shard.env().seed ^ 0xfe7cU) {}

FetchSessions::Reader* FetchSessions::reader_of(uint64_t subscription) {
    const auto found = readers_.find(subscription);
    return found == readers_.end() ? nullptr : &found->second;
}

FetchSessions::Context FetchSessions::open(const replication::FetchSessionRequest& request,
                                           std::vector<replication::FetchTarget> listed,
                                           const std::vector<replication::FetchTarget>& forgotten,
                                           ReadRecords& terms, ReaderRights rights) {
    Context context = cache_.open(request, std::move(listed), forgotten, shard_.env().clock.now());
    if (context.kind == Context::Kind::Incremental) {
        Reader& reader = subscribe(context, terms, std::move(rights));
        terms.subscriber.subscription = context.subscription;
        terms.subscriber.home = shard_.shards().here();
        terms.subscriber.request = ++reader.requests;
        reader.bytes = 0;
        reader.news.notify(kWakeEveryFetch);  // an earlier request that still waits is void
        if (request.from_follower) tell_owners_of_fetch(reader, context, terms.subscriber);
    }
    end_subscriptions();
    return context;
}

FetchSessions::Reader& FetchSessions::subscribe(Context& context, const ReadRecords& terms,
                                                ReaderRights rights) {
    if (Reader* const known = reader_of(context.subscription)) {
        if (reads_alike(known->terms, terms) && known->rights.is_same_as(rights)) {
            return *known;
        }
        cache_.subscribe_again(context);
    }
    Reader& reader = readers_[context.subscription];
    reader.session_id = context.request.session_id;
    reader.terms = terms;
    reader.rights = std::move(rights);
    reader.owners.resize(shard_.shards().count());
    return reader;
}

/// A consumer's watch on a forgotten partition costs one needless look at most, so it may stay.
void FetchSessions::tell_owners_of_fetch(Reader& reader, const Context& context,
                                         const Subscriber& subscriber) {
    const Instant now = shard_.env().clock.now();
    if (now < reader.next_pulse && context.forgotten_slots.empty()) return;
    reader.next_pulse = now + FetchSubscriptions::kPulseInterval;
    for (uint32_t i = 0; i < reader.owners.size(); ++i) {
        if (!reader.owners[i]) continue;
        shard_.shards().tell(ShardId{i},
                             [subscriber, slots = context.forgotten_slots](Shard& owner) {
                                 owner.fetch_subscriptions().on_follower_fetch(subscriber, slots);
                             });
    }
}

void FetchSessions::catch_up(const Context& context, MoveFunction<void()> done) {
    struct Round {
        MoveFunction<void()> done;
        size_t missing = 1;
    };
    const auto round = std::make_shared<Round>(Round{std::move(done)});
    const auto count = [round](bool) {
        if (--round->missing == 0) round->done();
    };
    const Reader* const reader = reader_of(context.subscription);
    for (uint32_t i = 0; reader != nullptr && i < reader->owners.size(); ++i) {
        if (!reader->owners[i]) continue;
        ++round->missing;
        shard_.shards().call<bool>(
            ShardId{i},
            [](Shard& owner) {
                owner.fetch_subscriptions().send_reports();
                return true;
            },
            count);
    }
    count(true);
}

void FetchSessions::look(Context& context) {
    if (cache_.look(context)) reader_of(context.subscription)->bytes = 0;
}

void FetchSessions::on_reading(const Context& context,
                               const std::vector<ReadRecords::Part>& parts) {
    Reader* const reader = reader_of(context.subscription);
    if (reader == nullptr) return;
    for (const ReadRecords::Part& part : parts) {
        if (part.answered) continue;
        reader->owners[shard_.shards().owner(part.topic_id, part.partition).value] = true;
    }
}

void FetchSessions::rest(const Context& context, Answers answers, LongPoll::Wish& wish) {
    if (!cache_.rest(context, answers)) {
        wish.news_bytes = kWakeEveryFetch;
        return;
    }
    Reader& reader = *reader_of(context.subscription);
    wish.news = &reader.news;
    wish.news_bytes = reader.bytes;
}

replication::FetchFinish FetchSessions::finish(const Context& context, Answers answers) {
    replication::FetchFinish result = cache_.finish(context, answers, shard_.env().clock.now());
    end_subscriptions();
    return result;
}

void FetchSessions::on_changed(uint64_t subscription, std::span<const uint32_t> slots,
                               int64_t bytes) {
    Reader* const reader = reader_of(subscription);
    if (reader == nullptr) return;
    cache_.on_changed(reader->session_id, slots);
    reader->bytes = std::min(reader->bytes + bytes, kWakeEveryFetch);
    reader->news.notify(bytes);
}

std::unique_ptr<replication::FetchSession> FetchSessions::take(int32_t id) {
    std::unique_ptr<replication::FetchSession> session = cache_.take(id);
    end_subscriptions();
    return session;
}

void FetchSessions::adopt(std::unique_ptr<replication::FetchSession> session) {
    cache_.adopt(std::move(session), shard_.env().clock.now());
    end_subscriptions();
}

void FetchSessions::end_subscriptions() {
    for (const uint64_t subscription : cache_.take_ended()) {
        const auto ended = readers_.extract(subscription);
        const std::vector<bool>& owners = ended.mapped().owners;
        for (uint32_t i = 0; i < owners.size(); ++i) {
            if (!owners[i]) continue;
            shard_.shards().tell(ShardId{i},
                                 [subscription, home = shard_.shards().here()](Shard& owner) {
                                     owner.fetch_subscriptions().end({home, subscription});
                                 });
        }
    }
}

}  // namespace millrace::broker
