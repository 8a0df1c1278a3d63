// include/millrace/plans/plan_grant.h: what allows a node to run a plan, and the calls that ask it.
//
// Pure. A command starts or resumes a plan in the cluster with these service calls, each to the
// leader of the plan topic:
//   1. kPrepareCall, until the balancer's plan has stopped. This step is optional.
//   2. It stores the plan as Running, with itself as the driver.
//   3. kSubmitCall, again while should_submit_again().
//   4. It follows the stored plan. kReportCall has the executor's messages.
#pragma once

#include <string_view>

#include "millrace/base/error_code.h"
#include "millrace/plans/requests.h"

namespace millrace::plans {

/// StoredPlan::by of a plan that the balancer started and no user has paused or cancelled.
inline constexpr const char* kBalancerName = "balancer";
/// StoredPlan::driver of a plan that this broker runs: "broker 3".
std::string node_driver(int32_t broker);
bool is_node_driver(std::string_view driver);

/// A plan of the balancer that replaces failed replicas. It may run beside a user's plan.
bool is_repair(const StoredPlan& plan);

/// SHA-256 of all fields of the moves, in their order, as 64 hexadecimal digits.
std::string moves_digest(const std::vector<PlannedMove>& moves);

/// What allows a node to run one plan.
struct PlanGrant {
    std::string plan;
    std::string digest;
    std::string principal;  // empty for the balancer
    PlanOrigin origin = PlanOrigin::User;
    int64_t revision = 0;       // of the state in which the submitter handed the plan over
    bool may_throttle = false;  // the submitter may alter the cluster's and the topics' configs
    bool rate_fixed = false;    // a user has chosen the throttle of this plan of the balancer
    bool operator==(const PlanGrant&) const = default;
};
std::string grant_json(const PlanGrant& grant);
/// Like all readers below: nothing for malformed text and for a later version.
std::optional<PlanGrant> read_grant(std::string_view text);

/// The value of the cluster-wide config plan.authorization: at most one grant of each origin.
/// With both, the balancer's is in a field of the user's, which earlier releases ignore.
using PlanGrants = std::map<PlanOrigin, PlanGrant>;
/// REQUIRES: there is a grant.
std::string grants_json(const PlanGrants& grants);
PlanGrants read_grants(std::string_view text);

/// The requests that a node may send for a granted plan. The state and the throttle notes are not
/// covered by the digest, so the node checks every request of the executor.
class GrantedCalls {
  public:
    GrantedCalls(const std::vector<PlannedMove>& moves, bool may_throttle);
    bool allows(const Call& call) const;

  private:
    const PlannedMove* find(const std::string& topic, int32_t partition) const;
    bool allows(const wire::AlterPartitionReassignmentsRequest& request) const;
    bool allows(const wire::ElectLeadersRequest& request) const;
    bool allows(const wire::IncrementalAlterConfigsRequest& request) const;
    bool allows(int32_t broker, const wire::AlterReplicaLogDirsRequest& request) const;

    std::map<TopicPartition, PlannedMove> moves_;
    std::set<std::string> topics_;
    std::set<std::string> brokers_;
    bool may_throttle_;
};

/// Stops the balancer's plan, and keeps the balancer from starting one for a short time. Needs
/// Alter on the cluster. The request is prepare_json().
inline constexpr const char* kPrepareCall = "plans.prepare";
/// With `keep_repair`, a repair goes on and may start. Earlier releases stop it nevertheless.
std::string prepare_json(bool keep_repair);
bool keeps_repair(std::string_view request);
struct Prepared {
    std::string stopping;  // the balancer's plan, until it has stopped
    bool operator==(const Prepared&) const = default;
};
std::string empty_body();
std::string prepared_json(const Prepared& prepared);
std::optional<Prepared> read_prepared(std::string_view text);

/// Succeeds, with empty_body(), when the plan has its grant and names the node as its driver. It
/// may be repeated. Errors, besides those of should_submit_again():
///   CLUSTER_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED: the caller lacks an ACL
///   UNSUPPORTED_VERSION: the cluster cannot run plans now; the caller drives the plan itself
///   REASSIGNMENT_IN_PROGRESS: the cluster runs another user's plan
///   INVALID_REQUEST: the stored plan has other moves or another driver, or is not running
inline constexpr const char* kSubmitCall = "plans.submit";
struct Submission {
    std::string plan;
    std::string digest;
    std::string driver;    // the caller, as the stored plan names it
    int64_t revision = 0;  // of the state that the caller stored
    PlanOrigin origin = PlanOrigin::User;
    bool operator==(const Submission&) const = default;
};
/// For a plan as the caller has stored it.
Submission submission_of(const StoredPlan& plan);
std::string submission_json(const Submission& submission);
std::optional<Submission> read_submission(std::string_view text);
/// The broker does not lead the plan topic, or has not finished yet.
bool should_submit_again(ErrorCode error);

/// Needs Read on the plan topic. A broker remembers only its last run of each origin.
inline constexpr const char* kReportCall = "plans.report";
struct ReportQuery {
    std::string plan;
    bool operator==(const ReportQuery&) const = default;
};
struct RunReport {
    static constexpr size_t kLinesMax = 500;
    std::string run;                 // differs for each run; empty if the broker knows none
    std::vector<std::string> lines;  // the first kLinesMax of the executor
    bool ended = false;
    bool failed = false;       // the executor ended with Ending::Failed
    int16_t error_code = 0;    // of the first request that the cluster refused
    bool may_throttle = true;  // of the grant
    bool operator==(const RunReport&) const = default;
};
std::string report_query_json(const ReportQuery& query);
std::optional<ReportQuery> read_report_query(std::string_view text);
std::string report_json(const RunReport& report);
std::optional<RunReport> read_report(std::string_view text);

/// Any broker responds with the caller's principal as plain text. The request is empty_body().
inline constexpr const char* kPrincipalCall = "plans.principal";

}  // namespace millrace::plans
