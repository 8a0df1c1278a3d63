// src/net/server.cc: the listeners of a node: who comes in, and which shard serves him.
#include "millrace/net/server.h"

#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/base/log.h"
#include "millrace/net/runtime.h"
#include "net/address_overrides.h"
#include "net/connection_limits.h"
#include "net/connections.h"
#include "net/event_loop.h"
#include "net/move_grants.h"
#include "net/open_sockets.h"
#include "net/socket_options.h"

namespace millrace::net {
namespace {

const LogChannel kLog{"net"};
constexpr int kAcceptsPerTurnMax = 64;
constexpr Duration kAcceptPause = milliseconds(100);  // when descriptors or memory ran out
constexpr Duration kNamesRecheck = milliseconds(5);    // while host names in limits are resolved
constexpr size_t kHeldSocketsMax = 1'000;              // of addresses above their quota
/// Connections say where they want to be served; after this time it is known how busy the shards are, and some move.
constexpr Duration kWeighingTime = milliseconds(100);
constexpr size_t kWishesMax = 1'000;  // weighed at once; others speak again

using Descriptor = boost::asio::posix::stream_descriptor;

/// accept(2): these concern the connection that was to be accepted, not the listener.
bool concerns_one_connection(int error) {
    constexpr int kErrors[] = {EINTR,  ECONNABORTED, EPROTO,     ENETDOWN,    ENOPROTOOPT, EHOSTDOWN,
                               ENONET, EHOSTUNREACH, EOPNOTSUPP, ENETUNREACH, ETIMEDOUT};
    return std::find(std::begin(kErrors), std::end(kErrors), error) != std::end(kErrors);
}

}  // namespace

struct Server::Impl final : public std::enable_shared_from_this<Impl> {
    /// What the sockets of one listener count together.
    struct Counted {
        CreationRate rate;
        uint32_t open = 0;
    };
    struct Listener {
        Listener(EventLoop& loop, int fd, ListenerOptions wanted, std::shared_ptr<Counted> counts)
            : socket(loop.context(), fd),
              options(std::move(wanted)),
              system_congestion(choose_congestion(fd, options.congestion)),
              counted(std::move(counts)) {}
        Descriptor socket;
        ListenerOptions options;
        std::string system_congestion;
        std::shared_ptr<Counted> counted;
        ListenerUse use = ListenerUse::Clients;
        bool listens = false;    // start_accepting named it; only the owner's thread uses this
        bool enabled = false;    // the accepting thread knows that
        bool accepting = false;  // an async_wait is outstanding
        bool paused = false;     // a timer will go on
    };
    /// One of the shards that serve connections.
    struct Place {
        std::shared_ptr<Connections> connections;
        uint32_t open = 0;
        std::map<std::string, uint32_t> open_by_listener{};
        Duration busy_before{};  // when the weighing began
    };

    Impl(EventLoop& of_owner, EventLoop& event_loop, env::Background& background, ServerOptions wanted)
        : owner(of_owner),
          loop(event_loop),
          options(std::move(wanted)),
          overrides(background),
          broker_rate(options.limits.max_creation_rate),
          controller_rate(options.limits.max_creation_rate) {}

    void add_place(EventLoop& its_loop, api::SessionHost& host);
    /// Runs `task` here: now, when this is the calling thread.
    template <class Task>
    void here(const EventLoop& caller, Task task) {
        if (stopped) return;
        if (&caller == &loop) return task(*this);
        loop.post_from_any_thread([self = shared_from_this(), task = std::move(task)]() mutable {
            if (!self->stopped) task(*self);
        });
    }

