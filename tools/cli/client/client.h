// tools/cli/client/client.h: a small blocking Kafka client for the commands.
//
// Owner: one command, one thread. A Connection negotiates versions when it is opened and answers
// one request at a time; a Client finds brokers and leaders. Everything obeys one deadline;
// failures are thrown as Failure with the exit code they mean.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/cli.h"
#include "cli/client/denials.h"
#include "millrace/base/error_code.h"
#include "millrace/transport/stream.h"
#include "millrace/wire/gen/metadata_response.h"
#include "millrace/wire/headers.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::cli {

struct Address {
    std::string host;
    int port = 0;
    std::string to_string() const { return host + ":" + std::to_string(port); }
};

using TimePoint = std::chrono::steady_clock::time_point;

class Connection {
  public:
    /// Connects and asks for the versions served.
    Connection(Address address, TimePoint deadline, std::string client_id);
    /// The same for a node: with its own TLS (null: none), and without a login.
    Connection(Address address, TimePoint deadline, std::string client_id,
               std::shared_ptr<const transport::TlsContext> tls);
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    /// The highest version that both sides speak, at most `highest`.
    template <class Request>
    int16_t version_of(int16_t highest = Request::kMaxVersion) const {
        return pick_version(Request::kApiKey, Request::kName, Request::kMinVersion, highest);
    }
    template <class Request>
    bool serves() const {
        return versions_.contains(Request::kApiKey);
    }
    /// Like serves(), but false if the server has only early-access versions that Kafka has removed.
    template <class Request>
    bool speaks() const {
        return serves<Request>() && versions_.at(Request::kApiKey).high >= Request::kMinVersion;
    }
    /// Sends and waits. `deadline` may lie before the Client's.
    template <class Response, class Request>
    Response ask(const Request& request, int16_t version, TimePoint deadline) {
        wire::Writer writer;
        const wire::RequestHead head = start(writer, Request::kApiKey, version);
        request.encode(writer, version);
        wire::Reader reader(exchange(writer, head, deadline));
        check_head(reader, head);
        Response response;
        if (!response.decode(reader, version)) broken(Request::kName);
        note_denials(request, response);
        return response;
    }
    /// Sends and waits for nothing (acks=0).
    template <class Request>
    void tell(const Request& request, int16_t version, TimePoint deadline) {
        wire::Writer writer;
        start(writer, Request::kApiKey, version);
        request.encode(writer, version);
        send_all(writer, deadline);
    }
    const Address& address() const { return address_; }
    /// "1.0.0+6c73c76e". Empty for Apache Kafka and for Millrace 0.1.0.
    const std::string& node_version() const { return node_version_; }
    /// Between two requests: the server has gone, and nothing is lost with it.
    bool is_closed() const;

  private:
    /// Not connected yet.
    Connection(Address address, std::string client_id);
    void open(const std::shared_ptr<const transport::TlsContext>& tls, TimePoint deadline);
    /// The server ended the connection, by `why` where that is known.
    [[noreturn]] void ended(const std::string& why, TimePoint deadline);

    // In connection_diagnosis.cc. A listener closes a connection of the wrong protocol without an answer;
    // these find out on a second connection what it expects. They send no credentials.
    /// Why the connection ended before ApiVersions was answered.
    Failure diagnose_opening(Failure failure, TimePoint deadline) const;
    /// Nothing unless the listener requires SASL.
    std::optional<Failure> diagnose_missing_login(TimePoint deadline) const;
    bool listener_uses_tls(TimePoint deadline) const;
    bool listener_is_plaintext(TimePoint deadline) const;

    int16_t pick_version(int16_t api_key, const char* name, int16_t lowest, int16_t highest) const;
    wire::RequestHead start(wire::Writer& writer, int16_t api_key, int16_t version);
    void send_all(wire::Writer& writer, TimePoint deadline);
    Buffer exchange(wire::Writer& writer, const wire::RequestHead& head, TimePoint deadline);
    void check_head(wire::Reader& reader, const wire::RequestHead& head);
    void receive(uint8_t* into, size_t size, TimePoint deadline);
    void wait_for(short events, TimePoint deadline);
    [[noreturn]] void broken(const char* what) const;
    void connect_to_host(TimePoint deadline);
    void encrypt(std::shared_ptr<const transport::TlsContext> context, TimePoint deadline);
    void negotiate(TimePoint deadline);

