// tests/unit/net/server_test.cc: connections over loopback: limits, silence, slow readers, files.
#include "millrace/net/server.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <future>
#include <string>
#include <thread>

#include "millrace/api/dispatch.h"
#include "millrace/base/endian.h"
#include "millrace/env/disk.h"
#include "millrace/env/peers.h"
#include "millrace/env/timers.h"
#include "millrace/net/runtime.h"
#include "millrace/transport/certificate_maker.h"
#include "net/event_loop.h"

namespace {
/// Sockets that the kernel will not watch: what fs.epoll.max_user_watches does.
std::atomic<int> unwatched_sockets{0};
/// Connections whose network error is reported by accept(2).
std::atomic<int> unreachable_peers{0};
}  // namespace

extern "C" int accept4(int fd, sockaddr* address, socklen_t* size, int flags) {
    if (unreachable_peers > 0) {
        unreachable_peers -= 1;
        errno = EHOSTUNREACH;
        return -1;
    }
    return static_cast<int>(::syscall(SYS_accept4, fd, address, size, flags));
}

/// Stands before the C library's.
extern "C" int epoll_ctl(int set, int operation, int fd, epoll_event* event) noexcept {
    if (operation == EPOLL_CTL_ADD && unwatched_sockets > 0) {
        unwatched_sockets -= 1;
        errno = ENOSPC;
        return -1;
    }
    return static_cast<int>(::syscall(SYS_epoll_ctl, set, operation, fd, event));
}

