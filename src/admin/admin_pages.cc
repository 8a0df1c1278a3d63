// src/admin/admin_pages.cc: routes, and the rooms of metrics on one page.
#include "millrace/admin/admin_pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "admin/api_guard.h"
#include "admin/api_json.h"
#include "admin/console_files.h"
#include "admin/health.h"
#include "admin/metrics.h"
#include "admin/node_answer.h"
#include "admin/roll_call.h"
#include "admin/sampler.h"
#include "millrace/broker/directory_requests.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::admin {
namespace {

/// The value of ?name=value; empty without one. Plain words and numbers only.
std::string_view parameter_of(std::string_view target, std::string_view name) {
    size_t at = target.find('?');
    while (at != std::string_view::npos) {
        const std::string_view field = target.substr(at + 1, target.find('&', at + 1) - at - 1);
        if (field.starts_with(name) && field.substr(name.size()).starts_with('=')) return field.substr(name.size() + 1);
        at = target.find('&', at + 1);
    }
    return {};
}

/// What ?dialect= chooses.
struct DialectPage {
    std::string_view name;
    Dialect dialect;
    std::vector<void (*)(MetricPage&, const MetricSource&)> rooms;
};
const std::vector<DialectPage>& dialects() {
    using Rooms = std::vector<void (*)(MetricPage&, const MetricSource&)>;
    static const Rooms all{add_node_metrics, add_cluster_metrics, add_service_metrics, add_group_metrics,
                           add_partition_metrics, add_dedup_metrics, add_journal_metrics, add_share_metrics,
                           add_client_metrics};
    static const std::vector<DialectPage> pages{
        {"", Dialect::Strimzi, all},
        {"msk", Dialect::Msk, all},
        {"kminion", Dialect::Strimzi, {add_kminion_metrics}},
    };
    return pages;
}

constexpr Metric kDropped{"", "", "millrace_metrics_dropped_series", false,
                          "Series omitted because this page reached its limit."};

HttpResponse json(bool good, std::string body) {
    HttpResponse response;
    response.status = good ? 200 : 503;
    response.body = std::move(body) + "\n";
    return response;
}

HttpResponse ready(broker::Shard& control) {
    const config::BrokerConfig& config = control.config();
    if (!config.broker_role) {
        const bool knows_leader = control.quorum != nullptr && control.quorum->status().leader_id != kNoNode;
        return json(knows_leader, fmt::format(R"({{"ready":{}}})", knows_leader));
    }
    const metadata::BrokerImage* self = control.image().cluster.broker(config.node_id);
    const bool serves = control.logs_taken_over() && self != nullptr && !self->fenced &&
                        self->incarnation == control.incarnation();
    return json(serves, fmt::format(R"({{"ready":{}}})", serves));
}

HttpResponse startup(broker::Shard& control) {
    const bool loaded = control.logs_taken_over() || !control.config().broker_role;
    const auto [recovered, total] = broker::logs_read_at_start(control);
    return json(loaded, fmt::format(R"({{"logsLoaded":{},"recovered":{},"total":{}}})", loaded, recovered, total));
}

/// As Strimzi's agent tells it: 2 is recovery, 3 running.
HttpResponse broker_state(broker::Shard& control) {
    if (ready(control).status == 200) return json(true, R"({"brokerState":3})");
    const auto [recovered, total] = broker::logs_read_at_start(control);
    return json(true, fmt::format(R"({{"brokerState":2,"recoveryState":{{"remainingLogsToRecover":{}}}}})",
                                  total - recovered));
}

HttpResponse safe_to_stop(broker::Shard& control, const std::set<NodeId>& silent) {
    const std::vector<std::string> obstacles = stop_obstacles(control, silent);
    std::string list;
    for (const std::string& obstacle : obstacles) list += fmt::format(R"({}"{}")", list.empty() ? "" : ",", obstacle);
    return json(obstacles.empty(), fmt::format(R"({{"safeToStop":{},"obstacles":[{}]}})", obstacles.empty(), list));
}

HttpResponse cluster(broker::Shard& control, const std::set<NodeId>& silent) {
    const ClusterHealth health = cluster_health(control, silent);
    const PartitionHealth& of = health.partitions;
    return json(health.healthy(),
                fmt::format(R"({{"healthy":{},"headline":"{}","quorumLeader":{},"controllersAway":[{}],)"
                            R"("brokers":{},"brokersDown":{},"partitions":{},"offline":{},"underReplicated":{},)"
                            R"("underMinIsr":{},"reassigning":{}}})",
                            health.healthy(), health.headline(), health.controller.value,
                            fmt::join(health.controllers_away, ","), health.brokers, health.brokers_down, of.total,
                            of.offline, of.under_replicated, of.under_min_isr, of.reassigning));
}

struct Route {
    const char* path;
    HttpResponse (*answer)(broker::Shard& control);
    HttpResponse (*after_roll_call)(broker::Shard& control, const std::set<NodeId>& silent) = nullptr;  // instead
};
HttpResponse without_body(HttpResponse response) {
    if (response.status == 200) response.status = 204;
    response.body.clear();
    return response;
}
constexpr Route kRoutes[] = {
    {"/health/startup", startup},
    {"/health/ready", ready},
    {"/readyz", ready},
    {"/v1/status/ready", ready},
    {"/v1/ready", [](broker::Shard& control) { return without_body(ready(control)); }},
    {"/v1/broker-state", broker_state},
    {"/health/safe-to-stop", nullptr, safe_to_stop},
    {"/health/cluster", nullptr, cluster},
};

/// What is neither metrics nor health: the console for browsers, a list for programs.
HttpResponse other_page(const HttpRequest& request, std::string_view path) {
    if (auto file = console_file(request)) return *std::move(file);
    if (path != "/") return {404, "text/plain", "page not found; GET / lists the pages\n"};
    return {200, "text/plain",
            "/metrics\n/health/live\n/health/startup\n/health/ready\n/health/safe-to-stop\n/health/cluster\n"};
}

}  // namespace

