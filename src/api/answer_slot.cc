// src/api/answer_slot.cc: how handlers reach the session of their request, as long as it lives.
#include <algorithm>
#include <utility>

#include "millrace/api/dispatch.h"
#include "api/known_rights.h"
#include "api/session_home.h"
#include "api/session_link.h"
#include "millrace/api/request_context.h"
#include "millrace/api/session.h"
#include "millrace/broker/share_requests.h"

namespace millrace::api {

AnswerSlot::AnswerSlot(SessionLink* link, uint64_t sequence) noexcept
    : link_(link), sequence_(sequence) {
    link_->references += 1;
}

AnswerSlot::AnswerSlot(const AnswerSlot& other) noexcept
    : link_(other.link_), sequence_(other.sequence_) {
    if (link_ != nullptr) link_->references += 1;
}

AnswerSlot::AnswerSlot(AnswerSlot&& other) noexcept
    : link_(std::exchange(other.link_, nullptr)), sequence_(other.sequence_) {}

AnswerSlot& AnswerSlot::operator=(AnswerSlot other) noexcept {
    std::swap(link_, other.link_);
    std::swap(sequence_, other.sequence_);
    return *this;
}

AnswerSlot::~AnswerSlot() {
    if (link_ != nullptr) release_link(link_);
}

bool AnswerSlot::connected() const noexcept {
    return link_ != nullptr && link_->session != nullptr && !link_->session->closing_;
}

bool AnswerSlot::pending() const noexcept {
    if (!connected()) return false;
    const Session::Slot* slot = link_->session->find_slot(sequence_);
    return slot != nullptr && slot->pending;
}

void AnswerSlot::answer(BufferChain frame) const {
    if (!pending()) return;
    Session& session = *link_->session;
    Session::Slot& slot = *session.find_slot(sequence_);
    session.unsent_bytes_ += frame.size();
    slot.answer = std::move(frame);
    session.settle(slot);
}

void AnswerSlot::answer_nothing() const {
    if (!pending()) return;
    link_->session->settle(*link_->session->find_slot(sequence_));
}

void AnswerSlot::close(std::string_view reason) const {
    if (!pending()) return;
    Session& session = *link_->session;
    Session::Slot& slot = *session.find_slot(sequence_);
    slot.pending = false;
    session.close(api_label(slot.api_key, slot.version) + ": " + std::string(reason));
}

void AnswerSlot::throttle(Duration time) const {
    if (!connected()) return;
    Session& session = *link_->session;
    session.throttle_ = std::max(session.throttle_, time);
    session.wake_owner();
}

void AnswerSlot::allow_next() const {
    if (!pending()) return;
    link_->session->release_next(*link_->session->find_slot(sequence_));
}

Duration AnswerSlot::charge_time() const {
    if (!pending()) return {};
    return link_->session->charge_time(*link_->session->find_slot(sequence_));
}

void AnswerSlot::charge_wait(Duration wait) const {
    if (!pending()) return;
    Session::Slot& slot = *link_->session->find_slot(sequence_);
    slot.wait = std::max(slot.wait, wait);
}

int32_t AnswerSlot::settle_throttle(int32_t throttle_ms) const {
    if (!pending()) return throttle_ms;
    return link_->session->settle_throttle(*link_->session->find_slot(sequence_), throttle_ms);
}

void AnswerSlot::exempt_from_quotas() const {
    if (pending()) link_->session->find_slot(sequence_)->charged = false;
}

void AnswerSlot::set_client_software(std::string name, std::string version) const {
    if (!connected()) return;
    Session& session = *link_->session;
    auto changed = std::make_shared<ConnectionFacts>(*session.facts_);
    changed->client_software_name = std::move(name);
    changed->client_software_version = std::move(version);
    session.change_facts(std::move(changed));
    session.note_versions_asked();
}

void AnswerSlot::set_http_caller(std::string address) const {
    if (!connected()) return;
    auto changed = std::make_shared<ConnectionFacts>(*link_->session->facts_);
    changed->http_caller = std::move(address);
    link_->session->change_facts(std::move(changed));
}

void AnswerSlot::assume_principal(std::string principal) const {
    if (!connected()) return;
    Session& session = *link_->session;
    auto changed = std::make_shared<ConnectionFacts>(*session.facts_);
    changed->principal = std::move(principal);
    changed->token_authenticated = true;  // so that it cannot create a delegation token for that user
    session.change_facts(std::move(changed));
}

void AnswerSlot::note_owner(ShardId owner) const {
    if (!connected()) return;
    if (SessionHome* home = link_->session->home()) home->choice.on_asked(owner);
}

void AnswerSlot::note_fetch_session(int32_t id) const {
    if (!connected()) return;
    if (SessionHome* home = link_->session->home()) home->fetch_session = id;
}

void AnswerSlot::note_share_session(broker::Shard& shard) const {
    if (!connected()) return;
    Session& session = *link_->session;
    session.end_share_sessions_ = broker::share_connection_end(shard, session.facts_->id);
}

KnownRights* AnswerSlot::known_rights() const {
    if (link_ == nullptr || link_->session == nullptr) return nullptr;
    std::unique_ptr<KnownRights>& known = link_->session->known_rights_;
    if (known == nullptr) known = std::make_unique<KnownRights>();
    return known.get();
}

}  // namespace millrace::api
