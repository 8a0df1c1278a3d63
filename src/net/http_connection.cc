// src/net/http_connection.cc: reads requests, brings each to its shard, and sends the answers in
// order.
#include "net/http_connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <utility>

#include "net/open_sockets.h"

namespace millrace::net {
namespace {

constexpr size_t kHttpReadBytes = 16U << 10;
constexpr size_t kHttpLargeResponseBytes = 64U << 10;
/// Reads, writes and requests of one connection before other work of the shard gets its turn.
constexpr int kHttpStepsPerTurn = 16;
/// Of a request that was refused. A close while the client still sends would discard the response.
constexpr size_t kHttpPassedOverMax = 16U << 20;
constexpr Duration kHttpSilenceMin = seconds(1);
constexpr Duration kHttpSweepInterval = seconds(5);
/// To send a large request while others wait for its memory.
constexpr Duration kHttpContendedReadMax = seconds(10);
/// What the kernel holds of a stream beyond the bytes in flight.
constexpr int kHttpStreamUnsentBytes = 32 << 10;

bool is_on_this_host(const Endpoint& local, const Endpoint& peer) {
    return peer.host.starts_with("127.") || peer.host == "::1" || peer.host == local.host;
}

/// A reverse proxy may have removed the prefix already.
void remove_path_prefix(std::string& target, const std::string& prefix) {
    if (prefix.empty() || !target.starts_with(prefix)) return;
    const char next = target.size() > prefix.size() ? target[prefix.size()] : '?';
    if (next == '/' || next == '?') target.replace(0, prefix.size(), next == '/' ? "" : "/");
}

}  // namespace

void HttpPlace::make_room() {
    const auto silent =
        std::ranges::find_if(connections, [](const auto& one) { return !one->is_answering(); });
    if (silent != connections.end() && (*silent)->last_active() + kHttpSilenceMin <= loop.now())
        (*silent)->close();
}

void HttpPlace::limit_unsent(const HttpConnection& newest) {
    for (auto next = connections.begin();
         next != connections.end() && unsent_bytes > kHttpUnsentBytesMax;) {
        HttpConnection& stalled = **next++;
        if (&stalled != &newest && stalled.large_unsent_bytes() > 0) stalled.close();
    }
}

void HttpPlace::arm_sweep() {
    if (sweep.is_armed() || connections.empty()) return;
    sweep.arm(loop, loop.now() + kHttpSweepInterval, [this] {
        const Instant now = loop.now();
        for (auto next = connections.begin(); next != connections.end();) {
            HttpConnection& connection = **next++;
            if (connection.has_timed_out(now)) connection.close();
        }
        arm_sweep();
    });
}

void HttpPlace::close() {
    closed = true;
    sweep.cancel();
    while (!connections.empty())
        connections.front()->close();
}

void HttpRequestMemory::set_limit(size_t bytes) {
    free_ = std::max<size_t>(bytes / 2, kHttpBodyBytesMax);
    lendable_ = bytes - free_;
}

bool HttpRequestMemory::borrow(size_t bytes) {
    const std::lock_guard lock(mutex_);
    if (bytes > lendable_) return false;
    lendable_ -= bytes;
    return true;
}

void HttpRequestMemory::repay(size_t bytes) {
    const std::lock_guard lock(mutex_);
    lendable_ += bytes;
}

bool HttpRequestMemory::take(size_t bytes, HttpConnectionPtr connection, EventLoop& loop) {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty() && bytes <= free_) {
        free_ -= bytes;
        return true;
    }
    waiting_.push_back({bytes, std::move(connection), &loop});
    return false;
}

void HttpRequestMemory::give_back(size_t bytes) {
    const std::lock_guard lock(mutex_);
    for (free_ += bytes; !waiting_.empty() && waiting_.front().bytes <= free_;
         waiting_.pop_front()) {
        Waiting& first = waiting_.front();
        free_ -= first.bytes;
        first.loop->post_from_any_thread([connection = std::move(first.connection),
                                          given = first.bytes] { connection->on_memory(given); });
    }
}

