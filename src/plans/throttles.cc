// src/plans/throttles.cc: sets, changes and removes the throttle configs of one plan.
#include "plans/throttles.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "millrace/base/assert.h"
#include "millrace/base/error_code.h"
#include "millrace/base/text.h"
#include "millrace/plans/plan_grant.h"
#include "plans/calls.h"

namespace millrace::plans {
namespace {

// The operations of IncrementalAlterConfigs.
constexpr int8_t kSet = 0;
constexpr int8_t kDelete = 1;
constexpr int8_t kAppend = 2;
constexpr int8_t kSubtract = 3;
constexpr int8_t kTopicType = OwnThrottle::kTopic;
constexpr int8_t kBrokerType = OwnThrottle::kBroker;
/// Of the rates that are read from one note.
constexpr size_t kNotedRatesMax = 64;
constexpr size_t kResourcesPerCall = 1'000;
/// A config value has at most 32,767 bytes. The lists of two plans must fit into it.
constexpr size_t kListBytesMax = 16'000;
constexpr size_t kValueBytesMax = 32'767;
constexpr Duration kSeenPoll = milliseconds(40);

const std::string* value_in(const ClusterView& view,
                            const std::tuple<int8_t, std::string, std::string>& key) {
    const auto& [type, name, config] = key;
    const ConfigValues& values = type == kTopicType ? view.topic_configs : view.broker_configs;
    const auto found = values.find({name, config});
    return found == values.end() ? nullptr : &found->second;
}

int64_t number_in(std::string_view text, int64_t otherwise) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t+"), text.size()));
    std::from_chars(text.data(), text.data() + text.size(), otherwise);
    return otherwise;
}

bool is_rate(const std::string& text) {
    const int64_t rate = number_in(text, 0);
    return rate > 0 && std::to_string(rate) == text;
}

bool notes_rate(const StoredPlan* plan, const std::tuple<int8_t, std::string, std::string>& key,
                const std::string& rate) {
    return plan != nullptr && std::ranges::any_of(plan->throttles, [&](const OwnThrottle& note) {
               return std::tie(note.type, note.name, note.key) == key &&
                      placement::list_entries(note.value).contains(rate);
           });
}

/// A plan of the balancer that could not cancel all its moves keeps its lists until they end.
std::set<std::string> entries_of_stopped_plans(
    const PlanBook& book, const std::tuple<int8_t, std::string, std::string>& key) {
    std::set<std::string> entries;
    for (const auto& [id, plan] : book.plans()) {
        if (plan.origin != PlanOrigin::Balancer || plan.phase != PlanPhase::Paused) continue;
        for (const OwnThrottle& note : plan.throttles) {
            if (std::tie(note.type, note.name, note.key) == key)
                entries.merge(placement::list_entries(note.value));
        }
    }
    return entries;
}

}  // namespace

Throttles::Throttles(const StoredPlan& plan)
    : origin_(plan.origin), is_repair_(is_repair(plan)), first_rate_(plan.throttle) {
    ThrottleLists lists = throttle_lists(plan);
    for (auto& [topic, entries] : lists.leaders)
        needed_[{kTopicType, topic, kLeaderListKey}] = std::move(entries);
    for (auto& [topic, entries] : lists.followers)
        needed_[{kTopicType, topic, kFollowerListKey}] = std::move(entries);
    for (auto& [key, entries] : needed_) {
        if (joined(entries, ",").size() > kListBytesMax) entries.insert("*");
    }
    const auto need = [this](int32_t id, const char* key) {
        brokers_[std::to_string(id)] = id;
        needed_[{kBrokerType, std::to_string(id), key}];
    };
    for (const int32_t id : lists.brokers) {
        need(id, kLeaderRateKey);
        need(id, kFollowerRateKey);
    }
    for (const int32_t id : lists.dir_brokers)
        need(id, kDirRateKey);
}

void Throttles::begin(Instant now, int64_t rate, const StoredPlan& stored) {
    // Whoever changed the notes may also have changed configs.
    if (busy() || stored.throttles != last_stored_) confirmed_ = false;
    take_notes(stored);
    wanted_ = rate;
    since_ = now;
    changes_.clear();
    acknowledged_.clear();
    left_out_.clear();
    unregistered_.clear();
    rates_.clear();
    listed_.clear();
    unfinished_ = false;
    watches_ = rate > 0 && is_node_driver(stored.driver);
    stage_ = rate == 0 && notes_.empty() ? Stage::StoreNotes : Stage::Change;
}

