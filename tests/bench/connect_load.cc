// tests/bench/connect_load.cc: new connections with TLS and SCRAM, each from nothing to its first answer.
//
//   connect_load --port P --user U --password W --connections K --count N --pid BROKER
// K at a time, one thread, epoll; full handshakes, no tickets. What a client may keep is kept, else this would measure
// clients: the salted password (RFC 5802) and the share of the key exchange (tls_client.h). Prints one JSON line.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bench/frames.h"
#include "bench/load_client.h"
#include "bench/tls_client.h"
#include "millrace/base/encoding.h"
#include "millrace/base/endian.h"
#include "millrace/base/sha2.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/sasl_authenticate_request.h"
#include "millrace/wire/gen/sasl_authenticate_response.h"
#include "millrace/wire/gen/sasl_handshake_request.h"

namespace millrace::bench {
namespace {

constexpr const char* kMechanism = "SCRAM-SHA-256";
constexpr ShaKind kHash = ShaKind::Sha256;
constexpr int kSilenceMsMax = 10'000;
constexpr int kEventsMax = 64;

ByteView view(const std::vector<uint8_t>& bytes) { return {bytes.data(), bytes.size()}; }

/// The client's side of RFC 5802, with the salted password of each salt kept.
class Scram {
  public:
    Scram(std::string user, std::string password)
        : first_("n=" + std::move(user) + ",r=bench"), password_(std::move(password)) {}
    std::string first() const { return "n,," + first_; }
    std::string last(const std::string& server_first) {
        const std::string end = "c=biws," + server_first.substr(0, server_first.find(','));
        const std::string said = first_ + "," + server_first + "," + end;
        std::vector<uint8_t>& salted = salted_[server_first.substr(server_first.find(','))];
        if (salted.empty()) salted = salt(server_first);
        std::vector<uint8_t> proof = hmac_sha2(kHash, view(salted), ByteView(std::string_view("Client Key")));
        const std::vector<uint8_t> stored = sha2(kHash, view(proof));
        const std::vector<uint8_t> signature = hmac_sha2(kHash, view(stored), ByteView(said));
        for (size_t i = 0; i < proof.size(); ++i) proof[i] ^= signature[i];
        return end + ",p=" + encode_base64(view(proof));
    }

  private:
    std::vector<uint8_t> salt(const std::string& server_first) const {
        const size_t from = server_first.find(",s=");
        const size_t to = server_first.find(",i=");
        if (from == std::string::npos || to == std::string::npos) die("SCRAM: " + server_first);
        const auto salt = decode_base64(server_first.substr(from + 3, to - from - 3));
        if (!salt) die("SCRAM: " + server_first);
        return pbkdf2_sha2(kHash, ByteView(password_), view(*salt), std::stoi(server_first.substr(to + 3)));
    }
    std::string first_;
    std::string password_;
    std::map<std::string, std::vector<uint8_t>> salted_;
};

template <class Request>
std::vector<uint8_t> frame_of(const Request& request, int16_t version) {
    wire::Writer writer;
    writer.begin_frame();
    wire::encode_request_head(writer, {static_cast<wire::ApiKey>(Request::kApiKey), version, 1, "load"});
    request.encode(writer, version);
    const Buffer flat = *writer.finish_frame().flatten();
    return {flat.data(), flat.data() + flat.size()};
}

std::vector<uint8_t> token_frame(const std::string& token) {
    wire::SaslAuthenticateRequest request;
    request.auth_bytes = Buffer::copy_of(token);
    return frame_of(request, 1);
}

/// What one of the K is at.
struct Peer {
    int descriptor = -1;
    TlsClient tls;
    int64_t started = 0;
    bool has_asked = false;
    int answers = 0;
};

class Crowd {
  public:
    explicit Crowd(const Options& options)
        : port_(static_cast<int>(options.number("port", 9092))),
          scram_(options.text("user", "bench"), options.text("password", "bench")),
          peers_(static_cast<size_t>(options.number("connections", 64))),
          poll_(::epoll_create1(EPOLL_CLOEXEC)) {}

    /// Latencies in microseconds.
    Sample run(size_t count) {
        Sample sample;
        size_t begun = 0;
        for (Peer& peer : peers_) {
            if (begun++ < count) begin(peer);
        }
        while (sample.count() < count) {
            epoll_event events[kEventsMax];
            const int ready = ::epoll_wait(poll_, events, kEventsMax, kSilenceMsMax);
            if (ready <= 0) die("no answer");
            for (int i = 0; i < ready; ++i) {
                Peer& peer = peers_[events[i].data.u64];
                if (!go_on(peer)) continue;
                sample.add(static_cast<double>(nanos_now() - peer.started) / 1000);
                end(peer);
                if (begun++ < count) begin(peer);
            }
        }
        return sample;
    }

