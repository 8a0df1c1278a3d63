// tests/sim/sealed_stream.cc: transport's streams and TLS contexts in a simulated world: no libssl, no kernel.
//
// Whoever includes millrace/transport/stream.h gets these in the simulator, net's connections and links
// among them. Like TLS 1.3 it takes rounds, shows certificates, refuses, hangs now and then (Sockets), cuts
// bytes into records of its own sizes, sends records that carry none, and says farewell or not. Like no TLS it
// fails the run where somebody uses it wrongly: reads before the peer is known, sends a file's bytes unsealed,
// begins with a certificate that was replaced, or loses, doubles or reorders what is sealed.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <sstream>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/transport/kerberos.h"
#include "millrace/transport/stream.h"
#include "millrace/transport/tls_context.h"
#include "sim/sealed_context.h"
#include "sim/sockets.h"

namespace {

using millrace::ByteView;
using millrace::sim::Sockets;

enum class Kind : uint8_t { Hello = 1, More, Certificate, Finished, Alert, Ticket, Data, NewKeys, Farewell };
constexpr size_t kHeadBytes = 4;   // kind, size (3)
constexpr size_t kCheckBytes = 4;  // of the body and the record's number
constexpr size_t kRecordBytesMax = 16U << 10;
constexpr size_t kSealedAtOnce = 256U << 10;  // by one call, as transport/stream.cc
constexpr uint64_t kRoundsMost = 2;

struct Record {
    Kind kind;
    std::string body;
};

uint32_t check_of(std::string_view body, uint64_t number) {
    return millrace::crc32c(ByteView(body)) + static_cast<uint32_t>(number) * 0x9e3779b9U;
}

/// Another text on the wire than in memory: bytes that were not sealed are found out.
void scramble(std::string& body, uint64_t number) {
    auto mask = static_cast<uint8_t>(number * 31 + 0x5a);
    for (char& c : body) {
        c = static_cast<char>(static_cast<uint8_t>(c) ^ mask);
        mask = static_cast<uint8_t>(mask * 5 + 1);
    }
}

[[noreturn]] void break_run(std::string_view what) {
    Sockets::here().world().fail(millrace::sim::kExitSafety, "tls", what);
}

}  // namespace

/// One side of a connection.
struct ssl_st {
    ssl_st(const ssl_ctx_st& its_context, bool is_server, std::vector<char>& its_output)
        : context(its_context), serves(is_server), output(its_output) {}

    const ssl_ctx_st& context;
    const bool serves;
    std::vector<char>& output;
    std::string peer_name;     // whom a client wants
    std::string arrived;       // less than a record
    std::string plain;         // opened, not read yet
    std::optional<std::string> peer;
    std::string problem;
    uint64_t rounds = 0;
    uint64_t sealed = 0;       // records so far
    uint64_t opened = 0;
    bool begun = false;
    bool done = false;
    bool hangs = false;        // half way, and for ever
    bool peer_left = false;    // with a farewell

    void seal(Kind kind, std::string body) {
        if (kind == Kind::Data && Sockets::here().lie == millrace::sim::SocketLie::Unsealed && sealed % 50 == 49) {
            output.insert(output.end(), body.begin(), body.end());
            return;
        }
        const uint32_t check = check_of(body, sealed);
        scramble(body, sealed);
        ++sealed;
        std::string record(kHeadBytes + kCheckBytes, '\0');
        auto* const head = reinterpret_cast<uint8_t*>(record.data());
        millrace::store_big(head, static_cast<uint32_t>(body.size()));
        head[0] = static_cast<uint8_t>(kind);
        millrace::store_big(head + kHeadBytes, check);
        record += body;
        output.insert(output.end(), record.begin(), record.end());
    }

