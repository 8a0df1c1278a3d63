// src/placement/report.cc: what changes and why, and the cluster before and after.
#include "placement/report.h"

#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "millrace/base/sha2.h"
#include "placement/waves.h"

namespace millrace::placement {
namespace {

/// What each broker has, once before and once after.
struct Counts {
    explicit Counts(size_t brokers) : replicas(brokers), leaders(brokers), elected(brokers), bytes(brokers) {}
    std::vector<int64_t> replicas;
    std::vector<int64_t> leaders;  // preferred
    std::vector<int64_t> elected;
    std::vector<int64_t> bytes;
    int64_t worst_topic = 0;
};

/// How the copies of a set lie over the values of an axis, the most first.
struct Shares {
    std::array<int, kMaxReplicationFactor> of{};
    size_t count = 0;
};

// Texts grow piece by piece: there may be a million of them.
void append(std::string& text, int64_t number) {
    const fmt::format_int digits(number);
    text.append(digits.data(), digits.size());
}

void append(std::string& text, const Shares& shares) {
    for (size_t i = 0; i < shares.count; ++i) {
        if (i > 0) text += '+';
        append(text, shares.of[i]);
    }
}

class Reporter {
  public:
    explicit Reporter(Draft& draft)
        : draft_(draft),
          model_(draft.model),
          before_(model_.ids.size()),
          after_(model_.ids.size()),
          bytes_in_(model_.ids.size(), 0),
          bytes_out_(model_.ids.size(), 0),
          many_dirs_(std::any_of(model_.dirs.begin(), model_.dirs.end(),
                                 [](const std::vector<Dir>& dirs) { return dirs.size() > 1; })) {
        for (const std::string& axis : model_.axes) {
            std::string& name = axis_names_.emplace_back(axis);
            std::transform(name.begin(), name.end(), name.begin(),
                           [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
        }
    }

    Plan run() {
        count(before_, [this](const Part& p) { return model_.now(p); });
        count(after_, [this](const Part& p) { return std::as_const(model_).then(p); });
        plan_.changes.reserve(static_cast<size_t>(std::count_if(
            model_.parts.begin(), model_.parts.end(), [this](const Part& p) { return moves(p); })));
        rank_.reserve(plan_.changes.capacity());
        for (const Part& part : model_.parts) {
            if (!part.chosen) continue;
            ++plan_.partitions_looked_at;
            const bool changed = moves(part);
            const bool violated = violates_now(part);
            if (violated) ++plan_.summary.violations_before;
            if (changed ? violates_then(part) : violated) ++plan_.summary.violations_after;
            if (part.hold != Hold::No && part.hold != Hold::NotLeaving)
                plan_.skipped.push_back({model_.name_of(part), hold_text(part)});
            else if (changed)
                add_change(part, violated);
        }
        summarize();
        split_into_waves(model_, rank_, plan_);
        plan_.metadata_offset = model_.metadata_offset;
        plan_.hash = hash();
        return std::move(plan_);
    }

  private:
    /// Another set, or the same in another order.
    bool moves(const Part& part) const {
        const auto now = model_.now(part);
        const auto then = std::as_const(model_).then(part);
        return !std::equal(now.begin(), now.end(), then.begin(), then.end());
    }
    bool on_leaving(std::span<const Index> set) const {
        return std::any_of(set.begin(), set.end(),
                           [this](Index b) { return model_.role_of(b) == Role::Leave; });
    }
    int wish(const Part& part) const {
        return model_.request->replication_factor.value_or(part.copies);
    }
    bool violates_now(const Part& part) {
        return part.copies != wish(part) || on_leaving(model_.now(part)) ||
               draft_.separation.violates(draft_.separation.rule(part, part.copies),
                                          model_.now(part));
    }
    bool violates_then(const Part& part) {
        const auto set = std::as_const(model_).then(part);
        return part.want != wish(part) || on_leaving(set) ||
               draft_.separation.violates(draft_.separation.rule(part, part.want), set);
    }

    /// The leader once the partition has this set, or -1. A plan elects only a new preferred leader.
    Index elected(const Part& part, std::span<const Index> set) const {
        if (part.leader < 0) return -1;
        const bool stays = set.front() == model_.now(part).front() && std::ranges::count(set, part.leader) > 0;
        return stays ? part.leader : set.front();
    }

    template <class SetOf>
    void count(Counts& counts, const SetOf& set_of) {
        std::vector<int64_t> topic(model_.ids.size(), 0);
        for (size_t at = 0; at < model_.parts.size(); ++at) {
            const Part& part = model_.parts[at];
            const auto set = set_of(part);
            for (const Index b : set) {
                ++counts.replicas[static_cast<size_t>(b)];
                counts.bytes[static_cast<size_t>(b)] += part.size;
            }
            if (const Index leader = elected(part, set); leader >= 0) ++counts.elected[static_cast<size_t>(leader)];
            ++counts.leaders[static_cast<size_t>(set.front())];
            ++topic[static_cast<size_t>(set.front())];
            if (at + 1 < model_.parts.size() && model_.parts[at + 1].topic == part.topic) continue;
            counts.worst_topic = std::max(counts.worst_topic, model_.spread(topic));
            std::fill(topic.begin(), topic.end(), int64_t{0});
        }
    }

    const Partition& source_of(const Part& part) const {
        const auto& all = model_.topics[static_cast<size_t>(part.topic)]->partitions;
        const auto usual = static_cast<size_t>(part.number);
        if (usual < all.size() && all[usual].partition == part.number) return all[usual];
        return *std::find_if(all.begin(), all.end(),
                             [&](const Partition& p) { return p.partition == part.number; });
    }

    std::string hold_text(const Part& part) const {
        if (part.hold == Hold::NoLeader)
            return "the partition has no leader; start a broker that has one of its replicas";
        if (part.hold == Hold::OnlyDown)
            return "all remaining replicas would be on brokers that are down; start one of them first";
        if (part.hold == Hold::NoBroker)
            return "too few brokers can take a replica; start the brokers that are down, or add one";
        if (part.hold == Hold::NoSpace)
            return "no suitable broker has disk space below the high-water mark; add disks or brokers";
        const Partition& p = source_of(part);
        std::string missing;
        for (const int32_t id : p.replicas) {
            if (std::find(p.isr->begin(), p.isr->end(), id) == p.isr->end())
                missing += fmt::format("{}{}", missing.empty() ? "" : ", ", id);
        }
        return fmt::format("replicas not in the ISR: {}; wait for them to catch up", missing);
    }

    std::vector<int32_t> ids_of(std::span<const Index> set) const {
        std::vector<int32_t> ids(set.size());
        for (size_t i = 0; i < set.size(); ++i)
            ids[i] = model_.ids[static_cast<size_t>(set[i])];
        return ids;
    }

    void add_change(const Part& part, bool violated) {
        const auto now = model_.now(part);
        const auto then = std::as_const(model_).then(part);
        Change& change = plan_.changes.emplace_back();
        change.name = model_.name_of(part);
        change.from = ids_of(now);
        change.to = ids_of(then);
        for (const Index b : then) {
            if (!draft_.is_new(part, b)) continue;
            change.adding.push_back(model_.ids[static_cast<size_t>(b)]);
            bytes_in_[static_cast<size_t>(b)] += part.size;
        }
        for (const Index b : now) {
            if (std::find(then.begin(), then.end(), b) == then.end())
                change.removing.push_back(model_.ids[static_cast<size_t>(b)]);
        }
        if (many_dirs_) choose_dirs(part, change);
        change.bytes = part.size * static_cast<int64_t>(change.adding.size());
        bytes_out_[static_cast<size_t>(now.front())] += change.bytes;
        change.reason = reason(part, change, violated);
        rank_.push_back(rank(part, change, violated));
    }

    /// Only where a new copy's broker has a choice.
    void choose_dirs(const Part& part, Change& change) const {
        const auto then = std::as_const(model_).then(part);
        for (size_t i = 0; i < then.size(); ++i) {
            const auto b = static_cast<size_t>(then[i]);
            if (!draft_.is_new(part, then[i]) || model_.dirs[b].size() < 2) continue;
            change.log_dirs.resize(then.size(), "any");
            change.log_dirs[i] =
                model_.brokers[b]->log_dirs[static_cast<size_t>(draft_.dir[part.plan + i])].path;
        }
    }

    int rank(const Part& part, const Change& change, bool violated) const {
        if (change.adding.empty() && change.removing.empty()) return 3;
        for (const Index b : model_.now(part)) {
            if (model_.dead[static_cast<size_t>(b)] != 0) return 0;
        }
        return violated ? 1 : 2;
    }

    /// "dead 1007, FD 2/3 → 3/3, leader 1002 → 1006".
    std::string reason(const Part& part, const Change& change, bool violated) {
        std::string text;
        const auto next = [&text]() -> std::string& { return text.empty() ? text : text += ", "; };
        for (const Index b : model_.now(part)) {
            const auto at = static_cast<size_t>(b);
            if (model_.role[at] != Role::Leave) continue;
            append(next() += model_.dead[at] != 0 ? "dead " : "away from ", model_.ids[at]);
        }
        if (part.want != part.copies) {
            append(next() += "RF ", part.copies);
            append(text += kTo, part.want);
        }
        const bool other_set = !change.adding.empty() || !change.removing.empty();
        for (size_t a = 0; other_set && a < static_cast<size_t>(model_.hard); ++a)
            add_axis_reason(part, a, text);
        if (model_.request->balance && (text.empty() || more_than_needed(part, change, violated)))
            next() += "balance";
        if (change.from.front() != change.to.front()) {
            append(next() += "leader ", change.from.front());
            append(text += kTo, change.to.front());
        }
        return text;
    }

    bool more_than_needed(const Part& part, const Change& change, bool violated) {
        if (!violated) return !change.adding.empty();
        int kept = 0;
        for (const Index b : model_.now(part))
            kept += model_.role_of(b) == Role::Leave ? 0 : 1;
        // Most need no search: one copy is the least where none is too few.
        const bool few = change.adding.size() <= 1 && part.want == part.copies;
        if (few || static_cast<int>(change.adding.size()) <= part.want - kept) return false;
        draft_.picker.respect(nullptr);
        Pick pick;
        const int least =
            draft_.picker.least_adds(part, draft_.rule(part), std::max(0, part.want - kept), pick);
        return static_cast<int>(change.adding.size()) > least;
    }

    Shares shares(std::span<const Index> set, size_t axis) const {
        std::array<int32_t, kMaxReplicationFactor> values{};
        Shares shares;
        for (const Index b : set) {
            const int32_t value = model_.value_of(b, axis);
            if (value < 0) continue;
            size_t at = 0;
            while (at < shares.count && values[at] != value)
                ++at;
            if (at == shares.count) values[shares.count++] = value;
            ++shares.of[at];
        }
        std::sort(shares.of.begin(), shares.of.begin() + shares.count,
                  [](int a, int b) { return a > b; });
        return shares;
    }

    /// Values that copies of this partition can have.
    int values_of(const Part& part, size_t axis) const {
        std::vector<int32_t> own;
        for (const Index b : model_.now(part)) {
            const int32_t value = model_.value_of(b, axis);
            const Role role = model_.role_of(b);
            if (value >= 0 && (role == Role::Stay || role == Role::Pinned) &&
                model_.has_target[axis][static_cast<size_t>(value)] == 0 &&
                std::find(own.begin(), own.end(), value) == own.end())
                own.push_back(value);
        }
        return model_.target_values[axis] + static_cast<int>(own.size());
    }

    static int lost(const Shares& shares, int copies, int cap) {
        int score = 0;
        for (size_t i = 0; i < shares.count; ++i)
            score += std::min(shares.of[i], cap);
        return copies - score;
    }

    /// "FD 2/3 → 3/3": values that the copies have, of those they could have; "FD 3+1 → 2+2" where
    /// only their shares change. Nothing where the axis is as good as before.
    void add_axis_reason(const Part& part, size_t axis, std::string& text) const {
        const Shares was = shares(model_.now(part), axis);
        const Shares is = shares(std::as_const(model_).then(part), axis);
        const int values = std::max(1, values_of(part, axis));
        const auto cap = [values](int copies) { return (copies + values - 1) / values; };
        if (lost(was, part.copies, cap(part.copies)) == lost(is, part.want, cap(part.want))) return;
        if (!text.empty()) text += ", ";
        text += axis_names_[axis];
        text += ' ';
        if (was.count == is.count) {
            append(text, was);
            append(text += kTo, is);
            return;
        }
        const auto part_of = [&](const Shares& shares, int copies) {
            append(text, static_cast<int64_t>(shares.count));
            append(text += '/', std::min(copies, values));
        };
        part_of(was, part.copies);
        text += kTo;
        part_of(is, part.want);
    }

    void summarize() {
        Summary& sum = plan_.summary;
        for (size_t b = 0; b < model_.ids.size(); ++b) {
            const auto index = static_cast<Index>(b);
            plan_.brokers.push_back({model_.ids[b],
                                     model_.label_text(index),
                                     model_.usable(index),
                                     {before_.replicas[b], after_.replicas[b]},
                                     {before_.elected[b], after_.elected[b]},
                                     bytes_in_[b],
                                     bytes_out_[b],
                                     {before_.bytes[b], after_.bytes[b]}});
        }
        for (const Change& change : plan_.changes) {
            sum.replica_moves += static_cast<int64_t>(change.adding.size());
            sum.bytes_moved += change.bytes;
            if (change.from.front() != change.to.front()) ++sum.leader_changes;
        }
        sum.replica_spread = {model_.spread(before_.replicas), model_.spread(after_.replicas)};
        sum.leader_spread = {model_.spread(before_.leaders), model_.spread(after_.leaders)};
        sum.topic_leader_spread = {before_.worst_topic, after_.worst_topic};
        sum.bytes_spread = {model_.spread(before_.bytes), model_.spread(after_.bytes)};
        sum.gap_bytes = std::max<int64_t>(0, sum.bytes_moved - draft_.bound_bytes);
        if (model_.request->balance)
            sum.gap_replica_spread =
                std::max<int64_t>(0, draft_.spread() - draft_.bound_spread);
        sum.optimal = draft_.optimal;
    }

    std::string hash() const {
        std::string text = "v1 ";
        append(text, model_.metadata_offset.value_or(-1));
        text += '\n';
        const auto number = [&text](int32_t value) {
            append(text, value);
            text += ' ';
        };
        const auto list = [&](const std::vector<int32_t>& ids) {
            for (const int32_t id : ids)
                number(id);
            text += '|';
        };
        for (const Change& change : plan_.changes) {
            text += change.name.topic;
            text += ' ';
            number(change.name.partition);
            append(text, change.wave);
            text += '|';
            list(change.from);
            list(change.to);
            for (const std::string& dir : change.log_dirs)
                text += dir + '|';
            text += '\n';
        }
        std::string hex;
        const auto* bytes = reinterpret_cast<const uint8_t*>(text.data());
        for (const uint8_t byte : sha2(ShaKind::Sha256, ByteView(bytes, text.size())))
            hex += fmt::format("{:02x}", byte);
        return hex;
    }

    static constexpr const char* kTo = " → ";

    Draft& draft_;
    Model& model_;
    Counts before_, after_;
    std::vector<int64_t> bytes_in_, bytes_out_;  // by broker
    const bool many_dirs_;                       // some broker has a choice of them
    std::vector<std::string> axis_names_;        // as reasons name them
    std::vector<int> rank_;
    Plan plan_;
};

}  // namespace

Plan make_report(Draft& draft) { return Reporter(draft).run(); }

}  // namespace millrace::placement