  private:
    void begin(Peer& peer) {
        peer = {};
        peer.started = nanos_now();
        peer.descriptor = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_port = htons(static_cast<uint16_t>(port_));
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        const int on = 1;
        ::setsockopt(peer.descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        if (::connect(peer.descriptor, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 &&
            errno != EINPROGRESS) {
            die("connect");
        }
        epoll_event event{};
        event.events = EPOLLIN | EPOLLOUT | EPOLLET;
        event.data.u64 = static_cast<uint64_t>(&peer - peers_.data());
        ::epoll_ctl(poll_, EPOLL_CTL_ADD, peer.descriptor, &event);
    }

    static void end(Peer& peer) {
        peer.tls.end();
        send(peer);
        ::close(peer.descriptor);
    }

    /// True when the first answer behind the login is there.
    bool go_on(Peer& peer) {
        uint8_t room[8192];
        while (true) {
            const ssize_t n = ::recv(peer.descriptor, room, sizeof room, 0);
            if (n < 0 && errno == EAGAIN) break;
            if (n <= 0) die("the broker closed a connection");
            peer.tls.on_received({room, static_cast<size_t>(n)});
            if (static_cast<size_t>(n) < sizeof room) break;  // more is a new event
        }
        if (peer.tls.is_open() && !std::exchange(peer.has_asked, true)) {
            wire::SaslHandshakeRequest handshake;
            handshake.mechanism = kMechanism;
            peer.tls.write(view(frame_of(handshake, 1)));
        }
        const std::vector<uint8_t>& in = peer.tls.read;
        bool done = false;
        while (!done && in.size() >= 4 && in.size() >= 4 + load_big<uint32_t>(in.data())) {
            const std::vector<uint8_t> answer = std::exchange(peer.tls.read, {});  // one is asked for at a time
            done = on_answer(peer, answer);
        }
        send(peer);
        return done;
    }

    bool on_answer(Peer& peer, const std::vector<uint8_t>& frame) {
        switch (++peer.answers) {
            case 1: peer.tls.write(view(token_frame(scram_.first()))); return false;
            case 2: peer.tls.write(view(token_frame(scram_.last(token_of(frame))))); return false;
            case 3:
                token_of(frame);
                peer.tls.write(view(frame_of(wire::ApiVersionsRequest{}, 0)));
                return false;
            default: return true;
        }
    }

    static std::string token_of(const std::vector<uint8_t>& frame) {
        wire::Reader reader(Buffer::copy_of(ByteView(frame.data() + 4, frame.size() - 4)));
        wire::SaslAuthenticateResponse response;
        if (!wire::decode_response_head(reader, wire::ApiKey::SaslAuthenticate, 1) || !response.decode(reader, 1)) {
            die("SaslAuthenticate");
        }
        if (response.error_code != 0) die("login: " + response.error_message.value_or(""));
        return std::string(response.auth_bytes.text());
    }

    static void send(Peer& peer) {
        std::vector<uint8_t>& out = peer.tls.to_send;
        if (out.empty()) return;
        const ssize_t n = ::send(peer.descriptor, out.data(), out.size(), MSG_NOSIGNAL);
        if (n < 0 && errno == EAGAIN) return;  // not connected yet
        if (n != static_cast<ssize_t>(out.size())) die("send");
        out.clear();
    }

    int port_;
    Scram scram_;
    std::vector<Peer> peers_;
    int poll_;
};

int run(int argc, char** argv) {
    Options options;
    for (int i = 1; i + 1 < argc; i += 2) options.values[argv[i] + 2] = argv[i + 1];
    Crowd crowd(options);
    const auto count = static_cast<size_t>(options.number("count", 1000));
    const Meter meter(options);
    Sample sample = crowd.run(count);
    std::printf("{\"mode\":\"connect\",\"requests\":%zu,\"requests_per_s\":%.1f,\"p50_us\":%.1f,\"p99_us\":%.1f,%s\n",
                count, static_cast<double>(count) / meter.seconds(), sample.quantile(0.5), sample.quantile(0.99),
                meter.tail().c_str());
    return 0;
}

}  // namespace
}  // namespace millrace::bench

int main(int argc, char** argv) { return millrace::bench::run(argc, argv); }