void Throttles::check_invariants() const {
    MILLRACE_ASSERT(wanted_ || (!busy() && !in_place_), "every round has a rate");
    if (!is_verifying()) return;
    for (const auto& [key, entries] : notes_)
        MILLRACE_ASSERT(needed_.contains(key), "only configs that the moves need are noted");
    for (const auto& [key, change] : changes_)
        MILLRACE_ASSERT(needed_.contains(key), "only configs that the moves need are changed");
}

bool Throttles::is_sending() const {
    return busy() && std::ranges::any_of(changes_, [this](const auto& one) {
               return !acknowledged_.contains(one.first);
           });
}

void Throttles::take_notes(const StoredPlan& stored) {
    for (const OwnThrottle& note : stored.throttles) {
        const auto needed = needed_.find({note.type, note.name, note.key});
        if (needed == needed_.end()) continue;
        for (const std::string& entry : placement::list_entries(note.value)) {
            if (note.type == kTopicType ? !needed->second.contains(entry) : !is_rate(entry))
                continue;
            if (!notes_.contains(needed->first)) never_set_.erase(needed->first);
            Entries& entries = notes_[needed->first];
            if (note.type == kTopicType || entries.size() < kNotedRatesMax) entries.insert(entry);
        }
    }
}

std::vector<OwnThrottle> Throttles::notes_to_store(const StoredPlan& stored) const {
    std::vector<OwnThrottle> notes;
    notes.reserve(notes_.size());
    for (const auto& [key, entries] : notes_)
        notes.push_back(
            {std::get<0>(key), std::get<1>(key), std::get<2>(key), joined(entries, ",")});
    // `broker decommission` leaves such a note for the cluster.
    for (const OwnThrottle& note : stored.throttles) {
        if (note.key == kCordonKey) notes.push_back(note);
    }
    return notes;
}

const StoredPlan* Throttles::neighbour(const PlanBook& book) const {
    for (auto at = book.plans().rbegin(); at != book.plans().rend(); ++at) {
        const StoredPlan& plan = at->second;
        const bool runs = plan.phase == PlanPhase::Running || plan.phase == PlanPhase::Pausing;
        if (runs && plan.is_whole() && plan.origin != origin_ && (is_repair_ || is_repair(plan)))
            return &plan;
    }
    return nullptr;
}

bool Throttles::outdated(const PlanBook& book, const StoredPlan& stored,
                         const ClusterView& view) const {
    if (stored.throttles != last_stored_ || unfinished_ ||
        std::ranges::any_of(left_out_, [&](int32_t id) { return view.living.contains(id); }))
        return true;
    if (!watches_) return false;
    const StoredPlan* beside = neighbour(book);
    const auto lacks_entries = [&](const auto& one) {
        const std::string* set = value_in(view, one.first);
        if (!is_reachable(one.first, view) || (set != nullptr && *set == "*")) return false;
        return !std::ranges::includes(placement::list_entries(set == nullptr ? "" : *set),
                                      one.second);
    };
    return std::ranges::any_of(listed_, lacks_entries) ||
           beside_ != (beside == nullptr ? "" : beside->id) ||
           std::ranges::any_of(rates_, [&](const auto& one) {
               const std::string* set = value_in(view, one.first);
               return is_reachable(one.first, view) && (set == nullptr || *set != one.second);
           });
}

void Throttles::widen(ViewScope& scope) const {
    if (watches_) {
        for (const auto& [name, id] : brokers_)
            scope.brokers.insert(id);
        for (const auto& [key, entries] : listed_)
            scope.topics.insert(std::get<1>(key));
    }
    if (stage_ != Stage::Change && stage_ != Stage::AwaitView) return;
    for (const auto& [key, entries] : wanted_ == 0 ? notes_ : needed_) {
        const std::string& name = std::get<1>(key);
        if (std::get<0>(key) == kTopicType)
            scope.topics.insert(name);
        else
            scope.brokers.insert(brokers_.at(name));
    }
}

