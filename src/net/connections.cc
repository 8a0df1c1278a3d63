// src/net/connections.cc: one shard's connections, least recently active first.
#include "net/connections.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/log.h"

namespace millrace::net {
namespace {

constexpr LogChannel kLog{"net"};
constexpr Duration kDrainPoll = milliseconds(5);
// The sweep wakes at the earliest possible expiry, and at most this often.
constexpr Duration kIdleSweepMin = milliseconds(50);

/// Cheaper than fetch_add, and enough where one thread writes.
void add(std::atomic<uint64_t>& counter, uint64_t more) {
    counter.store(counter.load(std::memory_order_relaxed) + more, std::memory_order_relaxed);
}

}  // namespace

Connections::Connections(EventLoop& loop, api::SessionHost& host, Options options, Events events)
    : loop_(loop), host_(host), options_(options), events_(std::move(events)) {}

Status Connections::open(int fd, std::shared_ptr<const ListenerTls> tls, api::ConnectionFacts facts,
                         size_t listener) {
    return serve(std::make_unique<Entry>(listener, parts(), fd, std::move(tls), std::move(facts)));
}

Status Connections::serve(std::unique_ptr<Entry> entry) {
    Connection& connection = entry->connection;
    MILLRACE_TRY(connection.open());
    entries_.emplace(&connection, std::move(entry));
    connection.last_active = loop_.now();
    link_last(connection);
    arm_idle_sweep();
    return {};
}

Status Connections::arrive(MovedConnection moved, size_t listener) {
    if (ended_ || drain_deadline_ != Instant::never()) return {Errc::Cancelled, "the node is stopping"};
    return serve(std::make_unique<Entry>(listener, parts(), std::move(moved)));
}

void Connections::send_away(const ConnectionName& name, ShardId to) {
    const auto found = entries_.find(name.connection);
    if (found == entries_.end() || found->second->connection.facts().id != name.id) return;
    found->second->connection.move_to(to);
}

void Connections::close_oldest_of(const std::vector<bool>& listeners) {
    for (Connection* each = oldest_; each != nullptr; each = each->next) {
        if (!listeners[entries_.at(each)->listener]) continue;
        log_info(kLog, "closing {}: max.connections is reached, and the inter-broker listener needs a connection",
                 each->facts().peer());
        return each->close();
    }
}

void Connections::on_preference(const Connection& connection, ShardId shard) {
    events_.on_preference({&connection, connection.facts().id}, shard);
}

void Connections::on_leaving(Connection& connection, ShardId to) {
    log_debug(kLog, "{} moves to shard {}", connection.facts().peer(), to.value);
    unlink(connection);
    const size_t listener = entries_.at(&connection)->listener;
    events_.on_left(connection.leave(), listener, to);
    remove_later(connection, false);
}

void Connections::on_activity(Connection& connection) {
    connection.last_active = loop_.now();
    if (newest_ == &connection) return;
    unlink(connection);
    link_last(connection);
}

void Connections::on_closed(Connection& connection) {
    const auto found = entries_.find(&connection);
    MILLRACE_ASSERT(found != entries_.end(), "a connection closes once");
    unlink(connection);
    events_.on_closed(connection.facts(), found->second->listener);
    remove_later(connection, true);
}

void Connections::remove_later(const Connection& connection, bool told) {
    loop_.post([self = shared_from_this(), key = &connection, told] {
        self->entries_.erase(key);
        if (told && !self->ended_) self->events_.on_removed();
    });
}

void Connections::count_traffic(size_t received, size_t sent) {
    add(received_bytes_, received);
    add(sent_bytes_, sent);
}

void Connections::link_last(Connection& connection) {
    connection.previous = newest_;
    connection.next = nullptr;
    (newest_ == nullptr ? oldest_ : newest_->next) = &connection;
    newest_ = &connection;
}

void Connections::unlink(Connection& connection) {
    (connection.previous == nullptr ? oldest_ : connection.previous->next) = connection.next;
    (connection.next == nullptr ? newest_ : connection.next->previous) = connection.previous;
    connection.previous = connection.next = nullptr;
}

void Connections::arm_idle_sweep() {
    if (idle_timer_.is_armed() || oldest_ == nullptr || ended_) return;
    if (options_.connections_max_idle.nanos < 0) return;
    const Instant expiry = oldest_->last_active + options_.connections_max_idle;
    idle_timer_.arm(loop_, std::max(expiry, loop_.now() + kIdleSweepMin), [weak = weak_from_this()] {
            const std::shared_ptr<Connections> self = weak.lock();
            if (!self || self->ended_) return;
            self->sweep_idle();
            self->arm_idle_sweep();
        });
}

// Idle means no bytes either way, also while a request is parked (api/KAFKA.md A.5).
void Connections::sweep_idle() {
    const Instant now = loop_.now();
    while (oldest_ != nullptr && now - oldest_->last_active >= options_.connections_max_idle) {
        add(idle_closed_, 1);
        log_debug(kLog, "closing {}: idle", oldest_->facts().peer());
        oldest_->close();
    }
}

void Connections::drain(Instant deadline, MoveFunction<void()> done) {
    drain_deadline_ = deadline;
    drained_ = std::move(done);
    poll_drain();
}

void Connections::poll_drain() {
    bool quiet = true;
    for (const Connection* c = oldest_; c != nullptr && quiet; c = c->next) quiet = c->quiet();
    if (!quiet && loop_.now() < drain_deadline_) {
        drain_timer_.arm(loop_, loop_.now() + kDrainPoll, [weak = weak_from_this()] {
            const std::shared_ptr<Connections> self = weak.lock();
            if (self && !self->ended_) self->poll_drain();
        });
        return;
    }
    while (oldest_ != nullptr) oldest_->close();
    MoveFunction<void()> done = std::move(drained_);
    drained_ = nullptr;
    if (done) done();
}

void Connections::end() {
    ended_ = true;
    idle_timer_.cancel();
    drain_timer_.cancel();
    while (oldest_ != nullptr) oldest_->close();
    // Sessions must not outlive their host.
    entries_.clear();
}

}  // namespace millrace::net
