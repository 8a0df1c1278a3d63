// tests/unit/registry/registry_test.cc: three nodes on one log, with late and lost messages.
#include "millrace/registry/registry.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "registry/state.h"
#include "unit/registry/fake_parser.h"

namespace millrace::registry {
namespace {

class RegistryWorld {
  public:
    using Responded = std::function<void(const Response&)>;
    static constexpr size_t kNodes = 3;

    explicit RegistryWorld(uint64_t seed) : rng(seed) {}

    void request(size_t n, const Request& request, Responded responded) {
        const uint64_t call = ++last_call_;
        nodes_[n].open[call] = std::move(responded);
        Output out;
        nodes_[n].machine->on_request(
            now, call, request, [](Right, std::string_view) { return true; }, out);
        execute(n, out);
    }
    void restart(size_t n) { nodes_[n] = {std::make_unique<Registry>(), nodes_[n].life + 1}; }
    void damage(size_t n) { nodes_[n].machine->on_damage(0); }
    bool idle() const {
        return std::ranges::all_of(nodes_, [](const Node& node) { return node.open.empty(); });
    }

    /// Delivers one message, commits, lets a node read, or fires a timer.
    void step() {
        now = now + milliseconds(rng.between(0, 3));
        const size_t n = rng.below(kNodes);
        Node& node = nodes_[n];
        Output out;
        if (!pending_.empty() && rng.chance(1, 2)) {
            std::swap(pending_[rng.below(pending_.size())], pending_.back());
            const std::function<void()> task = std::move(pending_.back());
            pending_.pop_back();
            return task();
        }
        if (now >= node.wake_at) {
            node.machine->on_timer(now, out);
        } else if (available && (node.next < committed_ || !node.announced)) {
            const int64_t end = rng.between(node.next, committed_);
            const std::vector<Record> records(log.begin() + node.next, log.begin() + end);
            node.next = end;
            node.announced = end == committed_;
            node.machine->on_records(now, records, end, node.announced, out);
        } else {
            if (available && rng.chance(1, 3)) committed_ = std::ssize(log);
            return;
        }
        execute(n, out);
    }
    Response complete(size_t n, const Request& asked) {
        Response response;
        request(n, asked, [&response](const Response& got) { response = got; });
        while (!idle()) {
            step();
        }
        return response;
    }

    Rng rng;
    Instant now;
    std::vector<Record> log;
    bool faults = false;
    bool available = true;
    bool checks_offsets = true;

  private:
    struct Node {
        std::unique_ptr<Registry> machine = std::make_unique<Registry>();
        int life = 0;
        int64_t next = 0;
        bool announced = false;
        Instant wake_at = Instant::never();
        std::map<uint64_t, Responded> open{};
    };

    bool fails() { return faults && rng.chance(1, 10); }

    void tell(size_t n, int life, const std::function<void(Registry&, Output&)>& event) {
        pending_.emplace_back([this, n, life, event] {
            if (nodes_[n].life != life) return;
            Output out;
            event(*nodes_[n].machine, out);
            execute(n, out);
        });
    }

    void append(size_t n, int life, const Output::Append& append) {
        const bool unclear =
            fails();  // the node hears of a failure, and the records may come later
        const auto report = [this, n, life, attempt = append.attempt](const Status& status) {
            tell(n, life, [=, this](Registry& machine, Output& out) {
                machine.on_appended(now, attempt, status, out);
            });
        };
        if (unclear) report({Errc::Busy, "timed out"});
        if (unclear && rng.chance(1, 2)) return;
        pending_.emplace_back([=, this] {
            const bool fits = !checks_offsets || append.expected_offset == std::ssize(log);
            for (size_t i = 0; fits && i < append.records.size(); ++i) {
                log.push_back({append.records[i].key, append.records[i].value, std::ssize(log)});
            }
            if (!unclear) report(fits ? Status() : Status(Errc::Busy, "another offset"));
        });
    }

    void execute(size_t n, const Output& out) {
        const int life = nodes_[n].life;
        nodes_[n].wake_at = out.wake_at;
        if (out.find_end) {
            const Result<int64_t> end = fails() || !available
                                            ? Result<int64_t>(Errc::Busy, "no leader")
                                            : Result<int64_t>(committed_);
            tell(n, life, [=, this](Registry& one, Output& next) { one.on_end(now, end, next); });
        }
        if (out.question) {
            tell(n, life, [this, answer = fake_answer(*out.question)](Registry& one, Output& next) {
                one.on_answer(now, answer, next);
            });
        }
        if (out.append) append(n, life, *out.append);
        for (const auto& [call, response] : out.responses) {
            auto open = nodes_[n].open.extract(call);
            ASSERT_FALSE(open.empty()) << "a second response";
            open.mapped()(response);
        }
    }

