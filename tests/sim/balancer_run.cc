// tests/sim/balancer_run.cc: the cluster, its settings, and the checks at the end of a run.
#include "sim/balancer_run.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

namespace millrace::sim {

namespace {

using OrderedMode = BalancerOrders::Mode;

constexpr uint64_t kBalancerSalt = 0x62616c616e6365ULL;
constexpr uint64_t kRepairSalt = 0x726570616972ULL;
constexpr Duration kPollEvery = milliseconds(50);
constexpr Duration kStatusEvery = milliseconds(400);
constexpr Duration kOperationMax = seconds(60);
constexpr Duration kSettleMax = seconds(120);
constexpr Duration kDefaultDelay = seconds(300);  // of balancer.delay.ms

/// Consecutive seeds have all modes.
BalancerOrders draw_orders(uint64_t seed, Rng& rng, BalancerRun::Kind kind) {
    if (kind == BalancerRun::Kind::Steady) return {OrderedMode::Continuous, kDefaultDelay, {}};
    constexpr std::array kModes = {
        OrderedMode::Off,    OrderedMode::Continuous, OrderedMode::Repair, OrderedMode::Continuous,
        OrderedMode::Advise, OrderedMode::Continuous, OrderedMode::Repair, OrderedMode::Continuous};
    BalancerOrders orders;
    orders.mode = kModes.at(seed % kModes.size());
    orders.delay = milliseconds(rng.between(2500, 4000));
    if (rng.chance(orders.mode == OrderedMode::Off ? 2 : 1, 3) ||
        (kind == BalancerRun::Kind::Repair && !orders.separates())) {
        orders.repair_delay = milliseconds(rng.between(2500, 5000));
    }
    return orders;
}

}  // namespace

BalancerRun::BalancerRun(uint64_t seed, int shards, const PlantedFault* fault, Kind kind,
                         Duration steady)
    : world_(seed ^ (kind == Kind::Repair ? kRepairSalt : kBalancerSalt)),
      rng_(world_.rng().fork()),
      kind_(kind),
      steady_(steady),
      next_episode_(fault != nullptr ? fault->episode : nullptr),
      brokers_(static_cast<int>(rng_.between(4, 6))),
      domains_(rng_, brokers_),
      orders_(draw_orders(seed, rng_, kind)),
      meddler_(fault != nullptr && fault->make != nullptr ? fault->make() : nullptr),
      cluster_(world_, draw_cluster(seed, shards, fault), seed),
      model_(world_),
      watch_(world_, cluster_),
      judge_(world_, domains_, orders_, coverage_),
      plan_watch_(world_),
      gone_check_(world_, cluster_),
      admin_(world_, cluster_, model_),
      no_groups_(world_, cluster_, GroupOptions{}),
      crowd_(world_, cluster_, model_),
      plans_(world_, cluster_, watch_, kMinIsr),
      operator_(world_, cluster_, "configs") {
    for (Process* process : cluster_.all_servers())
        process->meddler = meddler_.get();
    watch_.min_isr = kMinIsr;
    watch_.on_image = [this](const metadata::ImagePtr& image) { on_image(image); };
    model_.many_nodes = model_.stale_answers = true;
    model_.committed_end = std::bind_front(&ClusterWatch::committed_end, &watch_);
    admin_.keep_all = true;
    admin_.replication_factor = kReplicas;
    admin_.min_isr = kMinIsr;
    world_.set_after_event([this] { after_event(); });
}

/// One node is only a controller, or the last three brokers are the quorum.
ClusterOptions BalancerRun::draw_cluster(uint64_t seed, int shards, const PlantedFault* fault) {
    ClusterOptions options;
    const bool combined = rng_.chance(1, 3);
    options.brokers = brokers_;
    options.controllers = combined ? 3 : 1;
    options.nodes = combined ? brokers_ : brokers_ + 1;
    options.racks = domains_.racks();
    for (int node = 1; node <= options.nodes; ++node) {
        options.shards.push_back(shards_of_node(shards, seed, node));
    }
    options.config = {{"auto.create.topics.enable", "false"},
                      {"log.cleaner.enable", "false"},
                      {"controller.quorum.append.linger.ms", "5"},
                      {"min.insync.replicas", std::to_string(kMinIsr)}};
    if (rng_.chance(1, 2)) options.config["leader.imbalance.check.interval.seconds"] = "5";
    if (fault != nullptr) {
        for (const auto& [key, value] : fault->config)
            options.config[key] = value;
    }
    return options;
}

void BalancerRun::on_image(const metadata::ImagePtr& image) {
    plan_watch_.on_image(*image);
    judge_.on_image(image);
}

void BalancerRun::after_event() {
    watch_.after_event();
    gone_check_.after_event();
    const int node = static_cast<int>(world_.running() >> 32U);
    if (node < 1 || !cluster_.node(node).fatal()) return;
    world_.fail(kExitSafety, "I9",
                fmt::format("node {} gave up: {}", node, cluster_.node(node).last_error()));
}

bool BalancerRun::poll(Duration at_most, const std::function<bool()>& condition) {
    const Instant deadline = world_.now() + at_most;
    while (!condition()) {
        if (world_.now() >= deadline) return false;
        world_.run_for(kPollEvery);
    }
    return true;
}

void BalancerRun::wait_until(const std::string& what, const std::function<bool()>& condition) {
    if (poll(kOperationMax, condition)) return;
    world_.fail(kExitLiveness, "operation", "not within a minute: " + what);
}

void BalancerRun::start(int node) {
    world_.say("operator: starts node " + std::to_string(node));
    watch_.on_new_life(node);
    ++model_.incarnation;
    cluster_.node(node).start();
}

void BalancerRun::wait_until_serving(const Brokers& nodes) {
    wait_until(fmt::format("nodes {} serve", fmt::join(nodes, ",")), [&] {
        const Brokers active = judge_.active();
        return std::ranges::all_of(nodes, [&](int32_t node) {
            return cluster_.node(node).up() && !cluster_.node(node).paused() &&
                   (node > brokers_ || std::ranges::count(active, node) > 0);
        });
    });
    for (const int32_t node : nodes)
        cluster_.absent.erase(node);
}

void BalancerRun::set_config(const std::string& key, const std::optional<std::string>& value) {
    alter_config(metadata::ConfigResource::Broker, "", key, value);
}

void BalancerRun::alter_config(metadata::ConfigResource type, const std::string& name,
                               const std::string& key, const std::optional<std::string>& value) {
    world_.say(fmt::format("operator: {}{}{}={}", name, name.empty() ? "" : " ", key,
                           value.value_or("(deleted)")));
    wire::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(type);
    resource.resource_name = name;
    auto& config = resource.configs.emplace_back();
    config.name = key;
    config.config_operation = value ? 0 : 1;  // SET, DELETE
    config.value = value;
    const bool of_broker = type == metadata::ConfigResource::Broker && !name.empty();
    wait_until("setting " + key, [&] {
        operator_.talk_to(of_broker ? &cluster_.node(std::stoi(name)) : nullptr);
        const auto response = operator_.call_now<wire::IncrementalAlterConfigsResponse>(request, 1);
        operator_.talk_to(nullptr);
        return response && response->responses.at(0).error_code == 0;
    });
}

BalancerRun::Said BalancerRun::status() {
    const metadata::ImagePtr image = watch_.newest_image();
    const bool has_topic = image->topics.find(placement::kPlansTopic) != nullptr;
    const int broker = has_topic ? plan_leader() : judge_.active().front();
    const auto response =
        plans_.call({"balancer.status", plans::empty_body()}, &cluster_.node(broker));
    if (!response || response->error != ErrorCode::None) return {};
    const auto json = nlohmann::json::parse(response->body);
    Said said{json.at("state").get<std::string>(), json.at("reason").get<std::string>()};
    said.ends_by_itself =
        !json.at("retryAfterMs").is_null() || said.reason.ends_with("still being measured");
    const std::string line = "operator: the balancer is " + said.state + ": " + said.reason;
    if (std::exchange(last_said_, line) != line) world_.say(line);
    return said;
}

std::string BalancerRun::unsettled() {
    if (std::string why = judge_.activity(); !why.empty()) return why;
    const auto [state, reason, ends_by_itself] = status();
    const std::string said = "the balancer says " + state + ": " + reason;
    if (const std::string work = judge_.work_left(orders_.mode); !work.empty()) {
        return work + "; " + said;
    }
    if (orders_.mode == OrderedMode::Advise && state == "advice") {
        advised_ = true;
        return judge_.activity();
    }
    if (orders_.mode == OrderedMode::Advise) {
        const std::string work = judge_.work_left(OrderedMode::Continuous);
        if (!work.empty()) return work + ", without advice; " + said;
    }
    const bool rests = state == "balanced" ||
                       (state == "waiting" && !ends_by_itself && judge_.may_wait()) ||
                       (state == "off" && orders_.mode == OrderedMode::Off);
    return rests ? judge_.activity() : said;
}

void BalancerRun::settle() {
    const Instant deadline = world_.now() + kSettleMax;
    for (std::string why = unsettled(); !why.empty(); why = unsettled()) {
        if (world_.now() > deadline) world_.fail(kExitLiveness, "B6", "after two minutes " + why);
        world_.run_for(kStatusEvery);
    }
    world_.say("watch: the cluster has settled");
}

void BalancerRun::begin() {
    const auto spare = static_cast<int>(rng_.between(0, std::min(2, brokers_ - kReplicas)));
    Brokers first;
    for (int node = 1; node <= cluster_.size(); ++node) {
        const Status formatted = cluster_.node(node).format();
        world_.check(formatted.ok(), "format", formatted.to_string());
        (node <= spare ? spare_ : first).push_back(node);
    }
    cluster_.absent.insert(spare_.begin(), spare_.end());
    for (const int32_t node : first)
        start(node);
    wait_until_serving(first);
    cluster_.begin_discovery();
    for (int64_t left = rng_.between(1, 3); left > 0; --left)
        admin_.create_topic(false);
    if (rng_.chance(1, 3)) plans_.create_topic(kReplicas);
    set_config("balancer.delay.ms", std::to_string(orders_.delay.millis()));
    if (orders_.repair_delay) {
        set_config("dead.broker.repair.delay.ms", std::to_string(orders_.repair_delay->millis()));
    }
    if (kind_ == Kind::Episodes && rng_.chance(1, 2)) {
        set_config("balancer.throttle.max.rate", std::to_string(rng_.between(8'000, 100'000)));
    }
    set_config("balancer.mode", orders_.mode_name());
}

void BalancerRun::start_clients() {
    ActorOptions actor;
    actor.think_max = milliseconds(rng_.between(300, 900));
    crowd_.add_producer(actor).start();
    if (rng_.chance(1, 3)) crowd_.add_consumer(actor).start();
}

void BalancerRun::end() {
    crowd_.drain(no_groups_);
    settle();
    judge_.on_settled();
    world_.run_for(std::max(orders_.delay, orders_.lost_after()) * 2);
    settle();
    // The verifier's reads are new traffic, and it expects the leaders to stay.
    set_config("balancer.paused", "true");
    judge_.hold("the balancer is paused");
    world_.run_for(seconds(1));
    wait_until("the end of the last plan", [this] { return judge_.activity().empty(); });
    verify();
}

void BalancerRun::verify() {
    if (watch_.newest_image()->topics.find(placement::kPlansTopic) != nullptr) {
        wait_until("reading the plans", [this] { return plans_.refresh(); });
        judge_.check_steps(plans_.book());
    }
    model_.stale_answers = false;
    Verifier(world_, cluster_, model_, "after the balancer's work").verify();
}

void BalancerRun::operate() {
    if (kind_ == Kind::Steady) return stay_steady();
    start_clients();
    for (int64_t left = rng_.between(1, 3); left > 0; --left)
        run_episode();
    end();
}

RunReport BalancerRun::run(bool trace, const std::string& title) {
    world_.trace = trace;
    world_.title = fmt::format("{} mode={} delay={} repair={} controllers={} brokers={} racks={}",
                               title, orders_.mode_name(), orders_.delay.millis(),
                               orders_.repair_delay ? orders_.repair_delay->millis() : -1,
                               cluster_.controllers(), brokers_, fmt::join(domains_.racks(), ","));
    world_.say(world_.title);
    begin();
    operate();
    const bool moved = coverage_.of(Covered::Repair) + coverage_.of(Covered::Separation) +
                           coverage_.of(Covered::Evening) + coverage_.of(Covered::Leadership) >
                       0;
    if (advised_) coverage_.add(Covered::Advised);
    if (moved && orders_.mode == OrderedMode::Off) coverage_.add(Covered::OffRepaired);
    if (moved && orders_.mode == OrderedMode::Repair) coverage_.add(Covered::RepairMoved);
    if (moved && orders_.mode == OrderedMode::Continuous) coverage_.add(Covered::ContinuousMoved);
    RunReport report;
    report.hash = world_.hash();
    report.events = world_.events();
    report.acked_records = model_.acked_records;
    report.read_records = model_.read_records;
    report.processes = model_.incarnation;
    report.virtual_ms = world_.now().nanos / 1'000'000;
    report.coverage = coverage_;
    return report;
}

RunReport run_balancer_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                            const PlantedFault* fault, std::optional<Duration> steady) {
    const auto kind = steady ? BalancerRun::Kind::Steady : BalancerRun::Kind::Episodes;
    return BalancerRun(seed, shards, fault, kind, steady.value_or(Duration{}))
        .run(trace,
             fmt::format("{} seed={} commit={}", steady ? "steady" : "balancer", seed, commit));
}

}  // namespace millrace::sim
