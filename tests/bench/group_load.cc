// tests/bench/group_load.cc: load of groups, offsets and transactions for any Kafka broker.
//
// One thread, generated structs, answers checked. Prints one JSON line.
//   group_load txn         --topic T --producers P --milliseconds S --commit-ms 100 |
//                          --commit-batches 1 --batch-records 10
//   group_load commits     --topic T --connections C --depth D --partitions N --milliseconds S
//   group_load rebalance   --members M --rounds R
//   group_load pipeline    --topic T --leaders P0,P1,... --producers P --consumers C --mebibytes M
//   group_load share       --topic T --topic-id ID --name GROUP --partitions N --records R [--rate R | --seconds S]
#include <cstdio>
#include <cstring>

#include "bench/group_members.h"
#include "bench/load_client.h"
#include "millrace/wire/gen/offset_commit_request.h"
#include "millrace/wire/gen/offset_commit_response.h"

namespace millrace::bench {
namespace {

constexpr int16_t kCommitVersion = 8;

int port_of(const Options& options) { return static_cast<int>(options.number("port", 9092)); }

wire::OffsetCommitRequest commit_of(const Options& options, const std::string& group) {
    wire::OffsetCommitRequest request;
    request.group_id = group;
    auto& topic = request.topics.emplace_back();
    topic.name = options.text("topic", "bench");
    for (int32_t p = 0; p < options.number("partitions", 1); ++p) {
        auto& partition = topic.partitions.emplace_back();
        partition.partition_index = p;
        partition.committed_offset = 1000 + p;
        partition.committed_metadata = "";
    }
    return request;
}

void check_commit(wire::Reader& reader) {
    wire::OffsetCommitResponse response;
    if (!response.decode(reader, kCommitVersion)) die("OffsetCommit");
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code == 0) continue;
            std::fprintf(stderr, "error: OffsetCommit: error code %d\n", partition.error_code);
            std::exit(1);
        }
    }
}

void print(const char* mode, const Meter& meter, uint64_t requests, Sample& us) {
    const double seconds = meter.seconds();
    const std::string tail = meter.tail();
    std::printf("{\"mode\":\"%s\",\"requests\":%llu,\"requests_per_s\":%.1f,\"p50_us\":%.1f,"
                "\"p99_us\":%.1f,\"max_us\":%.1f,%s\n",
                mode, static_cast<unsigned long long>(requests),
                static_cast<double>(requests) / seconds, us.quantile(0.5), us.quantile(0.99),
                us.quantile(1), tail.c_str());
}

/// Keeps `depth` of `make(connection)` in flight on every connection until told to stop.
class Loop {
  public:
    using Make = std::function<void(size_t connection, Client::Answer then)>;
    Loop(Client& client, size_t depth, Make make)
        : client_(client), depth_(depth), make_(std::move(make)) {}
    void run(const std::function<bool(uint64_t started)>& more) {
        more_ = more;
        for (size_t c = 0; c < client_.connections(); ++c) {
            for (size_t i = 0; i < depth_; ++i) next(c);
        }
        while (done_ < started_) client_.turn(1000);
    }
    uint64_t done() const { return done_; }
    Sample& us() { return us_; }

  private:
    void next(size_t connection) {
        if (!more_(started_)) return;
        ++started_;
        make_(connection, [this, connection, sent = nanos_now()](wire::Reader&) {
            us_.add(static_cast<double>(nanos_now() - sent) / 1000);
            ++done_;
            next(connection);
        });
    }

    Client& client_;
    size_t depth_;
    Make make_;
    std::function<bool(uint64_t)> more_;
    uint64_t started_ = 0;
    uint64_t done_ = 0;
    Sample us_;
};

/// Offset commits of groups without members, one group a connection.
/// Of groups prefix0, prefix1 and so on: more of them than there are partitions are enough.
void await_coordinators(Client& client, const char* prefix, uint64_t groups) {
    constexpr uint64_t kEnough = 300;
    for (uint64_t i = 0; i < std::min(groups, kEnough); ++i) {
        await_coordinator(client, prefix + std::to_string(i), 0);
    }
}