    void wait_for_accept(Listener& listener);
    void accept_some(Listener& listener);
    void accepted(Listener& listener, int fd, const Endpoint& peer);
    void hold_unserved(int fd, Duration time);
    void assign_uses();
    void close_a_client();
    size_t choose_place(const Listener& listener);
    void give(size_t place, size_t listener, int fd, api::ConnectionFacts facts);
    void on_refused(size_t place, size_t listener, const api::ConnectionFacts& facts,
                    const Status& why);
    void on_closed(size_t place, size_t listener, const std::string& peer_host);
    void count(size_t place, size_t listener, bool comes);
    // connections between shards
    void on_preference(size_t place, ConnectionName name, ShardId shard);
    void weigh();
    void carry(size_t from, size_t listener, ShardId to, MovedConnection moved);
    void pause(Listener& listener, Duration time);
    bool full(const Listener& listener) const {
        const uint32_t sockets = options.limits.sockets_max;
        const uint32_t left = sockets - std::min(sockets / 2, OpenSockets::of_process().taken_by_http());
        return !open.has_room(listener.use, options.limits.max_connections, left) ||
               listener.counted->open >= listener.options.max_connections;
    }
    void tell_room() const {
        const int64_t sockets = options.limits.sockets_max;
        const int64_t of_nodes = std::min<int64_t>(sockets / 8, ConnectionCounts::kReservedSocketsMax);
        OpenSockets::of_process().set_kafka_room(sockets - of_nodes - open.total());
    }
    PerAddressLimit& per_address(const Listener& listener) {
        return listener.use == ListenerUse::Controller ? controller_addresses : broker_addresses;
    }
    void resume_accepting();
    void drain(Instant deadline);
    void stop();

