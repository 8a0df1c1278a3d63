// src/table/stored_evidence.cc: evidence and differences in a Delta log. FORMATS.md has the names.
#include "table/stored_evidence.h"

#include <algorithm>
#include <charconv>

#include "table/json_members.h"

namespace millrace::table {
namespace {

/// Release 1.0.0 takes some ids that begin with "millrace:" for offsets of another topic.
constexpr std::string_view kEvidenceTxnPrefix = "millrace.seen.v1/";
constexpr const char* kWidenedTag = "millrace.widened";
constexpr const char* kFlawsTag = "millrace.flaws.v1";
/// Of one file. A further one counts as Sign::TooMany.
constexpr size_t kTaggedFlawsMax = 32;

}  // namespace

columns::Evidence stored_evidence(const Snapshot& snapshot) {
    columns::Evidence evidence;
    for (auto at = snapshot.txns.lower_bound(std::string(kEvidenceTxnPrefix));
         at != snapshot.txns.end() && at->first.starts_with(kEvidenceTxnPrefix); ++at) {
        evidence.note_entry(std::string_view(at->first).substr(kEvidenceTxnPrefix.size()),
                            at->second.version);
    }
    return evidence;
}

void store_evidence(const columns::Evidence& seen, const Snapshot& snapshot, WallMs now,
                    Actions& actions) {
    if (seen.entries().empty()) return;
    columns::Evidence all = stored_evidence(snapshot);
    all.merge(seen);
    for (const auto& [key, time] : all.entries()) {
        const std::string id = std::string(kEvidenceTxnPrefix) + key;
        if (snapshot.txn(id).value_or(-1) < time) actions.txns.push_back({id, time, now});
    }
}

void tag_as_widened(AddFile& file, int32_t last_id) {
    file.tags[kWidenedTag] = std::to_string(last_id);
}

bool is_tagged_as_widened(const AddFile& file) { return file.tags.contains(kWidenedTag); }

bool needs_widening(const AddFile& file, const columns::WidenedIds& ids) {
    if (ids.empty()) return false;
    int32_t last_id = 0;
    if (const auto tag = file.tags.find(kWidenedTag); tag != file.tags.end())
        std::from_chars(tag->second.data(), tag->second.data() + tag->second.size(), last_id);
    return last_id <= 0 || std::ranges::any_of(ids, [&](const auto& pair) {
               return pair.first <= last_id && last_id < pair.second;
           });
}

void tag_splits(AddFile& file, const columns::Evidence& seen) {
    columns::Evidence splits;
    for (const columns::Evidence::Seen& one : seen.all_of(columns::Sign::Split))
        splits.note(columns::Sign::Split, one.detail, 0);
    if (!splits.entries().empty()) tag_flaws(file, splits);
}

void tag_flaws(AddFile& file, const columns::Evidence& flaws) {
    columns::Evidence kept;
    for (const auto& [key, time] : flaws.entries()) {
        kept.entries().size() < kTaggedFlawsMax ? kept.note_entry(key, 0)
                                                : kept.note(columns::Sign::TooMany, {}, 0);
    }
    boost::json::array keys;
    for (const auto& [key, time] : kept.entries())
        keys.emplace_back(boost::json::string_view(key));
    file.tags[kFlawsTag] = boost::json::serialize(keys);
}

void add_tagged_flaws(const AddFile& file, columns::Evidence& flaws) {
    const auto tag = file.tags.find(kFlawsTag);
    if (tag == file.tags.end() || tag->second == "[]") return;
    const boost::json::value keys = parse_or_null(tag->second);
    if (!keys.is_array()) return;
    for (const boost::json::value& key : keys.get_array()) {
        if (key.is_string())
            flaws.note_entry({key.get_string().data(), key.get_string().size()}, 0);
    }
}

bool needs_folding(const AddFile& file, const columns::WidenedIds& ids) {
    return !file.tags.contains(kFlawsTag) || needs_widening(file, ids);
}

bool put_differences(Metadata& metadata, const Differences& differences) {
    boost::json::array list;
    for (const Difference& one : differences) {
        if (one.is_accepted) continue;
        list.push_back(boost::json::object{
            {"id", one.id}, {"kind", one.kind}, {"cause", one.cause}, {"fix", one.fix}});
    }
    if (list.empty()) return metadata.configuration.erase(kDifferencesProperty) > 0;
    const std::string text = boost::json::serialize(list);
    return std::exchange(metadata.configuration[kDifferencesProperty], text) != text;
}

Status commit_differences(Io& io, DeltaLog& log, const std::function<Differences()>& find) {
    const Proposal proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        Actions actions;
        actions.info.emplace().operation = "SET TBLPROPERTIES";
        if (!put_differences(actions.metadata.emplace(snapshot.metadata), find()))
            return std::nullopt;
        return actions;
    };
    return proposal(log.snapshot()) ? log.commit(io, proposal, io.wall()).status() : Status();
}

}  // namespace millrace::table
