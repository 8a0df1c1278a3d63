// src/net/peer_link.cc: one outbound connection: its requests, their deadlines, its reconnects.
#include "net/peer_link.h"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "millrace/base/endian.h"
#include "millrace/base/log.h"
#include "millrace/transport/kerberos.h"
#include "millrace/wire/api_key.h"
#include "net/outbound_socket.h"

namespace millrace::net {
namespace {

const LogChannel kLog{"net"};
constexpr Duration kProblemInterval = seconds(10);
constexpr Duration kBackOffFirst = milliseconds(50);    // reconnect.backoff.ms
constexpr Duration kBackOffMost = milliseconds(1'000);  // reconnect.backoff.max.ms
constexpr size_t kPrefixBytes = 4;
// The start of an answer is copied from a buffer of this size; the rest is received in place.
constexpr size_t kReceiveBytes = 16U << 10;
constexpr size_t kAnswerBytesMax = 256U << 20;
constexpr size_t kRequestsMax = 10'000;
constexpr int32_t kTlsAlertStart = 0x1503;  // record type and major version

/// Disconnected says that a process is not there; a network in between says nothing about it.
Errc errc_of_connect(int error) {
    return error == 0 || error == ECONNREFUSED || error == ECONNRESET ? Errc::Disconnected
                                                                      : Errc::NotFound;
}

std::string text_of_connect(int error) {
    return error == ECONNREFUSED ? env::kConnectionRefused : std::strerror(error);
}

/// The correlation id of a request frame (behind key and version), or -1 when it is too short.
int32_t correlation_id_of(ByteView framed) {
    constexpr size_t kAt = kPrefixBytes + 4;
    return framed.size < kAt + 4 ? -1 : load_big<int32_t>(framed.data + kAt);
}

Buffer with_size(const Buffer& frame) {
    Buffer bytes = Buffer::allocate(kPrefixBytes + frame.size());
    store_big(bytes.mutable_data(), static_cast<int32_t>(frame.size()));
    std::memcpy(bytes.mutable_data() + kPrefixBytes, frame.data(), frame.size());
    return bytes;
}

}  // namespace

PeerLink::PeerLink(EventLoop& loop, env::Background& background, env::PeerAddress address,
                   PeerSecurity security)
    : loop_(loop),
      background_(background),
      address_(std::move(address)),
      security_(std::move(security)),
      back_off_(kBackOffFirst) {}

PeerLink::~PeerLink() { abandon(); }

std::string PeerLink::name() const {
    return address_.host + ":" + std::to_string(address_.port);
}

void PeerLink::abandon() {
    loop_.cancel(deadline_timer_);
    loop_.cancel(back_off_timer_);
    loop_.forget_socket(stream_.descriptor());
    stream_.close();
    state_ = State::Abandoned;
    login_.reset();
    requests_.clear();
}

void PeerLink::send(BufferChain frame, Duration timeout, MoveFunction<void(Result<Buffer>)> done) {
    auto fail_later = [this, &done](Errc errc, std::string why) {
        loop_.post([callback = std::move(done), errc, text = std::move(why)]() mutable {
            callback(Status(errc, std::move(text)));
        });
    };
    if (requests_.size() >= kRequestsMax) {
        return fail_later(Errc::LimitExceeded, "too many requests are queued for " + name());
    }
    Buffer bytes = Buffer::allocate(kPrefixBytes + frame.size());
    store_big(bytes.mutable_data(), static_cast<int32_t>(frame.size()));
    const Result<Buffer> flat = frame.flatten();
    if (!flat.ok()) return fail_later(flat.status().errc(), flat.status().message());
    if (address_.purpose == env::PeerPurpose::MirrorSource && state_ != State::Open &&
        load_big<int16_t>(flat->data()) != static_cast<int16_t>(wire::ApiKey::ApiVersions)) {
        return fail_later(Errc::Disconnected, env::kNotConnected);
    }
    std::memcpy(bytes.mutable_data() + kPrefixBytes, flat->data(), flat->size());
    Request request;
    request.correlation_id = correlation_id_of(bytes.view());
    request.bytes = std::move(bytes);
    request.deadline = loop_.now() + timeout;
    request.done = std::move(done);
    requests_.push_back(std::move(request));
    arm_deadline();
    if (state_ == State::Idle) {
        start();
    } else if (state_ == State::Open) {
        // Later in this turn, so that frames sent together leave together and failures do not
        // call back from here.
        loop_.post([self = shared_from_this()] {
            if (self->state_ == State::Open) self->send_some();
        });
    }
}

void PeerLink::start() {
    if (const auto number = number_of(address_.host)) return connect_to({*number});
    state_ = State::Resolving;
    auto result = std::make_shared<std::vector<HostNumber>>();
    background_.run([result, host = address_.host] { *result = resolve_host(host); },
                    [self = shared_from_this(), result] {
        if (result->empty()) {
            return self->lose(Errc::NotFound, "cannot resolve " + self->address_.host);
        }
        self->connect_to(std::move(*result));
    });
}

void PeerLink::connect_to(std::vector<HostNumber> addresses) {
    if (state_ == State::Abandoned) return;
    addresses_.begin(std::move(addresses));
    connect_to_next();
}

void PeerLink::connect_to_next() {
    state_ = State::Connecting;
    OutboundSocket begun = begin_connect(addresses_.current(), address_.port);
    stream_.open(begun.descriptor);
    system_congestion_ = std::move(begun.system_congestion);
    if (begun.error == 0) {
        const Status watched = loop_.watch_socket(begun.descriptor, this);  // writable when connected
        if (watched.ok()) return;
        return loop_.post([self = shared_from_this(), why = watched.message()] {
            self->lose(Errc::LimitExceeded, "connect to " + self->name() + ": " + why);
        });
    }
    loop_.post([self = shared_from_this(), error = begun.error] {
        if (self->state_ == State::Connecting) self->on_connect_failed(error);
    });
}

/// `error` is an errno, or 0 when the peer closed the connection at once.
void PeerLink::on_connect_failed(int error) {
    const bool refused = errc_of_connect(error) == Errc::Disconnected;
    if (!addresses_.on_failed(refused)) {
        const std::string why = refused && !addresses_.all_refused() ? "none of its addresses responds"
                                : error != 0                         ? text_of_connect(error)
                                                                     : "closed";
        return lose(addresses_.all_refused() ? Errc::Disconnected : Errc::NotFound,
                    "connect to " + name() + ": " + why);
    }
    loop_.forget_socket(stream_.descriptor());
    stream_.close();
    // In a later turn: events of this one may still be those of the closed socket.
    state_ = State::Resolving;
    back_off_timer_ = loop_.arm(loop_.now(), [this] {
        back_off_timer_ = env::kNoTimer;
        connect_to_next();
    });
}

void PeerLink::on_socket(uint32_t events) {
    if (!stream_.is_open()) return;
    if (state_ == State::Connecting) {
        if ((events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) == 0) return;
        const int error = connect_error(stream_.descriptor());
        if (error != 0 || (events & (EPOLLERR | EPOLLHUP)) != 0) return on_connect_failed(error);
        on_connected();
    }
    if (state_ != State::Open) {
        if (state_ != State::Securing || !shake_hands()) return;
        events |= EPOLLIN;  // bytes may have come with the end of the handshake
    }
    if (!send_some()) return;
    const bool peer_ended = (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    if (peer_ended || (events & EPOLLIN) != 0) receive_some(peer_ended);
}

void PeerLink::on_connected() {
    settle_connected(stream_.descriptor(), system_congestion_, {address_.host, address_.port});
    state_ = State::Securing;
    if (security_.tls == nullptr) return;
    const Status secured = stream_.encrypt(security_.tls->get(), address_.host);
    if (!secured.ok()) lose(secured.errc(), "connect to " + name() + ": " + secured.message());
}

/// Who only looks keeps no connection: listeners with logins end those that do not log in.
void PeerLink::hang_up() {
    close_stream();
    state_ = State::Idle;
}

// False when it goes on later, or the connection was lost.
bool PeerLink::shake_hands() {
    switch (stream_.shake_hands()) {
        case transport::StreamState::Open: break;
        case transport::StreamState::Blocked: return false;
        default: {
            const std::string why = "connect to " + name() + ": " + stream_.problem();
            say_problem(why);
            lose(Errc::NotFound, why);
            return false;
        }
    }
    state_ = State::Open;
    if (security_.login) begin_login();
    return true;
}

/// Callers hear of each failure; the log of one in a while, for the node tries again all the time.
void PeerLink::say_problem(const std::string& why) {
    if (loop_.now() - problem_said_ < kProblemInterval) return;
    problem_said_ = loop_.now();
    log_warn(kLog, "{}", why);
}

void PeerLink::begin_login() {
    security::SaslClient::Options sasl = *security_.login;
    sasl.nonce = random_nonce();
    if (sasl.mechanism == security::Mechanism::Gssapi) {
        sasl.kerberos = transport::make_kerberos_client(sasl.kerberos_user, address_.host);
    }
    login_number_ += 1;
    login_.emplace(std::move(sasl), "millrace");
    login_bytes_ = with_size(login_->begin());
    login_again_at_ = Instant::never();
}

// False when the connection was lost.
bool PeerLink::on_login_answer(const Buffer& frame) {
    if (!login_->blocks()) return on_login_step(login_->on_answer(frame));
    struct Step {
        security::ClientLogin login;
        Result<std::optional<Buffer>> next = std::optional<Buffer>();
    };
    auto step = std::make_shared<Step>(Step{std::move(*login_)});
    background_.run([step, frame] { step->next = step->login.on_answer(frame); },
                    [self = shared_from_this(), step, number = login_number_] {
                        if (!self->login_ || self->login_number_ != number) return;  // lost meanwhile
                        *self->login_ = std::move(step->login);
                        self->on_login_step(std::move(step->next));
                    });
    return true;
}

// False when the connection was lost.
bool PeerLink::on_login_step(Result<std::optional<Buffer>> next) {
    if (!next.ok()) {
        const std::string& user = security_.login->user;  // which a token alone may know
        const std::string why = "authenticate to " + name() + (user.empty() ? "" : " as " + user) + ": " +
                                next.status().message();
        say_problem(why);
        lose(next.status().errc(), why);
        return false;
    }
    if (next->has_value()) {
        login_bytes_ = with_size(**next);
        return send_some();
    }
    // Java's clients begin anew after 85 % of the time, too.
    const int64_t lifetime_ms = login_->session_lifetime_ms();
    if (lifetime_ms > 0) login_again_at_ = loop_.now() + milliseconds(lifetime_ms * 85 / 100);
    login_.reset();
    return send_some();
}

// What the socket took; nothing when the connection was lost.
std::optional<size_t> PeerLink::send_bytes(const uint8_t* data, size_t size) {
    const iovec bytes{const_cast<uint8_t*>(data), size};
    const transport::Stream::Moved moved = stream_.write(&bytes, 1);
    if (moved.state != transport::StreamState::Broken && moved.state != transport::StreamState::Ended) {
        return moved.bytes;
    }
    lose(Errc::Disconnected, "send to " + name() + ": " + stream_.problem());
    return std::nullopt;
}

// False when the connection was lost.
bool PeerLink::send_login() {
    while (!login_bytes_.empty()) {
        const auto sent = send_bytes(login_bytes_.data(), login_bytes_.size());
        if (!sent) return false;
        if (*sent == 0) return true;
        login_bytes_ = login_bytes_.slice(*sent, login_bytes_.size() - *sent);
    }
    return flush();
}

bool PeerLink::flush() {
    if (stream_.flush() != transport::StreamState::Broken) return true;
    lose(Errc::Disconnected, "send to " + name() + ": " + stream_.problem());
    return false;
}

bool PeerLink::send_some() {
    if (!login_ && login_due() && sent_count_ == 0 && !requests_.empty() &&
        requests_.front().sent == 0) {
        begin_login();
    }
    if (login_) return send_login();
    while (sent_count_ < requests_.size()) {
        Request& request = requests_[sent_count_];
        if (request.sent == 0 && login_due()) break;  // once the others are answered
        const auto sent = send_bytes(request.bytes.data() + request.sent,
                                     request.bytes.size() - request.sent);
        if (!sent) return false;
        if (*sent == 0) return true;
        request.sent += *sent;
        if (request.sent < request.bytes.size()) continue;
        request.bytes = Buffer();
        sent_count_ += 1;
    }
    return flush();
}

// `peer_ended`: the end of the stream is there already, and raises no further event.
void PeerLink::receive_some(bool peer_ended) {
    const std::shared_ptr<PeerLink> alive = shared_from_this();
    if (received_.empty()) received_ = Buffer::allocate(kReceiveBytes);
    for (;;) {
        const size_t missing = answer_.size() - answer_filled_;
        const std::array<iovec, 2> room{{{answer_.mutable_data() + answer_filled_, missing},
                                         {received_.mutable_data() + received_filled_,
                                          received_.size() - received_filled_}}};
        const size_t skip = missing == 0 ? 1 : 0;
        const transport::Stream::Moved moved = stream_.read(room.data() + skip, room.size() - skip);
        const bool drained = moved.state == transport::StreamState::Blocked;
        if (moved.bytes > 0) {
            answer_filled_ += std::min(moved.bytes, missing);
            received_filled_ += moved.bytes - std::min(moved.bytes, missing);
            if (!take_answers()) return;
            if (login_due() && !send_some()) return;
            if (drained && !peer_ended) return;
            continue;
        }
        if (drained) return;
        return lose(Errc::Disconnected, moved.state == transport::StreamState::Ended
                                            ? name() + " closed the connection"
                                            : "receive from " + name() + ": " + stream_.problem());
    }
}

// Gives every complete answer to its request. False when the connection was lost meanwhile.
bool PeerLink::take_answers() {
    size_t at = 0;
    for (;;) {
        if (!answer_.empty()) {
            if (answer_filled_ < answer_.size()) break;
            answer_filled_ = 0;
            if (!take_answer(std::exchange(answer_, {}))) return false;
        }
        if (received_filled_ - at < kPrefixBytes) break;
        const int32_t size = load_big<int32_t>(received_.data() + at);
        if (size < 4 || static_cast<size_t>(size) > kAnswerBytesMax) {
            if (size >> 16 == kTlsAlertStart) {
                say_problem(name() + " uses TLS, but this node connects without it: compare "
                                     "listener.security.protocol.map on both nodes");
            }
            lose(Errc::Corrupt, name() + " sent a response with an invalid size of " + std::to_string(size) + " bytes");
            return false;
        }
        at += kPrefixBytes;
        answer_ = Buffer::allocate(static_cast<size_t>(size));
        answer_filled_ = std::min(answer_.size(), received_filled_ - at);
        std::memcpy(answer_.mutable_data(), received_.data() + at, answer_filled_);
        at += answer_filled_;
    }
    received_filled_ -= at;
    std::memmove(received_.mutable_data(), received_.data() + at, received_filled_);
    if (address_.purpose == env::PeerPurpose::BrokerLook && requests_.empty()) {
        hang_up();
        return false;
    }
    return true;
}

// False when the connection was lost.
bool PeerLink::take_answer(Buffer answer) {
    if (login_) return on_login_answer(answer);
    if (sent_count_ == 0 || load_big<int32_t>(answer.data()) != requests_.front().correlation_id) {
        lose(Errc::Corrupt, name() + " sent a response that matches no request");
        return false;
    }
    back_off_ = kBackOffFirst;
    Request request = std::move(requests_.front());
    requests_.pop_front();
    sent_count_ -= 1;
    request.done(std::move(answer));
    return stream_.is_open();  // the caller may have disconnected
}

void PeerLink::close_stream() {
    loop_.forget_socket(stream_.descriptor());
    stream_.close();
    received_filled_ = 0;
    answer_ = Buffer();
    answer_filled_ = 0;
}

// Ends the connection, fails all its requests, and waits a little before the next try.
void PeerLink::lose(Errc errc, const std::string& why) {
    if (state_ == State::Abandoned) return;
    const std::shared_ptr<PeerLink> alive = shared_from_this();
    // With TLS 1.3 a refused certificate shows only at the first read or write.
    if (stream_.is_open() && stream_.problem().starts_with("TLS handshake: ")) say_problem(why);
    close_stream();
    sent_count_ = 0;
    login_.reset();
    login_bytes_ = Buffer();
    login_again_at_ = Instant::never();
    state_ = State::BackingOff;
    loop_.cancel(back_off_timer_);
    // The events of this turn may still name this; the owner keeps links for ever.
    back_off_timer_ = loop_.arm(loop_.now() + back_off_, [this] {
        back_off_timer_ = env::kNoTimer;
        state_ = State::Idle;
        if (!requests_.empty()) start();
    });
    back_off_ = std::min(back_off_ * 2, kBackOffMost);
    fail_requests(errc, why);
}

/// After a plain close the kernel would go on sending requests that were reported as failed.
void PeerLink::reset(Errc errc, const std::string& why) {
    reset_at_close(stream_.descriptor());
    lose(errc, why);
}

void PeerLink::disconnect() {
    if (requests_.empty()) return;
    const std::string why = "the requests to " + name() + " were cancelled";
    if (stream_.is_open()) return reset(Errc::Cancelled, why);
    fail_requests(Errc::Cancelled, why);
}

void PeerLink::fail_requests(Errc errc, const std::string& why) {
    std::deque<Request> failed;
    failed.swap(requests_);
    for (Request& request : failed) request.done(Status(errc, why));
}

void PeerLink::arm_deadline() {
    Instant earliest = Instant::never();
    for (const Request& request : requests_) earliest = std::min(earliest, request.deadline);
    if (earliest >= deadline_armed_) return;
    loop_.cancel(deadline_timer_);
    deadline_armed_ = earliest;
    deadline_timer_ = loop_.arm(earliest, [this] {
        deadline_timer_ = env::kNoTimer;
        deadline_armed_ = Instant::never();
        expire();
    });
}

void PeerLink::expire() {
    const std::shared_ptr<PeerLink> alive = shared_from_this();
    const Instant now = loop_.now();
    bool sent_one_expired = false;
    std::vector<Request> expired;
    for (size_t i = 0; i < requests_.size();) {
        if (requests_[i].deadline > now) {
            ++i;
            continue;
        }
        const bool started = i < sent_count_ || requests_[i].sent > 0;
        sent_one_expired = sent_one_expired || started;
        if (i < sent_count_) sent_count_ -= 1;
        expired.push_back(std::move(requests_[i]));
        requests_.erase(requests_.begin() + static_cast<ptrdiff_t>(i));
    }
    for (Request& request : expired) {
        request.done(Status(Errc::TimedOut, "no response from " + name() + " in time"));
    }
    if (state_ == State::Connecting && !expired.empty()) addresses_.on_failed(false);
    // One that nobody answers for so long, before anything was asked, is dead, too.
    const bool begins = login_ || state_ == State::Connecting || state_ == State::Securing;
    if ((sent_one_expired || (begins && !expired.empty())) && stream_.is_open()) {
        if (state_ == State::Securing && security_.tls != nullptr) {
            say_problem("connect to " + name() + ": the TLS handshake timed out");
        }
        const std::string why = "an earlier request to " + name() + " timed out";
        if (sent_one_expired) {
            reset(Errc::Disconnected, why);
        } else {
            lose(Errc::Disconnected, why);
        }
    }
    arm_deadline();
}

}  // namespace millrace::net