    EventLoop& owner;  // calls the server
    EventLoop& loop;   // accepts, and has all state below
    ServerOptions options;
    PerAddressLimit broker_addresses;
    PerAddressLimit controller_addresses;
    AddressOverrides overrides;
    AddressRates address_rates;
    std::set<int> held;  // accepted, and closed without being served
    CreationRate broker_rate;
    CreationRate controller_rate;
    uint64_t next_id = 1;
    std::atomic<uint64_t> accepted_count{0};
    std::atomic<uint64_t> refused_count{0};
    ConnectionCounts open;
    std::vector<std::unique_ptr<Listener>> listeners;
    std::vector<Place> places;  // by shard
    size_t last_place = 0;      // the last one that got a client
    std::vector<MoveWish> wishes;
    std::vector<ConnectionName> wishers;  // of the same places
    Instant weighing_since{};
    std::atomic<uint64_t> moved_count{0};
    std::mutex counts_mutex;    // for changes of the places' counts, which the owner reads
    size_t draining = 0;        // places that are not done yet
    MoveFunction<void()> drained;
    bool accepting = false;
    bool stopped = false;
};

void Server::Impl::add_place(EventLoop& its_loop, api::SessionHost& host) {
    const size_t place = places.size();
    Connections::Events events;
    // The server outlives its connections.
    events.on_closed = [this, place, &its_loop](const api::ConnectionFacts& facts,
                                                size_t listener) {
        here(its_loop, [place, listener, peer = facts.peer_host](Impl& self) {
            self.on_closed(place, listener, peer);
        });
    };
    events.on_removed = [this, &its_loop] {
        here(its_loop, [](Impl& self) { self.resume_accepting(); });
    };
    events.on_preference = [this, place, &its_loop](ConnectionName name, ShardId shard) {
        here(its_loop, [place, name, shard](Impl& self) { self.on_preference(place, name, shard); });
    };
    events.on_left = [this, place](MovedConnection moved, size_t listener, ShardId to) {
        carry(place, listener, to, std::move(moved));
    };
    places.push_back({std::make_shared<Connections>(
                          its_loop, host,
                          Connections::Options{options.connections_max_idle,
                                               options.sendfile_bytes_min},
                          std::move(events))});
}

void Server::Impl::wait_for_accept(Listener& listener) {
    if (!accepting || !listener.enabled || listener.accepting || listener.paused) return;
    if (full(listener)) {
        if (OpenSockets::of_process().taken_by_http() > 0) pause(listener, kAcceptPause);  // their ends are not told
        return;
    }
    listener.accepting = true;
    listener.socket.async_wait(
        Descriptor::wait_read,
        [self = shared_from_this(), &listener](const boost::system::error_code& error) {
            if (error || self->stopped) return;
            const EventLoop::Turn turn(self->loop);
            listener.accepting = false;
            self->accept_some(listener);
            self->wait_for_accept(listener);
        });
}

void Server::Impl::accept_some(Listener& listener) {
    overrides.follow(options.limits.max_connections_per_ip_overrides, loop.now());
    if (!overrides.is_ready(loop.now())) return pause(listener, kNamesRecheck);
    for (int i = 0; i < kAcceptsPerTurnMax && accepting && !listener.paused; ++i) {
        if (full(listener)) return;  // on_closed goes on; peers wait in the backlog meanwhile
        sockaddr_storage address{};
        socklen_t size = sizeof address;
        const int fd = ::accept4(listener.socket.native_handle(),
                                 reinterpret_cast<sockaddr*>(&address), &size,
                                 SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            accepted(listener, fd, endpoint_of(address));
            continue;
        }
        if (errno == EAGAIN || errno == EWOULDBLOCK) return;
        if (concerns_one_connection(errno)) continue;
        // Out of descriptors or memory: the backlog stays readable, so waiting at once would spin.
        log_error(kLog, "accept on {}: {}; trying again in {} ms", listener.options.name,
                  std::strerror(errno), kAcceptPause.millis());
        pause(listener, kAcceptPause);
    }
}

void Server::Impl::accepted(Listener& listener, int fd, const Endpoint& peer) {
    Duration wait = listener.counted->rate.take(loop.now());
    if (listener.use == ListenerUse::Clients) wait = std::max(wait, broker_rate.take(loop.now()));
    if (listener.use == ListenerUse::Controller) wait = std::max(wait, controller_rate.take(loop.now()));
    if (wait.nanos > 0) pause(listener, wait);
    const Duration address_wait = address_rates.add(peer.host, loop.now());
    if (address_wait.nanos > 0) return hold_unserved(fd, address_wait);
    const uint32_t address_limit = overrides.limit_of(peer.host).value_or(options.limits.max_connections_per_ip);
    if (!per_address(listener).add(peer.host, address_limit)) {
        ::close(fd);
        refused_count += 1;
        log_info(kLog, "refused {}: max.connections.per.ip reached", peer.host);
        return;
    }
    const Endpoint local = local_endpoint(fd);
    restore_congestion(fd, listener.system_congestion, local, peer);
    api::ConnectionFacts facts;
    facts.id = next_id++;
    facts.listener = listener.options.name;
    facts.kind = listener.options.kind;
    facts.security = listener.options.security;
    facts.local_host = local.host;
    facts.local_port = local.port;
    facts.peer_host = peer.host;
    facts.peer_port = peer.port;
    facts.opened = loop.now();
    const auto at = std::find_if(listeners.begin(), listeners.end(),
                                 [&](const auto& other) { return other.get() == &listener; });
    const size_t place = choose_place(listener);
    const auto number = static_cast<size_t>(at - listeners.begin());
    count(place, number, true);
    listener.counted->open += 1;
    open.add(listener.use);
    tell_room();
    accepted_count += 1;
    if (listener.use == ListenerUse::InterBroker && open.is_over(options.limits.max_connections)) close_a_client();
    give(place, number, fd, std::move(facts));
}

/// A broker's only listener has no exemption: max.connections would limit nothing.
void Server::Impl::assign_uses() {
    const bool has_client_listener = std::any_of(listeners.begin(), listeners.end(), [](const auto& one) {
        return one->options.kind == api::ListenerKind::Broker && !one->options.is_inter_broker;
    });
    for (const auto& listener : listeners) {
        if (listener->options.kind == api::ListenerKind::Controller) {
            listener->use = ListenerUse::Controller;
        } else if (listener->options.is_inter_broker && has_client_listener) {
            listener->use = ListenerUse::InterBroker;
        }
    }
}

/// The least recently used one of the shard that has most of them.
void Server::Impl::close_a_client() {
    std::vector<bool> of_clients;
    std::set<std::string> names;
    for (const auto& listener : listeners) {
        of_clients.push_back(listener->use == ListenerUse::Clients);
        if (of_clients.back()) names.insert(listener->options.name);
    }
    std::shared_ptr<Connections> fullest;
    uint32_t most = 0;
    for (const Place& place : places) {
        uint32_t clients = 0;
        for (const auto& [name, number] : place.open_by_listener) clients += names.contains(name) ? number : 0;
        if (clients <= most) continue;
        most = clients;
        fullest = place.connections;
    }
    if (fullest == nullptr) return;
    fullest->loop().post_from_any_thread([fullest, of_clients] { fullest->close_oldest_of(of_clients); });
}

/// Closed at once, his client would be back at once.
void Server::Impl::hold_unserved(int fd, Duration time) {
    refused_count += 1;
    if (held.size() >= kHeldSocketsMax) {
        ::close(fd);
        return;
    }
    held.insert(fd);
    loop.arm(loop.now() + time, [weak = weak_from_this(), fd] {
        const std::shared_ptr<Impl> self = weak.lock();
        if (self && self->held.erase(fd) > 0) ::close(fd);
    });
}

/// Controllers' requests are all for the control shard. Clients go round those with the fewest.
size_t Server::Impl::choose_place(const Listener& listener) {
    if (places.size() == 1 || listener.options.kind == api::ListenerKind::Controller) return 0;
    size_t best = places.size();
    for (size_t i = 0; i < places.size(); ++i) {
        const size_t next = (last_place + 1 + i) % places.size();
        if (next < options.first_client_shard) continue;
        if (best == places.size() || places[next].open < places[best].open) best = next;
    }
    return last_place = best;
}

void Server::Impl::give(size_t place, size_t listener, int fd, api::ConnectionFacts facts) {
    const std::shared_ptr<Connections>& connections = places[place].connections;
    EventLoop& its_loop = connections->loop();
    const auto open_there = [this, place, listener, fd, &its_loop,
                             tls = listeners[listener]->options.tls](Connections& there,
                                                                     api::ConnectionFacts its) {
        const Status opened = there.open(fd, tls, its, listener);
        if (opened.ok()) return;
        here(its_loop, [place, listener, its = std::move(its), opened](Impl& self) {
            self.on_refused(place, listener, its, opened);
        });
    };
    if (&its_loop == &loop) return open_there(*connections, std::move(facts));
    its_loop.post_from_any_thread(
        [open_there, self = shared_from_this(), connections, facts = std::move(facts)]() mutable {
            open_there(*connections, std::move(facts));
        });
}

void Server::Impl::on_refused(size_t place, size_t listener, const api::ConnectionFacts& facts,
                              const Status& why) {
    accepted_count -= 1;
    refused_count += 1;
    on_closed(place, listener, facts.peer_host);
    // The next ones will hardly fare better: wait for one to close, and say it once meanwhile.
    log_error(kLog, "refused {} on {}: {}; raise fs.epoll.max_user_watches, or add "
                    "memory to the node", facts.peer_host, facts.listener, why.message());
    pause(*listeners[listener], kAcceptPause);
}

void Server::Impl::on_closed(size_t place, size_t listener, const std::string& peer_host) {
    per_address(*listeners[listener]).remove(peer_host);
    listeners[listener]->counted->open -= 1;
    count(place, listener, false);
    open.remove(listeners[listener]->use);
    tell_room();
}

void Server::Impl::count(size_t place, size_t listener, bool comes) {
    const std::lock_guard lock(counts_mutex);
    Place& its = places[place];
    for (uint32_t* number : {&its.open, &its.open_by_listener[listeners[listener]->options.name]}) {
        *number = comes ? *number + 1 : *number - 1;
    }
}

void Server::Impl::on_preference(size_t place, ConnectionName name, ShardId shard) {
    if (draining > 0 || wishes.size() >= kWishesMax) return;
    wishes.push_back({static_cast<uint32_t>(place), shard.value});
    wishers.push_back(name);
    if (wishes.size() > 1) return;
    weighing_since = loop.now();
    for (Place& each : places) each.busy_before = each.connections->loop().busy_time();
    loop.arm(weighing_since + kWeighingTime, [weak = weak_from_this()] {
        const std::shared_ptr<Impl> self = weak.lock();
        if (self && !self->stopped) self->weigh();
    });
}

void Server::Impl::weigh() {
    const auto time = static_cast<double>((loop.now() - weighing_since).nanos);
    std::vector<ShardLoad> loads;
    for (const Place& place : places) {
        const Duration worked = place.connections->loop().busy_time() - place.busy_before;
        loads.push_back({static_cast<double>(worked.nanos) / time, place.open});
    }
    const std::vector<uint32_t> chosen = grant_moves(wishes, std::move(loads), options.first_client_shard);
    for (size_t i = 0; i < chosen.size(); ++i) {
        if (chosen[i] == wishes[i].from) continue;
        const std::shared_ptr<Connections>& there = places[wishes[i].from].connections;
        there->loop().post_from_any_thread(
            [there, name = wishers[i], to = ShardId{chosen[i]}] { there->send_away(name, to); });
    }
    wishes.clear();
    wishers.clear();
}

/// On the shard that it leaves. The one where it arrives tells the server, which so hears of its end later.
void Server::Impl::carry(size_t from, size_t listener, ShardId to, MovedConnection moved) {
    const std::shared_ptr<Connections>& there = places[to.value].connections;
    there->loop().post_from_any_thread(
        [self = shared_from_this(), there, from, listener, to, moved = std::move(moved)]() mutable {
            const std::string host = moved.session.facts().peer_host;
            const bool arrived = there->arrive(std::move(moved), listener).ok();
            self->here(there->loop(), [from, listener, to, host, arrived](Impl& at_home) {
                at_home.count(from, listener, false);
                at_home.count(to.value, listener, true);
                at_home.moved_count += 1;
                if (!arrived) at_home.on_closed(to.value, listener, host);
            });
        });
}

void Server::Impl::pause(Listener& listener, Duration time) {
    if (listener.paused) return;
    listener.paused = true;
    loop.arm(loop.now() + time, [weak = weak_from_this(), &listener] {
        const std::shared_ptr<Impl> self = weak.lock();
        if (!self || self->stopped) return;
        listener.paused = false;
        self->wait_for_accept(listener);
    });
}

void Server::Impl::resume_accepting() {
    for (const auto& listener : listeners) wait_for_accept(*listener);
}

void Server::Impl::stop() {
    stopped = true;
    accepting = false;
    for (const auto& listener : listeners) {
        boost::system::error_code ignored;
        listener->socket.close(ignored);
    }
    for (const int fd : std::exchange(held, {})) ::close(fd);
    for (Place& place : places) place.connections->end();
}

Server::Server(Runtime& runtime, ShardId shard, api::SessionHost& host, ServerOptions options)
    : impl_(std::make_shared<Impl>(runtime.loop(shard), runtime.loop(shard), runtime.env(shard).background, std::move(options))) {
    impl_->add_place(impl_->loop, host);
}

Server::Server(Runtime& runtime, const std::vector<api::SessionHost*>& hosts, ServerOptions options)
    : impl_(std::make_shared<Impl>(runtime.loop(ShardId{0}), runtime.accept_loop(), runtime.accept_background(),
                                   std::move(options))) {
    for (uint32_t i = 0; i < hosts.size(); ++i) {
        impl_->add_place(runtime.loop(ShardId{i}), *hosts[i]);
    }
}

// Nothing of the server is on the stack here.
Server::~Server() { impl_->stop(); }

Result<uint16_t> Server::bind(const ListenerOptions& options) {
    const bool is_plain = options.security == SecurityProtocol::Plaintext ||
                          options.security == SecurityProtocol::SaslPlaintext;
    if (is_plain != (options.tls == nullptr)) {
        return {Errc::InvalidInput, "listener " + options.name +
                ": a TLS listener needs a key store, and a plaintext listener must not have one"};
    }
    MILLRACE_TRY_ASSIGN(const std::vector<int> sockets, bind_listener(options));
    const auto counted =
        std::make_shared<Impl::Counted>(Impl::Counted{CreationRate(options.max_creation_rate)});
    for (const int fd : sockets) {
        reserve_port(fd);
        impl_->listeners.push_back(
            std::make_unique<Impl::Listener>(impl_->loop, fd, options, counted));
    }
    impl_->assign_uses();
    return local_endpoint(sockets.front()).port;
}

Status Server::start_accepting() {
    MILLRACE_TRY(start_accepting(api::ListenerKind::Controller));
    return start_accepting(api::ListenerKind::Broker);
}

Status Server::start_accepting(api::ListenerKind kind) {
    for (const auto& listener : impl_->listeners) {
        if (listener->options.kind != kind || listener->listens) continue;
        const ListenerOptions& options = listener->options;
        if (const int error = listen_on_reserved(listener->socket.native_handle(), options.backlog)) {
            return {Errc::Busy, fmt::format("listen on {}://{}:{}: {}", options.name, options.host, options.port,
                                            std::strerror(error))};
        }
        listener->listens = true;
        impl_->here(impl_->owner, [enabled = listener.get()](Impl& self) {
            self.accepting = enabled->enabled = true;
            self.wait_for_accept(*enabled);
        });
    }
    return {};
}

Result<uint16_t> Server::listen(const ListenerOptions& options) {
    MILLRACE_TRY_ASSIGN(const uint16_t port, bind(options));
    MILLRACE_TRY(start_accepting());
    return port;
}

void Server::Impl::drain(Instant deadline) {
    accepting = false;
    for (const auto& listener : listeners) {
        boost::system::error_code ignored;
        listener->socket.close(ignored);
    }
    draining = places.size();
    const auto count_drained = [](Impl& self) {
        if (--self.draining > 0) return;
        if (&self.owner == &self.loop) return std::exchange(self.drained, nullptr)();
        self.owner.post_from_any_thread(std::exchange(self.drained, nullptr));
    };
    for (const Place& place : places) {
        EventLoop& its_loop = place.connections->loop();
        const auto drain_there = [self = shared_from_this(), deadline, there = place.connections, &its_loop,
                                  count_drained] {
            there->drain(deadline, [self, &its_loop, count_drained] { self->here(its_loop, count_drained); });
        };
        if (&its_loop == &loop) {
            drain_there();
        } else {
            its_loop.post_from_any_thread(drain_there);
        }
    }
}

void Server::drain(Instant deadline, MoveFunction<void()> done) {
    impl_->here(impl_->owner, [deadline, then = std::move(done)](Impl& self) mutable {
        self.drained = std::move(then);
        self.drain(deadline);
    });
}

void Server::set_limits(ServerLimits limits) {
    impl_->here(impl_->owner, [wanted = std::move(limits)](Impl& self) mutable {
        self.broker_rate.set_limit(wanted.max_creation_rate);
        self.controller_rate.set_limit(wanted.max_creation_rate);
        self.options.limits = std::move(wanted);
        self.resume_accepting();
    });
}

void Server::set_address_rates(QuotaWindows windows, std::optional<double> by_default,
                               const std::map<std::string, double>& by_address) {
    impl_->here(impl_->owner, [windows, by_default, by_address](Impl& self) {
        self.address_rates.set_limits(windows, by_default, by_address);
    });
}

void Server::set_listener_limits(const std::string& name, uint32_t max_connections,
                                 uint32_t max_creation_rate) {
    impl_->here(impl_->owner, [name, max_connections, max_creation_rate](Impl& self) {
        for (const auto& listener : self.listeners) {
            if (listener->options.name != name) continue;
            listener->options.max_connections = max_connections;
            listener->counted->rate.set_limit(max_creation_rate);
        }
        self.resume_accepting();
    });
}

ServerCounters Server::counters() const {
    ServerCounters counters;
    counters.accepted = impl_->accepted_count;
    counters.refused = impl_->refused_count;
    counters.moved = impl_->moved_count;
    // The sockets of one listener count together.
    for (const auto& listener : impl_->listeners) {
        counters.open_by_listener[listener->options.name].resize(impl_->places.size());
    }
    const std::lock_guard lock(impl_->counts_mutex);
    for (size_t shard = 0; shard < impl_->places.size(); ++shard) {
        const Impl::Place& place = impl_->places[shard];
        counters.open += place.open;
        for (const auto& [name, number] : place.open_by_listener) counters.open_by_listener[name][shard] = number;
        counters.idle_closed += place.connections->idle_closed();
        counters.received_bytes += place.connections->received_bytes();
        counters.sent_bytes += place.connections->sent_bytes();
    }
    return counters;
}

}  // namespace millrace::net
