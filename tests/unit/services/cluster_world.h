// tests/unit/services/cluster_world.h: several whole nodes on virtual time, which reach each other
// through real sessions and handlers. Node 1 is also the controller.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/api/session.h"
#include "millrace/base/endian.h"
#include "support/fake_async_objects.h"
#include "unit/broker/node_world.h"

namespace millrace::services {

class ClusterWorld {
  public:
    static constexpr uint16_t kControllerPort = 9093;

    /// The connections of one node to the others. The host of node N is "nN".
    class Links final : public env::Peers {
      public:
        explicit Links(ClusterWorld& world) : world_(world) {}

        void send(const env::PeerAddress& to, BufferChain frame, Duration timeout,
                  MoveFunction<void(Result<Buffer>)> done) override {
            Link& link = links_[to];
            uint8_t size[4];
            store_big(size, static_cast<int32_t>(frame.size()));
            link.unsent.append(ByteView(size, sizeof size).text()).append(frame.flatten()->text());
            link.open.push_back({world_.clock.now() + timeout, std::move(done)});
            sent[to.purpose] += 1;
        }
        void disconnect(const env::PeerAddress& to) override { fail(links_[to], Errc::Cancelled); }

        /// True if a request was served or completed.
        bool pump() {
            bool moved = false;
            for (auto& [to, link] : links_) {
                if (!link.open.empty()) moved |= pump(to, link);
            }
            return moved;
        }
        void close_sessions() {
            for (auto& [to, link] : links_) {
                link.session.reset();
            }
        }

        std::map<env::PeerPurpose, int> sent;

      private:
        struct Open {
            Instant deadline;
            MoveFunction<void(Result<Buffer>)> done;
        };
        struct Link {
            std::unique_ptr<api::Session> session;
            std::string unsent;
            std::string received;
            std::deque<Open> open;
        };

        void fail(Link& link, Errc why) {
            const Instant now = world_.clock.now();
            for (Open& request : std::exchange(link, {}).open) {
                request.done(Status(request.deadline <= now ? Errc::TimedOut : why, "no response"));
            }
        }
        bool pump(const env::PeerAddress& to, Link& link) {
            const Instant now = world_.clock.now();
            Member& peer = world_.member(std::stoi(to.host.substr(1)));
            const bool expired = std::any_of(link.open.begin(), link.open.end(),
                                             [&](const Open& one) { return one.deadline <= now; });
            if (expired || !peer.host || (link.session && link.session->closing())) {
                fail(link, Errc::Disconnected);
                return true;
            }
            if (peer.hung) return false;
            if (!link.session) {
                api::ConnectionFacts facts;
                const bool to_controller = to.port == kControllerPort;
                facts.listener = to_controller ? "CONTROLLER" : "PLAINTEXT";
                if (to_controller) facts.kind = api::ListenerKind::Controller;
                facts.peer_host = "10.0.0.7";
                facts.opened = now;
                link.session = std::make_unique<api::Session>(*peer.host, std::move(facts), [] {});
            }
            link.session->resume(now);
            const bool served = feed(link, now);
            return take_responses(link) || served;
        }
        static bool feed(Link& link, Instant now) {
            size_t fed = 0;
            while (fed < link.unsent.size()) {
                const api::ReceiveRoom room = link.session->receive_room();
                const MutableByteView part = room.parts[room.parts[0].size == 0 ? 1 : 0];
                const size_t count = std::min(part.size, link.unsent.size() - fed);
                if (count == 0) break;
                std::memcpy(part.data, link.unsent.data() + fed, count);
                link.session->on_received(count, now);
                fed += count;
            }
            link.unsent.erase(0, fed);
            return fed > 0;
        }
        static bool take_responses(Link& link) {
            BufferChain output;
            if (!link.session->take_output(output)) return false;
            link.session->on_sent(output.size());
            link.received += output.flatten()->text();
            while (!link.received.empty()) {  // a session gives whole frames
                const ByteView bytes(link.received);
                const auto size = static_cast<size_t>(load_big<int32_t>(bytes.data));
                Buffer frame = Buffer::copy_of(bytes.sub(4, size));
                link.received.erase(0, 4 + size);
                Open request = std::move(link.open.front());
                link.open.pop_front();
                request.done(std::move(frame));
            }
            return true;
        }

        ClusterWorld& world_;
        std::map<env::PeerAddress, Link> links_;
    };

    struct Member {
        explicit Member(ClusterWorld& world)
            : links(world), objects(world.bucket, store_link, world.clock, timers) {}

        support::SimDisk disk;
        quorum::WorldTimers timers;
        support::StubBackground background;
        broker::PostedShard shards{timers};
        Links links;
        support::ObjectLink store_link;
        support::FakeAsyncObjects objects;  // used with remote.log.storage.system.enable
        std::optional<config::BrokerConfig> config;
        std::unique_ptr<node::Node> node;
        std::unique_ptr<api::SessionHost> host;
        bool ready = false;
        bool hung = false;  // it runs nothing, and its connections stay open
    };

