// src/api/session_login.cc: SASL on a connection: SaslHandshake (17) and SaslAuthenticate (36), and
// what else a peer may send before and while it logs in.
//
// Served: v0-1 and v0-2. Behavior: Kafka's SaslServerAuthenticator, its texts and its silences. A
// failure is answered, and the connection closed, only after
// connection.failed.authentication.delay.ms: who guesses passwords waits for each.
// Not done: requests other than ApiVersions and SaslHandshake in place of a token are closed without
// the answer in their own shape.
#include <algorithm>
#include <utility>

#include "api/issuer_documents.h"
#include "api/login.h"
#include "api/lookup.h"
#include "api/session_link.h"
#include "api/token_keys.h"
#include "millrace/api/dispatch.h"
#include "millrace/base/encoding.h"
#include "millrace/base/error_code.h"
#include "millrace/base/sha2.h"
#include "millrace/base/utf8.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/api_versions_response.h"
#include "millrace/wire/gen/sasl_authenticate_request.h"
#include "millrace/wire/gen/sasl_authenticate_response.h"
#include "millrace/wire/gen/sasl_handshake_request.h"
#include "millrace/wire/gen/sasl_handshake_response.h"
#include "millrace/wire/headers.h"

namespace millrace::api {
namespace {

using Outcome = security::SaslStep::Outcome;

/// A connection may begin to log in anew this often (KIP-368).
constexpr Duration kLoginAgainMin = seconds(1);
constexpr int16_t kNamesItsSoftwareFrom = 3;  // ApiVersions (KIP-511)
/// Names of clients' own making stand in some texts, which have a limit on the wire.
constexpr size_t kRefusalBytesMax = 2000;

WallMs wall_of(broker::Shard* shard) {
    return shard == nullptr ? WallMs{} : shard->env().clock.wall();
}

/// Null when there is none of this id, or it is over: its login would end with its first request.
const metadata::DelegationTokenImage* find_token(broker::Shard* shard, std::string_view id) {
    if (shard == nullptr) return nullptr;
    const auto* found = shard->image().delegation_tokens.find(std::string(id));
    if (found == nullptr || (*found)->expiration_ms <= wall_of(shard).value) return nullptr;
    return found->get();
}

/// PLAIN's users of the listener, SCRAM's and delegation tokens from the metadata log, and whom the
/// issuer of a bearer token names.
class KnownUsers final : public security::Credentials {
  public:
    KnownUsers(const config::SaslListener& listener, broker::Shard* shard, const TokenKeys* token_keys,
               IssuerDocuments* issuers)
        : listener_(listener), shard_(shard), token_keys_(token_keys), issuers_(issuers) {}

    const std::string* plain_password(std::string_view user) const override {
        const auto found = listener_.plain_users.find(user);
        return found == listener_.plain_users.end() ? nullptr : &found->second;
    }
    std::optional<security::ScramCredential> scram(security::Mechanism mechanism,
                                                   std::string_view user) const override {
        if (shard_ == nullptr) return std::nullopt;
        const int8_t type = mechanism == security::Mechanism::ScramSha256 ? 1 : 2;
        const auto* found = shard_->image().scram.find(metadata::ScramKey(type, user));
        if (found == nullptr) return std::nullopt;
        const metadata::ScramImage& stored = **found;
        return security::ScramCredential{stored.salt, stored.stored_key, stored.server_key,
                                         stored.iterations};
    }

    std::optional<security::TokenCredential> token(security::Mechanism mechanism,
                                                   std::string_view id) const override {
        const auto* known = token_keys_ == nullptr ? nullptr : find_token(shard_, id);
        const auto* keys = known == nullptr ? nullptr : token_keys_->find(mechanism, id);
        if (keys == nullptr) return std::nullopt;
        return security::TokenCredential{*keys, known->owner.substr(known->owner.find(':') + 1),
                                         WallMs{known->expiration_ms}};
    }
    Result<security::BearerIdentity> bearer(std::string_view token) const override {
        const static security::JsonWebKeys none;
        const config::BearerListener& rules = *listener_.bearer;
        return security::check_token(token, issuers_ == nullptr ? none : issuers_->keys(rules),
                                     rules.rules, wall_of(shard_));
    }