    /// The next whole record of what the socket has.
    std::optional<Record> next(millrace::sim::Socket& socket) {
        arrived += socket.take(socket.arrived());
        if (arrived.size() < kHeadBytes + kCheckBytes) return std::nullopt;
        auto* const head = reinterpret_cast<uint8_t*>(arrived.data());
        const size_t size = millrace::load_big<uint32_t>(head) & 0xffffffU;
        const auto kind = static_cast<Kind>(head[0]);
        if (kind < Kind::Hello || kind > Kind::Farewell || size > kRecordBytesMax) {
            break_run("bytes that nobody sealed arrive as a record");
        }
        if (arrived.size() < kHeadBytes + kCheckBytes + size) return std::nullopt;
        Record record{kind, arrived.substr(kHeadBytes + kCheckBytes, size)};
        scramble(record.body, opened);
        if (check_of(record.body, opened) != millrace::load_big<uint32_t>(head + kHeadBytes)) {
            break_run("a record is altered, lost, doubled or out of order");
        }
        ++opened;
        arrived.erase(0, kHeadBytes + kCheckBytes + size);
        return record;
    }

    std::string certificate() const { return std::to_string(context.issuer) + " " + context.subject; }

    /// True when the shown certificate is one to believe, or none was asked for.
    bool believe(const std::string& shown) {
        using millrace::security::TlsClientAuth;
        if (serves && context.client_auth == TlsClientAuth::None) return true;
        std::istringstream words(shown);
        int issuer = 0;
        std::string subject;
        words >> issuer >> subject;
        if (subject.empty()) return serves && context.client_auth == TlsClientAuth::Requested;
        if (!context.trusted.contains(issuer)) return false;
        if (!peer_name.empty() && subject != "CN=" + peer_name) return false;
        peer = subject;
        return true;
    }

    void refuse(const std::string& why) {
        problem = why;
        seal(Kind::Alert, why);
    }

    void serve(const Record& record, millrace::sim::Socket& socket, millrace::sim::World& world) {
        if (record.kind == Kind::Hello || record.kind == Kind::More) {
            if (record.kind == Kind::Hello) rounds = world.rng().below(kRoundsMost + 1);
            if (Sockets::here().has_trouble) {
                hangs = world.rng().chance(1, 150);
                socket.hangs = hangs;
                if (world.rng().chance(1, 80)) return refuse("internal error");
            }
            if (rounds == 0) return seal(Kind::Certificate, certificate());
            --rounds;
            return seal(Kind::More, "");
        }
        if (record.kind != Kind::Finished) break_run("a handshake goes on with another message");
        if (!believe(record.body)) return refuse("unknown certificate");
        done = true;
        seal(Kind::Ticket, "");
    }

    void ask(const Record& record) {
        if (record.kind == Kind::More) return seal(Kind::More, "");
        if (record.kind != Kind::Certificate) break_run("a handshake is answered with another message");
        if (!believe(record.body)) return refuse("unknown authority, or not the node that was meant");
        seal(Kind::Finished, certificate());
        done = true;
    }
};

