// src/replication/fetch_session.cc: opening, continuing, answering and evicting fetch sessions.
#include "millrace/replication/fetch_session.h"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::replication {

namespace {
constexpr int16_t kFirstVersionWithSessions = 7;
constexpr int16_t kFirstVersionWithTopicIds = 13;
constexpr int32_t kFinalEpoch = -1;
constexpr int32_t kInitialEpoch = 0;
constexpr Duration kMinEvictionAge = seconds(120);  // min.incremental.fetch.session.eviction.ms
constexpr int32_t kIdsPerShard = std::numeric_limits<int32_t>::max() / 8;

FetchTargetKey key_of(const FetchTarget& target) {
    if (!target.topic_id.is_zero()) return {target.topic_id, {}, target.partition};
    return {kZeroUuid, target.topic, target.partition};
}

/// What a session remembers as told. An error makes the next good answer count as a change. So does
/// a divergence: a follower cuts its log and takes nothing else from that answer (Kafka's stays
/// behind a log start that was told in it).
int64_t told_watermark(const FetchAnswerFacts& answer) {
    const bool heeded = answer.error == ErrorCode::None && !answer.must_tell;
    return heeded ? answer.high_watermark : -1;
}

int32_t epoch_after(int32_t epoch) {
    return epoch == std::numeric_limits<int32_t>::max() ? 1 : epoch + 1;
}

bool is_news(const FetchSession::Entry& entry, const FetchAnswerFacts& answer) {
    return answer.has_records || answer.has_preferred_replica || answer.must_tell ||
           answer.error != ErrorCode::None || entry.high_watermark != answer.high_watermark ||
           entry.log_start_offset != answer.log_start_offset;
}

void make_ready(FetchSession& session, uint32_t slot) {
    if (!std::exchange(session.entries[slot].is_ready, true)) session.ready.push_back(slot);
}

/// Takes the entries whose flag was cleared out of the list.
void shorten_ready(FetchSession& session) {
    std::erase_if(session.ready, [&](uint32_t slot) { return !session.entries[slot].is_ready; });
}

uint32_t add_entry(FetchSession& session, FetchTarget target) {
    if (session.free_slots.empty()) {
        session.free_slots.push_back(static_cast<uint32_t>(session.entries.size()));
        session.entries.emplace_back();
    }
    const uint32_t slot = session.free_slots.back();
    session.free_slots.pop_back();
    FetchSession::Entry& entry = session.entries[slot];
    entry = {std::move(target), -1, -1, ++session.last_rank, true, entry.is_ready};
    make_ready(session, slot);
    return slot;
}

void keep_names(FetchSession& session, const FetchContext& context) {
    for (size_t i = 0; i < context.slots.size(); ++i) {
        FetchTarget& target = session.entries[context.slots[i]].target;
        if (!target.known_name) target.known_name = context.targets[i].known_name;
    }
}
}  // namespace

size_t FetchTargetKeyHash::operator()(const FetchTargetKey& key) const noexcept {
    return std::hash<Uuid>{}(key.topic_id) * 31U + std::hash<std::string>{}(key.topic) * 7U +
           static_cast<size_t>(key.partition);
}

FetchSessionCache::FetchSessionCache(uint32_t slots, uint64_t seed)
    : slots_per_shard_(static_cast<uint32_t>(slots / kShards)), rng_(seed) {}

FetchSessionCache::CacheShard& FetchSessionCache::shard_of(int32_t id) {
    return shards_[std::min<size_t>(static_cast<size_t>(id / kIdsPerShard), kShards - 1)];
}

FetchSession* FetchSessionCache::find(int32_t id) {
    if (id <= 0) return nullptr;
    CacheShard& shard = shard_of(id);
    const auto found = shard.sessions.find(id);
    return found == shard.sessions.end() ? nullptr : found->second.get();
}

void FetchSessionCache::close(int32_t id) {
    FetchSession* const session = find(id);
    if (session == nullptr) return;
    if (session->subscription != 0) ended_.push_back(session->subscription);
    shard_of(id).sessions.erase(id);
}

void FetchSessionCache::unsubscribe(FetchSession& session) {
    if (session.subscription == 0) return;
    ended_.push_back(std::exchange(session.subscription, 0));
    for (uint32_t slot = 0; slot < session.entries.size(); ++slot) make_ready(session, slot);
}

FetchSession* FetchSessionCache::session_of(const FetchContext& context) {
    FetchSession* const session = find(context.request.session_id);
    const bool is_latest = session != nullptr && session->next_epoch == context.expected_epoch &&
                           session->subscription == context.subscription;
    return is_latest ? session : nullptr;
}

size_t FetchSessionCache::session_count() const {
    size_t count = 0;
    for (const CacheShard& shard : shards_) count += shard.sessions.size();
    return count;
}