  private:
    const config::SaslListener& listener_;
    broker::Shard* shard_;
    const TokenKeys* token_keys_;
    IssuerDocuments* issuers_;
};

template <class Response>
BufferChain encode_answer(const ParsedHead& head, const Response& response) {
    wire::Writer writer;
    writer.begin_frame();
    wire::encode_response_head(writer, static_cast<wire::ApiKey>(head.api_key), head.version,
                               head.correlation_id);
    response.encode(writer, head.version);
    MILLRACE_ASSERT(writer.ok(), "an answer made here fits its version");
    return writer.finish_frame();
}

wire::SaslHandshakeResponse handshake_answer(const config::SaslListener& listener, ErrorCode error) {
    wire::SaslHandshakeResponse response;
    response.error_code = code(error);
    for (const auto& offer : listener.offers) {
        response.mechanisms.emplace_back(security::mechanism_name(offer.mechanism));
    }
    return response;
}

BufferChain refusal(const ParsedHead& head, ErrorCode error, std::string text) {
    wire::SaslAuthenticateResponse response;
    response.error_code = code(error);
    if (text.size() > kRefusalBytesMax) text = utf8_repaired(text.substr(0, kRefusalBytesMax));
    response.error_message = std::move(text);
    return encode_answer(head, response);
}

/// A token without a header, as tools made for SaslHandshake v0 expect it.
BufferChain raw_answer(std::string_view token) {
    wire::Writer writer;
    writer.begin_frame();
    writer.raw(ByteView(token));
    return writer.finish_frame();
}

/// What a request hears that came in place of a token.
BufferChain illegal_state_answer(const ParsedHead& head) {
    const ErrorCode error = ErrorCode::IllegalSaslState;
    if (head.row != nullptr && head.row->key == wire::ApiKey::ApiVersions && !head.version_unknown) {
        wire::ApiVersionsResponse response;
        response.error_code = code(error);
        return encode_answer(head, response);
    }
    if (head.row != nullptr && head.row->key == wire::ApiKey::SaslHandshake) {
        wire::SaslHandshakeResponse response;
        response.error_code = code(error);
        return encode_answer(head, response);
    }
    return {};
}

std::string principal_of(const std::string& user) { return "User:" + user; }

}  // namespace

std::shared_ptr<const config::SaslListener> SessionHost::sasl_listener(const std::string& name) {
    if (options_.sasl_instead) return options_.sasl_instead;
    if (shard_ == nullptr) return nullptr;
    const auto& configs = shard_->image().configs.by_target;
    const auto stored = [&](const std::string& broker) {
        const auto* found = configs.find(
            metadata::ConfigTarget{metadata::ConfigResource::Broker, broker});
        return found == nullptr ? nullptr : *found;
    };
    const auto own = stored(std::to_string(shard_->config().node_id.value));
    const auto all = stored("");
    std::shared_ptr<SaslRules>& rules = sasl_rules_[name];
    if (rules == nullptr || rules->own != own || rules->all != all) {
        auto made = config::make_sasl_listener(shard_->config_layers(), name);
        if (!made.ok()) return nullptr;
        rules = std::make_shared<SaslRules>(
            SaslRules{own, all, std::make_shared<const config::SaslListener>(*std::move(made))});
    }
    return rules->listener;
}

std::string SessionHost::next_nonce(uint64_t connection_id) {
    const std::string count =
        "nonce " + std::to_string(connection_id) + " " + std::to_string(++nonces_);
    const auto bits = hmac_sha2(ShaKind::Sha256, ByteView(options_.secret), ByteView(count));
    constexpr size_t kNonceBytes = 18;  // 24 characters, none of them a comma
    return encode_base64({bits.data(), kNonceBytes});
}

void Session::begin_login() {
    login_ = std::make_unique<Login>();
    login_->deadline = facts_->opened + kLoginTimeMax;
}

bool Session::login_failed() const {
    return login_ != nullptr && login_->stage == LoginStage::Failed;
}

bool Session::expects_raw_token() const {
    return login_ != nullptr && login_->stage == LoginStage::RawTokens;
}

Instant Session::login_wake_at() const {
    if (login_ == nullptr) return Instant::never();
    if (login_->stage == LoginStage::Failed) return login_->answer_at;
    return authenticated_ ? Instant::never() : login_->deadline;
}

void Session::look_at_login() {
    if (login_ == nullptr || closing_ || now_ < login_wake_at()) return;
    if (login_->stage != LoginStage::Failed) {
        return close("not authenticated within " + std::to_string(kLoginTimeMax.millis() / 1000) + " s");
    }
    Slot* slot = find_slot(login_->answer_sequence);
    if (slot != nullptr && slot->pending && !login_->answer.empty()) {
        unsent_bytes_ += login_->answer.size();
        slot->answer = std::move(login_->answer);
        settle(*slot);
    }
    close(login_->reason);
}

void Session::fail_login(BufferChain answer, std::string reason) {
    const uint32_t delay_ms = host_.options_.limits.failed_login_delay_ms;
    login_->stage = LoginStage::Failed;
    login_->answer_at = now_ + milliseconds(delay_ms);
    login_->answer_sequence = first_sequence_ + (slots_.size() - slots_head_ - 1);
    login_->answer = std::move(answer);
    login_->reason = std::move(reason);
}

void Session::note_versions_asked() {
    if (login_ != nullptr && login_->stage == LoginStage::Start) {
        login_->stage = LoginStage::Versioned;
    }
}

// True when the frame belongs to the login; false: it is a request like any other.
bool Session::serve_login(const AnswerSlot& place, const Buffer& frame, const ParsedHead& head) {
    const auto asks = [&](wire::ApiKey key) { return head.row != nullptr && head.row->key == key; };
    switch (login_->stage) {
        case LoginStage::Start:
        case LoginStage::Versioned:
            if (head.row == nullptr) return false;  // closed for its own reason
            if (asks(wire::ApiKey::SaslHandshake)) return shake_hands(place, frame, head), true;
            if (!asks(wire::ApiKey::ApiVersions)) {
                return place.close("request before authentication"), true;
            }
            if (login_->stage == LoginStage::Versioned) {
                return place.close("second ApiVersions request before authentication"), true;
            }
            // Later versions may be refused for what they say of the client; it asks again then. Their
            // handler calls note_versions_asked() when it is content.
            if (!head.version_unknown && head.version < kNamesItsSoftwareFrom) note_versions_asked();
            return false;
        case LoginStage::Tokens:
            if (asks(wire::ApiKey::SaslAuthenticate)) {
                wire::Reader reader(frame.slice(head.body_at, frame.size() - head.body_at));
                wire::SaslAuthenticateRequest request;
                if (!request.decode(reader, head.version)) {
                    return place.close("cannot parse the request body: " + reader.error_text()), true;
                }
                return take_token(place, request.auth_bytes, &head), true;
            }
            if (head.api_key == static_cast<int16_t>(wire::ApiKey::SaslAuthenticate)) return false;
            return fail_login(illegal_state_answer(head), "expected a SASL token, but received a request"), true;
        case LoginStage::RawTokens: return take_token(place, frame, nullptr), true;
        case LoginStage::Failed: return true;
        case LoginStage::Done: break;
    }
    if (asks(wire::ApiKey::SaslHandshake) && login_->expires != Instant::never() &&
        (!login_->again_at || now_ - *login_->again_at >= kLoginAgainMin)) {
        login_->again_at = now_;
        return shake_hands(place, frame, head), true;
    }
    if (now_ < login_->expires) return false;
    return place.close("the SASL session expired; the client must re-authenticate"), true;
}

void Session::shake_hands(const AnswerSlot& place, const Buffer& frame, const ParsedHead& head) {
    wire::Reader reader(frame.slice(head.body_at, frame.size() - head.body_at));
    wire::SaslHandshakeRequest request;
    if (!request.decode(reader, head.version)) {
        return place.close("cannot parse the request body: " + reader.error_text());
    }
    login_->listener = host_.sasl_listener(facts_->listener);
    if (login_->listener == nullptr) return place.close("the listener's SASL settings are invalid");
    const config::SaslListener& listener = *login_->listener;
    const auto* offer = listener.find(request.mechanism);
    if (offer == nullptr) {
        return fail_login(
            encode_answer(head, handshake_answer(listener, ErrorCode::UnsupportedSaslMechanism)),
            "the requested SASL mechanism is not enabled");
    }
    login_->server.emplace(security::SaslServer::Options{
        offer->mechanism, host_.next_nonce(facts_->id), host_.options_.secret, authenticated_,
        listener.connection_strings});
    login_->waited = false;
    if (offer->mechanism == security::Mechanism::Gssapi) {
        if (host_.options_.kerberos == nullptr) return place.close("Kerberos is not available on this node");
        login_->kerberos = host_.options_.kerberos(listener.kerberos->keytab);
    }
    login_->stage = head.version == 0 ? LoginStage::RawTokens : LoginStage::Tokens;
    place.answer(encode_answer(head, handshake_answer(listener, ErrorCode::None)));
}

HeldToken Session::held_token(const Buffer& token, const ParsedHead* head) const {
    HeldToken held;
    link_->references += 1;
    held.link.reset(link_);
    held.sequence = first_sequence_ + (slots_.size() - slots_head_ - 1);
    held.token = Buffer::copy_of(token.view());
    if (head != nullptr) {
        held.head = *head;
        held.head->client_id = {};  // it lies in the frame
    }
    return held;
}

// Until the token that came last is answered, nothing behind it is served.
void Session::hold_next() { slots_.back().holds_next = next_held_ = true; }

template <class Then>
void Session::go_on(const HeldToken& held, Then then) {
    Session* session = held.link->session;
    if (session == nullptr || session->closing_) return;
    session->now_ = session->host_.shard_->env().clock.now();
    then(*session, AnswerSlot(session->link_, held.sequence), held.head ? &*held.head : nullptr);
    session->wake_owner();  // for what has to be sent, or waits for its time
}

// The keys of a delegation token are made, and those of an issuer read, away from this thread. True: the
// token is looked at again after that.
bool Session::wait_for_keys(const Buffer& token, const ParsedHead* head) {
    if (std::exchange(login_->waited, true) || host_.shard_ == nullptr) return false;
    const auto again = [&]() -> MoveFunction<void()> {
        return [held = held_token(token, head)] {
            go_on(held, [&](Session& session, const AnswerSlot& place, const ParsedHead* its_head) {
                session.take_token(place, held.token, its_head);
            });
        };
    };
    const security::Mechanism mechanism = login_->server->mechanism();
    bool waits = false;
    if (security::is_scram(mechanism) && host_.token_keys_ != nullptr) {
        const std::string id = security::scram_user(token.view());
        waits = find_token(host_.shard_, id) != nullptr && host_.token_keys_->find(mechanism, id) == nullptr;
        if (waits) host_.token_keys_->make(mechanism, id, again());
    } else if (mechanism == security::Mechanism::OauthBearer && login_->listener->bearer->rules.is_signed) {
        const std::string key = security::key_id_of(security::bearer_token(token.view()));
        waits = host_.issuer_documents_->wait(*login_->listener->bearer, key, again());
    }
    if (waits) hold_next();
    return waits;
}

void Session::take_kerberos_token(const Buffer& token, const ParsedHead* head) {
    auto step = std::make_shared<security::KerberosStep>();
    hold_next();
    host_.shard_->env().background.run(
        [step, kerberos = login_->kerberos, copy = Buffer::copy_of(token.view())] {
            *step = kerberos->step(copy.view());
        },
        [step, held = held_token({}, head)] {
            go_on(held, [&](Session& session, const AnswerSlot& place, const ParsedHead* its_head) {
                session.finish_kerberos_step(place, its_head, std::move(*step));
            });
        });
}

void Session::finish_kerberos_step(const AnswerSlot& place, const ParsedHead* head,
                                   security::KerberosStep step) {
    using Kerberos = security::KerberosStep::Outcome;
    if (step.outcome == Kerberos::TryAgain) return fail_login({}, std::move(step.reason));
    if (step.outcome == Kerberos::Refused) {
        return answer_step(place, head, login_->server->refuse(std::move(step.reason)));
    }
    security::SaslStep answer;
    answer.outcome = step.outcome == Kerberos::Done ? Outcome::Done : Outcome::More;
    answer.token = std::move(step.token);
    if (step.outcome == Kerberos::Done) {
        auto name = login_->listener->kerberos->names.local_name(step.principal, step.default_realm);
        // Without an answer, as Kafka: the rules may be mended, and the client shall try again.
        if (!name.ok()) return fail_login({}, step.principal + ": " + name.status().message());
        answer.user = *std::move(name);
    }
    answer_step(place, head, std::move(answer));
}

// `head` is null for a raw token.
void Session::take_token(const AnswerSlot& place, const Buffer& token, const ParsedHead* head) {
    const security::Mechanism mechanism = login_->server->mechanism();
    if (login_->mechanism.value_or(mechanism) != mechanism) {
        return fail_login({}, "re-authentication with a different SASL mechanism");
    }
    broker::Shard* shard = host_.shard_;
    if (security::is_scram(mechanism) && shard != nullptr &&
        shard->image().provenance.offset == kNoOffset) {
        // No failure of the client's: it shall try again.
        return place.close("SCRAM credentials are not loaded yet");
    }
    if (mechanism == security::Mechanism::Gssapi) return take_kerberos_token(token, head);
    if (wait_for_keys(token, head)) return;
    const auto& bearer = login_->listener->bearer;
    if (mechanism == security::Mechanism::OauthBearer && bearer->rules.is_signed && shard != nullptr &&
        host_.issuer_documents_->keys(*bearer).all().empty()) {
        return place.close("the token issuer's keys are not loaded yet");
    }
    const KnownUsers users(*login_->listener, shard, host_.token_keys_.get(), host_.issuer_documents_.get());
    answer_step(place, head, login_->server->step(token.view(), users));
}

void Session::answer_step(const AnswerSlot& place, const ParsedHead* head, security::SaslStep step) {
    if (step.outcome == Outcome::Done && authenticated_ && step.user != login_->user) {
        step.outcome = Outcome::Failed;
        step.error = "Cannot change principals during re-authentication from " +
                     std::string("User.") + login_->user + ": User." + step.user;
    }
    if (step.outcome == Outcome::Failed) {
        BufferChain answer;
        if (head != nullptr) answer = refusal(*head, ErrorCode::SaslAuthenticationFailed, step.error);
        return fail_login(std::move(answer), step.reason.empty() ? step.error : step.reason);
    }
    wire::SaslAuthenticateResponse response;
    if (step.outcome == Outcome::Done) response.session_lifetime_ms = end_login(step).millis();
    if (head == nullptr) return place.answer(raw_answer(step.token));
    response.auth_bytes = Buffer::copy_of(step.token);
    place.answer(encode_answer(*head, response));
}

// The peer is who it says it is; for how long (zero: for ever).
Duration Session::end_login(const security::SaslStep& step) {
    const security::Mechanism mechanism = login_->server->mechanism();
    Duration most = login_->listener->find(security::mechanism_name(mechanism))->session_max;
    if (step.expires) {
        // At least 1 ms: 0 would say that there is no end.
        const auto left = milliseconds(std::max<int64_t>(step.expires->value - wall_of(host_.shard_).value, 1));
        most = most > Duration{} ? std::min(most, left) : left;
    }
    login_->stage = LoginStage::Done;
    login_->user = step.user;
    login_->mechanism = mechanism;
    login_->expires = most > Duration{} ? now_ + most : Instant::never();
    login_->server.reset();
    login_->kerberos.reset();
    login_->listener.reset();
    auto changed = std::make_shared<ConnectionFacts>(*facts_);
    changed->principal = principal_of(step.user);
    changed->token_authenticated = step.by_token;
    change_facts(std::move(changed));
    authenticated_ = true;
    return most;
}

}  // namespace millrace::api
