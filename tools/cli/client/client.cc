// tools/cli/client/client.cc: sockets, versions and leaders for the commands.
#include "cli/client/client.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "cli/client/assumed_principal.h"
#include "cli/client/client_properties.h"
#include "cli/client/login_user.h"
#include "cli/client/tls_alert.h"
#include "cli/interrupt.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "millrace/base/endian.h"
#include "millrace/base/nearest.h"
#include "millrace/base/version.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/api_versions_response.h"
#include "millrace/wire/gen/metadata_request.h"
#include "millrace/wire/text_tags.h"

namespace millrace::cli {
namespace {

constexpr int32_t kResponseBytesMax = 1 << 30;
constexpr int kPortDefault = 9092;

int remaining_ms(TimePoint deadline) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        deadline - std::chrono::steady_clock::now());
    return static_cast<int>(std::max<int64_t>(left.count(), 0));
}

Address parse_address(const std::string& text) {
    Address address{text, kPortDefault};
    const size_t colon = text.rfind(':');
    const bool bare_ipv6 =
        colon != std::string::npos && text.find(':') != colon && !text.starts_with("[");
    if (colon != std::string::npos && !bare_ipv6 && text.back() != ']') {
        address.host = text.substr(0, colon);
        const std::string port = text.substr(colon + 1);
        address.port = number_of<uint16_t>(port).value_or(0);
        if (address.port == 0) {
            throw Failure{kUsage, fmt::format("'{}' is not a valid host:port", text),
                          "Use -b host:port, for example -b localhost:9092"};
        }
    }
    if (address.host.starts_with("[") && address.host.ends_with("]")) {
        address.host = address.host.substr(1, address.host.size() - 2);
    }
    return address;
}

}  // namespace

Connection::Connection(Address address, std::string client_id)
    : address_(std::move(address)), client_id_(std::move(client_id)) {}

void Connection::open(const std::shared_ptr<const transport::TlsContext>& tls, TimePoint deadline) {
    connect_to_host(deadline);
    encrypt(tls, deadline);
    negotiate(deadline);
}

Connection::Connection(Address address, TimePoint deadline, std::string client_id,
                       std::shared_ptr<const transport::TlsContext> tls)
    : Connection(std::move(address), std::move(client_id)) {
    open(tls, deadline);
}

Connection::Connection(Address address, TimePoint deadline, std::string client_id)
    : Connection(std::move(address), std::move(client_id)) {
    try {
        open(tls_of_connections(), deadline);
    } catch (const Failure& failure) {
        if (!was_ended_) throw;
        throw diagnose_opening(failure, deadline);
    }
    may_lack_login_ = !has_sasl_user();
    log_in_for(stream_.descriptor(), address_.to_string(), [&](const Buffer& request) {
        constexpr size_t kCorrelationAt = 4;
        wire::RequestHead head;
        head.correlation_id = load_big<int32_t>(request.data() + kCorrelationAt);
        wire::Writer writer;
        writer.begin_frame();
        writer.raw(request.view());
        return exchange(writer, head, deadline);
    });
}

