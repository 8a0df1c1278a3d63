// src/broker/share/share_settings.cc: group configs over the broker's, within the broker's bounds.
#include "broker/share/share_settings.h"

#include <algorithm>
#include <charconv>
#include <string_view>

#include "millrace/broker/shard.h"
#include "millrace/metadata/config_schema.h"

namespace millrace::broker {

namespace {

/// REQUIRES: an ISO 8601 duration that the config's validator accepts.
Duration iso_duration(std::string_view text) {
    constexpr double kMillisMax = 1e15;
    double millis = 0;
    const char* const end = text.data() + text.size();
    for (const char* at = text.data(); at < end; ++at) {
        double count = 0;
        at = std::from_chars(at, end, count, std::chars_format::fixed).ptr;
        if (at == end) break;
        if (*at == 'D' || *at == 'd') millis += count * 86'400'000;
        if (*at == 'H' || *at == 'h') millis += count * 3'600'000;
        if (*at == 'M' || *at == 'm') millis += count * 60'000;
        if (*at == 'S' || *at == 's') millis += count * 1'000;
    }
    return milliseconds(static_cast<int64_t>(std::min(millis, kMillisMax)));
}

}  // namespace

ShareSettings make_share_settings(const Shard& shard, const std::string& group) {
    constexpr auto kGroup = metadata::ConfigResource::Group;
    constexpr std::string_view kByDuration = "by_duration:";
    const metadata::ConfigMap& own = shard.image().configs.of({kGroup, group});
    const auto text = [&](const std::string& name) -> std::string {
        const auto found = own.find(name);
        if (found == own.end()) return "";
        return metadata::normal_config_text(*metadata::find_config_key(kGroup, name), found->second)
            .value_or("");
    };
    const auto number = [&](const std::string& name) {
        const config::BrokerConfig& config = shard.config();
        int64_t value = config.number("group.share." + name);
        const std::string given = text("share." + name);
        if (given.empty()) return value;
        std::from_chars(given.data(), given.data() + given.size(), value);
        return std::min(std::max(value, config.number("group.share.min." + name)),
                        config.number("group.share.max." + name));
    };

    ShareSettings settings;
    settings.group = group;
    settings.rules.lock = milliseconds(number("record.lock.duration.ms"));
    settings.rules.delivery_limit = static_cast<int16_t>(number("delivery.count.limit"));
    settings.rules.locks_max = static_cast<int32_t>(number("partition.max.record.locks"));
    settings.rules.may_renew = text("share.renew.acknowledge.enable") != "false";
    settings.read_committed = text("share.isolation.level") == "read_committed";
    const std::string reset = text("share.auto.offset.reset");
    if (reset == "earliest") settings.reset = ShareSettings::Reset::Earliest;
    if (reset.starts_with(kByDuration)) {
        settings.reset = ShareSettings::Reset::ByDuration;
        settings.reset_age = iso_duration(std::string_view(reset).substr(kByDuration.size()));
    }
    if (shard.image().features.level("share.version") >= 2) {
        settings.dead_letter_topic = text("errors.deadletterqueue.topic.name");
    }
    settings.rules.has_dead_letter_topic = !settings.dead_letter_topic.empty();
    settings.copies_dead_letters = text("errors.deadletterqueue.copy.record.enable") == "true";
    return settings;
}

}  // namespace millrace::broker
