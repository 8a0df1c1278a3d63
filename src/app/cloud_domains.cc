// src/app/cloud_domains.cc: the connections to the instance metadata service, and the retries.
#include "app/cloud_domains.h"

#include <fmt/core.h>

#include <chrono>
#include <iostream>
#include <thread>
#include <utility>

#include "app/instance_metadata.h"
#include "app/plain_http_connection.h"
#include "cli/cli.h"
#include "millrace/base/backoff.h"

namespace millrace::app {
namespace {

constexpr int kMetadataAttemptsMax = 4;
/// For all requests of one attempt.
constexpr std::chrono::seconds kMetadataAttemptTime{2};
constexpr Backoff kMetadataPause{milliseconds(250), seconds(1)};
/// While the service answers that it is busy. An update of Azure's service takes up to 70 s.
constexpr std::chrono::seconds kMetadataBusyTime{75};

bool metadata_may_recover(const Status& status) {
    return status.errc() == Errc::Busy || status.errc() == Errc::Disconnected ||
           status.errc() == Errc::TimedOut;
}

Result<std::string> fetch_cloud_rack(const DomainSource& source) {
    const auto busy_until = std::chrono::steady_clock::now() + kMetadataBusyTime;
    for (int attempt = 1;; ++attempt) {
        const auto deadline = std::chrono::steady_clock::now() + kMetadataAttemptTime;
        Result<std::string> rack = cloud_rack(
            source.cloud,
            [&](const PlainHttpRequest& request) {
                PlainHttpConnection connection(deadline);
                const Status connected =
                    connection.connect(source.server.address, source.server.port);
                return connected.ok() ? connection.ask(plain_http_text(source.server, request))
                                      : connected;
            },
            source.within_zone);
        if (rack.status().errc() == Errc::TimedOut) {
            rack = Status(Errc::TimedOut,
                          fmt::format("no response within {} s", kMetadataAttemptTime.count()));
        }
        const bool busy = rack.status().errc() == Errc::Busy;
        const bool goes_on =
            busy ? std::chrono::steady_clock::now() < busy_until : attempt < kMetadataAttemptsMax;
        if (!metadata_may_recover(rack.status()) || !goes_on) return rack;
        if (busy && attempt == kMetadataAttemptsMax) {
            std::cerr << fmt::format(
                "config: the instance metadata service is busy; waiting up to {} s\n",
                kMetadataBusyTime.count());
        }
        std::this_thread::sleep_for(std::chrono::nanoseconds(kMetadataPause.after(attempt).nanos));
    }
}

cli::Failure cloud_failure(const DomainSource& source, const std::string& name,
                           const Status& status) {
    const bool unreachable = metadata_may_recover(status);
    std::string fix = unreachable ? "Check that the service is enabled and reachable from here."
                                  : fmt::format("Check that this machine runs in {}.", name);
    if (source.cloud == Cloud::Aws && status.errc() == Errc::TimedOut) {
        fix += " In a container, the instance needs a metadata hop limit of 2.";
    }
    return {unreachable ? cli::kNoConnection : cli::kFailed,
            fmt::format("cannot read this node's domains from the {} instance metadata service at "
                        "http://{}: {}{}",
                        name, source.server.authority(), status.message(),
                        status.errc() == Errc::Busy
                            ? fmt::format(" (for {} s)", kMetadataBusyTime.count())
                        : unreachable ? fmt::format(" ({} attempts)", kMetadataAttemptsMax)
                                      : ""),
            fmt::format("{} To start without the service, set {}=none and broker.rack.", fix,
                        kDomainSourceKey)};
}

}  // namespace

void take_cloud_domains(config::BrokerConfig& config) {
    const auto source = domain_source_of(config);
    if (!source.ok()) throw cli::Failure{cli::kUsage, source.status().message(), ""};
    if (!*source || !config.broker_role) return;
    const std::string name = config.text(kDomainSourceKey);
    const Result<std::string> rack = fetch_cloud_rack(**source);
    if (!rack.ok()) throw cloud_failure(**source, name, rack.status());
    std::cerr << fmt::format("config: broker.rack={}, from the {} instance metadata\n", *rack,
                             name);
    config.broker_rack = *rack;
    config.raw["broker.rack"] = *rack;  // for DescribeConfigs
}

}  // namespace millrace::app
