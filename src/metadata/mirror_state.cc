// src/metadata/mirror_state.cc: the configs of mirrors, written and read.
#include "millrace/metadata/mirror_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "millrace/base/text.h"

namespace millrace::metadata {
namespace {

constexpr std::string_view kMirrorLinkPrefix = "mirror.link.";
constexpr const char* kMirrorNotePrefix = "mirror.note.v1.";
constexpr size_t kMirrorPieceBytes = 30'000;  // a config value has at most 32,767
constexpr std::array kMirrorStateNames = {"mirroring",  "paused",   "failed",
                                          "truncating", "stopping", "stopped"};

std::string mirror_value(const ConfigMap& configs, const std::string& key) {
    const auto found = configs.find(key);
    return found == configs.end() ? std::string() : found->second;
}

int64_t mirror_number(std::string_view text) {
    int64_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
}

/// A long text is stored under KEY.0, KEY.1 and so on.
void put_pieces(ConfigMap& configs, const std::string& key, std::string_view text) {
    for (size_t i = 0; i * kMirrorPieceBytes < text.size(); ++i) {
        configs[fmt::format("{}.{}", key, i)] =
            text.substr(i * kMirrorPieceBytes, kMirrorPieceBytes);
    }
}

std::string joined_pieces(const ConfigMap& configs, const std::string& key) {
    std::string text;
    for (size_t i = 0;; ++i) {
        const auto piece = configs.find(fmt::format("{}.{}", key, i));
        if (piece == configs.end()) return text;
        text += piece->second;
    }
}

std::vector<int64_t> mirror_numbers(std::string_view text) {
    std::vector<int64_t> numbers;
    for (const std::string_view item : split_nonempty(text, ','))
        numbers.push_back(mirror_number(item));
    return numbers;
}

std::string link_prefix(std::string_view name) {
    return fmt::format("{}{}.", kMirrorLinkPrefix, name);
}

}  // namespace

const char* mirror_state_name(MirrorState state) {
    return kMirrorStateNames.at(static_cast<size_t>(state));
}

std::optional<Offset> MirrorTopic::stop_offset(PartitionIndex partition) const {
    const auto place = static_cast<size_t>(partition.value);
    if (place >= stop_offsets.size() || stop_offsets[place] < 0) return std::nullopt;
    return Offset(stop_offsets[place]);
}

ConfigMap MirrorTopic::to_configs() const {
    ConfigMap configs{{"mirror.link", link},
                      {"mirror.state", mirror_state_name(state)},
                      {"mirror.origin", origin.to_text()}};
    if (generation != 1) configs["mirror.generation"] = std::to_string(generation);
    if (offset_gap != 0) configs["mirror.offset.gap"] = std::to_string(offset_gap);
    if (!failure.reason.empty()) {
        configs["mirror.failure.reason"] = failure.reason;
        configs["mirror.failure.cause"] = failure.cause;
        put_pieces(configs, "mirror.failure.partitions", joined(failure.partitions, ","));
    }
    put_pieces(configs, "mirror.stop.offsets", joined(stop_offsets, ","));
    return configs;
}

std::optional<MirrorTopic> mirror_of(const ConfigMap& topic_configs) {
    if (!topic_configs.contains("mirror.link")) return std::nullopt;
    const auto value = [&](const char* key) { return mirror_value(topic_configs, key); };
    MirrorTopic topic;
    topic.link = value("mirror.link");
    const auto* state = std::ranges::find(kMirrorStateNames, value("mirror.state"));
    topic.state = state == kMirrorStateNames.end()
                      ? MirrorState::Paused
                      : static_cast<MirrorState>(state - kMirrorStateNames.begin());
    const std::string origin = value("mirror.origin");
    const size_t colon = origin.rfind(':');
    topic.origin = {origin.substr(0, colon),
                    Uuid::parse(origin.substr(colon + 1)).value_or(Uuid())};
    topic.generation = std::max<int64_t>(1, mirror_number(value("mirror.generation")));
    topic.offset_gap = mirror_number(value("mirror.offset.gap"));
    topic.failure = {value("mirror.failure.reason"), value("mirror.failure.cause"),
                     mirror_numbers(joined_pieces(topic_configs, "mirror.failure.partitions"))};
    topic.stop_offsets = mirror_numbers(joined_pieces(topic_configs, "mirror.stop.offsets"));
    return topic;
}

ConfigMap MirrorNotes::to_fields() const {
    const auto flag = [](bool is_set) { return is_set ? "true" : ""; };
    return {{"current.ms", current_ms < 0 ? "" : std::to_string(current_ms)},
            {"behind", flag(is_behind)},
            {"paused", flag(was_paused)},
            {"skipped", joined(skipped, ",")},
            {"verified", joined(verified, ",")},
            {"suspects", joined(suspects, ",")},
            {"last.ends", joined(last_ends, ",")},
            {"last.times", joined(last_times, ",")},
            {"kept.start", flag(keeps_start)},
            {"kept.keys", joined(kept_keys, ",")},
            {"reversed.origin", reversed_origin},
            {"reversed.generation",
             reversed_generation == 0 ? "" : std::to_string(reversed_generation)}};
}

MirrorNotes MirrorNotes::from_fields(const ConfigMap& fields) {
    const auto text = [&](const char* name) { return mirror_value(fields, name); };
    return {text("current.ms").empty() ? -1 : mirror_number(text("current.ms")),
            !text("behind").empty(),
            !text("paused").empty(),
            mirror_numbers(text("skipped")),
            mirror_numbers(text("verified")),
            mirror_numbers(text("last.ends")),
            mirror_numbers(text("last.times")),
            !text("kept.start").empty(),
            split_list(text("kept.keys")),
            text("reversed.origin"),
            mirror_number(text("reversed.generation")),
            mirror_numbers(text("suspects"))};
}

MirrorNotes mirror_notes_of(const ConfigMap& topic_configs) {
    ConfigMap fields = MirrorNotes().to_fields();
    for (auto& [name, text] : fields)
        text = joined_pieces(topic_configs, kMirrorNotePrefix + name);
    return MirrorNotes::from_fields(fields);
}

ConfigMap mirror_note_configs(const MirrorNotes& notes) {
    ConfigMap configs;
    for (const auto& [name, text] : notes.to_fields())
        put_pieces(configs, kMirrorNotePrefix + name, text);
    return configs;
}

int64_t noted_at(const std::vector<int64_t>& list, int32_t partition, int64_t otherwise) {
    const auto place = static_cast<size_t>(partition);
    return place < list.size() ? list[place] : otherwise;
}

void note_at(std::vector<int64_t>& list, int32_t partition, int64_t value) {
    if (noted_at(list, partition) == value) return;
    const auto place = static_cast<size_t>(partition);
    list.resize(std::max(list.size(), place + 1));
    list[place] = value;
}

ConfigMap MirrorLink::to_configs() const {
    const std::string prefix = link_prefix(name);
    ConfigMap configs{{prefix + "version", "1"},
                      {prefix + "source", source},
                      {prefix + "cluster.id", source_cluster_id}};
    if (!has_cluster_id) configs[prefix + "cluster.id.random"] = "true";
    if (!finds_topics) configs[prefix + "closed"] = "true";
    for (const auto& [key, value] : settings)
        configs[fmt::format("{}set.{}", prefix, key)] = value;
    put_pieces(configs, prefix + "login", login);
    put_pieces(configs, prefix + "acls", joined(acls, ",", &Uuid::to_string));
    put_pieces(configs, prefix + "ended", joined(ended, ","));
    return configs;
}

bool MirrorLink::connects_like(const MirrorLink& other) const {
    return source == other.source && login == other.login &&
           source_cluster_id == other.source_cluster_id;
}

std::vector<std::string> mirror_names(const Image& image) {
    std::vector<std::string> names;
    const ConfigMap& configs = image.configs.broker("");
    for (auto at = configs.lower_bound(kMirrorLinkPrefix);
         at != configs.end() && at->first.starts_with(kMirrorLinkPrefix); ++at) {
        std::string_view rest = std::string_view(at->first).substr(kMirrorLinkPrefix.size());
        const std::string_view name = take_until(rest, '.');
        if (rest == "version" && at->second == "1") names.emplace_back(name);
    }
    return names;
}

std::optional<MirrorLink> find_mirror(const Image& image, std::string_view name) {
    const ConfigMap& configs = image.configs.broker("");
    const std::string prefix = link_prefix(name);
    if (mirror_value(configs, prefix + "version") != "1") return std::nullopt;
    MirrorLink link;
    link.name = name;
    link.source = mirror_value(configs, prefix + "source");
    link.source_cluster_id = mirror_value(configs, prefix + "cluster.id");
    link.has_cluster_id = !configs.contains(prefix + "cluster.id.random");
    link.finds_topics = !configs.contains(prefix + "closed");
    const std::string set = prefix + "set.";
    for (auto at = configs.lower_bound(set); at != configs.end() && at->first.starts_with(set);
         ++at)
        link.settings[at->first.substr(set.size())] = at->second;
    link.login = joined_pieces(configs, prefix + "login");
    for (const std::string& id : split_list(joined_pieces(configs, prefix + "acls")))
        link.acls.push_back(Uuid::parse(id).value_or(Uuid()));
    for (std::string& topic : split_list(joined_pieces(configs, prefix + "ended")))
        link.ended.insert(std::move(topic));
    return link;
}

std::vector<MirroredTopic> topics_of_mirror(const Image& image, std::string_view name) {
    std::vector<MirroredTopic> topics;
    for (const auto& [target, configs] : image.configs.by_target) {
        if (target.type != ConfigResource::Topic) continue;
        std::optional<MirrorTopic> mirror = mirror_of(*configs);
        if (!mirror || mirror->link != name) continue;
        if (const TopicImage* topic = image.topics.find(std::string_view(target.name))) {
            topics.push_back({topic, *std::move(mirror)});
        }
    }
    return topics;
}

bool is_mirror_key(ConfigResource resource, std::string_view key) {
    if (resource == ConfigResource::Broker) return key.starts_with(kMirrorLinkPrefix);
    return resource == ConfigResource::Topic && key.starts_with("mirror.");
}

std::string mirror_name_fault(std::string_view name) {
    const auto is_allowed = [](char c) { return is_alphanumeric(c) || c == '-' || c == '_'; };
    if (!name.empty() && name.size() <= kMirrorNameBytesMax &&
        std::ranges::all_of(name, is_allowed)) {
        return {};
    }
    return fmt::format("a mirror's name has 1 to {} ASCII letters, digits, '-' or '_'",
                       kMirrorNameBytesMax);
}

}  // namespace millrace::metadata