std::unique_ptr<FetchSession> FetchSessionCache::take(int32_t id) {
    if (id <= 0) return nullptr;
    auto taken = shard_of(id).sessions.extract(id);
    if (taken.empty()) return nullptr;
    unsubscribe(*taken.mapped());
    return std::move(taken.mapped());
}

void FetchSessionCache::adopt(std::unique_ptr<FetchSession> session, Instant now) {
    if (find(session->id) != nullptr) return;
    CacheShard& shard = shard_of(session->id);
    if (!make_room(shard, session->privileged, session->by_key.size(), now)) return;
    const int32_t id = session->id;
    shard.sessions.emplace(id, std::move(session));
}

FetchContext FetchSessionCache::open(const FetchSessionRequest& request,
                                     std::vector<FetchTarget> listed,
                                     const std::vector<FetchTarget>& forgotten, Instant now) {
    FetchContext context;
    context.request = request;
    if (request.version < kFirstVersionWithSessions || request.session_epoch == kFinalEpoch) {
        if (request.version >= kFirstVersionWithSessions) close(request.session_id);
        context.kind = FetchContext::Kind::Sessionless;
        context.targets = std::move(listed);
        return context;
    }
    if (request.session_epoch == kInitialEpoch) {
        close(request.session_id);
        context.kind = FetchContext::Kind::Full;
        context.targets = std::move(listed);
        return context;
    }
    context.kind = FetchContext::Kind::Error;
    FetchSession* session = find(request.session_id);
    if (session == nullptr) {
        context.error = ErrorCode::FetchSessionIdNotFound;
        return context;
    }
    if (session->next_epoch != request.session_epoch) {
        context.error = ErrorCode::InvalidFetchSessionEpoch;
        return context;
    }
    if (session->uses_topic_ids != (request.version >= kFirstVersionWithTopicIds)) {
        context.error = ErrorCode::FetchSessionTopicIdError;
        return context;
    }
    for (FetchTarget& target : listed) {
        const auto [place, fresh] = session->by_key.try_emplace(key_of(target));
        if (fresh) {
            place->second = add_entry(*session, std::move(target));
        } else {
            FetchSession::Entry& entry = session->entries[place->second];
            make_ready(*session, place->second);
            // A follower heeds no answer that is older than its epoch.
            if (target.current_leader_epoch != entry.target.current_leader_epoch) {
                entry.high_watermark = -1;
            }
            target.known_name = std::move(entry.target.known_name);
            entry.target = std::move(target);
        }
    }
    for (const FetchTarget& target : forgotten) {
        const auto found = session->by_key.find(key_of(target));
        if (found == session->by_key.end()) continue;
        session->entries[found->second].in_use = false;
        session->free_slots.push_back(found->second);
        context.forgotten_slots.push_back(found->second);
        session->by_key.erase(found);
    }
    if (session->by_key.empty()) {
        close(request.session_id);
        context.kind = FetchContext::Kind::Sessionless;
        return context;
    }
    session->next_epoch = epoch_after(session->next_epoch);
    session->last_used = now;
    context.kind = FetchContext::Kind::Incremental;
    context.expected_epoch = session->next_epoch;
    if (session->subscription == 0) session->subscription = ++last_subscription_;
    context.subscription = session->subscription;
    look(context);
    return context;
}

bool FetchSessionCache::look(FetchContext& context) {
    FetchSession* const session = session_of(context);
    if (session != nullptr) keep_names(*session, context);
    context.targets.clear();
    context.slots.clear();
    context.has_idle = false;
    if (session == nullptr) return false;
    std::vector<FetchSession::Entry>& entries = session->entries;
    for (const uint32_t slot : session->ready) entries[slot].is_ready = entries[slot].in_use;
    shorten_ready(*session);
    std::ranges::sort(session->ready, {}, [&](uint32_t slot) { return entries[slot].rank; });
    context.slots = session->ready;
    context.targets.reserve(context.slots.size());
    for (const uint32_t slot : context.slots) {
        entries[slot].changed = false;
        context.targets.push_back(entries[slot].target);
    }
    context.has_idle = context.slots.size() < session->by_key.size();
    return true;
}

bool FetchSessionCache::rest(const FetchContext& context, std::span<const FetchAnswerFacts> answers) {
    FetchSession* const session = session_of(context);
    if (session == nullptr) return false;
    for (size_t i = 0; i < answers.size(); ++i) {
        FetchSession::Entry& entry = session->entries[context.slots[i]];
        if (answers[i].is_idle && !entry.changed && !is_news(entry, answers[i])) entry.is_ready = false;
    }
    shorten_ready(*session);
    return true;
}

void FetchSessionCache::on_changed(int32_t id, std::span<const uint32_t> slots) {
    FetchSession* const session = find(id);
    if (session == nullptr) return;
    for (const uint32_t slot : slots) {
        if (slot >= session->entries.size()) continue;
        session->entries[slot].changed = true;
        make_ready(*session, slot);
    }
}