/// A shard that ends takes the questions to it along, and nobody is there to hear their answer.
struct AdminPages::Waiting {
    explicit Waiting(Reply<HttpResponse> to_send) : reply(std::move(to_send)) {}
    ~Waiting() { reply.abandon(); }
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;
    void send(HttpResponse response) {
        if (reply.pending()) reply.send(std::move(response));
    }
    Reply<HttpResponse> reply;
    env::Timer timer{};
};

void AdminPages::serve(const HttpRequest& request, Reply<HttpResponse> reply) {
    if (request.method != "GET" && request.method != "HEAD") {
        return reply.send({405, "text/plain", "this page accepts only GET and HEAD\n", {{"allow", "GET, HEAD"}}});
    }
    const std::string_view target = request.target;
    const std::string_view path = target.substr(0, target.find('?'));
    const auto waiting = std::make_shared<Waiting>(std::move(reply));
    if (path == "/health/live" || path == "/healthz") return live(waiting);
    const bool known = path == "/metrics" || std::any_of(std::begin(kRoutes), std::end(kRoutes),
                                                         [&](const Route& route) { return path == route.path; });
    if (!known) return waiting->send(other_page(request, path));
    if (control_ == nullptr) return waiting->send(json(false, R"({"ready":false,"why":"the node is starting"})"));
    if (path == "/metrics" || path == "/health/safe-to-stop") {  // they name topics
        auto refusal = browser_refusal_of(request, guard_rules(control_->config()));
        if (refusal) return waiting->send(*std::move(refusal));
    }
    if (path == "/metrics") return metrics(waiting, target);
    for (const Route& route : kRoutes) {
        if (path != route.path) continue;
        if (route.answer != nullptr) return waiting->send(route.answer(*control_));
        return call_the_roll(*control_, [this, alive = alive_.watch(), waiting,
                                         answer = route.after_roll_call](const std::set<NodeId>& silent) {
            if (alive && control_ != nullptr) waiting->send(answer(*control_, silent));
        });
    }
}

/// Never depends on other nodes: who restarts what is alive makes a bad hour worse.
void AdminPages::live(const std::shared_ptr<Waiting>& waiting) {
    if (control_ == nullptr) return waiting->send(json(true, R"({"live":true})"));
    env::Env& env = control_->env();
    waiting->timer.arm(env.timers, env.clock.now() + kShardAnswerMax, [waiting] {
        waiting->send(json(false, R"({"live":false,"why":"a shard is not responding"})"));
    });
    control_->shards().call_all<bool>([](broker::Shard&) { return true; },
                                      [waiting](const std::vector<bool>&) {
                                          waiting->timer.cancel();
                                          waiting->send(json(true, R"({"live":true})"));
                                      });
}

void AdminPages::metrics(const std::shared_ptr<Waiting>& waiting, std::string_view target) {
    const auto& pages = dialects();
    const auto page = std::find_if(pages.begin(), pages.end(), [&](const DialectPage& one) {
        return parameter_of(target, "dialect") == one.name;
    });
    if (page == pages.end()) {
        return waiting->send({400, "text/plain", "dialect must be msk or kminion; omit it for Strimzi's names\n"});
    }
    // Requests that arrive while the shards are being asked share the page.
    auto& scrapers = scrapers_[page->name];
    scrapers.push_back(waiting);
    if (scrapers.size() > 1) return;
    sampler_->refresh_lags();
    control_->shards().call_all<ShardFacts>(
        facts_of, [this, alive = alive_.watch(), page](const std::vector<ShardFacts>& shards) {
            if (!alive || control_ == nullptr) return;
            const auto all = std::exchange(scrapers_[page->name], {});
            const ProcessFacts process = options_.process();
            if (page->dialect == Dialect::Msk) sampler_->meters().begin_page(control_->env().clock.now());
            MetricPage series(page->dialect, kSeriesMax, &sampler_->meters());
            const MetricSource source{*control_, shards, *sampler_, process, options_.version};
            series.fill([&] {
                for (const auto& add : page->rooms) add(series, source);
            });
            MetricPage last(Dialect::Strimzi, 1);
            last.add(kDropped, {}, static_cast<double>(series.dropped()));
            std::string text = series.take_text() + last.take_text();
            constexpr const char* kType = "text/plain; version=0.0.4; charset=utf-8";
            for (size_t i = 0; i + 1 < all.size(); ++i) all[i]->send({200, kType, text});
            if (!all.empty()) all.back()->send({200, kType, std::move(text)});
        });
}

AdminPages::AdminPages(Options options) : options_(std::move(options)) {}
AdminPages::~AdminPages() = default;

void AdminPages::attach(broker::Shard& control) {
    control_ = &control;
    sampler_ = std::make_unique<Sampler>(control, options_.process);
}

void AdminPages::detach() {
    scrapers_.clear();
    sampler_.reset();
    control_ = nullptr;
}

void AdminPages::tell(const HttpRequest& request, const std::string& principal, Reply<HttpResponse> reply) const {
    if (sampler_ == nullptr) return reply.send(api_error(503, "the node is starting or stopping", "Retry shortly."));
    reply.send(node_answer(*control_, *sampler_, request, principal));
}

}  // namespace millrace::admin
