// tests/sim/sockets.cc: what kernels do with sockets, and epoll with what they say.
#include "sim/sockets.h"

#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "millrace/base/assert.h"
#include "net/event_loop.h"

namespace millrace::sim {

namespace {
constexpr size_t kRoomLeast = 64;
constexpr int kRoomDoublings = 13;  // up to 512 KiB
constexpr Duration kLeavesWithin = milliseconds(2);
Sockets* all_sockets = nullptr;
}  // namespace

Socket::Socket(World& world, Owner its_process)
    : process(its_process),
      world_(world),
      room_(kRoomLeast << world.rng().below(kRoomDoublings + 1)) {}

void Socket::on_bytes(std::string_view bytes) {
    if (error_ != 0) return;  // a socket that was reset receives nothing more
    arrived_.append(bytes);
    tell();
}

void Socket::on_closed() {
    ended_ = true;
    tell();
}

void Socket::break_off(int error) {
    error_ = error;
    arrived_.clear();
    tell();
}

void Socket::connect() {
    connected_ = true;
    tell();
}

std::string Socket::take(size_t most) {
    std::string bytes = arrived_.substr(0, most);
    arrived_.erase(0, bytes.size());
    return bytes;
}

size_t Socket::put(std::string_view bytes) {
    if (!connected_ || error_ != 0) return 0;
    const size_t count = std::min(bytes.size(), room_);
    full_ |= count < bytes.size();
    if (count == 0) return 0;
    room_ -= count;
    send(std::string(bytes.substr(0, count)));
    world_.after(world_.random_delay(kLeavesWithin), [weak = weak_from_this(), count] {
        const std::shared_ptr<Socket> self = weak.lock();
        if (!self) return;
        self->room_ += count;
        if (std::exchange(self->full_, false)) self->tell();
    });
    return count;
}

uint32_t Socket::events() const {
    if (error_ != 0) return EPOLLIN | EPOLLOUT | EPOLLERR | EPOLLHUP | EPOLLRDHUP;
    uint32_t events = 0;
    if (!arrived_.empty() || ended_) events |= EPOLLIN;
    if (ended_) events |= EPOLLRDHUP;
    if (connected_ && room_ > 0) events |= EPOLLOUT;
    return events;
}

Sockets::Sockets(World& world, Hosts& hosts) : world_(world), hosts_(hosts) { all_sockets = this; }

Sockets::~Sockets() { all_sockets = nullptr; }

Sockets& Sockets::here() {
    MILLRACE_ASSERT(all_sockets != nullptr, "this world has no sockets");
    return *all_sockets;
}

int Sockets::add(std::shared_ptr<Socket> socket) {
    sockets_.emplace(next_, std::move(socket));
    return next_++;
}

Socket* Sockets::find(int descriptor) {
    const auto found = sockets_.find(descriptor);
    return found == sockets_.end() ? nullptr : found->second.get();
}

void Sockets::close(int descriptor) {
    const auto found = sockets_.find(descriptor);
    if (found == sockets_.end()) return;
    const std::shared_ptr<Socket> socket = std::move(found->second);
    sockets_.erase(found);
    socket->changed = nullptr;
    if (socket->on_close) socket->on_close(true);
}

void Sockets::end_trouble() {
    has_trouble = false;
    const std::map<int, std::shared_ptr<Socket>> now = sockets_;
    for (const auto& [descriptor, socket] : now) {
        if (socket->hangs) socket->break_off(ETIMEDOUT);
    }
}

void Sockets::bury_all_of(Owner process, bool told) {
    std::vector<std::shared_ptr<Socket>> dead;
    for (auto it = sockets_.begin(); it != sockets_.end();) {
        if (it->second->process != process) {
            ++it;
            continue;
        }
        dead.push_back(std::move(it->second));
        it = sockets_.erase(it);
    }
    for (const auto& socket : dead) {
        socket->changed = nullptr;
        if (socket->on_close) socket->on_close(told);
    }
}

}  // namespace millrace::sim

namespace millrace::net {

namespace {
constexpr size_t kBatchBytesMost = 512U << 10;  // as net/event_loop.cc
}

env::TimerId EventLoop::arm(Instant when, MoveFunction<void()> fire) {
    const bool lost = sim::Sockets::here().lie == sim::SocketLie::LongTimersLost && when > now() + seconds(20);
    return ports_.arm(lost ? Instant::never() : when, std::move(fire));
}

Status EventLoop::watch_socket(int descriptor, SocketHandler* handler) {
    handlers_[descriptor] = handler;
    sim::Sockets::here().find(descriptor)->changed = [this, descriptor] { raise(descriptor); };
    raise(descriptor);
    return {};
}

void EventLoop::forget_socket(int descriptor) {
    handlers_.erase(descriptor);
    std::erase(ready_, descriptor);
    if (sim::Socket* socket = sim::Sockets::here().find(descriptor)) socket->changed = nullptr;
}

void EventLoop::raise(int descriptor) {
    if (std::find(ready_.begin(), ready_.end(), descriptor) == ready_.end()) ready_.push_back(descriptor);
    if (std::exchange(scheduled_, true)) return;
    world_.at_shard(world_.now(), owner_, shard_, [this] { run_socket_events(); });
}

/// As epoll: a socket that one event of a batch closes still gets its own event of that batch.
void EventLoop::run_socket_events() {
    scheduled_ = false;
    std::vector<std::pair<SocketHandler*, uint32_t>> events;
    for (const int descriptor : std::exchange(ready_, {})) {
        const uint32_t now = sim::Sockets::here().find(descriptor)->events();
        if (now != 0) events.emplace_back(handlers_.at(descriptor), now);
    }
    for (const auto& [handler, what] : events) {
        handler->on_socket(what);
        if (batch_bytes_ > kBatchBytesMost) end_batch();
    }
    end_batch();
}

void EventLoop::at_batch_end(SocketHandler* handler, size_t bytes) {
    batch_.push_back(handler);
    batch_bytes_ += bytes;
}

void EventLoop::end_batch() {
    batch_bytes_ = 0;
    for (SocketHandler* handler : std::exchange(batch_, {})) handler->on_batch_end();
}

}  // namespace millrace::net