void Connection::connect_to_host(TimePoint deadline) {
    addrinfo hints{};
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    const std::string port = std::to_string(address_.port);
    if (const int error = getaddrinfo(address_.host.c_str(), port.c_str(), &hints, &found);
        error != 0) {
        throw Failure{kNoConnection,
                      fmt::format("cannot resolve host {}: {}", address_.host, gai_strerror(error)),
                      "Check the host name, or specify another broker with -b."};
    }
    std::string why = "no address";
    for (addrinfo* one = found; one != nullptr && !stream_.is_open(); one = one->ai_next) {
        const int fd = socket(one->ai_family, one->ai_socktype | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0) continue;
        stream_.open(fd);
        int error = connect(fd, one->ai_addr, one->ai_addrlen) == 0 ? 0 : errno;
        if (error == EINPROGRESS) {
            pollfd watch{fd, POLLOUT, 0};
            socklen_t size = sizeof error;
            const int ready = poll(&watch, 1, remaining_ms(deadline));
            if (ready <= 0)
                error = ETIMEDOUT;
            else
                getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
        }
        if (error == 0) break;
        why = std::strerror(error);
        stream_.close();
    }
    freeaddrinfo(found);
    if (!stream_.is_open()) {
        throw Failure{kNoConnection,
                      fmt::format("cannot connect to {}: {}", address_.to_string(), why),
                      "Check the address and that the broker is running. To start a local broker: millrace dev"};
    }
    const int on = 1;
    setsockopt(stream_.descriptor(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

void Connection::encrypt(std::shared_ptr<const transport::TlsContext> context, TimePoint deadline) {
    if (context == nullptr) return;
    const Status begun = stream_.encrypt(std::move(context), address_.host);
    if (!begun.ok()) throw Failure{kUsage, begun.message(), "Specify the broker by its host name."};
    for (;;) {
        const transport::StreamState state = stream_.shake_hands();
        if (state == transport::StreamState::Open) return;
        if (state != transport::StreamState::Blocked) {
            was_ended_ = true;
            throw Failure{kNoConnection, fmt::format("{}: {}", address_.to_string(), stream_.problem()),
                          "Check the listener's security protocol and the ssl.* settings in " +
                              client_properties_place() + "."};
        }
        wait_for(POLLIN, deadline);
    }
}

void Connection::negotiate(TimePoint deadline) {
    wire::ApiVersionsRequest request;
    request.client_software_name = "millrace";
    request.client_software_version = product_version;
    request_assumed_principal(request.unknown_tags);  // the tags must ascend
    wire::add_text_tag(request.unknown_tags, wire::kNodeVersionTag, "");
    name_http_caller(request.unknown_tags);
    // A server that does not know our version answers in v0 with error 35 (KIP-511); v0 is asked
    // second, so that any server can be talked to.
    for (const int16_t version : {wire::ApiVersionsRequest::kMaxVersion, int16_t{0}}) {
        wire::Writer writer;
        const wire::RequestHead head = start(writer, wire::ApiVersionsRequest::kApiKey, version);
        if (version == 0) request = {};
        request.encode(writer, version);
        const Buffer frame = exchange(writer, head, deadline);
        wire::Reader reader(frame);
        check_head(reader, head);
        const bool refused = frame.size() >= 6 && load_big<int16_t>(frame.data() + 4) != 0;
        if (refused && version != 0) continue;
        wire::ApiVersionsResponse response;
        if (!response.decode(reader, version)) broken("ApiVersions");
        check_error(response.error_code, std::nullopt, "API versions of " + address_.to_string());
        check_assumed_principal(response.unknown_tags, address_.to_string());
        node_version_ = wire::find_text_tag(response.unknown_tags, wire::kNodeVersionTag).value_or("");
        for (const auto& api : response.api_keys) {
            versions_[api.api_key] = {api.min_version, api.max_version};
        }
        return;
    }
}

int16_t Connection::pick_version(int16_t api_key, const char* name, int16_t lowest,
                                 int16_t highest) const {
    const auto found = versions_.find(api_key);
    if (found == versions_.end() || found->second.low > highest || found->second.high < lowest) {
        const bool is_controller = !serves<wire::MetadataRequest>();
        throw Failure{kFailed, fmt::format("{} does not support {}", address_.to_string(), name),
                      is_controller ? "This is a controller listener. Specify a broker with -b." : ""};
    }
    return std::min(highest, found->second.high);
}

wire::RequestHead Connection::start(wire::Writer& writer, int16_t api_key, int16_t version) {
    wire::RequestHead head;
    head.api = static_cast<wire::ApiKey>(api_key);
    head.api_version = version;
    head.correlation_id = ++correlation_id_;
    head.client_id = client_id_;
    writer.begin_frame();
    wire::encode_request_head(writer, head);
    return head;
}

void Connection::wait_for(short events, TimePoint deadline) {
    pollfd watch{stream_.descriptor(), events, 0};
    const int ready = poll(&watch, 1, remaining_ms(deadline));
    if (ready > 0) return;
    if (ready < 0 && errno == EINTR) {
        if (!interrupted() || !waits_are_interruptible()) return;
        throw Failure{kInterrupted, "interrupted", ""};
    }
    throw Failure{kNoConnection, fmt::format("timed out waiting for a response from {}", address_.to_string()),
                  "Increase --timeout, or specify another broker with -b."};
}

void Connection::send_all(wire::Writer& writer, TimePoint deadline) {
    if (!writer.ok()) {
        const bool too_long = std::string_view(writer.error()) == "string too long";
        throw Failure{too_long ? kUsage : kFailed,
                      fmt::format("cannot encode the request: {}", writer.error()),
                      too_long ? fmt::format("Use names and ids of at most {} bytes.",
                                             grouped(wire::kStringBytesMax))
                               : ""};
    }
    const auto flat = writer.finish_frame().flatten();
    if (!flat.ok()) throw Failure{kFailed, flat.status().message(), ""};
    for (size_t done = 0; done < flat->size();) {
        const iovec rest{const_cast<uint8_t*>(flat->data()) + done, flat->size() - done};
        const transport::Stream::Moved moved = stream_.write(&rest, 1);
        done += moved.bytes;
        if (moved.state == transport::StreamState::Blocked) wait_for(POLLOUT, deadline);
        if (moved.state == transport::StreamState::Broken) ended(stream_.problem(), deadline);
    }
    for (;;) {
        const transport::StreamState state = stream_.flush();
        if (state == transport::StreamState::Open) return;
        if (state == transport::StreamState::Broken) ended(stream_.problem(), deadline);
        wait_for(POLLOUT, deadline);
    }
}

void Connection::receive(uint8_t* into, size_t size, TimePoint deadline) {
    while (size > 0) {
        const iovec room{into, size};
        const transport::Stream::Moved moved = stream_.read(&room, 1);
        into += moved.bytes;
        size -= moved.bytes;
        if (moved.state == transport::StreamState::Blocked && size > 0) {
            wait_for(POLLIN, deadline);
        } else if (moved.state == transport::StreamState::Ended || moved.state == transport::StreamState::Broken) {
            ended(moved.state == transport::StreamState::Broken ? stream_.problem() : "", deadline);
        }
    }
}

void Connection::ended(const std::string& why, TimePoint deadline) {
    was_ended_ = true;
    if (may_lack_login_) {
        if (const auto failure = diagnose_missing_login(deadline)) throw *failure;
    }
    const std::string server = address_.to_string();
    throw Failure{kNoConnection,
                  why.empty() ? server + " closed the connection before it responded"
                              : fmt::format("connection to {} lost: {}", server, why),
                  versions_.empty() ? "Read the broker's log for the reason."
                                    : "The broker may be stopping or restarting. Check whether the request took "
                                      "effect. If not, run the command again."};
}

Buffer Connection::exchange(wire::Writer& writer, const wire::RequestHead& head,
                            TimePoint deadline) {
    send_all(writer, deadline);
    while (true) {
        uint8_t prefix[4];
        receive(prefix, sizeof prefix, deadline);
        if (versions_.empty() && is_tls_alert(prefix)) ended("the server sent a TLS alert", deadline);
        may_lack_login_ = false;
        const int32_t size = load_big<int32_t>(prefix);
        if (size < 4 || size > kResponseBytesMax) broken("response size");
        Buffer frame = Buffer::allocate(static_cast<size_t>(size));
        receive(frame.mutable_data(), frame.size(), deadline);
        // An answer that came too late for an earlier request is passed over.
        if (load_big<int32_t>(frame.data()) == head.correlation_id) return frame;
    }
}

void Connection::check_head(wire::Reader& reader, const wire::RequestHead& head) {
    const auto id = wire::decode_response_head(reader, head.api, head.api_version);
    if (!id || *id != head.correlation_id) broken("response header");
}

bool Connection::is_closed() const {
    pollfd watch{stream_.descriptor(), POLLRDHUP, 0};
    return poll(&watch, 1, 0) > 0 || login_is_over(stream_.descriptor());
}

void Connection::broken(const char* what) const {
    throw Failure{
        kFailed,
        fmt::format("{} sent an invalid response ({})", address_.to_string(), what),
        "Check that the address is a Kafka listener."};
}

Client::Client(const Context& context)
    : timeout_ms_(context.timeout_ms), has_timeout_(context.has_timeout), client_id_(context.client_id) {
    renew();
    // Not CLI11's envname: all subcommands share the option's place, and it would fill it from the
    // environment after the one that was typed.
    const char* environment = std::getenv("MILLRACE_BOOTSTRAP");
    std::string_view rest = context.bootstrap;
    if (rest.empty() && environment != nullptr) rest = environment;
    if (rest.empty()) rest = "localhost:9092";
    while (!rest.empty()) {
        const size_t comma = std::min(rest.find(','), rest.size());
        if (comma > 0) bootstrap_.push_back(parse_address(std::string(rest.substr(0, comma))));
        rest.remove_prefix(std::min(comma + 1, rest.size()));
    }
    if (bootstrap_.empty()) throw Failure{kUsage, "no bootstrap server is specified", "Use -b host:port."};
}

void Client::renew() { renew(timeout_ms_); }

void Client::renew(int timeout_ms) {
    deadline_ = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
}

int Client::timeout_ms() const { return remaining_ms(deadline_); }

Connection& Client::any() {
    if (any_ != nullptr && !any_->is_closed()) return *any_;
    std::vector<Address> servers = bootstrap_;
    for (const auto& [id, address] : addresses_)
        servers.push_back(address);
    for (const Address& address : servers) {
        try {
            any_ = std::make_unique<Connection>(address, deadline_, client_id_);
            return *any_;
        } catch (const Failure&) {
            if (&address == &servers.back()) throw;
        }
    }
    MILLRACE_UNREACHABLE("there is at least one bootstrap server");
}

void Client::ask_others_first() {
    const std::string last = any_->address().to_string();
    std::stable_partition(bootstrap_.begin(), bootstrap_.end(),
                          [&](const Address& address) { return address.to_string() != last; });
    any_.reset();
}

void Client::forget_connections() {
    any_.reset();
    nodes_.clear();
}

void Client::try_next_server() {
    forget_connections();
    for (const auto& known : addresses_) {
        const auto is_it = [&](const Address& one) {
            return one.host == known.second.host && one.port == known.second.port;
        };
        if (std::none_of(bootstrap_.begin(), bootstrap_.end(), is_it)) bootstrap_.push_back(known.second);
    }
    std::rotate(bootstrap_.begin(), bootstrap_.begin() + 1, bootstrap_.end());
}

Connection& Client::node(int32_t id) {
    auto& slot = nodes_[id];
    if (slot != nullptr && !slot->is_closed()) return *slot;
    if (!addresses_.contains(id)) metadata(std::vector<std::string>());
    const auto found = addresses_.find(id);
    if (found == addresses_.end()) {
        throw Failure{kNotFound, fmt::format("broker {} is down or does not exist", id),
                      "List the brokers: millrace cluster"};
    }
    slot = std::make_unique<Connection>(found->second, deadline_, client_id_);
    return *slot;
}

wire::MetadataResponse Client::metadata(std::optional<std::vector<std::string>> topics,
                                       bool create) {
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = create;
    if (!topics) request.topics.reset();
    for (const std::string& name : topics.value_or(std::vector<std::string>())) {
        request.topics->emplace_back().name = name;
    }
    auto response = ask<wire::MetadataResponse>(request);
    for (const auto& broker : response.brokers) {
        addresses_[broker.node_id] = {broker.host, broker.port};
    }
    return response;
}

std::string Client::cluster_name() const { return bootstrap_.front().to_string(); }

wire::MetadataResponse::MetadataResponseTopic Client::topic(const std::string& name) {
    auto response = metadata(std::vector<std::string>{name});
    if (response.topics.empty()) throw unknown_topic(*this, name);
    auto& topic = response.topics.front();
    if (topic.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) {
        throw unknown_topic(*this, name);
    }
    check_error(topic.error_code, std::nullopt, "topic '" + name + "'");
    return topic;
}

Failure unknown_topic(Client& client, const std::string& name) {
    Failure failure{kNotFound, fmt::format("no topic '{}' on {}", name, client.cluster_name()), ""};
    std::vector<std::string> known;
    for (const auto& topic : client.metadata(std::nullopt).topics) {
        known.push_back(topic.name.value_or(""));
    }
    const auto near = nearest_names(name, known);
    for (const std::string& candidate : near) {
        failure.fix += failure.fix.empty() ? "Did you mean '" : " or '";
        failure.fix += candidate + "'";
    }
    failure.fix += near.empty() ? "List the topics: millrace topic list" : "?";
    return failure;
}

int exit_code_of(ErrorCode code) {
    struct Row {
        ErrorCode code;
        ExitCode exit_code;
    };
    constexpr Row kRows[] = {
        {ErrorCode::UnknownTopicOrPartition, kNotFound},
        {ErrorCode::UnknownTopicId, kNotFound},
        {ErrorCode::GroupIdNotFound, kNotFound},
        {ErrorCode::TransactionalIdNotFound, kNotFound},
        {ErrorCode::BrokerIdNotRegistered, kNotFound},
        {ErrorCode::TopicAuthorizationFailed, kDenied},
        {ErrorCode::GroupAuthorizationFailed, kDenied},
        {ErrorCode::ClusterAuthorizationFailed, kDenied},
        {ErrorCode::SaslAuthenticationFailed, kDenied},
        {ErrorCode::TransactionalIdAuthorizationFailed, kDenied},
        {ErrorCode::TopicAlreadyExists, kConflict},
        {ErrorCode::NonEmptyGroup, kConflict},
        {ErrorCode::GroupSubscribedToTopic, kConflict},
        {ErrorCode::InvalidRecord, kUsage},
        {ErrorCode::RequestTimedOut, kNoConnection},
    };
    for (const Row& row : kRows) {
        if (row.code == code) return row.exit_code;
    }
    return kFailed;
}

std::string error_text(int16_t error_code, const std::optional<std::string>& message) {
    if (message && !message->empty()) return *message;
    const auto code = error_code_from(error_code);
    if (!code) return fmt::format("error {}", error_code);
    return fmt::format("{} ({})", error_code_message(*code), error_code_name(*code));
}

Failure failure_of(int16_t error_code, const std::optional<std::string>& message) {
    const auto code = error_code_from(error_code).value_or(ErrorCode::UnknownServerError);
    return {exit_code_of(code), error_text(error_code, message), "", error_code,
            message.value_or("")};
}

void check_error(int16_t error_code, const std::optional<std::string>& message,
                 const std::string& what) {
    if (error_code == 0) return;
    Failure failure = failure_of(error_code, message);
    failure.error = what + ": " + failure.error;
    throw failure;
}

}  // namespace millrace::cli
