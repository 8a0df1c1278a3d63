// src/plans/plan_grant.cc: the digest of moves, and the JSON of the grant and of the plans.* calls.
#include "millrace/plans/plan_grant.h"

#include <fmt/format.h>

#include <iterator>
#include <limits>
#include <nlohmann/json.hpp>

#include "millrace/base/assert.h"
#include "millrace/base/encoding.h"
#include "millrace/base/json_limits.h"
#include "millrace/base/sha2.h"

namespace millrace::plans {
namespace {

constexpr std::string_view kNodeDriverPrefix = "broker ";
constexpr int kGrantVersion = 1;
constexpr size_t kGrantTextBytesMax = 4'096;
constexpr JsonLimits kGrantJsonLimits{kJsonBytesMax, 4, 64};
constexpr auto kReplaceInvalid = nlohmann::json::error_handler_t::replace;

/// A '$' is escaped, because a config value with "${" would be taken for a provider's variable.
std::string versioned_body(nlohmann::json json) {
    json["version"] = kGrantVersion;
    std::string text;
    for (const char c : json.dump(-1, ' ', false, kReplaceInvalid)) {
        if (c == '$') {
            text += "\\u0024";
        } else {
            text += c;
        }
    }
    return text;
}

/// Reads the fields of an object. One that is missing or has another type makes it invalid.
class BodyFields {
  public:
    explicit BodyFields(std::string_view text) {
        if (exceeded_json_limit(text, kGrantJsonLimits).empty())
            json_ = nlohmann::json::parse(text, nullptr, false);
        require(count("version") == kGrantVersion);
    }

    std::string text(const char* name) {
        const nlohmann::json& value = field(name);
        if (!require(value.is_string())) return "";
        std::string found = value.get<std::string>();
        require(found.size() <= kGrantTextBytesMax);
        return found;
    }
    int64_t number(const char* name, int64_t least, int64_t most) {
        const nlohmann::json& value = field(name);
        if (!require(value.is_number_integer())) return 0;
        const auto found = value.get<int64_t>();
        return require(found >= least && found <= most) ? found : 0;
    }
    int64_t count(const char* name) { return number(name, 0, std::numeric_limits<int64_t>::max()); }
    bool flag(const char* name) {
        const nlohmann::json& value = field(name);
        return require(value.is_boolean()) && value.get<bool>();
    }
    /// The text of an object that may be missing.
    std::string object(const char* name) const {
        const nlohmann::json& value = field(name);
        return value.is_object() ? value.dump(-1, ' ', false, kReplaceInvalid) : "";
    }
    PlanOrigin origin() {
        const std::string name = text("origin");
        if (name == origin_name(PlanOrigin::Balancer)) return PlanOrigin::Balancer;
        require(name == origin_name(PlanOrigin::User));
        return PlanOrigin::User;
    }
    std::vector<std::string> lines(const char* name) {
        std::vector<std::string> found;
        const nlohmann::json& value = field(name);
        if (!require(value.is_array() && value.size() <= RunReport::kLinesMax)) return found;
        for (const nlohmann::json& line : value) {
            if (require(line.is_string())) found.push_back(line.get<std::string>());
        }
        return found;
    }

    template <class Body>
    std::optional<Body> if_valid(Body body) const {
        if (!valid_) return std::nullopt;
        return body;
    }

  private:
    bool require(bool condition) {
        valid_ = valid_ && condition;
        return condition;
    }
    const nlohmann::json& field(const char* name) const {
        const auto found = json_.find(name);
        return found == json_.end() ? missing_ : *found;
    }