    std::array<Node, kNodes> nodes_;
    std::vector<std::function<void()>> pending_;
    int64_t committed_ = 0;
    uint64_t last_call_ = 0;
};

/// The first broken invariant, or "".
std::string run_registrations(uint64_t seed, bool checks_offsets) {
    RegistryWorld world(seed);
    world.faults = true;
    world.checks_offsets = checks_offsets;
    std::string broken;
    std::map<std::string, std::string> texts;  // by id, as clients were told
    const auto on_id = [&](const std::string& text, const Response& response) {
        if (response.status != 200) return;
        const std::string id = response.body.substr(6, response.body.size() - 7);
        if (texts.try_emplace(id, text).first->second != text) broken = "two schemas of id " + id;
        world.request(world.rng.below(RegistryWorld::kNodes),
                      {"GET", "/schemas/ids/" + id + "/schema"},
                      [&, id, text](const Response& got) {
                          if (got.status != 500 && got.body != text) broken = "a wrong id " + id;
                      });
    };
    for (int i = 0; i < 1'500 || !world.idle(); ++i) {
        world.step();
        if (i >= 1'500 || !world.rng.chance(1, 30)) continue;
        const size_t node = world.rng.below(RegistryWorld::kNodes);
        const std::string subject = "/subjects/s" + std::to_string(world.rng.below(3));
        const std::string text = std::string("abcdefghijkl").substr(0, 1 + world.rng.below(12));
        if (world.rng.chance(1, 20)) {
            world.restart(node);
        } else if (world.rng.chance(1, 8)) {
            world.request(node, {"DELETE", subject}, [](const Response&) {});
        } else {
            world.request(node, {"POST", subject + "/versions", schema_body(" " + text)},
                          [&on_id, text](const Response& response) { on_id(text, response); });
        }
    }
    State state;
    std::set<std::string> keys;
    for (const Record& record : world.log) {
        state.apply(record);
        if (record.key.find("SCHEMA") == std::string::npos) continue;
        if (!keys.insert(record.key).second) broken = "a version was written twice";
    }
    std::set<std::string> distinct;
    for (const auto& [id, schema] : state.schemas()) {
        if (!distinct.insert(schema.text).second) broken = "two ids of " + schema.text;
    }
    for (const auto& [subject, versions] : state.subjects()) {
        size_t size = 0;
        for (const auto& [number, version] : versions) {
            if (version.deleted) continue;
            const size_t next = state.schemas().at(version.id).text.size();
            if (std::exchange(size, next) >= next) broken = "an incompatible version";
        }
    }
    return texts.empty() ? "no registration succeeded" : broken;
}

TEST(RegistryTest, NodesAgreeOnIdsAndVersions) {
    for (uint64_t seed = 1; seed <= 60; ++seed) {
        ASSERT_EQ(run_registrations(seed, true), "") << "seed " << seed;
    }
}

TEST(RegistryTest, TheInvariantsBreakIfTheLeaderIgnoresTheExpectedOffset) {
    uint64_t seed = 1;
    while (seed <= 60 && run_registrations(seed, false).empty()) {
        ++seed;
    }
    EXPECT_LE(seed, 60U);
}

TEST(RegistryTest, ADeletionWhoseAppendWasUnclearStillSucceeds) {
    RegistryWorld world(1);
    world.faults = true;
    for (int i = 0; i < 50; ++i) {
        ASSERT_EQ(world.complete(0, {"POST", "/subjects/s/versions", schema_body("a")}).status,
                  200);
        ASSERT_EQ(world.complete(1, {"DELETE", "/subjects/s"}).body,
                  "[" + std::to_string(i + 1) + "]");
    }
}

TEST(RegistryTest, ANodeThatSkippedABatchGivesOutNoId) {
    RegistryWorld world(1);
    const Request known{"POST", "/subjects/s/versions", schema_body("a")};
    const Request added{"POST", "/subjects/t/versions", schema_body("b")};
    ASSERT_EQ(world.complete(0, known).status, 200);
    world.damage(0);
    EXPECT_EQ(world.complete(0, added).status, 500);
    EXPECT_EQ(world.complete(0, known).body, R"({"id":1})");
    EXPECT_EQ(world.complete(1, added).body, R"({"id":2})");
}

TEST(RegistryTest, WithoutALeaderItServesWhatItKnowsAndDeniesNothing) {
    RegistryWorld world(1);
    const Request enter{"POST", "/subjects/s/versions", schema_body("a")};
    ASSERT_EQ(world.complete(0, enter).status, 200);
    world.available = false;
    EXPECT_EQ(world.complete(0, enter).body, R"({"id":1})");
    EXPECT_EQ(world.complete(0, {"GET", "/subjects"}).body, R"(["s"])");
    EXPECT_EQ(world.complete(0, {"GET", "/schemas/ids/2"}),
              error_response(50002, "The request timed out: no leader."));
    EXPECT_EQ(world.complete(0, {"DELETE", "/subjects/s"}).status, 500);
    world.restart(0);
    EXPECT_EQ(world.complete(0, {"GET", "/subjects"}).status, 500) << "it has read nothing";

    size_t refused = 0;
    for (size_t i = 0; i <= kOpenRequestsMax; ++i) {
        world.request(1, {"GET", "/schemas/ids/2"},
                      [&refused](const Response& got) { refused += got.status == 503 ? 1 : 0; });
    }
    EXPECT_EQ(refused, 1U);
}

}  // namespace
}  // namespace millrace::registry