void run_commits(const Options& options) {
    Client client(port_of(options), static_cast<size_t>(options.number("connections", 16)));
    await_coordinators(client, "commit-", client.connections());
    std::vector<wire::OffsetCommitRequest> requests;
    for (size_t c = 0; c < client.connections(); ++c) {
        requests.push_back(commit_of(options, "commit-" + std::to_string(c)));
    }
    Loop loop(client, static_cast<size_t>(options.number("depth", 1)),
              [&](size_t c, Client::Answer then) {
        requests[c].topics[0].partitions[0].committed_offset += 1;
        client.ask(c, kCommitVersion, requests[c], [then](wire::Reader& reader) {
            check_commit(reader);
            then(reader);
        });
    });
    const Meter meter(options);
    const int64_t end = nanos_now() + options.number("milliseconds", 3000) * 1'000'000;
    loop.run([end](uint64_t) { return nanos_now() < end; });
    print("commits", meter, loop.done(), loop.us());
}

/// From the first request of the one who comes (or goes) to the last member's assignment. Members
/// ask by heartbeat at once instead of within three seconds: the broker's part is measured.
void run_rebalance(const Options& options) {
    const auto count = static_cast<size_t>(options.number("members", 100));
    Client client(port_of(options), count + 1);
    await_coordinator(client, options.text("name", "rebalance"), 0);
    Group group(client, options.text("name", "rebalance"));
    for (size_t i = 0; i < count; ++i) group.add(i).join();
    group.settle();
    Sample joined, left;
    const Meter meter(options);
    for (int64_t round = 0; round < options.number("rounds", 10); ++round) {
        int64_t started = nanos_now();
        Member& member = group.add(count);
        member.join();
        while (!member.asked_to_join()) client.turn(1);
        client.turn(0);
        group.nudge();
        group.settle();
        joined.add(static_cast<double>(nanos_now() - started) / 1e6);
        started = nanos_now();
        bool gone = false;
        while (member.waiting()) client.turn(1);
        member.leave([&] { gone = true; });
        while (!gone) client.turn(1);
        group.remove_last();
        group.nudge();
        group.settle();
        left.add(static_cast<double>(nanos_now() - started) / 1e6);
    }
    const std::string tail = meter.tail();
    std::printf("{\"mode\":\"rebalance\",\"requests\":%lld,\"join_p50_ms\":%.2f,"
                "\"join_max_ms\":%.2f,\"leave_p50_ms\":%.2f,\"leave_max_ms\":%.2f,%s\n",
                static_cast<long long>(2 * options.number("rounds", 10)), joined.quantile(0.5),
                joined.quantile(1), left.quantile(0.5), left.quantile(1), tail.c_str());
    while (std::any_of(group.members().begin(), group.members().end(),
                       [](const auto& m) { return m->waiting(); })) {
        client.turn(10);
    }
}

int run(int argc, char** argv) {
    static const std::map<std::string, void (*)(const Options&)> kModes = {
        {"txn", run_txn}, {"commits", run_commits}, {"rebalance", run_rebalance}, {"pipeline", run_pipeline},
        {"share", run_share}, {"production", run_production}};
    Options options;
    if (argc > 1) options.mode = argv[1];
    for (int i = 2; i + 1 < argc; i += 2) {
        if (std::strncmp(argv[i], "--", 2) == 0) options.values[argv[i] + 2] = argv[i + 1];
    }
    const auto mode = kModes.find(options.mode);
    if (mode == kModes.end()) {
        std::fprintf(stderr, "usage: group_load MODE [--option value ...]; the modes stand at the "
                             "top of tests/bench/group_load.cc\n");
        return 2;
    }
    mode->second(options);
    return 0;
}

}  // namespace
}  // namespace millrace::bench

int main(int argc, char** argv) { return millrace::bench::run(argc, argv); }
