// src/plans/plan_records.cc: writes and reads the records of the plan topic.
//
// Anybody with write access to the topic can store any bytes, so every field is checked and
// limited.
#include "plans/plan_records.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <nlohmann/json.hpp>

#include "millrace/base/json_limits.h"

namespace millrace::plans {
namespace {

using RecordJson = nlohmann::ordered_json;

constexpr size_t kMovesPerRecord = 2'000;  // some 300 kB, below every broker's message.max.bytes
constexpr std::string_view kMovesPart = "/moves/";
constexpr std::string_view kOriginPart = "/origin";
/// Earlier releases take every JSON record for a part of a plan. This line makes them ignore it.
constexpr std::string_view kOriginHead = "millrace origin 1\n";

constexpr JsonLimits kPlanRecordLimits{size_t{16} << 20, kJsonDepthMax, kJsonObjectKeysMax};
constexpr size_t kListEntriesMax = 1'000;  // of replicas and directories in one move
constexpr size_t kAbsentMax = 10'000;
constexpr size_t kWritersKept = 8;
constexpr int64_t kWaveMax = 100'000'000;
constexpr int64_t kMoveBytesMax = int64_t{1} << 48;
constexpr int64_t kCountMax = int64_t{1} << 53;  // of times, revisions and partitions

std::string json_text(const RecordJson& json) {
    return json.dump(-1, ' ', false, RecordJson::error_handler_t::replace);
}

/// A discarded value if the text is not JSON.
RecordJson parse_record(std::string_view text) {
    if (!exceeded_json_limit(text, kPlanRecordLimits).empty()) text = "";
    return RecordJson::parse(text, nullptr, false);
}

bool read_value(const RecordJson& json, std::string& into) {
    if (json.is_string()) into = json.get_ref<const std::string&>();
    return json.is_string();
}

bool read_value(const RecordJson& json, bool& into) {
    if (json.is_boolean()) into = json.get<bool>();
    return json.is_boolean();
}

bool read_value(const RecordJson& json, int64_t& into) {
    if (json.is_number_integer()) into = json.get<int64_t>();
    return json.is_number_integer();
}

bool read_value(const RecordJson& json, int32_t& into) {
    int64_t wide = 0;
    if (!read_value(json, wide)) return false;
    into = static_cast<int32_t>(wide);
    return into == wide;
}

bool read_value(const RecordJson& json, Uuid& into) {
    std::string text;
    const std::optional<Uuid> id = read_value(json, text) ? Uuid::parse(text) : std::nullopt;
    if (id) into = *id;
    return id.has_value();
}

template <class T>
bool read_value(const RecordJson& json, std::vector<T>& into, size_t limit = kListEntriesMax) {
    if (!json.is_array() || json.size() > limit) return false;
    for (const RecordJson& entry : json) {
        if (!read_value(entry, into.emplace_back())) return false;
    }
    return true;
}

const RecordJson* field_of(const RecordJson& json, const char* key) {
    const auto found = json.find(key);
    return found == json.end() ? nullptr : &*found;
}

template <class T>
bool read_field(const RecordJson& json, const char* key, T& into) {
    const RecordJson* field = field_of(json, key);
    return field != nullptr && read_value(*field, into);
}

template <class T>
bool read_optional(const RecordJson& json, const char* key, T& into) {
    return field_of(json, key) == nullptr || read_field(json, key, into);
}

/// Values outside [0, max] become the nearer limit.
template <class T>
bool read_limited(const RecordJson& json, const char* key, T& into, int64_t max) {
    int64_t value = 0;
    if (!read_field(json, key, value)) return false;
    into = static_cast<T>(std::clamp<int64_t>(value, 0, max));
    return true;
}

RecordJson json_of(const PlannedMove& move) {
    RecordJson json = {{"topic", move.partition.topic},
                       {"partition", move.partition.partition},
                       {"from", move.from},
                       {"to", move.to},
                       {"bytes", move.bytes},
                       {"wave", move.wave}};
    if (!move.log_dirs.empty()) json["log_dirs"] = move.log_dirs;
    if (!move.from_dirs.empty()) json["from_dirs"] = move.from_dirs;
    if (!move.topic_id.is_zero()) json["topic_id"] = move.topic_id.to_string();
    if (move.replaces) json["replaces"] = true;
    return json;
}

bool read_move(const RecordJson& json, PlannedMove& move) {
    return read_field(json, "topic", move.partition.topic) &&
           read_field(json, "partition", move.partition.partition) &&
           read_field(json, "from", move.from) && read_field(json, "to", move.to) &&
           !move.to.empty() && read_limited(json, "bytes", move.bytes, kMoveBytesMax) &&
           read_limited(json, "wave", move.wave, kWaveMax) &&
           read_optional(json, "log_dirs", move.log_dirs) &&
           read_optional(json, "from_dirs", move.from_dirs) &&
           read_optional(json, "topic_id", move.topic_id) &&
           read_optional(json, "replaces", move.replaces);
}

RecordJson json_of(const Reasons& reasons) {
    RecordJson rows = RecordJson::array();
    for (const auto& [partition, reason] : reasons.named) {
        rows.push_back(
            {{"topic", partition.topic}, {"partition", partition.partition}, {"reason", reason}});
    }
    return {{"count", reasons.count}, {"partitions", std::move(rows)}};
}

bool read_reasons(const RecordJson& state, const char* key, Reasons& reasons) {
    const RecordJson* json = field_of(state, key);
    if (json == nullptr) return true;
    const RecordJson* rows = field_of(*json, "partitions");
    if (rows == nullptr || !rows->is_array()) return false;
    for (const RecordJson& row : *rows) {
        TopicPartition partition;
        std::string reason;
        if (!read_field(row, "topic", partition.topic) ||
            !read_field(row, "partition", partition.partition) ||
            !read_field(row, "reason", reason))
            return false;
        reasons.add(partition, reason);
    }
    if (!read_limited(*json, "count", reasons.count, kCountMax)) return false;
    reasons.count = std::max<int64_t>(reasons.count, std::ssize(reasons.named));
    return true;
}

bool read_cordon(const RecordJson& state, Cordon& cordon) {
    const RecordJson* json = field_of(state, "cordon");
    if (json == nullptr) return true;
    const RecordJson* before = field_of(*json, "before");
    if (before == nullptr || !read_field(*json, "broker", cordon.broker)) return false;
    return before->is_null() || read_value(*before, cordon.before.emplace());
}

bool read_absent(const RecordJson& state, std::set<int32_t>& absent) {
    const RecordJson* json = field_of(state, "absent");
    std::vector<int32_t> brokers;
    if (json != nullptr && !read_value(*json, brokers, kAbsentMax)) return false;
    absent.insert(brokers.begin(), brokers.end());
    return true;
}

bool read_state(const RecordJson& json, StoredPlan& plan) {
    std::string phase;
    if (!read_field(json, "state", phase)) return false;
    // Like earlier releases, keep the phase if a later release has stored an unknown one.
    plan.phase = phase_named(phase).value_or(plan.phase);
    const int64_t rate_max = std::numeric_limits<int64_t>::max();
    return read_field(json, "by", plan.by) && read_field(json, "driver", plan.driver) &&
           read_limited(json, "created_ms", plan.created_ms, kCountMax) &&
           read_limited(json, "beat_ms", plan.beat_ms, kCountMax) &&
           read_limited(json, "wave_started_ms", plan.wave_started_ms, kCountMax) &&
           read_limited(json, "throttle", plan.throttle, rate_max) &&
           read_limited(json, "throttle_set", plan.throttle_set, rate_max) &&
           read_limited(json, "revision", plan.revision, kCountMax) &&
           read_field(json, "writer", plan.writer) &&
           read_limited(json, "wave", plan.wave, kWaveMax + 1) &&
           read_field(json, "undo_of", plan.undo_of) && read_field(json, "note", plan.note) &&
           read_cordon(json, plan.cordon) && read_reasons(json, "skipped", plan.skipped) &&
           read_reasons(json, "stalled", plan.stalled) && read_absent(json, plan.absent) &&
           read_optional(json, "paused_by", plan.paused_by) &&
           read_optional(json, "incomplete", plan.incomplete) &&
           read_optional(json, "forced", plan.forced);
}

StoredPlan& entry_of(std::map<std::string, StoredPlan>& plans, const std::string& id) {
    StoredPlan& plan = plans[id];
    plan.id = id;
    return plan;
}

/// Whether the record with this state counts behind that of `plan`.
bool follows(const StoredPlan& next, const StoredPlan& plan) {
    if (is_over(plan.phase) && !is_over(next.phase)) return false;
    // The oldest that compaction left is where the count starts.
    return plan.writer.empty() || next.revision == plan.revision + 1;
}

bool take_state(const std::string& id, std::string_view value,
                std::map<std::string, StoredPlan>& plans) {
    StoredPlan next;
    if (const auto known = plans.find(id); known != plans.end()) next.phase = known->second.phase;
    if (!read_state(parse_record(value), next)) return false;
    StoredPlan& plan = entry_of(plans, id);
    if (!follows(next, plan)) {
        // A producer that retries may store a record twice.
        if (next.writer != plan.writer) plan.reading.rejected = next.writer;
        return true;
    }
    copy_state(next, plan);
    plan.reading.rejected.reset();
    std::vector<std::string>& counted = plan.reading.counted;
    if (counted.size() == kWritersKept) counted.erase(counted.begin());
    counted.push_back(plan.writer);
    return true;
}

/// The records of moves are written once, in order, in front of the first state.
bool take_moves(const std::string& id, std::string_view digits, std::string_view value,
                std::map<std::string, StoredPlan>& plans) {
    size_t number = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (std::to_string(number) != digits) return false;
    const RecordJson rows = parse_record(value);
    std::vector<PlannedMove> moves;
    bool readable = rows.is_array();
    for (size_t i = 0; readable && i < rows.size(); ++i)
        readable = read_move(rows[i], moves.emplace_back());
    StoredPlan& plan = entry_of(plans, id);
    StoredPlan::Reading& reading = plan.reading;
    if (number == 0 && readable) {
        plan.moves.clear();
        reading.move_records = reading.move_bytes = 0;
        reading.moves_missing = false;
    }
    if (number < reading.move_records) return readable;  // stored twice
    if (!readable || number > reading.move_records) {
        reading.moves_missing = true;
        return false;
    }
    ++reading.move_records;
    reading.move_bytes += value.size();
    plan.moves.insert(plan.moves.end(), std::make_move_iterator(moves.begin()),
                      std::make_move_iterator(moves.end()));
    return true;
}

bool take_origin(const std::string& id, std::string_view value,
                 std::map<std::string, StoredPlan>& plans) {
    if (!value.starts_with(kOriginHead)) return false;
    const RecordJson json = parse_record(value.substr(kOriginHead.size()));
    std::string origin, reason, principal;
    if (!read_field(json, "origin", origin) || !read_field(json, "reason", reason) ||
        !read_field(json, "principal", principal))
        return false;
    StoredPlan& plan = entry_of(plans, id);
    const bool balancer = origin == origin_name(PlanOrigin::Balancer);
    plan.origin = balancer ? PlanOrigin::Balancer : PlanOrigin::User;
    plan.reason = std::move(reason);
    plan.principal = std::move(principal);
    plan.reading.has_origin = true;
    return true;
}

bool take_throttles(const std::string& key, const std::optional<std::string>& value,
                    StoredPlan& plan) {
    auto notes = value ? placement::read_throttles(*value) : std::nullopt;
    const bool readable = !value || notes;
    plan.throttle_records.erase(key);
    if (notes) plan.throttle_records[key] = std::move(*notes);
    plan.throttles.clear();
    for (const auto& [name, kept] : plan.throttle_records)
        plan.throttles.insert(plan.throttles.end(), kept.begin(), kept.end());
    return readable;
}

}  // namespace

std::string moves_key(const std::string& id, size_t number) {
    return fmt::format("{}{}{}", id, kMovesPart, number);
}

std::string origin_key(const std::string& id) { return id + std::string(kOriginPart); }

void copy_state(const StoredPlan& from, StoredPlan& to) {
    to.phase = from.phase;
    to.by = from.by;
    to.driver = from.driver;
    to.created_ms = from.created_ms;
    to.beat_ms = from.beat_ms;
    to.wave_started_ms = from.wave_started_ms;
    to.throttle = from.throttle;
    to.throttle_set = from.throttle_set;
    to.wave = from.wave;
    to.undo_of = from.undo_of;
    to.note = from.note;
    to.cordon = from.cordon;
    to.revision = from.revision;
    to.writer = from.writer;
    to.skipped = from.skipped;
    to.stalled = from.stalled;
    to.absent = from.absent;
    to.paused_by = from.paused_by;
    to.incomplete = from.incomplete;
    to.forced = from.forced;
}

std::string state_json(const StoredPlan& plan, int64_t revision, const std::string& writer) {
    RecordJson json = {{"version", 1},
                       {"id", plan.id},
                       {"state", phase_name(plan.phase)},
                       {"by", plan.by},
                       {"driver", plan.driver},
                       {"created_ms", plan.created_ms},
                       {"beat_ms", plan.beat_ms},
                       {"wave_started_ms", plan.wave_started_ms},
                       {"throttle", plan.throttle},
                       {"throttle_set", plan.throttle_set},
                       {"wave", plan.wave},
                       {"undo_of", plan.undo_of},
                       {"note", plan.note},
                       {"revision", revision},
                       {"writer", writer}};
    if (plan.cordon.broker >= 0) {
        json["cordon"] = {{"broker", plan.cordon.broker}, {"before", nullptr}};
        if (plan.cordon.before) json["cordon"]["before"] = *plan.cordon.before;
    }
    if (plan.skipped.count > 0) json["skipped"] = json_of(plan.skipped);
    if (plan.stalled.count > 0) json["stalled"] = json_of(plan.stalled);
    if (!plan.absent.empty()) json["absent"] = plan.absent;
    if (!plan.paused_by.empty()) json["paused_by"] = plan.paused_by;
    if (plan.incomplete) json["incomplete"] = true;
    if (plan.forced) json["forced"] = true;
    return json_text(json);
}

std::string state_json(const StoredPlan& plan) {
    return state_json(plan, plan.revision, plan.writer);
}

std::vector<std::pair<std::string, std::string>> move_records(const StoredPlan& plan) {
    std::vector<std::pair<std::string, std::string>> records;
    for (size_t from = 0; from < plan.moves.size(); from += kMovesPerRecord) {
        RecordJson rows = RecordJson::array();
        for (size_t i = from; i < std::min(from + kMovesPerRecord, plan.moves.size()); ++i)
            rows.push_back(json_of(plan.moves[i]));
        records.emplace_back(moves_key(plan.id, records.size()), json_text(rows));
    }
    return records;
}

Record origin_record(const StoredPlan& plan) {
    const RecordJson json = {{"origin", origin_name(plan.origin)},
                             {"reason", plan.reason},
                             {"principal", plan.principal}};
    return {origin_key(plan.id), std::string(kOriginHead) + json_text(json)};
}

bool take_record(const std::string& key, const std::optional<std::string>& value,
                 std::map<std::string, StoredPlan>& plans) {
    const std::string id = placement::plan_of_key(key);
    if (placement::is_throttles_key(key)) {
        // A tombstone may have outlived its plan.
        if (!value && !plans.contains(id)) return true;
        return take_throttles(key, value, entry_of(plans, id));
    }
    const std::string_view part = std::string_view(key).substr(id.size());
    if (!value) {
        if (part.empty()) plans.erase(id);
        return true;
    }
    if (part.empty()) return take_state(id, *value, plans);
    if (part == kOriginPart) return take_origin(id, *value, plans);
    return part.starts_with(kMovesPart) &&
           take_moves(id, part.substr(kMovesPart.size()), *value, plans);
}

}  // namespace millrace::plans