bool HttpRequestMemory::is_awaited() {
    const std::lock_guard lock(mutex_);
    return !waiting_.empty();
}

void HttpRequestMemory::forget_waiting() {
    const std::lock_guard lock(mutex_);
    waiting_.clear();
}

HttpPlace& HttpShared::next_data_place() {
    return *places[first_data_shard + turn++ % (places.size() - first_data_shard)];
}

HttpConnection::HttpConnection(std::shared_ptr<HttpShared> server, int fd, const Endpoint& peer)
    : server_(std::move(server)),
      stream_(fd),
      client_address_(peer.host),
      is_from_here_(is_on_this_host(local_endpoint(fd), peer)) {
    ++server_->open;
    OpenSockets::of_process().add_http(1);
}

void HttpConnection::arrive(HttpPlace& place) {
    place_ = &place;
    entry_ = place.connections.insert(place.connections.end(), shared_from_this());
    ++place.count;
    last_active_ = place.loop.now();
    const bool is_new = std::exchange(is_new_, false);
    if (is_new) has_data_place_ = &place != server_->places.front().get();
    const bool needs_tls = is_new && server_->tls != nullptr;
    if (place.closed || (needs_tls && !stream_.encrypt(server_->tls->context.get()).ok()) ||
        !place.loop.watch_socket(stream_.descriptor(), this).ok()) {
        return close();
    }
    place.arm_sweep();
    if (route_) work();
}

void HttpConnection::leave() {
    place_->loop.forget_socket(stream_.descriptor());
    place_->connections.erase(entry_);
    --place_->count;
}

void HttpConnection::move_to(HttpPlace& target) {
    EventLoop& from = place_->loop;
    leave();
    place_ = nullptr;
    // Events of this turn may still name it.
    from.post([self = shared_from_this(), &target] {
        target.loop.post_from_any_thread([self, &target] { self->arrive(target); });
    });
}

void HttpConnection::close() {
    if (!stream_.is_open()) return;
    place_->loop.post([self = shared_from_this()] {});  // events of this turn may name it
    put({});
    leave();
    stream_.close();
    end_body();
    release_memory();
    --server_->open;
    OpenSockets::of_process().add_http(-1);
}

bool HttpConnection::has_timed_out(Instant now) const {
    if (answering_) return false;
    const bool holds_others_back = reserved_bytes_ > 0 && server_->memory.is_awaited();
    return last_active_ + (holds_others_back ? kHttpContendedReadMax : kHttpIdleMax) <= now;
}

size_t HttpConnection::large_unsent_bytes() const {
    return output_.size() < kHttpLargeResponseBytes ? 0 : output_.size();
}

void HttpConnection::on_socket(uint32_t events) {
    if (place_ == nullptr || !stream_.is_open()) return;
    peer_left_ |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    if (body_ && peer_left_) return close();
    work();
}

void HttpConnection::work() {
    if (has_yielded_) return;
    const HttpConnectionPtr alive = shared_from_this();
    const transport::StreamState greeted = stream_.shake_hands();
    if (greeted == transport::StreamState::Blocked) return;
    if (greeted != transport::StreamState::Open) return close();
    while (place_ != nullptr && stream_.is_open() && !answering_) {
        if (++steps_ > kHttpStepsPerTurn) return yield();
        if (route_) {
            dispatch();
            continue;
        }
        if (!output_.empty()) {
            if (!send()) return;
            continue;
        }
        if (body_) return ask_for_more();
        if (!is_refused_ && !framing_.keeps_alive) return close();
        if (!is_refused_ && parse()) continue;
        if (!receive()) return;
    }
}