bool Throttles::is_reachable(const Key& key, const ClusterView& view) const {
    const std::string& name = std::get<1>(key);
    if (std::get<0>(key) == kTopicType) return view.min_isr.contains(name);
    return view.configurable.contains(brokers_.at(name)) && !unregistered_.contains(name);
}

bool Throttles::plan_rate(const Key& key, const std::string* set, const StoredPlan* beside) {
    const auto noted = notes_.find(key);
    if (noted == notes_.end()) never_set_.insert(key);
    const bool own = set != nullptr && noted != notes_.end() && noted->second.contains(*set);
    // A value that both plans have noted is the user's.
    if (set != nullptr && (notes_rate(beside, key, *set) ? is_repair_ : !own)) {
        rates_[key] = *set;
        return false;
    }
    const std::string& rate = rates_[key] = std::to_string(*wanted_);
    Entries& rates = notes_[key];
    rates.insert(rate);
    if (!own || rates.size() > 1 || !confirmed_) changes_[key] = {kSet, rate};
    return true;
}

bool Throttles::plan_list(const Key& key, const Entries& wanted, const std::string* set,
                          bool may_list_all, const Entries& left_behind) {
    const auto noted = notes_.find(key);
    if (noted == notes_.end()) never_set_.insert(key);
    if (set != nullptr && *set == "*") return true;
    if (const auto sent = changes_.find(key);
        sent != changes_.end() && sent->second.operation != kAppend)
        return true;
    const Entries present = set == nullptr ? Entries{} : placement::list_entries(*set);
    const bool all_own =
        present.empty() || (noted != notes_.end() && std::ranges::includes(noted->second, present));
    if (needed_.at(key).contains("*") && may_list_all && all_own && !acknowledged_.contains(key)) {
        changes_[key] = {kSet, "*"};
        notes_[key].insert("*");
        return true;
    }
    // Only somebody else's entries may come on top of this plan's share.
    size_t bytes = set == nullptr ? 0 : set->size();
    const size_t bytes_max = all_own ? kListBytesMax + 1 : kValueBytesMax;
    bool fits = true;
    Entries added;
    Entries dropped;
    for (const std::string& entry : needed_.at(key)) {
        const bool own = noted != notes_.end() && noted->second.contains(entry);
        if (!wanted.contains(entry)) {
            if ((own || left_behind.contains(entry)) && present.contains(entry))
                dropped.insert(entry);
        } else if (present.contains(entry)) {
            if (own && !confirmed_) added.insert(entry);
        } else if (bytes += entry.size() + 1; bytes <= bytes_max) {
            added.insert(entry);
        } else {
            fits = false;
        }
    }
    if (!dropped.empty() && !acknowledged_.contains(key)) {
        changes_[key] = {dropped == present ? kDelete : kSubtract, joined(dropped, ",")};
        unfinished_ = unfinished_ || !added.empty();
        return fits;
    }
    unfinished_ = unfinished_ || !dropped.empty();
    if (added.empty()) return fits;
    changes_[key] = {kAppend, joined(added, ",")};
    notes_[key].merge(added);
    return fits;
}