    Address address_;
    std::string node_version_;
    std::string client_id_;
    transport::Stream stream_;
    int32_t correlation_id_ = 0;
    bool was_ended_ = false;       // by the server
    bool may_lack_login_ = false;  // no SASL is configured, and only ApiVersions was answered so far
    struct Range {
        int16_t low;
        int16_t high;
    };
    std::map<int16_t, Range> versions_;
};

class Client {
  public:
    explicit Client(const Context& context);

    TimePoint deadline() const { return deadline_; }
    int timeout_ms() const;  // what is left
    /// Starts the time limit again: for commands that go on for ever.
    void renew();
    /// Once with another limit: for a request that the broker answers late on purpose.
    void renew(int timeout_ms);
    /// The time for one broker of a command that goes on without it: `usual_ms`, unless --timeout was typed.
    int broker_timeout_ms(int usual_ms) const { return has_timeout_ ? timeout_ms_ : usual_ms; }

    /// Any broker; the bootstrap servers are tried in order, then those that are known by now.
    Connection& any();
    Connection& node(int32_t id);
    /// After one was lost: the next requests connect anew.
    void forget_connections();
    /// The same, and any() begins with another of the known servers: the first one may hang.
    void try_next_server();
    /// any() then also tries the brokers that `other` knows.
    void learn_brokers_of(const Client& other) {
        if (!other.addresses_.empty()) addresses_ = other.addresses_;
    }
    /// All topics when `topics` is nothing. `create` lets the broker make those that are missing.
    wire::MetadataResponse metadata(std::optional<std::vector<std::string>> topics,
                                    bool create = false);
    /// Like metadata of one topic, or a Failure with did-you-mean.
    wire::MetadataResponse::MetadataResponseTopic topic(const std::string& name);
    std::string cluster_name() const;

    /// What only looks is asked of another server when this one stops before it answers.
    template <class Response, class Request>
    Response ask(const Request& request) {
        for (int tries = only_looks(Request::kName) ? kTriesMax : 1;; --tries) {
            Connection& connection = any();
            try {
                return connection.ask<Response>(request, connection.version_of<Request>(), deadline_);
            } catch (const Failure& failure) {
                if (tries == 1 || failure.exit_code != kNoConnection || !connection.is_closed()) throw;
                ask_others_first();
            }
        }
    }
    template <class Response, class Request>
    Response ask_node(int32_t id, const Request& request) {
        Connection& connection = node(id);
        return connection.ask<Response>(request, connection.version_of<Request>(), deadline_);
    }

  private:
    /// The server of any() is the last one to be tried again.
    void ask_others_first();

    static constexpr int kTriesMax = 3;
    static constexpr bool only_looks(std::string_view name) {
        return name.starts_with("Metadata") || name.starts_with("Describe") || name.starts_with("List") ||
               name.starts_with("Find");
    }

    std::vector<Address> bootstrap_;
    int timeout_ms_;
    bool has_timeout_;
    std::string client_id_;
    TimePoint deadline_;
    std::unique_ptr<Connection> any_;
    std::map<int32_t, std::unique_ptr<Connection>> nodes_;
    std::map<int32_t, Address> addresses_;
};

/// The exit code a Kafka error means.
int exit_code_of(ErrorCode code);
/// What a broker refused, without the name of what it was about.
Failure failure_of(int16_t error_code, const std::optional<std::string>& message);
/// Throws unless `error_code` is 0. The text is the broker's, else Kafka's name of the error.
void check_error(int16_t error_code, const std::optional<std::string>& message,
                 const std::string& what);
std::string error_text(int16_t error_code, const std::optional<std::string>& message);
Failure unknown_topic(Client& client, const std::string& name);

}  // namespace millrace::cli