/// Through the mailbox, which is read after the events of other sockets; a posted task would run
/// before them.
void HttpConnection::yield() {
    has_yielded_ = true;
    place_->loop.post_from_any_thread([self = shared_from_this()] {
        self->has_yielded_ = false;
        self->steps_ = 0;
        if (self->stream_.is_open()) self->work();
    });
}

/// False when the socket takes no more now, or the connection was closed.
bool HttpConnection::send() {
    transport::StreamState state = transport::StreamState::Open;
    if (sent_ < output_.size()) {
        const iovec rest{output_.data() + sent_, output_.size() - sent_};
        const transport::Stream::Moved moved = stream_.write(&rest, 1);
        sent_ += moved.bytes;
        if (moved.bytes > 0) note_activity();
        state = moved.state;
    }
    if (sent_ == output_.size() && state == transport::StreamState::Open) {
        state = stream_.flush();
        if (state == transport::StreamState::Open) put({});
        if (output_.empty() && is_refused_) ::shutdown(stream_.descriptor(), SHUT_WR);
    }
    if (state == transport::StreamState::Broken) close();
    return state == transport::StreamState::Open;
}

/// False when nothing can be read now, or the connection was closed.
bool HttpConnection::receive() {
    if (!is_refused_ && !reserve_memory()) return false;
    std::array<char, kHttpReadBytes> room;
    const iovec part{room.data(), room.size()};
    const transport::Stream::Moved moved = stream_.read(&part, 1);
    if (is_refused_) {
        passed_over_ += moved.bytes;
    } else if (moved.bytes > 0) {
        // Later bytes of a request do not extend its time.
        if (!reader_.has_begun()) note_activity();
        reader_.append({room.data(), moved.bytes});
    }
    const bool has_ended = moved.bytes == 0 && moved.state != transport::StreamState::Blocked;
    if (has_ended || passed_over_ > kHttpPassedOverMax) close();
    if (moved.bytes == 0) steps_ = 0;
    return moved.bytes > 0 && stream_.is_open();
}

/// False: the rest of the request waits in the socket.
bool HttpConnection::reserve_memory() {
    const size_t needed = reader_.request_bytes() + kHttpReadBytes;
    if (reserved_bytes_ > 0 || needed <= kHttpSmallRequestBytes + borrowed_bytes_) return true;
    if (const size_t more = needed - kHttpSmallRequestBytes - borrowed_bytes_;
        server_->memory.borrow(more)) {
        borrowed_bytes_ += more;
        return true;
    }
    const size_t bytes = std::max<size_t>(reader_.body_bytes_max(), 1);
    answering_ = !server_->memory.take(bytes, shared_from_this(), place_->loop);
    if (!answering_) reserved_bytes_ = bytes;
    return !answering_;
}

void HttpConnection::on_memory(size_t bytes) {
    reserved_bytes_ = bytes;
    if (!stream_.is_open()) return release_memory();
    answering_ = false;
    note_activity();
    work();
}

void HttpConnection::release_memory() {
    if (borrowed_bytes_ > 0) server_->memory.repay(std::exchange(borrowed_bytes_, 0));
    if (reserved_bytes_ > 0) server_->memory.give_back(std::exchange(reserved_bytes_, 0));
}

/// False when the reader needs more bytes.
bool HttpConnection::parse() {
    HttpReadStep step = reader_.next();
    if (step.kind == HttpReadStep::Kind::NeedsBytes) return false;
    if (step.kind == HttpReadStep::Kind::Continue) {
        put(std::string(kHttpContinue));
        return true;
    }
    framing_ = step.framing;
    if (step.kind == HttpReadStep::Kind::Refusal) {
        is_refused_ = true;
        answer(std::move(step.refusal));
        return true;
    }
    request_ = std::move(step.request);
    request_.is_private = stream_.is_encrypted() || is_from_here_;
    request_.client_address = client_address_;
    if (stream_.is_encrypted()) request_.certificate_subject = stream_.peer_subject().value_or("");
    request_.path_prefix = server_->path_prefix;
    remove_path_prefix(request_.target, request_.path_prefix);
    route_ =
        server_->data != nullptr && server_->data->serves(request_) ? Route::Data : Route::Control;
    return true;
}

