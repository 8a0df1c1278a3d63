// src/broker/mirror/source_client.cc: versions, the check of the cluster id, and the choice of a
// broker.
#include "millrace/broker/source_client.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "millrace/base/text.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/security/source_login.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/metadata_request.h"

namespace millrace::broker {
namespace {

constexpr Duration kGreetingTime = seconds(10);
constexpr Duration kWitnessTime = seconds(2);
constexpr control::VersionSpan kSourceMetadataVersions{1, 12};
/// An older request that names a topic may create it.
constexpr int16_t kNoCreationFrom = 4;
constexpr size_t kClusterIdBytesMax = 1'000;

wire::MetadataRequest source_metadata_request(const std::optional<std::vector<std::string>>& topics,
                                              int16_t version) {
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = version < kNoCreationFrom;
    if (!topics || (version < kNoCreationFrom && !topics->empty())) {
        request.topics.reset();
        return request;
    }
    auto& named = request.topics.emplace();
    for (const std::string& topic : *topics)
        named.emplace_back().name = topic;
    return request;
}

/// Empty without a token endpoint. A user name stays, so that such a URL matches no usual pattern.
std::string token_host(const std::string& packed_login) {
    const auto login = security::unpack_source_login(
        packed_login, [](const std::string&) { return Result<std::string>("-"); });
    if (!login.ok() || login->bearer.url.empty()) return {};
    std::string_view host = login->bearer.url;
    host.remove_prefix(host.find("://") + 3);
    host = host.substr(0, host.find_first_of("/?#"));
    const size_t colon = host.rfind(':');
    if (colon != std::string_view::npos && std::ranges::all_of(host.substr(colon + 1), is_digit)) {
        host = host.substr(0, colon);
    }
    return std::string(trimmed(host, "[]"));
}

/// The links report a refused certificate like a broker that is away.
Status greeting_failure(const Status& status) {
    const bool is_tls = status.message().find("TLS") != std::string::npos;
    return is_tls ? Status(Errc::Permission, status.message()) : status;
}

bool is_unreachable(const Status& status) {
    return status.errc() == Errc::Disconnected || status.errc() == Errc::NotFound ||
           status.errc() == Errc::TimedOut;
}

/// A broker that has just started knows neither brokers nor topics.
bool lists_brokers(const wire::MetadataResponse& response) {
    return !response.brokers.empty() && response.brokers.size() <= SourceClient::kBrokersMax;
}

}  // namespace

struct SourceClient::Survey {
    MoveFunction<void(Result<mirroring::SourceView>)> done;  // empty once it is called
    std::vector<mirroring::MetadataAnswer> answers{};
    size_t awaited = 0;
    env::Timer deadline{};
};

struct SourceClient::Search {
    std::optional<std::vector<std::string>> topics;
    std::vector<Address> left;  // the last one is next
    MoveFunction<void(Result<wire::MetadataResponse>)> done;
    Status failure{};
};

SourceClient::SourceClient(Shard& shard, const metadata::MirrorLink& link)
    : env_(shard.env()),
      client_id_("millrace-mirror-" + link.name),
      allowed_hosts_(security::JavaRegex::compile(shard.config().text("mirror.allowed.hosts"))),
      login_(env_.peers.add_login(link.login)) {
    if (!link.source_cluster_id.empty()) {
        cluster_id_ = link.has_cluster_id ? link.source_cluster_id : "";
    }
    if (auto parsed = mirroring::parse_source(link.source); parsed.ok()) {
        bootstrap_ = *std::move(parsed);
    }
    if (!login_.ok()) {
        login_ =
            Status(Errc::InvalidInput, "cannot use the credentials: " + login_.status().message());
    } else if (const std::string host = token_host(link.login);
               !host.empty() && !check_host(host).ok()) {
        env_.peers.forget_login(*login_);
        login_ =
            Status(Errc::InvalidInput, "mirror.allowed.hosts does not allow the token endpoint");
    }
}

SourceClient::~SourceClient() {
    alive_.end();
    if (login_.ok()) env_.peers.forget_login(*login_);
}

env::PeerAddress SourceClient::peer(const Address& to, bool is_fetch) const {
    return {to.host,
            to.port,
            env::PeerPurpose::MirrorSource,
            false,
            is_fetch ? uint8_t{1} : uint8_t{0},
            login_.ok() ? *login_ : 0};
}

Status SourceClient::check_host(const std::string& host) const {
    if (!allowed_hosts_.ok()) {
        return {Errc::InvalidInput,
                "mirror.allowed.hosts is invalid: " + allowed_hosts_.status().message()};
    }
    const Result<bool> allowed = allowed_hosts_->matches(host);
    if (allowed.ok() && *allowed) return {};
    return {Errc::InvalidInput, "mirror.allowed.hosts does not allow " + host};
}

Duration SourceClient::round_trip(const Address& to) const {
    const auto found = connections_.find(peer(to, true));
    return found == connections_.end() ? Duration() : found->second.round_trip;
}

bool SourceClient::serves(wire::ApiKey api, int16_t version) const {
    const auto found = connections_.find(peer(any_broker(), false));
    if (found == connections_.end()) return false;
    const std::optional<control::ServedVersions>& versions = found->second.versions;
    return versions && versions->choose(api, {version, INT16_MAX}).ok();
}

void SourceClient::cancel_fetch(const Address& to) { env_.peers.disconnect(peer(to, true)); }

void SourceClient::send(const Address& to, Pending pending) {
    const env::PeerAddress address = peer(to, pending.options.is_fetch);
    if (!connections_.contains(address)) {
        Status status = login_.ok() ? check_host(to.host) : login_.status();
        if (status.ok() && connections_.size() >= 2 * kBrokersMax) {
            status = {Errc::LimitExceeded, "the source has named too many addresses"};
        }
        if (!status.ok()) return fail_later(std::move(pending), std::move(status));
    }
    Connection& connection = connections_[address];
    if (connection.versions) return transmit(address, *connection.versions, std::move(pending));
    connection.waiting.push_back(std::move(pending));
    if (connection.waiting.size() == 1) greet(address);
}

/// Every broker understands version 0.
void SourceClient::greet(const env::PeerAddress& to) {
    env_.peers.send(
        to, quorum::encode_call({0, next_correlation_++, client_id_}, wire::ApiVersionsRequest()),
        kGreetingTime, [this, alive = alive_.watch(), to](const Result<Buffer>& frame) {
            if (!alive) return;
            Result<control::ServedVersions> versions = control::ServedVersions::parse(frame, 0);
            if (!versions.ok()) return end_greeting(to, greeting_failure(versions.status()));
            ask_cluster_id(to, *std::move(versions));
        });
}

void SourceClient::ask_cluster_id(const env::PeerAddress& to, control::ServedVersions versions) {
    const control::ServedVersions copy = versions;
    auto encode = [](wire::Writer& writer, int16_t version) {
        source_metadata_request(std::vector<std::string>(), version).encode(writer, version);
    };
    auto done = [this, to, served = std::move(versions), sent = env_.clock.now()](
                    const Result<Buffer>& frame, int16_t version) mutable {
        connections_[to].round_trip = env_.clock.now() - sent;
        const Status status =
            check_cluster_id(to, decode_response<wire::MetadataResponse>(frame, version));
        end_greeting(to, status.ok() ? Result<control::ServedVersions>(std::move(served)) : status);
    };
    transmit(to, copy,
             {wire::ApiKey::Metadata,
              {kSourceMetadataVersions, kGreetingTime},
              encode,
              std::move(done),
              true});
}

Status SourceClient::check_cluster_id(const env::PeerAddress& to,
                                      const Result<wire::MetadataResponse>& response) {
    if (response.status().errc() == Errc::Disconnected) {
        return {Errc::Permission,
                fmt::format(
                    "{}:{} closed the connection after ApiVersions; it may require a SASL login",
                    to.host, to.port)};
    }
    MILLRACE_TRY(response.status());
    const std::string id = response->cluster_id.value_or("").substr(0, kClusterIdBytesMax);
    if (!cluster_id_) cluster_id_ = id;
    if (id == *cluster_id_) return {};
    return {Errc::AlreadyExists, fmt::format("{}:{} belongs to the cluster '{}', not to '{}'",
                                             to.host, to.port, id, *cluster_id_)};
}

void SourceClient::end_greeting(const env::PeerAddress& to,
                                Result<control::ServedVersions> versions) {
    std::vector<Pending> waiting = std::exchange(connections_[to].waiting, {});
    if (versions.ok()) {
        connections_[to].versions = *versions;
    } else {
        connections_.erase(to);
    }
    for (Pending& pending : waiting) {
        versions.ok() ? transmit(to, *versions, std::move(pending))
                      : fail_later(std::move(pending), versions.status());
    }
}

void SourceClient::transmit(const env::PeerAddress& to, const control::ServedVersions& versions,
                            Pending pending) {
    const char* const api = wire::api_info(pending.api).name;
    const Result<int16_t> chosen = versions.choose(pending.api, pending.options.versions);
    if (!chosen.ok()) {
        return fail_later(std::move(pending),
                          {Errc::Unsupported, fmt::format("the source does not support {}", api)});
    }
    wire::Writer writer;
    wire::encode_request_head(writer, {pending.api, *chosen, next_correlation_++, client_id_});
    pending.encode(writer, *chosen);
    if (!writer.ok()) {
        return fail_later(std::move(pending),
                          {Errc::Unsupported, fmt::format("cannot encode {} for the source", api)});
    }
    const Duration timeout = pending.options.timeout;
    auto done = [this, alive = alive_.watch(), to, version = *chosen,
                 sent = std::move(pending)](const Result<Buffer>& frame) mutable {
        if (!alive) return;
        if (frame.ok()) return sent.done(frame, version);
        if (const auto known = connections_.find(to); known != connections_.end()) {
            known->second.versions.reset();
        }
        // The source closes idle connections.
        if (frame.status().message() == env::kNotConnected && !sent.options.is_fetch &&
            !std::exchange(sent.was_repeated, true)) {
            return send({to.host, to.port}, std::move(sent));
        }
        sent.done(frame, version);
    };
    env_.peers.send(to, writer.finish(), timeout, std::move(done));
}

void SourceClient::fail_later(Pending pending, Status why) {
    env_.timers.post([alive = alive_.watch(), done = std::move(pending.done),
                      failure = Result<Buffer>(std::move(why))]() mutable {
        if (alive) done(failure, 0);
    });
}

void SourceClient::metadata(std::optional<std::vector<std::string>> topics,
                            MoveFunction<void(Result<wire::MetadataResponse>)> done) {
    constexpr size_t kTriedBrokersMax = 16;
    std::vector<Address> order;
    const auto add = [&order](const Address& address) {
        if (std::ranges::count(order, address) == 0) order.push_back(address);
    };
    if (preferred_) add(*preferred_);
    std::ranges::for_each(bootstrap_, add);
    for (const auto& [id, address] : brokers_) {
        if (order.size() < bootstrap_.size() + kTriedBrokersMax) add(address);
    }
    if (order.empty()) order.emplace_back();  // it fails like any other
    std::ranges::reverse(order);
    search_on(
        std::make_shared<Search>(Search{std::move(topics), std::move(order), std::move(done)}));
}

void SourceClient::search_on(const std::shared_ptr<Search>& search) {
    const Address to = search->left.back();
    search->left.pop_back();
    const auto make = [search](int16_t version) {
        return source_metadata_request(search->topics, version);
    };
    auto done = [this, search, to](Result<wire::MetadataResponse> response) {
        if (response.ok() && !lists_brokers(*response)) {
            response = Status(Errc::Disconnected, to.to_string() + " has no metadata yet");
        }
        if (response.ok()) {
            preferred_ = to;
            brokers_.clear();
            for (const auto& broker : response->brokers)
                brokers_[broker.node_id] = {broker.host, static_cast<uint16_t>(broker.port)};
            return search->done(std::move(response));
        }
        if (search->failure.ok() || is_unreachable(search->failure)) {
            search->failure = response.status();
        }
        if (search->left.empty()) return search->done(search->failure);
        preferred_ = search->left.back();
        search_on(search);
    };
    call<wire::MetadataResponse>(to, {kSourceMetadataVersions}, make, std::move(done));
}

/// One bootstrap address is among them, because a broker that is cut off may list no current one.
std::vector<SourceClient::Address> SourceClient::next_witnesses(size_t count) {
    std::vector<Address> listed;
    for (const auto& [id, address] : brokers_) {
        if (address != any_broker()) listed.push_back(address);
    }
    std::vector<Address> unlisted = bootstrap_;
    std::erase_if(unlisted, [&](const Address& one) {
        return one == any_broker() || std::ranges::count(listed, one) > 0;
    });
    std::vector<Address> chosen;
    for (size_t i = 0; i < std::min(count, listed.size()); ++i)
        chosen.push_back(listed[(surveys_ * count + i) % listed.size()]);
    if (!unlisted.empty()) chosen.push_back(unlisted[surveys_ % unlisted.size()]);
    ++surveys_;
    return chosen;
}

void SourceClient::survey(const std::optional<std::vector<std::string>>& topics, size_t others,
                          MoveFunction<void(Result<mirroring::SourceView>)> done) {
    const auto all = std::make_shared<Survey>(Survey{std::move(done)});
    metadata(topics, [this, all, topics, others](Result<wire::MetadataResponse> first) {
        if (!first.ok()) return all->done(first.status());
        all->answers.push_back({any_broker(), *std::move(first)});
        const std::vector<Address> witnesses = next_witnesses(others);
        all->awaited = witnesses.size();
        if (witnesses.empty()) return end_survey(*all);
        all->deadline.arm(env_.timers, env_.clock.now() + kWitnessTime,
                          [this, alive = alive_.watch(), &late = *all] {
                              if (alive) end_survey(late);
                          });
        for (const Address& to : witnesses) {
            call<wire::MetadataResponse>(
                to, {kSourceMetadataVersions},
                [topics](int16_t version) { return source_metadata_request(topics, version); },
                [this, all, to](Result<wire::MetadataResponse> response) {
                    if (!all->done) return;
                    if (response.ok() && lists_brokers(*response))
                        all->answers.push_back({to, *std::move(response)});
                    if (--all->awaited == 0) end_survey(*all);
                });
        }
    });
}

void SourceClient::end_survey(Survey& survey) {
    survey.deadline.cancel();
    mirroring::SourceView view = mirroring::merge_answers(std::exchange(survey.answers, {}));
    preferred_ = view.witnesses.front();
    brokers_ = view.brokers;
    std::exchange(survey.done, nullptr)(std::move(view));
}

}  // namespace millrace::broker