    nlohmann::json json_;
    nlohmann::json missing_;
    bool valid_ = true;
};

nlohmann::json grant_fields(const PlanGrant& grant) {
    return {{"version", kGrantVersion},
            {"plan", grant.plan},
            {"digest", grant.digest},
            {"principal", grant.principal},
            {"origin", origin_name(grant.origin)},
            {"revision", grant.revision},
            {"may_throttle", grant.may_throttle},
            {"rate_fixed", grant.rate_fixed}};
}

}  // namespace

bool is_repair(const StoredPlan& plan) {
    return plan.origin == PlanOrigin::Balancer && plan.reason.starts_with("repair:");
}

std::string node_driver(int32_t broker) { return fmt::format("{}{}", kNodeDriverPrefix, broker); }

bool is_node_driver(std::string_view driver) {
    return driver.starts_with(kNodeDriverPrefix) && driver.find('@') == std::string_view::npos;
}

std::string moves_digest(const std::vector<PlannedMove>& moves) {
    std::string text;
    const auto out = std::back_inserter(text);
    for (const PlannedMove& move : moves) {
        // Each text has its length in front, so different moves never give the same bytes.
        fmt::format_to(out, "{}:{} {} [{}] [{}] {} {}", move.partition.topic.size(),
                       move.partition.topic, move.partition.partition, fmt::join(move.from, ","),
                       fmt::join(move.to, ","), move.bytes, move.wave);
        for (const std::string& dir : move.log_dirs)
            fmt::format_to(out, " {}:{}", dir.size(), dir);
        text += ';';
        for (const std::string& dir : move.from_dirs)
            fmt::format_to(out, " {}:{}", dir.size(), dir);
        text += '\n';
    }
    const std::vector<uint8_t> digest = sha2(ShaKind::Sha256, ByteView(text));
    return hex_text({digest.data(), digest.size()});
}

std::string grant_json(const PlanGrant& grant) { return versioned_body(grant_fields(grant)); }

std::optional<PlanGrant> read_grant(std::string_view text) {
    BodyFields fields(text);
    return fields.if_valid(PlanGrant{
        fields.text("plan"), fields.text("digest"), fields.text("principal"), fields.origin(),
        fields.count("revision"), fields.flag("may_throttle"), fields.flag("rate_fixed")});
}

std::string grants_json(const PlanGrants& grants) {
    MILLRACE_ASSERT(!grants.empty(), "without a grant the config is deleted");
    nlohmann::json json = grant_fields(grants.begin()->second);
    if (grants.size() > 1) json["beside"] = grant_fields(grants.at(PlanOrigin::Balancer));
    return versioned_body(std::move(json));
}

PlanGrants read_grants(std::string_view text) {
    PlanGrants grants;
    const std::optional<PlanGrant> first = read_grant(text);
    if (!first) return grants;
    grants.emplace(first->origin, *first);
    if (const auto second = read_grant(BodyFields(text).object("beside")))
        grants.emplace(second->origin, *second);
    return grants;
}

std::string prepare_json(bool keep_repair) {
    return versioned_body({{"keep_repair", keep_repair}});
}

bool keeps_repair(std::string_view request) {
    BodyFields fields(request);
    return fields.if_valid(fields.flag("keep_repair")).value_or(false);
}

std::string empty_body() { return versioned_body(nlohmann::json::object()); }

std::string prepared_json(const Prepared& prepared) {
    return versioned_body({{"stopping", prepared.stopping}});
}

std::optional<Prepared> read_prepared(std::string_view text) {
    BodyFields fields(text);
    return fields.if_valid(Prepared{fields.text("stopping")});
}

Submission submission_of(const StoredPlan& plan) {
    return {plan.id, moves_digest(plan.moves), plan.driver, plan.revision, plan.origin};
}

std::string submission_json(const Submission& submission) {
    return versioned_body({{"plan", submission.plan},
                           {"digest", submission.digest},
                           {"driver", submission.driver},
                           {"revision", submission.revision},
                           {"origin", origin_name(submission.origin)}});
}

std::optional<Submission> read_submission(std::string_view text) {
    BodyFields fields(text);
    return fields.if_valid(Submission{fields.text("plan"), fields.text("digest"),
                                      fields.text("driver"), fields.count("revision"),
                                      fields.origin()});
}

bool should_submit_again(ErrorCode error) {
    return error == ErrorCode::NotLeaderOrFollower || error == ErrorCode::RequestTimedOut ||
           error == ErrorCode::BrokerNotAvailable;
}

std::string report_query_json(const ReportQuery& query) {
    return versioned_body({{"plan", query.plan}});
}

std::optional<ReportQuery> read_report_query(std::string_view text) {
    BodyFields fields(text);
    return fields.if_valid(ReportQuery{fields.text("plan")});
}

std::string report_json(const RunReport& report) {
    return versioned_body({{"run", report.run},
                           {"lines", report.lines},
                           {"ended", report.ended},
                           {"failed", report.failed},
                           {"error_code", report.error_code},
                           {"may_throttle", report.may_throttle}});
}

std::optional<RunReport> read_report(std::string_view text) {
    using Code = std::numeric_limits<int16_t>;
    BodyFields fields(text);
    return fields.if_valid(RunReport{
        fields.text("run"), fields.lines("lines"), fields.flag("ended"), fields.flag("failed"),
        static_cast<int16_t>(fields.number("error_code", Code::min(), Code::max())),
        fields.flag("may_throttle")});
}

}  // namespace millrace::plans