    explicit ClusterWorld(int32_t count, const metadata::ConfigMap& settings = {}) {
        for (int32_t id = 1; id <= count; ++id) {
            members_.push_back(std::make_unique<Member>(*this));
            start(id, settings);
        }
        EXPECT_TRUE(run_until([this] {
            return std::all_of(members_.begin(), members_.end(),
                               [](const auto& one) { return one->ready; });
        }));
        run(seconds(1));
    }
    ~ClusterWorld() {
        for (const auto& one : members_) {
            one->links.close_sessions();
        }
        for (const auto& one : members_) {
            one->host.reset();
            one->node.reset();
            one->timers.drop_all();
            one->background.drop_all();
            one->disk.kill_process();
        }
    }
    ClusterWorld(const ClusterWorld&) = delete;
    ClusterWorld& operator=(const ClusterWorld&) = delete;

    Member& member(int32_t id) { return *members_.at(static_cast<size_t>(id - 1)); }
    broker::Shard& shard(int32_t id) { return member(id).node->shard(); }

    /// False if `done` is still false after `limit`.
    bool run_until(const std::function<bool()>& done, Duration limit = seconds(60)) {
        const Instant end = clock.now() + limit;
        for (settle(); !done() && clock.now() < end; settle()) {
            clock.advance(milliseconds(10));
        }
        return done();
    }
    void run(Duration time) {
        run_until([] { return false; }, time);
    }

    /// Runs a controller command, and waits until the nodes know its result.
    template <class Response, class Request>
    Response command(Request request) {
        std::optional<Response> response;
        shard(1).controller().run(std::move(request), {},
                                  Reply<metadata::ControllerResponse>([&](auto answer) {
                                      response = std::get<Response>(std::move(answer));
                                  }));
        EXPECT_TRUE(run_until([&] { return response.has_value(); }));
        run(seconds(1));
        return response.value_or(Response());
    }
    /// `replicas` has the brokers of each partition, the leader first.
    void create_topic(const std::string& name, const std::vector<std::vector<int32_t>>& replicas,
                      const metadata::ConfigMap& configs = {}) {
        wire::CreateTopicsRequest request;
        request.timeout_ms = 10'000;
        auto& topic = request.topics.emplace_back();
        topic.name = name;
        topic.num_partitions = -1;
        topic.replication_factor = -1;
        for (size_t i = 0; i < replicas.size(); ++i) {
            auto& assignment = topic.assignments.emplace_back();
            assignment.partition_index = static_cast<int32_t>(i);
            assignment.broker_ids = replicas[i];
        }
        for (const auto& [key, value] : configs) {
            auto& entry = topic.configs.emplace_back();
            entry.name = key;
            entry.value = value;
        }
        EXPECT_EQ(command<wire::CreateTopicsResponse>(request).topics.at(0).error_code, 0) << name;
    }

    support::StubClock clock;
    support::FakeObjectStore bucket;  // of tiered storage

  private:
    void start(int32_t id, const metadata::ConfigMap& settings) {
        Member& one = member(id);
        const std::string host = "n" + std::to_string(id);
        one.disk.set_wall([this] { return clock.wall(); });
        EXPECT_TRUE(one.disk.make_directories("/data").ok());
        format::StorageFormatOptions options;
        options.node_id = NodeId(id);
        options.log_dirs = {"/data"};
        options.metadata_log_dir = "/data";
        options.has_controller_role = options.standalone = id == 1;
        options.controller_listener_name = "CONTROLLER";
        options.controller_host = host;
        options.controller_port = kControllerPort;
        options.cluster_id = "MkU3OEVBNTcwNTJENDM2Qg";
        Rng ids(static_cast<uint64_t>(id));
        const Status formatted =
            format::format_storage(one.disk, clock.wall(), ids, options, [](const auto&) {});
        ASSERT_TRUE(formatted.ok()) << formatted.to_string();
        metadata::ConfigMap all = {
            {"process.roles", id == 1 ? "broker,controller" : "broker"},
            {"node.id", std::to_string(id)},
            {"controller.quorum.bootstrap.servers", "n1:9093"},
            {"controller.listener.names", "CONTROLLER"},
            {"listeners",
             "PLAINTEXT://" + host + ":9092" + (id == 1 ? ",CONTROLLER://n1:9093" : "")},
            {"log.dirs", "/data"},
        };
        for (const auto& [key, value] : settings) {
            all[key] = value;
        }
        Result<config::BrokerConfig> made = config::make_broker_config(all);
        ASSERT_TRUE(made.ok()) << made.status().to_string();
        one.config = *std::move(made);
        one.node = std::make_unique<node::Node>(
            env::Env{clock, one.timers, one.disk, one.background, one.shards, one.links,
                     static_cast<uint64_t>(id)},
            *one.config,
            node::NodeEvents{[&one] { one.ready = true; },
                             [](const Status& cause) { ADD_FAILURE() << cause.to_string(); }});
        if (one.config->remote_log_storage_system_enable) one.node->use_objects(one.objects);
        ASSERT_TRUE(one.node->start().ok());
        one.host =
            std::make_unique<api::SessionHost>(&one.node->shard(), api::SessionHost::Options{});
    }

    void settle() {
        for (bool moved = true; std::exchange(moved, false);) {
            for (const auto& one : members_) {
                if (one->hung) continue;
                if (one->timers.next() <= clock.now()) {
                    one->timers.fire_next();
                    moved = true;
                }
                moved |= one->timers.run_posted() > 0;
                moved |= one->disk.run_posted() + one->background.run_all() > 0;
                moved |= one->links.pump();
            }
        }
    }

    std::vector<std::unique_ptr<Member>> members_;
};

}  // namespace millrace::services
