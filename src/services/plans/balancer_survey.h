// src/services/plans/balancer_survey.h: makes this broker's load report, and gathers those of the
// others.
//
// Owner: services/balancer_service. No `done` is called after stop().
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time_histogram.h"
#include "millrace/metadata/image.h"
#include "millrace/services/service.h"
#include "services/plans/balancer_report.h"

namespace millrace::services {

class LoadSurvey {
  public:
    explicit LoadSurvey(const ServiceContext& context) : context_(context) {}

    void stop() { alive_.end(); }

    /// `done` may be called inside this call.
    void report(const LoadQuery& query, MoveFunction<void(LoadReport)> done);
    /// Asks every active broker. A broker that fails or exceeds the timeout is left out. `done` may
    /// be called inside this call.
    void gather(const LoadQuery& query, Duration timeout, MoveFunction<void(LoadReports)> done);

    /// Whether this registration of the broker has a balancer; nothing until it has answered.
    std::optional<bool> has_balancer(const metadata::BrokerImage& broker) const;
    /// One attempt to find that out.
    void probe(const metadata::BrokerImage& broker, MoveFunction<void()> done);

  private:
    using Reported = MoveFunction<void(std::optional<LoadReport>)>;
    struct Known {
        BrokerEpoch epoch;
        bool has_balancer = false;
    };

    void ask(const metadata::BrokerImage& broker, const std::shared_ptr<const LoadQuery>& query,
             Duration timeout, Reported done);
    void ask_log_dirs(NodeId broker, const LoadQuery& query, Duration timeout, Reported done);
    void note(NodeId broker, BrokerEpoch epoch, const Result<ServiceResponse>& response);

    ServiceContext context_;
    std::map<NodeId, Known> known_;             // of registered brokers
    std::vector<TimeHistogram> produce_times_;  // of each shard, at the previous report
    Lifetime alive_;
};

}  // namespace millrace::services