void FetchSessionCache::subscribe_again(FetchContext& context) {
    FetchSession* const session = session_of(context);
    if (session == nullptr) return;
    unsubscribe(*session);
    context.subscription = session->subscription = ++last_subscription_;
    look(context);
}

FetchFinish FetchSessionCache::finish(const FetchContext& context,
                                      std::span<const FetchAnswerFacts> answers, Instant now) {
    MILLRACE_ASSERT(answers.size() == context.targets.size(), "one answer per target");
    FetchFinish result;
    switch (context.kind) {
        case FetchContext::Kind::Error: result.error = context.error; return result;
        case FetchContext::Kind::Sessionless: break;
        case FetchContext::Kind::Full: result.session_id = create(context, answers, now); break;
        case FetchContext::Kind::Incremental: return finish_incremental(context, answers);
    }
    return result;
}

FetchFinish FetchSessionCache::finish_incremental(const FetchContext& context,
                                                  std::span<const FetchAnswerFacts> answers) {
    FetchFinish result;
    result.session_id = context.request.session_id;
    FetchSession* const session = session_of(context);
    if (session == nullptr) {
        // Another request of the same session came between: this answer would be misread.
        result.error = ErrorCode::InvalidFetchSessionEpoch;
        return result;
    }
    result.include = std::vector<bool>(context.targets.size());
    keep_names(*session, context);
    for (size_t i = 0; i < answers.size(); ++i) {
        const FetchAnswerFacts& answer = answers[i];
        FetchSession::Entry& entry = session->entries[context.slots[i]];
        result.include[i] = is_news(entry, answer);
        entry.high_watermark = told_watermark(answer);
        entry.log_start_offset = answer.log_start_offset;
        if (answer.has_records) entry.rank = ++session->last_rank;
        if (answer.is_idle && !entry.changed) entry.is_ready = false;
    }
    shorten_ready(*session);
    return result;
}

int32_t FetchSessionCache::finish_throttled(const FetchContext& context) {
    return context.kind == FetchContext::Kind::Incremental ? context.request.session_id : 0;
}

int32_t FetchSessionCache::create(const FetchContext& context,
                                  std::span<const FetchAnswerFacts> answers, Instant now) {
    if (slots_per_shard_ == 0 || context.targets.empty()) return 0;
    const size_t index = next_shard_++ % kShards;
    CacheShard& shard = shards_[index];
    const bool privileged = context.request.from_follower;
    if (!make_room(shard, privileged, context.targets.size(), now)) return 0;

    auto session = std::make_unique<FetchSession>();
    const int32_t low = std::max<int32_t>(1, static_cast<int32_t>(index) * kIdsPerShard);
    const int32_t high = (static_cast<int32_t>(index) + 1) * kIdsPerShard - 1;
    do {
        session->id = static_cast<int32_t>(rng_.between(low, high));
    } while (shard.sessions.contains(session->id));
    session->uses_topic_ids = context.request.version >= kFirstVersionWithTopicIds;
    session->privileged = privileged;
    session->created = now;
    session->last_used = now;
    for (size_t i = 0; i < context.targets.size(); ++i) {
        const auto [place, fresh] = session->by_key.try_emplace(key_of(context.targets[i]));
        if (!fresh) continue;
        place->second = add_entry(*session, context.targets[i]);
        session->entries.back().high_watermark = told_watermark(answers[i]);
        session->entries.back().log_start_offset = answers[i].log_start_offset;
    }
    const int32_t id = session->id;
    shard.sessions.emplace(id, std::move(session));
    return id;
}

bool FetchSessionCache::make_room(CacheShard& shard, bool privileged, size_t partitions,
                                  Instant now) {
    if (shard.sessions.size() < slots_per_shard_) return true;
    const FetchSession* oldest = nullptr;
    const FetchSession* lowest = nullptr;
    const auto rank = [](const FetchSession& s) {
        return std::tuple(s.privileged, s.by_key.size(), s.id);
    };
    // The order of an unordered map does not matter here: both searches have a unique minimum.
    for (const auto& [id, session] : shard.sessions) {
        if (oldest == nullptr || std::tie(session->last_used, session->id) <
                                     std::tie(oldest->last_used, oldest->id)) {
            oldest = session.get();
        }
        const bool aged = session->last_used - session->created > kMinEvictionAge;
        const bool candidate = privileged ? (aged || !session->privileged) : aged;
        if (candidate && (lowest == nullptr || rank(*session) < rank(*lowest))) {
            lowest = session.get();
        }
    }
    if (oldest != nullptr && now - oldest->last_used > kMinEvictionAge) {
        close(oldest->id);
        return true;
    }
    if (lowest == nullptr) return false;
    const bool ranks_higher = std::pair(privileged, partitions) >
                              std::pair(lowest->privileged, lowest->by_key.size());
    if (!ranks_higher) return false;
    close(lowest->id);
    return true;
}

}  // namespace millrace::replication