void Throttles::plan_setting(const PlanBook& book, const ClusterView& view,
                             std::vector<std::string>& lines) {
    const auto say = [&](std::string line) {
        if (said_.insert(line).second) lines.push_back(std::move(line));
    };
    const StoredPlan* beside = neighbour(book);
    beside_ = beside == nullptr ? "" : beside->id;
    const int64_t enough = first_rate_ > 0 ? std::min(first_rate_, *wanted_) : *wanted_;
    std::set<std::pair<std::string, int64_t>> too_slow;  // the key of a list, and a broker
    for (const auto& [key, entries] : needed_) {
        const auto& [type, name, config] = key;
        if (type != kBrokerType) continue;
        const std::string* set = value_in(view, key);
        if (!is_reachable(key, view)) {
            left_out_.insert(brokers_.at(name));
        } else if (plan_rate(key, set, beside)) {
            continue;
        } else if (is_repair_ && config != kDirRateKey && number_in(*set, enough) < enough) {
            too_slow.emplace(config == kLeaderRateKey ? kLeaderListKey : kFollowerListKey,
                             brokers_.at(name));
            say(fmt::format("broker {} has {}={}; the repair lists no replica there", name, config,
                            *set));
        } else {
            say(fmt::format("broker {} keeps its existing {}={}", name, config, *set));
        }
    }
    std::set<std::pair<std::string, int64_t>> repaired;
    const bool yields =
        beside != nullptr && !is_repair_ && (beside->throttle == 0 || *wanted_ < beside->throttle);
    for (size_t i = 0; yields && i < beside->moves.size(); ++i)
        repaired.emplace(beside->moves[i].partition.topic, beside->moves[i].partition.partition);
    for (const auto& [key, entries] : needed_) {
        const auto& [type, name, config] = key;
        if (type != kTopicType) continue;
        if (!is_reachable(key, view)) {
            notes_.erase(key);
            say(fmt::format("skipped topic {}: it no longer exists", name));
            continue;
        }
        Entries wanted;
        for (const std::string& entry : entries) {  // "partition:broker"
            if (entry == "*") continue;
            const int64_t broker = number_in(entry.substr(entry.find(':') + 1), -1);
            if (!repaired.contains({name, number_in(entry, -1)}) &&
                !too_slow.contains({config, broker}))
                wanted.insert(entry);
        }
        const Entries left_behind = is_repair_ ? entries_of_stopped_plans(book, key) : Entries{};
        if (!plan_list(key, wanted, value_in(view, key), too_slow.empty(), left_behind)) {
            say(fmt::format("{} of topic {} is full; some moves are not throttled", config, name));
        } else if (beside != nullptr) {
            listed_[key] = std::move(wanted);  // the other plan may remove entries that both need
        }
    }
}

bool Throttles::plan_removal(Instant now, const PlanBook& book, const ClusterView& view) {
    const StoredPlan* user = is_repair_ ? neighbour(book) : nullptr;
    bool all_shown = true;
    for (const auto& [key, entries] : notes_) {
        const auto& [type, name, config] = key;
        if (!is_reachable(key, view)) {
            if (type == kBrokerType) left_out_.insert(brokers_.at(name));
            continue;
        }
        const std::string* set = value_in(view, key);
        if (type == kBrokerType && set != nullptr && notes_rate(user, key, *set)) continue;
        const OwnThrottle note{type, name, config, joined(entries, ",")};
        const auto removal = set == nullptr ? std::nullopt : placement::removal_of(note, *set);
        if (removal)
            changes_[key] = !removal->entries ? Change{kDelete, ""}
                            : note.value.size() > kListBytesMax
                                ? Change{kSubtract, *removal->entries}
                                : Change{kSubtract, note.value};
        else if ((set == nullptr || type == kTopicType) && !acknowledged_.contains(key) &&
                 !never_set_.contains(key))
            all_shown = false;
    }
    return all_shown || confirmed_ || refused_ || now - since_ >= kSeenLimit;
}

void Throttles::add_calls(Calls& calls) {
    std::map<int32_t, std::vector<AlterConfigs>> by_broker;
    for (const auto& [key, change] : changes_) {
        if (acknowledged_.contains(key)) continue;
        const bool sets = change.operation == kSet || change.operation == kAppend;
        MILLRACE_ASSERT(!sets || notes_.contains(key), "a config is noted before it is set");
        never_set_.erase(key);
        const auto& [type, name, config] = key;
        const int32_t broker = type == kBrokerType ? brokers_.at(name) : -1;
        std::vector<AlterConfigs>& parts = by_broker[broker];
        // A resource may stand only once in a request.
        if (parts.empty() || parts.back().request.resources.back().resource_name != name) {
            if (parts.empty() || parts.back().request.resources.size() == kResourcesPerCall)
                parts.emplace_back().broker = broker;
            auto& resource = parts.back().request.resources.emplace_back();
            resource.resource_type = type;
            resource.resource_name = name;
        }
        auto& entry = parts.back().request.resources.back().configs.emplace_back();
        entry.name = config;
        entry.config_operation = change.operation;
        entry.value = change.value;
        if (change.operation == kDelete) entry.value.reset();
    }
    for (auto& [broker, parts] : by_broker) {
        for (AlterConfigs& call : parts)
            calls.emplace_back(std::move(call));
    }
}

