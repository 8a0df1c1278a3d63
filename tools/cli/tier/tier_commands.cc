// tools/cli/tier/tier_commands.cc: the group `tier`, and `tier status`.
#include "cli/tier/tier_commands.h"

#include <fmt/core.h>
#include <fmt/format.h>

#include <iostream>
#include <memory>

#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/tier/tier_mount.h"
#include "cli/tier/tier_survey.h"
#include "cli/tier/tier_verify.h"

namespace millrace::cli {
namespace {

using TierFigures = tiering::ReplicaStatus;

Json tier_text_json(const std::string& text) { return text.empty() ? Json() : Json(text); }

Json tiered_partition_json(const TieredPartition& partition) {
    Json item;
    item["partition"] = partition.index;
    item["leader"] = partition.leader;
    item["state"] = tier_state_name(partition.state());
    const TierFigures status = partition.status.value_or(TierFigures());
    const auto add = [&](const char* name, int64_t value, bool known) {
        item[name] = known && value >= 0 ? Json(value) : Json();
    };
    const bool reported = partition.status.has_value();
    add("logStartOffset", status.log_start, reported);
    add("localStartOffset", status.local_start, reported);
    add("lastTieredOffset", status.tiered_end, reported);
    add("logEndOffset", status.log_end, reported);
    add("localBytes", status.local_bytes, reported);
    add("remoteBytes", status.remote_bytes, reported);
    add("remoteSegments", status.remote_segments, reported);
    add("copyLagBytes", status.copy_lag_bytes, status.leader);
    add("copyLagSegments", status.copy_lag_segments, status.leader);
    add("deleteLagBytes", status.delete_lag_bytes, status.leader);
    add("deleteLagSegments", status.delete_lag_segments, status.leader);
    add("waitingMs", status.waiting_ms, status.leader);
    item["wait"] = status.leader ? Json(tiering::upload_wait_name(status.wait)) : Json();
    item["cause"] = tier_text_json(partition.cause());
    item["fix"] = tier_text_json(partition.fix());
    return item;
}

/// The first of its worst partitions.
const TieredPartition* worst_tiered_partition(const TieredTopic& topic) {
    const TierState worst = topic.state();
    for (const TieredPartition& partition : topic.partitions) {
        if (worst != TierState::Ok && partition.state() == worst) return &partition;
    }
    return nullptr;
}

Json tiered_topic_json(const TieredTopic& topic, bool with_partitions) {
    Json item;
    item["topic"] = topic.name;
    item["state"] = tier_state_name(topic.state());
    item["partitionCount"] = topic.partitions.size();
    item["unknownPartitionCount"] = topic.count(TierState::Unknown);
    item["localBytes"] = topic.sum(&TierFigures::local_bytes);
    item["replicaBytes"] = topic.replica_bytes();
    item["remoteBytes"] = topic.sum(&TierFigures::remote_bytes);
    item["remoteSegments"] = topic.sum(&TierFigures::remote_segments);
    item["copyLagBytes"] = topic.sum(&TierFigures::copy_lag_bytes);
    item["copyLagSegments"] = topic.sum(&TierFigures::copy_lag_segments);
    item["deleteLagBytes"] = topic.sum(&TierFigures::delete_lag_bytes);
    const TieredPartition* worst = worst_tiered_partition(topic);
    item["cause"] = worst != nullptr ? tier_text_json(worst->cause()) : Json();
    item["fix"] = worst != nullptr ? tier_text_json(worst->fix()) : Json();
    if (!with_partitions) return item;
    item["partitions"] = Json::array();
    for (const TieredPartition& partition : topic.partitions)
        item["partitions"].push_back(tiered_partition_json(partition));
    return item;
}

std::string tier_trouble_text(const TieredTopic& topic) {
    const TieredPartition* worst = worst_tiered_partition(topic);
    if (worst == nullptr) return {};
    const std::string fix = worst->fix();
    return fmt::format("\n{}-{} is {}: {}\n{}", printable(topic.name), worst->index,
                       tier_state_name(worst->state()), printable(worst->cause()),
                       fix.empty() ? "" : "fix: " + printable(fix) + "\n");
}

std::string tiered_partitions_text(const TieredTopic& topic) {
    Table table({">PART", ">LEADER", ">START", ">LOCAL START", ">LAST TIERED", ">END", ">LOCAL",
                 ">REMOTE", ">TO UPLOAD", "STATE"});
    for (const TieredPartition& partition : topic.partitions) {
        const TierFigures status = partition.status.value_or(TierFigures());
        const auto offset = [](int64_t value) { return value < 0 ? "-" : grouped(value); };
        const auto size = [](int64_t value, bool known) { return known ? bytes_text(value) : "-"; };
        std::string state = tier_state_name(partition.state());
        if (status.leader && status.wait != tiering::UploadWait::None) {
            state += fmt::format(" ({})", tiering::upload_wait_name(status.wait));
        }
        const bool reported = partition.status.has_value();
        table.add({std::to_string(partition.index), std::to_string(partition.leader),
                   offset(status.log_start), offset(status.local_start), offset(status.tiered_end),
                   offset(status.log_end), size(status.local_bytes, reported),
                   size(status.remote_bytes, reported), size(status.copy_lag_bytes, status.leader),
                   std::move(state)});
    }
    return table.to_string() + tier_trouble_text(topic);
}

std::string tiered_topics_text(const TierSurvey& survey) {
    Table table({"TOPIC", "STATE", ">PARTITIONS", ">LOCAL", ">REMOTE", ">SEGMENTS", ">TO UPLOAD"});
    std::string notes;
    for (const TieredTopic& topic : survey.topics) {
        table.add({topic.name, tier_state_name(topic.state()),
                   grouped(static_cast<int64_t>(topic.partitions.size())),
                   bytes_text(topic.sum(&TierFigures::local_bytes)),
                   bytes_text(topic.sum(&TierFigures::remote_bytes)),
                   grouped(topic.sum(&TierFigures::remote_segments)),
                   bytes_text(topic.sum(&TierFigures::copy_lag_bytes))});
        notes += tier_trouble_text(topic);
    }
    for (const auto& [broker, report] : survey.brokers) {
        if (report.sweep_segments == 0 && report.sweep_problem.empty()) continue;
        notes += fmt::format(
            "\nbroker {} {} {} of topics that are deleted or no longer "
            "tiered{}{}\n",
            broker, report.sweep_problem.empty() ? "is deleting" : "still keeps",
            counted(report.sweep_segments, "remote segment"),
            report.sweep_problem.empty() ? "" : ": ", printable(report.sweep_problem));
        if (!report.sweep_fix.empty()) notes += "fix: " + printable(report.sweep_fix) + "\n";
    }
    if (!survey.topics.empty()) return table.to_string() + notes;
    if (survey.brokers.empty()) {
        return "No topic is tiered. Brokers first need remote.log.storage.system.enable=true and "
               "remote.log.storage.url.\n";
    }
    for (const auto& [broker, report] : survey.brokers) {
        if (report.foreign_store.empty()) continue;
        return fmt::format("No topic is tiered.\n\n{}\nfix: {}\n", printable(report.foreign_store),
                           tiering::kForeignStoreFix);
    }
    return "No topic is tiered. To tier one: millrace topic alter TOPIC -c "
           "remote.storage.enable=true\n" +
           notes;
}

void show_tier_status(const Context& context, const std::optional<std::string>& topic) {
    Client client(context);
    const TierSurvey survey = survey_tiers(client, topic);
    if (survey.brokers.empty() && survey.foreign_brokers.empty()) {
        throw Failure{kNoConnection, "no broker reported the status of tiered storage",
                      "Check the brokers: millrace health"};
    }
    if (topic && survey.topics.empty()) {
        throw Failure{
            kNotFound, fmt::format("the topic {} is not tiered", *topic),
            survey.brokers.empty()
                ? "Set remote.log.storage.system.enable=true and remote.log.storage.url "
                  "on the brokers."
                : fmt::format("millrace topic alter {} -c remote.storage.enable=true", *topic)};
    }
    if (!survey.silent_brokers.empty()) {
        std::cerr << fmt::format("warning: these brokers did not respond: {}\n",
                                 fmt::join(survey.silent_brokers, ","));
    }
    if (context.json()) {
        Json items = Json::array();
        for (const TieredTopic& one : survey.topics)
            items.push_back(tiered_topic_json(one, topic.has_value()));
        print_items("TierStatus", std::move(items));
    } else if (context.output == "name") {
        for (const TieredTopic& one : survey.topics)
            std::cout << name_line(one.name);
    } else {
        std::cout << (topic ? tiered_partitions_text(survey.topics.front())
                            : tiered_topics_text(survey));
    }
}

}  // namespace

void add_tier_commands(Command root, Context& context) {
    Command tier = root.add_subcommand("tier", "Inspect and restore tiered storage");
    tier->require_subcommand(1);
    Command status = tier->add_subcommand(
        "status", "Show the local and remote bytes of tiered topics, and why uploads wait");
    auto topic = std::make_shared<std::string>();
    status->add_option("topic", *topic, "Show this topic's partitions and their offsets");
    add_connection_options(*status, context);
    status->callback([&context, topic] {
        show_tier_status(context, topic->empty() ? std::nullopt : std::optional(*topic));
    });
    add_tier_mount(tier, context);
    add_tier_verify(tier, context);
}

}  // namespace millrace::cli
