// tests/sim/socket_connection.cc: two sockets and the way between them; how net's links find their peers.
#include "sim/socket_connection.h"

#include <sys/socket.h>

#include <cerrno>
#include <utility>

#include "net/connections.h"
#include "net/outbound_socket.h"
#include "sim/certificates.h"

namespace millrace::sim {

void SocketConnection::open() {
    const auto self = weak();
    server_ = std::make_shared<Socket>(world_, owner_);
    server_->connect();
    server_->send = [self](std::string bytes) {
        if (const auto here = self.lock()) here->transmit(std::move(bytes), false);
    };
    server_->on_close = [self](bool) {
        if (const auto here = self.lock()) here->on_server_closed();
    };
    const Certificates& certificates = *process_.certificates;
    const auto tls = certificates.listener(process_.site().number, caller_.listener);
    if (!caller_.has_socket) {
        const Caller model = caller_;
        client_socket_ = make_client_socket();
        peer_ = client_socket_.get();
        client_ = std::make_shared<ClientEnd>(world_, model);
        client_->begin(client_socket_, tls == nullptr ? nullptr : certificates.client(model.user),
                       "n" + std::to_string(process_.site().number));
    }
    const World::OnShard here(world_, shard_);
    api::ConnectionFacts its = facts();
    its.opened = world_.now();
    if (tls != nullptr) its.security = SecurityProtocol::Ssl;
    if (caller_.login != nullptr) {
        its.listener = "SASL";
        its.security = tls != nullptr ? SecurityProtocol::SaslSsl : SecurityProtocol::SaslPlaintext;
    }
    const Status opened = process_.served_[shard_]->open(Sockets::here().add(server_), tls, std::move(its), 0);
    world_.check(opened.ok(), "net", "a connection does not open: " + opened.to_string());
}

std::shared_ptr<Socket> SocketConnection::make_client_socket() {
    auto socket = std::make_shared<Socket>(world_, caller_.owner);
    const auto self = weak();
    socket->send = [self](std::string bytes) {
        if (const auto here = self.lock()) here->Connection::send(std::move(bytes));
    };
    socket->on_close = [self](bool told) {
        if (const auto here = self.lock()) here->abandon(told);
    };
    socket->connect();
    return socket;
}

void SocketConnection::send(std::string bytes) {
    if (client_ != nullptr) return client_->send(bytes);
    Connection::send(std::move(bytes));
}

void SocketConnection::reset() {
    if (client_ != nullptr) client_->leave();
    peer_ = nullptr;
    if (server_ == nullptr) return;
    world_.note("reset", id_);
    server_->break_off(ECONNRESET);
}

void SocketConnection::deliver_to_server(std::string_view bytes) {
    if (server_ != nullptr) server_->on_bytes(bytes);
}

void SocketConnection::drop_session() {
    if (server_ != nullptr) server_->on_closed();
}

/// The network breaks it: both ends hear of it, or only this one.
void SocketConnection::close_from_server() {
    if (server_ != nullptr) server_->break_off(ECONNRESET);
}

void SocketConnection::on_server_closed() {
    if (server_ == nullptr) return;
    const auto keep = shared_from_this();
    server_.reset();
    process_.connections_.erase(id_);
    tell_client_of_end();
}

void SocketConnection::bury(bool drop_all) {
    if (server_ == nullptr) return;
    server_->on_close = nullptr;
    server_.reset();
    tell_client_of_death(drop_all);
}

}  // namespace millrace::sim

namespace millrace::net {

namespace {

constexpr Duration kSynAgain = milliseconds(1'000);  // the kernel's second SYN

void knock(const std::weak_ptr<sim::Socket>& knocking, const std::string& host, uint16_t port, uint32_t shard) {
    const std::shared_ptr<sim::Socket> socket = knocking.lock();
    if (!socket) return;
    sim::Sockets& sockets = sim::Sockets::here();
    sim::World& world = sockets.world();
    sim::Process& target = *sockets.hosts().find(host);
    const int from = static_cast<int>(socket->process >> 32U);
    const int there = target.site().number;
    const sim::Network& links = *target.site().links;
    if (links.is_cut(from, there) || links.is_cut(there, from) || target.paused()) {
        world.at_shard(world.now() + kSynAgain, socket->process, shard,
                       [knocking, host, port, shard] { knock(knocking, host, port, shard); });
        return;
    }
    constexpr uint16_t kControllers = 9093;
    sim::Caller caller{socket.get(), from, socket->process,
                       port == kControllers ? api::ListenerKind::Controller : api::ListenerKind::Broker, shard};
    caller.has_socket = true;
    const std::shared_ptr<sim::Connection> connection = target.connect(caller);
    if (!connection) return socket->break_off(ECONNREFUSED);
    socket->send = [connection](std::string bytes) { connection->send(std::move(bytes)); };
    socket->on_close = [connection](bool told) { connection->abandon(told); };
    socket->connect();
}

}  // namespace

std::optional<HostNumber> number_of(const std::string& /*name*/) { return std::nullopt; }

std::vector<HostNumber> resolve_host(const std::string& name) {
    if (sim::Sockets::here().hosts().find(name) == nullptr) return {};
    return {{name, AF_INET}};
}

OutboundSocket begin_connect(const HostNumber& to, uint16_t port) {
    sim::Sockets& sockets = sim::Sockets::here();
    sim::World& world = sockets.world();
    const auto socket = std::make_shared<sim::Socket>(world, world.running());
    world.at(world.now() + world.random_delay(milliseconds(2)), world.running(),
             [weak = std::weak_ptr<sim::Socket>(socket), host = to.host, port, shard = world.running_shard()] {
                 knock(weak, host, port, shard);
             });
    return {sockets.add(socket), 0, {}};
}

int connect_error(int descriptor) { return sim::Sockets::here().find(descriptor)->error(); }

void settle_connected(int /*descriptor*/, const std::string& /*system_congestion*/, const Endpoint& /*peer*/) {}

/// Bytes that were sent still arrive here, which is the harder case for the sender.
void reset_at_close(int /*descriptor*/) {}

std::string random_nonce() { return std::to_string(sim::Sockets::here().world().rng().next()); }

}  // namespace millrace::net