bool Throttles::is_seen(const ClusterView& view) const {
    return std::ranges::all_of(changes_, [&](const auto& one) {
        const auto& [key, change] = one;
        if (!is_reachable(key, view)) return true;
        const std::string* set = value_in(view, key);
        if (set == nullptr) return change.operation == kDelete || change.operation == kSubtract;
        if (change.operation == kDelete) return false;
        if (change.operation == kSet) return *set == change.value;
        const Entries present = placement::list_entries(*set);
        const bool wanted = change.operation == kAppend;
        for (const std::string& entry : placement::list_entries(change.value)) {
            if (present.contains(entry) != wanted) return false;
        }
        return true;
    });
}

void Throttles::close_notes(std::vector<std::string>& lines) {
    if (wanted_ != 0) {
        for (const auto& [key, change] : changes_) {
            if (change.operation == kSet) notes_[key] = {change.value};
            if (change.operation != kSubtract && change.operation != kDelete) continue;
            for (const std::string& entry : placement::list_entries(change.value))
                notes_[key].erase(entry);
            if (notes_[key].empty()) notes_.erase(key);
        }
        return;
    }
    std::erase_if(notes_, [this](const auto& one) {
        const std::string& name = std::get<1>(one.first);
        return std::get<0>(one.first) == kTopicType || !left_out_.contains(brokers_.at(name));
    });
    for (const int32_t id : left_out_)
        lines.push_back(fmt::format("broker {} is down; its throttle will be removed later", id));
}

void Throttles::step(Instant now, const PlanBook& book, const StoredPlan& stored,
                     const ClusterView& view, Output& out) {
    if (stage_ == Stage::Change) {
        out.wake = std::min(out.wake, std::max(now + kSeenPoll, retry_at_));
        if (now < retry_at_) return;
        std::erase_if(changes_,
                      [this](const auto& one) { return !acknowledged_.contains(one.first); });
        left_out_.clear();
        if (wanted_ == 0) {
            if (!plan_removal(now, book, view)) return;
        } else {
            plan_setting(book, view, out.lines);
            out.records = book.note_records(stored.id, notes_to_store(stored));
            if (!out.records.empty()) return;
        }
        const size_t before = out.calls.size();
        add_calls(out.calls);
        if (out.calls.size() > before) {
            out.wake = now;
            return;
        }
        stage_ = Stage::AwaitView;
        since_ = now;
    }
    if (stage_ == Stage::AwaitView) {
        // A later round would take a removed value for an operator's, or miss a new one.
        confirmed_ = is_seen(view);
        out.wake = std::min(out.wake, now + kSeenPoll);
        if (!confirmed_ && now - since_ < kSeenLimit) return;
        close_notes(out.lines);
        stage_ = Stage::StoreNotes;
    }
    if (stage_ != Stage::StoreNotes) return;
    in_place_ = wanted_;
    out.records = book.note_records(stored.id, notes_to_store(stored));
    if (!out.records.empty()) return;
    last_stored_ = stored.throttles;
    stage_ = Stage::Idle;
}

std::optional<Refusal> Throttles::answered(Instant now, const AlterConfigs& call) {
    if (controller_failed(call) == true) retry_at_ = now + kPoll;
    if (stage_ != Stage::Change || !call.response) return std::nullopt;
    for (const auto& result : call.response->responses) {
        const auto error = static_cast<ErrorCode>(result.error_code);
        if (is_transient(result.error_code)) continue;
        if (error == ErrorCode::BrokerIdNotRegistered) {
            unregistered_.insert(result.resource_name);
            continue;
        }
        if (error != ErrorCode::None && error != ErrorCode::UnknownTopicOrPartition &&
            error != ErrorCode::UnknownTopicId) {
            abandon();
            refused_ = true;
            return Refusal{result.error_code, result.error_message.value_or("")};
        }
        for (auto at = changes_.lower_bound({result.resource_type, result.resource_name, ""});
             at != changes_.end() && std::get<0>(at->first) == result.resource_type &&
             std::get<1>(at->first) == result.resource_name;
             ++at)
            acknowledged_.insert(at->first);
    }
    return std::nullopt;
}

}  // namespace millrace::plans