namespace millrace::net {
namespace {

/// A blocking client that gives up after five seconds.
class Client {
  public:
    explicit Client(uint16_t port, int receive_buffer = 0) {
        fd_ = ::socket(AF_INET, SOCK_STREAM, 0);
        const timeval limit{5, 0};
        ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        if (receive_buffer > 0) {
            ::setsockopt(fd_, SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
        }
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        address.sin_port = htons(port);
        EXPECT_EQ(::connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    }
    ~Client() { close(); }
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;
    void close() {
        if (fd_ >= 0) ::close(fd_);
        fd_ = -1;
    }
    void send(std::string_view bytes) const {
        while (!bytes.empty()) {
            const ssize_t n = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
            if (n <= 0) return;
            bytes.remove_prefix(static_cast<size_t>(n));
        }
    }
    /// Exactly `size` bytes, or fewer at the end of the stream.
    std::string receive(size_t size) const {
        std::string out(size, '\0');
        size_t done = 0;
        while (done < size) {
            const ssize_t n = ::recv(fd_, out.data() + done, size - done, 0);
            if (n <= 0) break;
            done += static_cast<size_t>(n);
        }
        out.resize(done);
        return out;
    }
    void end_sending() const { ::shutdown(fd_, SHUT_WR); }
    /// The peer closed without sending anything more (a timeout is not an end).
    bool at_end() const {
        char byte = 0;
        const ssize_t n = ::recv(fd_, &byte, 1, 0);
        return n == 0 || (n < 0 && errno == ECONNRESET);
    }

  private:
    int fd_ = -1;
};

std::string request(int16_t key, int32_t correlation, size_t extra = 0) {
    std::string bytes(14 + extra, '\0');
    uint8_t* data = reinterpret_cast<uint8_t*>(bytes.data());
    store_big(data, static_cast<int32_t>(bytes.size() - 4));
    store_big(data + 4, key);
    store_big(data + 8, correlation);
    return bytes;  // version 0, empty client id
}

constexpr int16_t kApiVersions = 18;
constexpr int16_t kMetadata = 3;

std::string receive_frame(const Client& client) {
    const std::string size = client.receive(4);
    if (size.size() < 4) return {};
    return client.receive(
        static_cast<size_t>(load_big<int32_t>(reinterpret_cast<const uint8_t*>(size.data()))));
}

int32_t correlation_of(const std::string& answer) {
    if (answer.size() < 4) return -1;
    return load_big<int32_t>(reinterpret_cast<const uint8_t*>(answer.data()));
}

/// What the fake handler answers behind the correlation id.
BufferChain answer_body;
std::vector<api::ServeCall> parked;
MoveFunction<void()> on_served;

void answer_with_body(api::ServeCall&& call) {
    Buffer head = Buffer::allocate(8);
    store_big(head.mutable_data(), static_cast<int32_t>(4 + answer_body.size()));
    store_big(head.mutable_data() + 4, call.context.correlation_id);
    BufferChain frame(std::move(head));
    frame.append(answer_body);
    call.context.slot.answer(std::move(frame));
}
void park_call(api::ServeCall&& call) { parked.push_back(std::move(call)); }

ListenerOptions local_listener() {
    ListenerOptions listener;
    listener.host = "127.0.0.1";
    return listener;
}

class ServerTest : public ::testing::Test {
  protected:
    void start(ServerOptions options = {}, api::SessionHost::Options sessions = {},
               ListenerOptions listener = local_listener()) {
        host = std::make_unique<api::SessionHost>(nullptr, sessions);
        server = std::make_unique<Server>(runtime, ShardId{0}, *host, options);
        listener.port = 0;
        const auto bound = server->listen(listener);
        ASSERT_TRUE(bound.ok()) << bound.status().to_string();
        port = *bound;
        if (run_at_once) run();
    }
    void run() {
        thread = std::thread([this] { runtime.run({}); });
    }
    void TearDown() override {
        runtime.stop();
        if (thread.joinable()) thread.join();
        server.reset();
        for (api::ServeCall& call : parked) call.context.slot = {};
        parked.clear();
        answer_body.clear();
        host.reset();
    }
    /// Runs `task` on the shard and waits for its value.
    template <class Task>
    auto on_shard(Task task) {
        std::promise<decltype(task())> promise;
        auto future = promise.get_future();
        runtime.loop(ShardId{0}).post_from_any_thread([&] { promise.set_value(task()); });
        return future.get();
    }
    ServerCounters counters() {
        return on_shard([this] { return server->counters(); });
    }
    /// Until `condition` holds on the counters; the test's timeout bounds it.
    template <class Condition>
    void wait_until(Condition condition) {
        while (!condition(counters())) std::this_thread::yield();
    }

    Runtime runtime{RuntimeOptions{}};
    std::unique_ptr<api::SessionHost> host;
    std::unique_ptr<Server> server;
    std::thread thread;
    bool run_at_once = true;  // else by run()
    uint16_t port = 0;
};

TEST_F(ServerTest, AnswersPipelinedRequestsInOrder) {
    start();
    const Client client(port);
    std::string many;
    for (int32_t i = 0; i < 500; ++i) many += request(kApiVersions, i);
    client.send(many);
    for (int32_t i = 0; i < 500; ++i) ASSERT_EQ(correlation_of(receive_frame(client)), i);
    EXPECT_GE(counters().received_bytes, many.size());
}

TEST_F(ServerTest, AnEndThatCameWithTheLastRequestIsSeenAfterItsAnswer) {
    run_at_once = false;
    start();
    const Client client(port);
    client.send(request(kApiVersions, 7));
    client.end_sending();
    run();
    EXPECT_EQ(correlation_of(receive_frame(client)), 7);
    EXPECT_TRUE(client.at_end());
}

TEST_F(ServerTest, IPv4ClientsReachWildcardAndNamedListeners) {
    ListenerOptions listener;
    listener.host = "";
    start({}, {}, listener);
    listener.host = "localhost";
    listener.port = 0;
    const auto named = on_shard([&] { return server->listen(listener); });
    ASSERT_TRUE(named.ok()) << named.status().to_string();
    for (const uint16_t each : {port, *named}) {
        const Client client(each);
        client.send(request(kApiVersions, 3));
        EXPECT_EQ(correlation_of(receive_frame(client)), 3);
    }
}

TEST_F(ServerTest, HalfAFrameAndSilenceIsClosedByTheIdleLimit) {
    ServerOptions options;
    options.connections_max_idle = milliseconds(80);
    start(options);
    const Client silent(port);
    const Client half(port);
    half.send(request(kApiVersions, 1).substr(0, 7));
    EXPECT_TRUE(silent.at_end());
    EXPECT_TRUE(half.at_end());
    EXPECT_EQ(counters().idle_closed, 2U);
    EXPECT_EQ(counters().open, 0U);
}

TEST_F(ServerTest, IdleLimitHitsParkedRequestsToo) {
    ServerOptions options;
    options.connections_max_idle = milliseconds(80);
    api::SessionHost::Options sessions;
    sessions.serve_instead = park_call;
    start(options, sessions);
    const Client client(port);
    client.send(request(kMetadata, 1));
    EXPECT_TRUE(client.at_end());
}

TEST_F(ServerTest, BadBytesCloseAtOnceAndHurtNobodyElse) {
    start();
    const Client good(port);
    for (const std::string& bytes :
         {std::string("\x7f\xff\xff\xff", 4), std::string("GET / HTTP/1.1\r\n\r\n"),
          std::string("\x16\x03\x01\x02\x00\x01\x00", 7), std::string(4, '\0'),
          request(999, 1), request(kApiVersions, 1).replace(12, 2, "\x7f\xff")}) {
        const Client bad(port);
        bad.send(bytes);
        EXPECT_TRUE(bad.at_end());
    }
    good.send(request(kApiVersions, 7));
    EXPECT_EQ(correlation_of(receive_frame(good)), 7);
}

TEST_F(ServerTest, PerAddressLimitClosesAfterAcceptAndCountsDown) {
    ServerOptions options;
    options.limits.max_connections_per_ip = 2;
    start(options);
    Client first(port);
    const Client second(port);
    wait_until([](const ServerCounters& c) { return c.open == 2; });
    {
        const Client third(port);
        EXPECT_TRUE(third.at_end());
    }
    EXPECT_EQ(counters().refused, 1U);
    first.close();
    wait_until([](const ServerCounters& c) { return c.open == 1; });
    const Client fourth(port);
    fourth.send(request(kApiVersions, 4));
    EXPECT_EQ(correlation_of(receive_frame(fourth)), 4);
}

TEST_F(ServerTest, PerAddressOverrideWins) {
    ServerOptions options;
    options.limits.max_connections_per_ip = 100;
    options.limits.max_connections_per_ip_overrides = {{"127.0.0.1", 1}};
    start(options);
    const Client first(port);
    wait_until([](const ServerCounters& c) { return c.open == 1; });
    const Client second(port);
    EXPECT_TRUE(second.at_end());
}

TEST_F(ServerTest, AnOverrideByHostNameAppliesToTheFirstConnection) {
    ServerOptions options;
    options.limits.max_connections_per_ip = 0;
    options.limits.max_connections_per_ip_overrides = {{"localhost", 1}};
    start(options);
    const Client first(port);
    first.send(request(kApiVersions, 1));
    EXPECT_EQ(correlation_of(receive_frame(first)), 1);
    EXPECT_TRUE(Client(port).at_end());
}

bool is_served(const Client& client) {
    client.send(request(kApiVersions, 7));
    return correlation_of(receive_frame(client)) == 7;
}

TEST_F(ServerTest, ClientsThatFillMaxConnectionsLeaveRoomForOtherNodes) {
    ServerOptions options;
    options.limits.max_connections = 2;
    run_at_once = false;
    start(options);
    ListenerOptions brokers = local_listener();
    brokers.name = "BROKERS";
    brokers.port = 0;
    brokers.is_inter_broker = true;
    ListenerOptions controller = local_listener();
    controller.name = "CONTROLLER";
    controller.port = 0;
    controller.kind = api::ListenerKind::Controller;
    const uint16_t brokers_port = *server->listen(brokers);
    const uint16_t controller_port = *server->listen(controller);
    run();
    const Client older(port);
    const Client newer(port);
    EXPECT_TRUE(is_served(newer) && is_served(older) && is_served(newer));
    const Client voter(controller_port);
    EXPECT_TRUE(is_served(voter));
    EXPECT_EQ(counters().open, 3U) << "the controller has a count of its own";
    const Client follower(brokers_port);
    EXPECT_TRUE(is_served(follower));
    EXPECT_TRUE(older.at_end()) << "the least recently used connection makes room";
    EXPECT_TRUE(is_served(newer) && is_served(voter));
}

TEST_F(ServerTest, ClientsOnTheHostOfAVoterDoNotUseUpItsConnections) {
    ServerOptions options;
    options.limits.max_connections_per_ip = 1;
    run_at_once = false;
    start(options);
    ListenerOptions controller = local_listener();
    controller.port = 0;
    controller.kind = api::ListenerKind::Controller;
    const uint16_t controller_port = *server->listen(controller);
    run();
    const Client client(port);
    EXPECT_TRUE(is_served(client));
    const Client voter(controller_port);
    EXPECT_TRUE(is_served(voter));
    EXPECT_TRUE(Client(controller_port).at_end());
}

TEST_F(ServerTest, AnErrorOfOneConnectionDoesNotPauseTheListener) {
    start();
    // A pause after each of them would take longer than the client waits.
    unreachable_peers = 200;
    EXPECT_TRUE(is_served(Client(port)));
    EXPECT_EQ(unreachable_peers.exchange(0), 0);
}

TEST_F(ServerTest, ASocketThatCannotBeWatchedIsRefusedAlone) {
    ServerOptions options;
    options.limits.max_connections_per_ip = 2;
    start(options);
    const Client first(port);
    first.send(request(kApiVersions, 1));
    EXPECT_EQ(correlation_of(receive_frame(first)), 1);
    unwatched_sockets = 1;
    const Client refused(port);
    EXPECT_TRUE(refused.at_end());
    EXPECT_EQ(counters().refused, 1U);
    EXPECT_EQ(counters().open, 1U);
    const Client next(port);  // its address has room for it
    next.send(request(kApiVersions, 2));
    EXPECT_EQ(correlation_of(receive_frame(next)), 2);
    first.send(request(kApiVersions, 3));
    EXPECT_EQ(correlation_of(receive_frame(first)), 3);
}

TEST_F(ServerTest, ARequestToAPeerFailsWhereItsSocketCannotBeWatched) {
    start();
    unwatched_sockets = 1;
    std::promise<Status> failed;
    const env::PeerAddress to{"127.0.0.1", port, env::PeerPurpose::Forward};
    on_shard([&] {
        const std::string bytes = request(kApiVersions, 1).substr(4);
        runtime.env(ShardId{0}).peers.send(
            to, BufferChain(Buffer::copy_of(bytes)), seconds(5),
            [&](const Result<Buffer>& answer) { failed.set_value(answer.status()); });
        return true;
    });
    EXPECT_EQ(failed.get_future().get().errc(), Errc::LimitExceeded);
}

TEST_F(ServerTest, ARaisedLimitLetsTheWaitingIn) {
    ServerOptions options;
    options.limits.max_connections = 1;
    start(options);
    ServerLimits limits;
    limits.max_connections = 2;
    const Client first(port);
    wait_until([](const ServerCounters& c) { return c.open == 1; });
    const Client second(port);
    second.send(request(kApiVersions, 2));
    on_shard([&] {
        server->set_limits(limits);
        return true;
    });
    EXPECT_EQ(correlation_of(receive_frame(second)), 2);
}

TEST_F(ServerTest, AListenersOwnLimitMayChange) {
    start({});
    on_shard([&] {
        server->set_listener_limits("PLAINTEXT", 1, 1000);
        return true;
    });
    const Client first(port);
    wait_until([](const ServerCounters& c) { return c.open == 1; });
    const Client second(port);
    second.send(request(kApiVersions, 2));
    first.send(request(kApiVersions, 1));
    EXPECT_EQ(correlation_of(receive_frame(first)), 1);
    EXPECT_EQ(counters().open, 1U);
    on_shard([&] {
        server->set_listener_limits("PLAINTEXT", 2, 1000);
        return true;
    });
    EXPECT_EQ(correlation_of(receive_frame(second)), 2);
}

TEST_F(ServerTest, MaxConnectionsLetsOthersWaitInTheBacklog) {
    ServerOptions options;
    options.limits.max_connections = 1;
    start(options);
    Client first(port);
    wait_until([](const ServerCounters& c) { return c.open == 1; });
    const Client second(port);
    second.send(request(kApiVersions, 2));
    first.send(request(kApiVersions, 1));
    EXPECT_EQ(correlation_of(receive_frame(first)), 1);
    EXPECT_EQ(counters().open, 1U);
    first.close();
    EXPECT_EQ(correlation_of(receive_frame(second)), 2) << "served when a place is free";
}

TEST_F(ServerTest, ASlowReaderStopsBeingReadAndGetsEverythingInTheEnd) {
    constexpr size_t kBody = 1U << 20;
    answer_body = BufferChain(Buffer::copy_of(std::string(kBody, 'm')));
    api::SessionHost::Options sessions;
    sessions.serve_instead = answer_with_body;
    sessions.limits.unsent_answer_bytes_max = 2U << 20;
    start({}, sessions);
    const Client client(port, 32 << 10);
    constexpr int32_t kRequests = 100;
    std::string many;
    for (int32_t i = 0; i < kRequests; ++i) many += request(kMetadata, i);
    client.send(many);
    for (int32_t i = 0; i < kRequests; ++i) {
        const std::string answer = receive_frame(client);
        ASSERT_EQ(answer.size(), 4 + kBody);
        ASSERT_EQ(correlation_of(answer), i);
    }
}

TEST_F(ServerTest, FileSlicesOfEverySizeArriveWhole) {
    char name[] = "/tmp/millrace_slices_XXXXXX";
    ::close(::mkstemp(name));
    auto file = runtime.files().open(name, env::OpenMode::ReadWrite);
    ASSERT_TRUE(file.ok());
    std::string content(3U << 20, '\0');
    for (size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i * 7 + i / 251);
    ASSERT_TRUE((*file)->write_at(0, ByteView(content)).ok());
    std::string expected;
    for (const size_t size : {10UL, 5'000UL, 100'000UL, 1UL, 2'000'000UL, 16'384UL, 16'383UL}) {
        answer_body.append(FileSlice{*file, size / 2, size});
        expected += content.substr(size / 2, size);
        answer_body.append(Buffer::copy_of("between"));
        expected += "between";
    }
    api::SessionHost::Options sessions;
    sessions.serve_instead = answer_with_body;
    start({}, sessions);
    const Client client(port);
    client.send(request(kMetadata, 1) + request(kMetadata, 2));
    for (const int32_t id : {1, 2}) {
        const std::string answer = receive_frame(client);
        ASSERT_EQ(correlation_of(answer), id);
        EXPECT_TRUE(answer.substr(4) == expected);
    }
    // A slice that the file cannot give ends the connection: its answer cannot be completed.
    ASSERT_TRUE((*file)->truncate(1000).ok());
    client.send(request(kMetadata, 3));
    EXPECT_LT(receive_frame(client).size(), expected.size());
    EXPECT_TRUE(client.at_end());
    ::unlink(name);
}

/// Nothing of it is ever in memory: who does not wait for each load, or asks again after it, hangs.
class FileToLoad final : public env::File {
  public:
    explicit FileToLoad(std::shared_ptr<env::File> file) : file_(std::move(file)) {}
    Result<size_t> read_at(uint64_t offset, MutableByteView out) override { return file_->read_at(offset, out); }
    int descriptor() const override { return file_->descriptor(); }
    Result<uint64_t> size() override { return file_->size(); }
    Status write_at(uint64_t offset, ByteView bytes) override { return file_->write_at(offset, bytes); }
    Status write_parts_at(uint64_t offset, std::span<const ByteView> parts) override {
        return file_->write_parts_at(offset, parts);
    }
    bool write_may_wait() override { return file_->write_may_wait(); }
    std::shared_ptr<env::PendingWrite> write_async(uint64_t offset, std::vector<Buffer> parts,
                                                   MoveFunction<void()> done) override {
        return file_->write_async(offset, std::move(parts), std::move(done));
    }
    Status write_durably(uint64_t offset, ByteView bytes) override { return file_->write_durably(offset, bytes); }
    std::shared_ptr<env::PendingWrite> write_durably_async(uint64_t offset, Buffer bytes,
                                                           MoveFunction<void()> done) override {
        return file_->write_durably_async(offset, std::move(bytes), std::move(done));
    }
    Status truncate(uint64_t size) override { return file_->truncate(size); }
    Status sync() override { return file_->sync(); }
    void sync_async(MoveFunction<void(Status)> done) override { file_->sync_async(std::move(done)); }
    bool in_memory(uint64_t, size_t) override { return false; }
    void load_async(uint64_t, size_t, MoveFunction<void(Status)> done) override { loads.push_back(std::move(done)); }

    /// On the shard.
    size_t finish_loads(const Status& status = {}) {
        auto finished = std::exchange(loads, {});
        for (MoveFunction<void(Status)>& done : finished) done(status);
        return finished.size();
    }
    std::vector<MoveFunction<void(Status)>> loads;

  private:
    std::shared_ptr<env::File> file_;
};

TEST_F(ServerTest, OthersAreServedWhileTheFileOfAnAnswerIsLoaded) {
    char name[] = "/tmp/millrace_loads_XXXXXX";
    ::close(::mkstemp(name));
    const auto file = std::make_shared<FileToLoad>(*runtime.files().open(name, env::OpenMode::ReadWrite));
    ::unlink(name);
    std::string content(3U << 20, '\0');
    for (size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i * 11 + i / 253);
    ASSERT_TRUE(file->write_at(0, ByteView(content)).ok());
    std::string expected;
    for (const size_t size : {10UL, 100'000UL, 5'000UL, 2'500'000UL}) {
        answer_body.append(FileSlice{file, size / 9, size});
        answer_body.append(Buffer::copy_of("between"));
        expected += content.substr(size / 9, size) + "between";
    }
    api::SessionHost::Options sessions;
    sessions.serve_instead = [](api::ServeCall&& call) {
        if (call.context.correlation_id < 10) return answer_with_body(std::move(call));
        Buffer answer = Buffer::allocate(8);
        store_big(answer.mutable_data(), int32_t{4});
        store_big(answer.mutable_data() + 4, call.context.correlation_id);
        call.context.slot.answer(BufferChain(std::move(answer)));
    };
    start({}, sessions);
    const Client reader(port);
    const Client other(port);
    reader.send(request(kMetadata, 1) + request(kMetadata, 2));
    while (on_shard([&] { return file->loads.size(); }) == 0) std::this_thread::yield();
    other.send(request(kMetadata, 10));
    EXPECT_EQ(correlation_of(receive_frame(other)), 10);

    auto answers = std::async(std::launch::async, [&] { return receive_frame(reader) + receive_frame(reader); });
    size_t loads = 0;
    while (answers.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready) {
        loads += on_shard([&] { return file->finish_loads(); });
    }
    const std::string both = answers.get();
    ASSERT_EQ(both.size(), 2 * (4 + expected.size()));
    EXPECT_TRUE(both.substr(4, expected.size()) == expected);
    EXPECT_TRUE(both.substr(8 + expected.size()) == expected);
    EXPECT_GE(loads, 2 * 6U);

    // What the device refuses ends the connection; one that ended meanwhile does not mind.
    reader.send(request(kMetadata, 3));
    {
        const Client gone(port);
        gone.send(request(kMetadata, 4));
        while (on_shard([&] { return file->loads.size(); }) < 2) std::this_thread::yield();
    }
    wait_until([](const ServerCounters& now) { return now.open == 2; });
    on_shard([&] { return file->finish_loads({Errc::IoError, "the device is tired"}); });
    EXPECT_LT(receive_frame(reader).size(), expected.size());
    EXPECT_TRUE(reader.at_end());
    other.send(request(kMetadata, 11));
    EXPECT_EQ(correlation_of(receive_frame(other)), 11);
}

TEST_F(ServerTest, LateAnswersAreSentWithoutBeingAsked) {
    api::SessionHost::Options sessions;
    sessions.serve_instead = park_call;
    start({}, sessions);
    const Client client(port);
    client.send(request(kMetadata, 1) + request(kMetadata, 2));
    while (on_shard([] { return parked.size(); }) < 2) std::this_thread::yield();
    on_shard([] {
        for (api::ServeCall& call : parked) answer_with_body(std::move(call));
        parked.clear();
        return true;
    });
    EXPECT_EQ(correlation_of(receive_frame(client)), 1);
    EXPECT_EQ(correlation_of(receive_frame(client)), 2);
}

TEST_F(ServerTest, ThrottledConnectionGoesOnByItself) {
    api::SessionHost::Options sessions;
    sessions.serve_instead = [](api::ServeCall&& call) {
        if (call.context.correlation_id == 1) call.context.throttle(milliseconds(30));
        answer_with_body(std::move(call));
    };
    start({}, sessions);
    const Client client(port);
    const auto begin = std::chrono::steady_clock::now();
    client.send(request(kMetadata, 1) + request(kMetadata, 2));
    EXPECT_EQ(correlation_of(receive_frame(client)), 1);
    EXPECT_EQ(correlation_of(receive_frame(client)), 2);
    EXPECT_GE(std::chrono::steady_clock::now() - begin, std::chrono::milliseconds(29));
}

TEST_F(ServerTest, LargeRequestsOverManyReads) {
    api::SessionHost::Options sessions;
    sessions.serve_instead = answer_with_body;
    start({}, sessions);
    const Client client(port);
    for (const size_t size : {30'000UL, 70'000UL, 1'100'000UL, 9'000'000UL}) {
        client.send(request(kMetadata, 1, size) + request(kMetadata, 2, size));
        EXPECT_EQ(correlation_of(receive_frame(client)), 1);
        EXPECT_EQ(correlation_of(receive_frame(client)), 2);
    }
}

TEST_F(ServerTest, DrainAnswersWhatIsInFlightFirst) {
    api::SessionHost::Options sessions;
    sessions.serve_instead = park_call;
    start({}, sessions);
    const Client client(port);
    client.send(request(kMetadata, 1));
    while (on_shard([] { return parked.size(); }) < 1) std::this_thread::yield();
    std::promise<void> drained;
    on_shard([&] {
        EventLoop& loop = runtime.loop(ShardId{0});
        server->drain(loop.now() + seconds(5), [&] { drained.set_value(); });
        loop.arm(loop.now() + milliseconds(20), [] {
            answer_with_body(std::move(parked.front()));
            parked.clear();
        });
        return true;
    });
    EXPECT_EQ(correlation_of(receive_frame(client)), 1);
    drained.get_future().wait();
    EXPECT_TRUE(client.at_end());
}

TEST_F(ServerTest, AThousandIdleConnectionsCostLittle) {
    start();
    std::vector<std::unique_ptr<Client>> clients;
    for (int i = 0; i < 1000; ++i) clients.push_back(std::make_unique<Client>(port));
    wait_until([](const ServerCounters& c) { return c.open == 1000; });
    clients.back()->send(request(kApiVersions, 5));
    EXPECT_EQ(correlation_of(receive_frame(*clients.back())), 5);
    clients.clear();
    wait_until([](const ServerCounters& c) { return c.open == 0; });
}

/// One listener, three shards that serve.
class ServerOfThreeShards : public ::testing::Test {
  protected:
    static constexpr uint32_t kShards = 3;

    /// From kAsksOf on a request asks, over and over, for what the shard of that number has.
    static constexpr int32_t kAsksOf = 1'000;

    static void answer_with_shard(api::ServeCall&& call) {
        for (int i = 0; i < 20 && call.context.correlation_id >= kAsksOf; ++i) {
            call.context.slot.note_owner(ShardId{static_cast<uint32_t>(call.context.correlation_id - kAsksOf)});
        }
        Buffer frame = Buffer::allocate(12);
        store_big<int32_t>(frame.mutable_data(), 8);
        store_big(frame.mutable_data() + 4, call.context.correlation_id);
        store_big(frame.mutable_data() + 8,
                  static_cast<int32_t>(EventLoop::current()->shard().value));
        call.context.slot.answer(BufferChain(std::move(frame)));
    }
    void start(ServerOptions options) {
        api::SessionHost::Options sessions;
        sessions.serve_instead = answer_with_shard;
        std::vector<api::SessionHost*> all;
        for (uint32_t i = 0; i < kShards; ++i) {
            sessions.shard_instead = ShardId{i};
            hosts.push_back(std::make_unique<api::SessionHost>(nullptr, sessions));
            all.push_back(hosts.back().get());
        }
        server = std::make_unique<Server>(runtime, all, std::move(options));
        ListenerOptions listener = local_listener();
        listener.port = 0;
        port = *server->bind(listener);
        listener.kind = api::ListenerKind::Controller;
        controller_port = *server->bind(listener);
        ASSERT_TRUE(server->start_accepting().ok());
        thread = std::thread([this] { runtime.run({}); });
    }
    void TearDown() override {
        runtime.stop();
        thread.join();
        server.reset();
        hosts.clear();
    }
    ServerCounters counters() {
        std::promise<ServerCounters> promise;
        runtime.loop(ShardId{0}).post_from_any_thread(
            [&] { promise.set_value(server->counters()); });
        return promise.get_future().get();
    }
    static int32_t shard_of(const Client& client, int32_t correlation = 1) {
        client.send(request(kApiVersions, correlation));  // served by every kind of listener
        const std::string answer = receive_frame(client);
        if (answer.size() != 8) return -1;
        return load_big<int32_t>(reinterpret_cast<const uint8_t*>(answer.data()) + 4);
    }

    static RuntimeOptions three_shards() {
        RuntimeOptions options;
        options.shard_count = kShards;
        return options;
    }

    Runtime runtime{three_shards()};
    std::vector<std::unique_ptr<api::SessionHost>> hosts;
    std::unique_ptr<Server> server;
    std::thread thread;
    uint16_t port = 0;
    uint16_t controller_port = 0;
};

TEST_F(ServerOfThreeShards, ClientsGoRoundAndControllersStay) {
    start({});
    std::vector<std::unique_ptr<Client>> clients;
    std::vector<int> served(kShards);
    for (uint32_t i = 0; i < 4 * kShards; ++i) {
        clients.push_back(std::make_unique<Client>(port));
        const int32_t shard = shard_of(*clients.back());
        ASSERT_GE(shard, 0);
        ++served[static_cast<size_t>(shard)];
        const Client controller(controller_port);
        EXPECT_EQ(shard_of(controller), 0);
    }
    EXPECT_EQ(served, std::vector<int>(kShards, 4));
    EXPECT_GE(counters().received_bytes, 8 * kShards * request(kApiVersions, 1).size());
    clients.clear();
    while (counters().open > 0) std::this_thread::yield();
}

TEST_F(ServerOfThreeShards, AConnectionMovesToTheShardThatItAsks) {
    ServerOptions options;
    options.limits.max_connections = 6;
    start(options);
    std::vector<std::unique_ptr<Client>> clients;
    for (int i = 0; i < 6; ++i) clients.push_back(std::make_unique<Client>(port));
    for (const auto& client : clients) {
        const int32_t wanted = (shard_of(*client) + 1) % static_cast<int32_t>(kShards);
        while (shard_of(*client, kAsksOf + wanted) != wanted) {
            // A pipeline has no gap of its own.
            std::string many;
            for (int i = 0; i < 20; ++i) many += request(kApiVersions, kAsksOf + wanted);
            client->send(many);
            for (int i = 0; i < 20; ++i) ASSERT_EQ(receive_frame(*client).size(), 8U);
        }
    }
    ServerCounters now = counters();
    EXPECT_GE(now.moved, 6U);
    EXPECT_EQ(now.open, 6U);
    EXPECT_EQ(now.open_by_listener.begin()->second, std::vector<uint32_t>(kShards, 2));
    clients.clear();
    while (counters().open > 0) std::this_thread::yield();
    EXPECT_EQ(counters().open_by_listener.begin()->second, std::vector<uint32_t>(kShards));
    const Client next(port);
    EXPECT_GE(shard_of(next), 0) << "their places are free";
}

TEST_F(ServerOfThreeShards, LimitsHoldForAllTogether) {
    ServerOptions options;
    options.limits.max_connections = 4;
    options.limits.max_connections_per_ip_overrides = {{"127.0.0.1", 4}};
    start(options);
    std::vector<std::unique_ptr<Client>> clients;
    for (int i = 0; i < 4; ++i) {
        clients.push_back(std::make_unique<Client>(port));
        EXPECT_GE(shard_of(*clients.back()), 0);
    }
    const Client late(port);
    late.send(request(kMetadata, 7));
    EXPECT_EQ(counters().open, 4U);
    clients.erase(clients.begin() + 1);
    EXPECT_EQ(correlation_of(receive_frame(late)), 7) << "served when a place is free";
    EXPECT_EQ(counters().refused, 0U);
}

TEST_F(ServerOfThreeShards, DrainEndsWhenAllAreQuiet) {
    start({});
    std::vector<std::unique_ptr<Client>> clients;
    for (uint32_t i = 0; i < kShards; ++i) {
        clients.push_back(std::make_unique<Client>(port));
        EXPECT_GE(shard_of(*clients.back()), 0);
    }
    std::promise<void> drained;
    EventLoop& loop = runtime.loop(ShardId{0});
    loop.post_from_any_thread([&] {
        server->drain(loop.now() + seconds(5), [&] { drained.set_value(); });
    });
    drained.get_future().wait();
    for (const auto& client : clients) EXPECT_TRUE(client->at_end());
}

TEST(ServerListen, APortInUseIsBusy) {
    Runtime runtime({});
    api::SessionHost host(nullptr, {});
    Server server(runtime, ShardId{0}, host, {});
    ListenerOptions options;
    options.host = "127.0.0.1";
    options.port = 0;
    const auto port = server.bind(options);
    ASSERT_TRUE(port.ok());
    ASSERT_TRUE(server.start_accepting().ok());
    options.port = *port;
    EXPECT_EQ(server.bind(options).status().errc(), Errc::Busy);
    options.security = SecurityProtocol::Ssl;
    EXPECT_EQ(server.bind(options).status().errc(), Errc::InvalidInput) << "TLS without keys";
    options = {};
    options.host = "no such host";
    EXPECT_EQ(server.bind(options).status().errc(), Errc::InvalidInput);
}

TEST_F(ServerTest, PeersAskAndAreAnswered) {
    start();
    env::Env env = runtime.env(ShardId{0});
    static constexpr int kCalls = 50;
    std::promise<int> answered;
    on_shard([&] {
        auto count = std::make_shared<int>(0);
        for (int32_t i = 0; i < kCalls; ++i) {
            const std::string frame = request(kApiVersions, i).substr(4);
            env.peers.send({i % 2 == 0 ? "127.0.0.1" : "localhost", port},
                           BufferChain(Buffer::copy_of(frame)), seconds(5),
                           [&answered, count, i](Result<Buffer> answer) {
                EXPECT_TRUE(answer.ok()) << answer.status().to_string();
                if (answer.ok()) {
                    EXPECT_EQ(load_big<int32_t>(answer->data()), i);
                }
                if (++*count == kCalls) answered.set_value(*count);
            });
        }
        return true;
    });
    EXPECT_EQ(answered.get_future().get(), kCalls);
}

TEST_F(ServerTest, PeersTimeOutAndReportRefusedConnections) {
    api::SessionHost::Options sessions;
    sessions.serve_instead = park_call;
    start({}, sessions);
    env::Env env = runtime.env(ShardId{0});
    std::promise<Errc> late;
    std::promise<Errc> refused;
    on_shard([&] {
        const Buffer frame = Buffer::copy_of(request(kMetadata, 1).substr(4));
        env.peers.send({"127.0.0.1", port}, BufferChain(frame), milliseconds(30),
                       [&](Result<Buffer> r) { late.set_value(r.status().errc()); });
        env.peers.send({"127.0.0.1", 1}, BufferChain(frame), seconds(5),
                       [&](Result<Buffer> r) { refused.set_value(r.status().errc()); });
        return true;
    });
    EXPECT_EQ(late.get_future().get(), Errc::TimedOut);
    EXPECT_EQ(refused.get_future().get(), Errc::Disconnected);
}

int listen_on_loopback(sockaddr_in& address) {
    const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    EXPECT_EQ(::bind(listener, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(::listen(listener, 1), 0);
    EXPECT_EQ(::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size), 0);
    return listener;
}

TEST(PeerLink, TakesAnswersOfAnySizeAndTheEndBehindThem) {
    // Around the size of the link's own buffer, so that a size prefix is split too.
    const std::vector<size_t> sizes{16'378, 4, 16'380, 3'000'000, 5, 16'384, 70'000, 9};
    std::vector<std::string> answers;
    std::string stream;
    for (const size_t size : sizes) {
        std::string answer(size + 4, '\0');
        for (size_t i = 0; i < answer.size(); ++i) answer[i] = static_cast<char>(i % 251);
        store_big(reinterpret_cast<uint8_t*>(answer.data()), static_cast<int32_t>(size));
        store_big(reinterpret_cast<uint8_t*>(answer.data()) + 4, static_cast<int32_t>(answers.size()));
        stream += answer;
        answers.push_back(answer.substr(4));
    }
    sockaddr_in address{};
    const int listener = listen_on_loopback(address);
    Runtime runtime(RuntimeOptions{});
    std::thread thread([&] { runtime.run({}); });
    std::vector<std::promise<Result<Buffer>>> results(sizes.size() + 1);
    runtime.loop(ShardId{0}).post_from_any_thread([&] {
        for (size_t i = 0; i < results.size(); ++i) {
            const Buffer frame = Buffer::copy_of(request(kMetadata, static_cast<int32_t>(i)).substr(4));
            runtime.env(ShardId{0}).peers.send({"127.0.0.1", ntohs(address.sin_port)}, BufferChain(frame), seconds(60),
                                               [&, i](Result<Buffer> r) { results[i].set_value(std::move(r)); });
        }
    });
    const int taken = ::accept(listener, nullptr, nullptr);
    std::string asked(results.size() * request(kMetadata, 0).size(), '\0');
    EXPECT_EQ(::recv(taken, asked.data(), asked.size(), MSG_WAITALL), static_cast<ssize_t>(asked.size()));
    EXPECT_EQ(::send(taken, stream.data(), stream.size(), MSG_NOSIGNAL), static_cast<ssize_t>(stream.size()));
    ::close(taken);
    for (size_t i = 0; i < answers.size(); ++i) {
        const Result<Buffer> got = results[i].get_future().get();
        EXPECT_TRUE(got.ok() && got->text() == answers[i]) << i;
    }
    EXPECT_EQ(results.back().get_future().get().status().errc(), Errc::Disconnected);
    runtime.stop();
    thread.join();
    ::close(listener);
}

/// A peer that takes the connection and says nothing would otherwise hold the link for ever.
TEST(PeerLink, GivesUpAPeerThatIsSilentInItsHandshake) {
    sockaddr_in address{};
    const int silent = listen_on_loopback(address);

    const auto authority = transport::make_authority("test", {std::time(nullptr), 2});
    ASSERT_TRUE(authority.ok());
    security::TlsSettings settings;
    settings.truststore_certificates = authority->certificate;
    const auto context = transport::TlsContext::make(settings, transport::TlsSide::Client, "");
    ASSERT_TRUE(context.ok()) << context.status().message();
    RuntimeOptions options;
    options.logins.controllers.tls = std::make_shared<transport::TlsContextSlot>(*context);
    Runtime runtime(options);
    std::thread thread([&] { runtime.run({}); });
    std::promise<Errc> late;
    runtime.loop(ShardId{0}).post_from_any_thread([&] {
        runtime.env(ShardId{0}).peers.send({"127.0.0.1", ntohs(address.sin_port)},
                                           BufferChain(Buffer::copy_of(request(kMetadata, 1).substr(4))), milliseconds(50),
                                           [&](const Result<Buffer>& r) { late.set_value(r.status().errc()); });
    });
    EXPECT_EQ(late.get_future().get(), Errc::TimedOut);
    const int taken = ::accept(silent, nullptr, nullptr);
    char bytes[4096];
    ssize_t got = 0;
    while ((got = ::recv(taken, bytes, sizeof bytes, 0)) > 0) {}  // its greeting; then the end, or the test hangs
    EXPECT_EQ(got, 0);
    runtime.stop();
    thread.join();
    ::close(taken);
    ::close(silent);
}

TEST_F(ServerTest, AConnectionThatNeverRunsEmptyLetsOthersIn) {
    static std::vector<int32_t> served;
    served.clear();
    api::SessionHost::Options sessions;
    sessions.serve_instead = [](api::ServeCall&& call) {
        served.push_back(call.context.correlation_id);
        if (on_served) on_served();
        answer_with_body(std::move(call));
    };
    ListenerOptions listener = local_listener();
    listener.receive_buffer_bytes = 1 << 20;
    start({}, sessions, listener);
    const Client busy(port);
    const Client other(port);
    for (const Client* client : {&busy, &other}) {
        client->send(request(kMetadata, 0));
        ASSERT_EQ(correlation_of(receive_frame(*client)), 0);
    }
    constexpr size_t kRequests = 200;
    const std::string large = request(kMetadata, 1, 100'000);
    // On the shard, so that there is always more than one read takes.
    on_shard([&] {
        served.clear();
        on_served = [&] {
            if (served.size() == 1) other.send(request(kMetadata, 2));
            if (served.back() == 1 && served.size() < kRequests) busy.send(large);
        };
        busy.send(large + large + large);
        return true;
    });
    EXPECT_EQ(correlation_of(receive_frame(other)), 2);
    EXPECT_LT(on_shard([] {
                  on_served = nullptr;
                  return std::find(served.begin(), served.end(), 2) - served.begin();
              }),
              12);
}

}  // namespace
}  // namespace millrace::net