void HttpConnection::dispatch() {
    const bool is_data = route_ == Route::Data;
    HttpPlace* target = server_->places.front().get();
    if (is_data) target = has_data_place_ ? place_ : &server_->next_data_place();
    has_data_place_ = is_data;
    if (target != place_) return move_to(*target);
    route_.reset();
    answering_ = in_handler_ = true;
    auto responded = [self = shared_from_this()](std::optional<admin::HttpResponse> response) {
        self->on_response(std::move(response));
    };
    if (is_data) {
        server_->data->serve(place_->loop.shard(), request_,
                             Reply<std::optional<admin::HttpResponse>>(std::move(responded)));
    } else {
        server_->handler(request_, Reply<admin::HttpResponse>(std::move(responded)));
    }
    in_handler_ = false;
    if (!answering_ && !route_) request_ = {};
}

void HttpConnection::on_response(std::optional<admin::HttpResponse> response) {
    answering_ = false;
    if (!stream_.is_open()) return;
    if (has_data_place_) ++(response ? place_->served_as_data : place_->passed_on);
    if (!response) {
        route_ = Route::Control;
    } else if (has_data_place_ && response->stream && !count_stream()) {
        answer(server_->data->too_many_streams());
    } else {
        answer(*std::move(response));
    }
    if (in_handler_) return;
    if (!route_) request_ = {};
    if (stream_.is_open()) work();
}

bool HttpConnection::count_stream() {
    is_counted_stream_ = ++server_->streams <= server_->limits.streams;
    if (!is_counted_stream_) --server_->streams;
    return is_counted_stream_;
}

void HttpConnection::answer(admin::HttpResponse response) {
    release_memory();
    const bool streams = response.stream && !framing_.is_head;
    if (response.stream && !framing_.knows_chunks)
        framing_.keeps_alive = false;  // it ends with the connection
    const bool in_chunks = streams && framing_.knows_chunks;
    const std::string head = http_response_head(response, framing_, place_->loop.wall());
    // A page may have megabytes: it goes as it is, with the head put in front.
    std::string text = framing_.is_head                      ? std::string()
                       : in_chunks && !response.body.empty() ? http_chunk(response.body)
                                                             : std::move(response.body);
    put(std::move(text.insert(0, head)));
    place_->limit_unsent(*this);
    if (!streams) return;
    body_ = std::move(response.stream);
    if (peer_left_) return close();
    const int on = 1;
    ::setsockopt(stream_.descriptor(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(stream_.descriptor(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kHttpStreamUnsentBytes,
                 sizeof kHttpStreamUnsentBytes);
}

void HttpConnection::ask_for_more() {
    answering_ = true;
    steps_ = 0;
    body_->next(Reply<std::string>([self = shared_from_this()](const std::string& piece) {
        self->answering_ = false;
        if (!self->stream_.is_open()) return;
        self->put(self->framing_.knows_chunks ? http_chunk(piece) : piece);
        if (piece.empty()) self->end_body();
        self->work();
    }));
}

void HttpConnection::end_body() {
    if (std::exchange(is_counted_stream_, false)) --server_->streams;
    // It may be about to hand a piece over.
    if (body_) place_->loop.post([body = std::move(body_)] {});
}

void HttpConnection::put(std::string text) {
    place_->unsent_bytes -= large_unsent_bytes();
    output_.swap(text);  // assigning a short text would keep the memory of the last page
    place_->unsent_bytes += large_unsent_bytes();
    sent_ = 0;
    if (!output_.empty()) note_activity();
}

void HttpConnection::note_activity() {
    last_active_ = place_->loop.now();
    place_->connections.splice(place_->connections.end(), place_->connections, entry_);
}

}  // namespace millrace::net
