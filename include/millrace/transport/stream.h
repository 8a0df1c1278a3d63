// include/millrace/transport/stream.h: a connected socket as a stream of bytes, plain or TLS.
//
// Kafka's TransportLayer (PlaintextTransportLayer, SslTransportLayer). Listeners, links between nodes and
// the command line speak through it. The socket is non-blocking; whoever waits for it waits elsewhere
// (epoll, poll) and calls again.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/result.h"

struct ssl_st;

namespace millrace::transport {

class TlsContext;

enum class StreamState : uint8_t {
    Open,     // it moved bytes, or could
    Blocked,  // nothing can move until the socket says so
    Ended,    // the peer sends no more
    Broken,   // see problem()
};

/// Owns the socket. One thread.
class Stream {
  public:
    struct Moved {
        size_t bytes = 0;
        StreamState state = StreamState::Open;
    };

    explicit Stream(int descriptor = -1) : descriptor_(descriptor) {}
    ~Stream() { close(); }
    Stream(const Stream&) = delete;
    Stream& operator=(const Stream&) = delete;

    /// Takes another socket; what was open is closed.
    void open(int descriptor);
    void close();
    int descriptor() const { return descriptor_; }
    bool is_open() const { return descriptor_ >= 0; }

    /// TLS from the first byte on. `peer_name`: whom a client wants to reach, by name or address; it is
    /// compared with the certificate where the context says so.
    Status encrypt(std::shared_ptr<const TlsContext> context, const std::string& peer_name = {});
    bool is_encrypted() const { return tls_ != nullptr; }
    /// Goes on with the handshake: Open when it is done, which plain streams are at once. Ended: a client
    /// left before its first byte, as TCP probes do.
    StreamState shake_hands();
    /// The subject of the peer's certificate as Java prints it; nothing when it showed none.
    std::optional<std::string> peer_subject() const;

    /// Fills the parts in order. Blocked: the socket is empty, also when bytes came.
    Moved read(const iovec* parts, size_t count);
    /// Takes a part of what is given, maybe nothing. `more`: other bytes follow at once.
    Moved write(const iovec* parts, size_t count, bool more = false);
    /// Without TLS only.
    Moved send_file(int file, uint64_t offset, size_t bytes);
    /// While it is on, only full packets leave (TCP_CORK).
    void cork(bool on) const;
    /// Open when everything that write() took has left.
    StreamState flush();

    /// What went wrong, in one line. It begins with "TLS handshake: " also where a client learns only from a
    /// later read or write that the server has refused its certificate, as with TLS 1.3.
    const std::string& problem() const { return problem_; }

  private:
    friend struct SealedOutput;
    StreamState fail(std::string problem);
    StreamState fail_tls(int result, const char* doing);
    StreamState fail_send(int error);
    Moved read_sealed(const iovec* parts, size_t count);
    Moved write_sealed(const iovec* parts, size_t count);

    int descriptor_ = -1;
    std::shared_ptr<const TlsContext> context_;
    ssl_st* tls_ = nullptr;
    std::vector<char> sealed_;  // on its way to the socket
    size_t sealed_sent_ = 0;
    bool awaits_verdict_ = false;  // a client whose handshake is done, and that has read no data yet
    std::string problem_;
};

}  // namespace millrace::transport