namespace millrace::transport {

Result<std::shared_ptr<const TlsContext>> TlsContext::make(const security::TlsSettings& settings, TlsSide side,
                                                           std::string_view /*scope*/, bool) {
    std::shared_ptr<TlsContext> made(new TlsContext());
    made->side_ = side;
    made->context_ = new ssl_ctx_st{settings.keystore_certificate_chain, std::stoi(settings.keystore_key), {},
                                    settings.client_auth};
    std::istringstream trusted(settings.truststore_certificates);
    for (int issuer = 0; trusted >> issuer;) made->context_->trusted.insert(issuer);
    return std::shared_ptr<const TlsContext>(std::move(made));
}

TlsContext::~TlsContext() { delete context_; }

/// No link of a simulated node logs in by tickets.
std::shared_ptr<security::KerberosClient> make_kerberos_client(const security::KerberosUser& /*user*/,
                                                               const std::string& /*host*/) {
    return nullptr;
}

void Stream::open(int descriptor) {
    close();
    descriptor_ = descriptor;
}

void Stream::close() {
    if (descriptor_ >= 0 && tls_ != nullptr && tls_->done && problem_.empty()) {
        tls_->seal(Kind::Farewell, "");
        static_cast<void>(flush());
    }
    delete tls_;
    tls_ = nullptr;
    context_.reset();
    sealed_.clear();
    sealed_sent_ = 0;
    problem_.clear();
    if (descriptor_ >= 0) Sockets::here().close(std::exchange(descriptor_, -1));
}

StreamState Stream::fail(std::string problem) {
    problem_ = std::move(problem);
    return StreamState::Broken;
}

Status Stream::encrypt(std::shared_ptr<const TlsContext> context, const std::string& peer_name) {
    if (context->native()->replaced) break_run("a connection begins with a certificate that was replaced");
    context_ = std::move(context);
    tls_ = new ssl_st(*context_->native(), context_->side() == TlsSide::Server, sealed_);
    if (context_->side() == TlsSide::Client && context_->checks_host_name()) tls_->peer_name = peer_name;
    return {};
}

StreamState Stream::shake_hands() {
    if (tls_ == nullptr || tls_->done) return StreamState::Open;
    sim::Socket& socket = *Sockets::here().find(descriptor_);
    if (!tls_->serves && !std::exchange(tls_->begun, true)) tls_->seal(Kind::Hello, "");
    while (!tls_->done && !tls_->hangs && tls_->problem.empty()) {
        const std::optional<Record> record = tls_->next(socket);
        if (!record) break;
        if (record->kind == Kind::Alert) return fail("TLS handshake: the peer says: " + record->body);
        if (tls_->serves) {
            tls_->serve(*record, socket, Sockets::here().world());
        } else {
            tls_->ask(*record);
        }
    }
    if (!tls_->hangs && flush() == StreamState::Broken) return StreamState::Broken;
    if (!tls_->problem.empty()) return fail("TLS handshake: " + tls_->problem);
    if (tls_->done) return StreamState::Open;
    if (socket.error() != 0) return fail(std::string("TLS handshake: ") + std::strerror(socket.error()));
    return socket.ended() ? fail("TLS handshake: the peer closed the connection") : StreamState::Blocked;
}

std::optional<std::string> Stream::peer_subject() const {
    if (tls_ != nullptr && tls_->peer && Sockets::here().lie == sim::SocketLie::OneName) return "CN=admin";
    return tls_ == nullptr ? std::nullopt : tls_->peer;
}

namespace {

/// Spreads the bytes over the parts from `filled` on; they fit.
void scatter(std::string_view bytes, const iovec* parts, size_t count, size_t filled) {
    for (size_t i = 0; i < count && !bytes.empty(); ++i) {
        if (filled >= parts[i].iov_len) {
            filled -= parts[i].iov_len;
            continue;
        }
        const size_t step = std::min(bytes.size(), parts[i].iov_len - filled);
        std::memcpy(static_cast<char*>(parts[i].iov_base) + filled, bytes.data(), step);
        bytes.remove_prefix(step);
        filled = 0;
    }
}

size_t room_of(const iovec* parts, size_t count) {
    size_t room = 0;
    for (size_t i = 0; i < count; ++i) room += parts[i].iov_len;
    return room;
}

}  // namespace

Stream::Moved Stream::read(const iovec* parts, size_t count) {
    if (tls_ != nullptr) return read_sealed(parts, count);
    sim::Socket& socket = *Sockets::here().find(descriptor_);
    if (socket.error() != 0) return {0, fail(std::strerror(socket.error()))};
    const size_t room = room_of(parts, count);
    const std::string bytes = socket.take(room);
    if (bytes.empty()) return {0, socket.ended() ? StreamState::Ended : StreamState::Blocked};
    scatter(bytes, parts, count, 0);
    return {bytes.size(), bytes.size() < room ? StreamState::Blocked : StreamState::Open};
}

Stream::Moved Stream::read_sealed(const iovec* parts, size_t count) {
    if (!tls_->done) break_run("bytes are read before the peer is known");
    sim::Socket& socket = *Sockets::here().find(descriptor_);
    const size_t room = room_of(parts, count);
    Moved moved;
    while (moved.bytes < room) {
        if (!tls_->plain.empty()) {
            const size_t step = std::min(tls_->plain.size(), room - moved.bytes);
            scatter(std::string_view(tls_->plain).substr(0, step), parts, count, moved.bytes);
            const sim::SocketLie lie = Sockets::here().lie;
            if (lie == sim::SocketLie::RecordCutShort) tls_->plain.clear();
            if (lie != sim::SocketLie::RecordTwice || step == tls_->plain.size()) tls_->plain.erase(0, step);
            moved.bytes += step;
            continue;
        }
        const std::optional<Record> record = tls_->peer_left ? std::nullopt : tls_->next(socket);
        if (record) {
            if (record->kind == Kind::Data) tls_->plain = record->body;
            if (record->kind == Kind::Farewell) tls_->peer_left = true;
            if (record->kind == Kind::Alert) {
                if (moved.bytes == 0) moved.state = fail("read: the peer says: " + record->body);
                return moved;
            }
            if (record->kind == Kind::NewKeys && record->body.empty()) {  // it wants an answer
                tls_->seal(Kind::NewKeys, "mine");
                static_cast<void>(flush());
            }
            continue;
        }
        if (tls_->peer_left) {
            moved.state = StreamState::Ended;
        } else if (socket.error() != 0 || socket.ended()) {
            moved.state = fail("read: the peer closed the connection");
        } else {
            moved.state = StreamState::Blocked;
        }
        // An end behind bytes is found again by the next call.
        if (moved.bytes > 0 && moved.state != StreamState::Blocked) moved.state = StreamState::Open;
        return moved;
    }
    return moved;
}

Stream::Moved Stream::write(const iovec* parts, size_t count, bool /*more*/) {
    if (tls_ != nullptr) return write_sealed(parts, count);
    sim::Socket& socket = *Sockets::here().find(descriptor_);
    Moved moved;
    for (size_t i = 0; i < count; ++i) {
        const size_t taken = socket.put({static_cast<const char*>(parts[i].iov_base), parts[i].iov_len});
        moved.bytes += taken;
        if (taken < parts[i].iov_len) break;
    }
    if (moved.bytes > 0) return moved;
    return {0, socket.error() != 0 ? fail(std::strerror(socket.error())) : StreamState::Blocked};
}

Stream::Moved Stream::write_sealed(const iovec* parts, size_t count) {
    if (!tls_->done) break_run("bytes leave before the peer is known");
    Moved moved{0, flush()};
    if (moved.state != StreamState::Open) return moved;
    Rng& rng = Sockets::here().world().rng();
    if (rng.chance(1, 50)) tls_->seal(Kind::NewKeys, "");
    std::string all;
    for (size_t i = 0; i < count && all.size() < kSealedAtOnce; ++i) {
        all.append(static_cast<const char*>(parts[i].iov_base), std::min(parts[i].iov_len, kSealedAtOnce - all.size()));
    }
    while (moved.bytes < all.size()) {
        const size_t most = rng.chance(1, 2) ? kRecordBytesMax : 1 + rng.below(200);
        const size_t step = std::min(most, all.size() - moved.bytes);
        tls_->seal(Kind::Data, all.substr(moved.bytes, step));
        moved.bytes += step;
    }
    // What does not leave now holds back the next call.
    if (flush() == StreamState::Broken) moved.state = StreamState::Broken;
    return moved;
}

Stream::Moved Stream::send_file(int file, uint64_t offset, size_t bytes) {
    if (tls_ != nullptr) break_run("a file's bytes leave unsealed");
    sim::Socket& socket = *Sockets::here().find(descriptor_);
    env::File* const source = support::SimDisk::open_file(file);
    Buffer read = Buffer::allocate(bytes);
    const Result<size_t> got = source->read_at(offset, {read.mutable_data(), bytes});
    if (!got.ok() || *got == 0) return {0, fail("sendfile: " + (got.ok() ? "end of file" : got.status().message()))};
    const size_t taken = socket.put(read.view().sub(0, *got).text());
    if (taken > 0) return {taken, StreamState::Open};
    return {0, socket.error() != 0 ? fail(std::strerror(socket.error())) : StreamState::Blocked};
}

void Stream::cork(bool /*on*/) const {}

StreamState Stream::flush() {
    if (sealed_sent_ == sealed_.size()) return StreamState::Open;
    sim::Socket& socket = *Sockets::here().find(descriptor_);
    while (sealed_sent_ < sealed_.size()) {
        const size_t taken = socket.put({sealed_.data() + sealed_sent_, sealed_.size() - sealed_sent_});
        sealed_sent_ += taken;
        if (taken > 0) continue;
        return socket.error() != 0 ? fail(std::strerror(socket.error())) : StreamState::Blocked;
    }
    sealed_.clear();
    sealed_sent_ = 0;
    return StreamState::Open;
}

}  // namespace millrace::transport
