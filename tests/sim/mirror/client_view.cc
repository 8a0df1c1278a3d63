// tests/sim/mirror/client_view.cc: reads both clusters with Kafka's requests, and compares them.
//
// It shares no code with `mirror verify`.
#include "sim/mirror/client_view.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "sim/mirror/acls.h"

namespace millrace::sim::mirror {
namespace {

constexpr std::array kProtectingKeys = {"cleanup.policy",
                                        "retention.ms",
                                        "retention.bytes",
                                        "delete.retention.ms",
                                        "min.compaction.lag.ms",
                                        "max.compaction.lag.ms",
                                        "max.message.bytes",
                                        "message.timestamp.type",
                                        "message.timestamp.before.max.ms",
                                        "message.timestamp.after.max.ms"};

/// The first offset from `from` on whose record only `one` has, or that differs.
std::optional<int64_t> first_other(const LogView& one, const LogView& other, int64_t from,
                                   bool may_be_cleaned) {
    for (auto at = one.records.lower_bound(from); at != one.records.end(); ++at) {
        const auto found = other.records.find(at->first);
        if (found == other.records.end()
                ? !may_be_cleaned
                : found->second != at->second ||
                      one.timestamps.at(at->first) != other.timestamps.at(at->first))
            return at->first;
    }
    return std::nullopt;
}

/// Each cluster's cleaner has its own pace, so a compacted log is the same if its keys end alike.
std::string records_difference(const LogView& source, const LogView& copy, bool is_compacted,
                               Isolation isolation) {
    if (source.end != copy.end) return fmt::format("ends at {}, not at {}", copy.end, source.end);
    const int64_t from = std::max(source.start, copy.start);
    std::optional<int64_t> offset = first_other(source, copy, from, is_compacted);
    if (!offset) offset = first_other(copy, source, from, is_compacted);
    if (offset) return fmt::format("differs at offset {}", *offset);
    if (is_compacted && isolation == Isolation::ReadCommitted &&
        last_values(source.records) != last_values(copy.records))
        return "has another last value of a key";
    return "";
}

std::string log_difference(const ClientView& source, const ClientView& copy, const Kept& kept,
                           const TopicPartition& partition) {
    const int64_t theirs = source.uncommitted.at(partition).start;
    const int64_t ours = copy.uncommitted.at(partition).start;
    const auto before = kept.before.uncommitted.find(partition);
    const int64_t own = before == kept.before.uncommitted.end() ? 0 : before->second.start;
    if (ours > std::max(theirs, own) || (ours < theirs && !kept.starts.contains(partition.topic)))
        return fmt::format("starts at {}, not at {}", ours, theirs);
    const bool is_compacted = partition.topic == kCompacted;
    std::string text =
        records_difference(source.uncommitted.at(partition), copy.uncommitted.at(partition),
                           is_compacted, Isolation::ReadUncommitted);
    if (!text.empty()) return text;
    text = records_difference(source.committed.at(partition), copy.committed.at(partition),
                              is_compacted, Isolation::ReadCommitted);
    return text.empty() ? "" : text + " under read_committed";
}

/// A former source keeps a higher offset of its own consumers, if the promotion warns of it or the
/// other cluster has none.
std::string offsets_difference(const ClientView& source, const ClientView& copy, const Kept& kept) {
    for (const auto& [key, theirs] : source.offsets) {
        const auto& [group, partition] = key;
        const int64_t ours = copy.offsets.at(key);
        const auto own = kept.before.offsets.find(key);
        const bool is_own =
            own != kept.before.offsets.end() && theirs < ours && ours <= own->second;
        if (ours == theirs ||
            (is_own && (theirs < 0 || kept.offsets.contains({group, partition.topic}))))
            continue;
        return fmt::format("the group {} has offset {} for {}, not {}", group, ours,
                           partition.to_string(), theirs);
    }
    return "";
}

std::string configs_difference(const ClientView& source, const ClientView& copy, const Kept& kept) {
    for (const auto& [topic, values] : copy.configs) {
        for (const char* key : kProtectingKeys) {
            const ClientView& model = kept.configs.contains({topic, key}) ? kept.before : source;
            const std::string& wanted = model.configs.at(topic).at(key);
            if (values.at(key) != wanted)
                return fmt::format("{} has {}={}, not {}", topic, key, values.at(key), wanted);
        }
    }
    return "";
}

/// A former source keeps its denials.
std::string acls_difference(const ClientView& source, const ClientView& copy, const Kept& kept) {
    for (const metadata::AclImage& acl : source.acls) {
        if (!copy.acls.contains(acl))
            return fmt::format("{} lacks an ACL on {}", acl.principal, acl.resource_name);
    }
    for (const metadata::AclImage& acl : copy.acls) {
        if (source.acls.contains(acl) || (is_denial(acl) && kept.before.acls.contains(acl)))
            continue;
        return fmt::format("{} has a revoked ACL on {}", acl.principal, acl.resource_name);
    }
    return "";
}

}  // namespace

Records last_values(const Records& records) {
    Records last;
    std::set<std::string> keys;
    for (auto at = records.rbegin(); at != records.rend(); ++at) {
        if (keys.insert(at->second.key).second && !at->second.value.empty()) last.insert(*at);
    }
    return last;
}

ClientView read_view(Side& side, bool is_final) {
    side.heal();
    ClientView view;
    for (const TopicPartition& partition : all_partitions()) {
        for (const char* group : {kGroup, kLateGroup})
            view.offsets[{group, partition}] = side.await_committed(group, partition, is_final);
        side.wait([&]() -> std::string {
            const LogView& log = view.uncommitted[partition] = side.read(partition);
            return is_final && log.stable < log.end ? "a transaction does not end" : "";
        });
        view.committed[partition] = side.read(partition, Isolation::ReadCommitted);
    }
    for (const char* topic : {kPlain, kCompacted})
        view.configs[topic] = side.configs(topic);
    view.acls = side.acls();
    std::erase_if(view.acls, [](const auto& acl) { return acl.principal.ends_with(kMirrorUser); });
    return view;
}

std::string difference(const ClientView& source, const ClientView& copy, const Kept& kept,
                       bool with_acls) {
    for (const TopicPartition& partition : all_partitions()) {
        if (const std::string text = log_difference(source, copy, kept, partition); !text.empty())
            return partition.to_string() + " " + text;
    }
    std::string text = offsets_difference(source, copy, kept);
    if (text.empty()) text = configs_difference(source, copy, kept);
    return text.empty() && with_acls ? acls_difference(source, copy, kept) : text;
}

}  // namespace millrace::sim::mirror
