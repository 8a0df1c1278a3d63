// src/api/session_host.cc: receive memory and byte budgets that the sessions of a shard share.
#include <algorithm>
#include <utility>

#include "api/access_rules.h"
#include "api/issuer_documents.h"
#include "api/kept_metadata.h"
#include "api/token_keys.h"
#include "millrace/api/session.h"
#include "millrace/base/assert.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"

namespace millrace::api {
namespace {

const LogChannel kLog{"api"};

}  // namespace

SessionHost::SessionHost(broker::Shard* shard, Options options)
    : options_(std::move(options)), pool_(options_.pool_free_bytes_max) {
    options_.slab_bytes = std::max(options_.slab_bytes, kSlabFrameBytes + kSlabRoomMin);
    // Requests are counted when they are whole; what is on its way there must not be a multiple of their bound.
    if (options_.queued_request_bytes_max > 0) {
        options_.large_frame_bytes_max = std::min(options_.large_frame_bytes_max, options_.queued_request_bytes_max);
    }
    attach(shard);
}

SessionHost::~SessionHost() { MILLRACE_ASSERT(waiting_.empty(), "sessions go before their host"); }

void SessionHost::attach(broker::Shard* shard) {
    shard_ = shard;
    if (shard == nullptr || options_.trusted) return;
    access_rules_ = AccessRules::of(shard->config());
    IssuerDocuments::AskReader ask_reader;
    if (!hosts_.empty() && hosts_.front() != this) {
        ask_reader = [this](const config::BearerListener& listener) {
            if (shard_ == nullptr) return;
            shard_->shards().tell(ShardId(0), [reader = hosts_.front(), listener](broker::Shard&) {
                if (reader->issuer_documents_) reader->issuer_documents_->read(listener);
            });
        };
    }
    issuer_documents_ = std::make_unique<IssuerDocuments>(
        shard->env(), options_.fetch,
        [this](const std::string& issuer, std::shared_ptr<const Result<std::string>> document) {
            if (shard_ != nullptr) tell_document(issuer, document);
        },
        std::move(ask_reader));
    kept_metadata_ = std::make_unique<KeptMetadata>();
    const std::string tokens = shard->config().text("delegation.token.secret.key");
    if (!tokens.empty()) {
        token_keys_ = std::make_unique<TokenKeys>(shard->env().background, tokens, options_.secret);
    }
    // The keys of issuers are read now, so that the log says what is wrong before a client comes.
    for (const config::Listener& listener : shard->config().listeners) {
        if (!config::uses_sasl(listener.protocol)) continue;
        const auto sasl = sasl_listener(listener.name);
        if (sasl == nullptr || !sasl->bearer || !sasl->bearer->rules.is_signed) continue;
        (void)issuer_documents_->wait(*sasl->bearer, {}, [] {});
    }
}

void SessionHost::tell_document(const std::string& issuer,
                                const std::shared_ptr<const Result<std::string>>& document) {
    for (uint32_t i = 0; i < hosts_.size(); ++i) {
        if (hosts_[i] == this) continue;
        shard_->shards().tell(ShardId(i), [host = hosts_[i], issuer, document](broker::Shard&) {
            if (host->issuer_documents_) host->issuer_documents_->take(issuer, *document);
        });
    }
}

MutableByteView SessionHost::slab_room() {
    if (slab_.empty() || slab_.size() - slab_used_ < kSlabRoomMin) {
        slab_ = pool_.allocate(options_.slab_bytes);
        slab_used_ = 0;
    }
    return {slab_.mutable_data() + slab_used_, slab_.size() - slab_used_};
}

Buffer SessionHost::take_from_slab(size_t bytes) {
    MILLRACE_ASSERT(bytes <= slab_.size() - slab_used_, "received bytes fit the room given");
    Buffer taken = slab_.slice(slab_used_, bytes);
    slab_used_ += bytes;
    return taken;
}

void SessionHost::recycle_slab() {
    if (slab_.unique()) slab_used_ = 0;
}

void SessionHost::wait_for_budget(Session& session) {
    if (session.waiting_for_budget_ || session.closing_) return;
    session.waiting_for_budget_ = true;
    waiting_.push_back(&session);
}

void SessionHost::stop_waiting(Session& session) {
    session.waiting_for_budget_ = false;
    waiting_.erase(std::remove(waiting_.begin(), waiting_.end(), &session), waiting_.end());
}

// Wakes all that wait once both budgets have room again: each asks anew, in the old order. The
// oldest large frame needs no room (Session::grow_frame).
void SessionHost::wake_waiting() {
    if (waiting_.empty() || !granted(queued_bytes_, options_.queued_request_bytes_max)) return;
    if (!granted(large_bytes_, options_.large_frame_bytes_max)) {
        if (large_.empty() || !large_.front()->waiting_for_budget_) return;
        Session& oldest = *large_.front();
        stop_waiting(oldest);
        oldest.wake_owner();
        return;
    }
    std::deque<Session*> woken;
    woken.swap(waiting_);
    for (Session* session : woken) {
        session->waiting_for_budget_ = false;
        session->wake_owner();
    }
}

Instant SessionHost::next_stall() const {
    Instant first = Instant::never();
    if (granted(large_bytes_, options_.large_frame_bytes_max)) return first;
    for (const Session* session : large_) {
        first = std::min(first, session->progress_at_ + kFrameStallMax);
    }
    return first;
}

void SessionHost::close_stalled(Instant now) {
    if (granted(large_bytes_, options_.large_frame_bytes_max)) return;
    const std::vector<Session*> holders = large_;  // who is closed leaves the list
    for (Session* session : holders) {
        if (now - session->progress_at_ < kFrameStallMax) continue;
        session->progress_at_ = now;
        // Where we do not read, the peer is to blame only if it does not take its answers.
        const bool deaf = session->unsent_bytes_ >= options_.limits.unsent_answer_bytes_max;
        if (!session->may_serve() && !deaf) continue;
        session->now_ = now;
        session->close("a large request stalled while other connections were waiting for memory");
    }
}

bool SessionHost::may_log_close(Instant now) {
    if (now - log_second_ >= seconds(1)) {
        if (unlogged_closes_ > 0) {
            log_warn(kLog, "closed {} more connections because of invalid requests", unlogged_closes_);
        }
        log_second_ = now;
        close_lines_ = 0;
        unlogged_closes_ = 0;
    }
    if (close_lines_ < kCloseLinesPerSecondMax) {
        close_lines_ += 1;
        return true;
    }
    unlogged_closes_ += 1;
    return false;
}

}  // namespace millrace::api
