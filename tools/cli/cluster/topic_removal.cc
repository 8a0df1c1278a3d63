// tools/cli/cluster/topic_removal.cc: `topic delete` and `topic trim`.
#include <fmt/core.h>

#include <iostream>
#include <map>

#include "cli/client/client.h"
#include "cli/client/config_request.h"
#include "cli/client/offsets.h"
#include "cli/client/topic_deletion.h"
#include "cli/failures.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "cli/text/plain_number.h"
#include "millrace/base/internal_topics.h"
#include "millrace/wire/gen/delete_records_request.h"
#include "millrace/wire/gen/delete_records_response.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

/// --yes alone does not show that the user knows what the topic is.
void refuse_internal(const std::string& name) {
    const internal_topics::Topic* internal = internal_topics::find(name);
    if (internal == nullptr) return;
    throw Failure{kUsage, fmt::format("{} is an internal topic: it holds {}", name, internal->holds),
                  "To lose that data, add --internal. Nothing was deleted."};
}

void remove_topics(const Context& context, const std::vector<std::string>& names, bool dry_run, bool internal) {
    Client client(context);
    std::string list;
    for (const std::string& name : names) {
        client.topic(name);  // unknown ones are refused before anything is deleted
        if (!internal) refuse_internal(name);
        list += (list.empty() ? "" : ", ") + name;
    }
    Json items = Json::array();
    if (dry_run) {
        if (!context.json()) {
            std::cout << "would delete " << list << '\n';
            return;
        }
        for (const std::string& name : names)
            items.push_back({{"name", name}, {"deleted", false}});
        return print_items("TopicList", std::move(items));
    }
    confirm(context, fmt::format("delete {} with all data?", list));
    const auto response = delete_topics(client, names);
    Failures failures;
    bool some_done = false;
    for (const auto& result : response.responses) {
        const std::string name = result.name.value_or("");
        items.push_back({{"name", name}, {"deleted", result.error_code == 0}});
        if (result.error_code != 0) {
            const Failure failure = failure_of(result.error_code, result.error_message);
            items.back()["error"] = failure.error;
            failures.add("topic '" + name + "'", failure);
            continue;
        }
        some_done = true;
        if (!context.json()) std::cout << "deleted topic " << name << '\n';
    }
    if (context.json()) print_items("TopicList", std::move(items));
    failures.finish(some_done);
}

struct TrimOptions {
    std::string name;
    std::string before;
    int partition = -1;
    bool internal = false;
    bool dry_run = false;
};

/// -1 stands for the high watermark, as in DeleteRecords.
int64_t offset_of(const std::string& text) {
    if (text == "latest" || text == "end") return -1;
    const auto offset = number_of<int64_t>(without_grouping(text));
    if (offset && *offset >= 0) return *offset;
    throw Failure{kUsage, fmt::format("'{}' is not a valid offset", text),
                  "Use --before OFFSET or --before latest."};
}

/// Says of every partition where it starts now, or why it was not trimmed.
class TrimReport {
  public:
    TrimReport(const Context& context, std::string topic)
        : context_(context), topic_(std::move(topic)) {}

    /// A leader that does not answer keeps nobody from asking the others.
    void ask(Client& client, int32_t leader, const wire::DeleteRecordsRequest& request) {
        try {
            if (leader < 0) throw failure_of(wire_error(ErrorCode::LeaderNotAvailable), {});
            const auto response = client.ask_node<wire::DeleteRecordsResponse>(leader, request);
            for (const auto& found : response.topics) {
                for (const auto& p : found.partitions) {
                    if (p.error_code == 0)
                        trimmed(p.partition_index, p.low_watermark);
                    else
                        refused(p.partition_index, reason(client, p.error_code));
                }
            }
        } catch (const Failure& failure) {
            for (const auto& p : request.topics.front().partitions)
                refused(p.partition_index, failure);
        }
    }

    void finish() {
        Json items = Json::array();
        bool some_done = false;
        for (auto& [partition, item] : items_) {
            const bool done = item.contains("startOffset");
            some_done |= done;
            if (done && !context_.json())
                std::cout << fmt::format("{}-{} starts at {}\n", topic_, partition,
                                         item["startOffset"].get<int64_t>());
            items.push_back(std::move(item));
        }
        if (context_.json()) print_items("PartitionList", std::move(items));
        failures_.finish(some_done);
    }

  private:
    /// Empty unless a mirror copies the topic. DeleteRecords has no field for a message.
    std::string mirror_of_topic(Client& client) const {
        const auto request = configs_request(kTopicResource, {topic_}, {"mirror.link", "mirror.state"});
        std::map<std::string, std::string> values;
        const auto response = client.ask<wire::DescribeConfigsResponse>(request);
        for (const auto& result : response.results) {
            for (const auto& config : result.configs) values[config.name] = config.value.value_or("");
        }
        return values["mirror.state"] == "stopped" ? "" : values["mirror.link"];
    }

    Failure reason(Client& client, int16_t error) {
        if (error != wire_error(ErrorCode::PolicyViolation)) return failure_of(error, {});
        if (!mirror_) mirror_ = mirror_of_topic(client);
        if (!mirror_->empty()) {
            return {kFailed, fmt::format("the topic is read-only: the mirror {} copies it", *mirror_),
                    "Delete the records in the mirror's source, or promote it first: millrace mirror promote " + *mirror_,
                    error};
        }
        return {kFailed, "records cannot be deleted from a compacted topic unless its cleanup.policy includes delete",
                "Enable deletion, which also applies the topic's retention limits: "
                "millrace config set topic " + topic_ + " cleanup.policy=compact,delete", error};
    }

    void trimmed(int32_t partition, int64_t start) {
        items_[partition] = {{"topic", topic_}, {"partition", partition}, {"startOffset", start}};
    }

    void refused(int32_t partition, const Failure& failure) {
        items_[partition] = {{"topic", topic_}, {"partition", partition}, {"error", failure.error}};
        failures_.add(fmt::format("{}-{}", topic_, partition), failure);
    }

    const Context& context_;
    std::string topic_;
    std::optional<std::string> mirror_;
    std::map<int32_t, Json> items_;  // by partition, whoever answered first
    Failures failures_;
};

void trim_topic(const Context& context, const TrimOptions& options) {
    const int64_t before = offset_of(options.before);
    Client client(context);
    const auto topic = client.topic(options.name);
    if (!options.internal && !topic.is_internal) refuse_internal(options.name);  // brokers refuse the others
    std::map<int32_t, wire::DeleteRecordsRequest> by_leader;
    size_t count = 0;
    for (const auto& partition : topic.partitions) {
        if (options.partition >= 0 && partition.partition_index != options.partition) continue;
        auto& request = by_leader[partition.leader_id];
        if (request.topics.empty()) request.topics.emplace_back().name = options.name;
        request.timeout_ms = client.timeout_ms();
        auto& wanted = request.topics.front().partitions.emplace_back();
        wanted.partition_index = partition.partition_index;
        wanted.offset = before;
        ++count;
    }
    if (count == 0) {
        throw Failure{
            kNotFound,
            fmt::format("topic '{}' has no partition {}", options.name, options.partition),
            fmt::format("Specify a partition from 0 to {}.", topic.partitions.size() - 1)};
    }
    const std::string what =
        fmt::format("records of {} ({}) before offset {}", options.name,
                    counted(static_cast<int64_t>(count), "partition"), options.before);
    if (options.dry_run) {
        if (!context.json()) {
            std::cout << "would delete " << what << '\n';
            return;
        }
        Json items = Json::array();
        for (const auto& [leader, request] : by_leader) {
            for (const auto& p : request.topics.front().partitions)
                items.push_back({{"topic", options.name},
                                 {"partition", p.partition_index},
                                 {"before", p.offset == -1 ? Json("latest") : Json(p.offset)},
                                 {"deleted", false}});
        }
        return print_items("PartitionList", std::move(items));
    }
    confirm(context, fmt::format("delete {}?", what));
    TrimReport report(context, options.name);
    for (const auto& [leader, request] : by_leader)
        report.ask(client, leader, request);
    report.finish();
}

}  // namespace

void add_topic_removal_commands(Command topic, Context& context) {
    Command remove = topic.add_subcommand("delete", "Delete topics and their data");
    auto names = std::make_shared<std::vector<std::string>>();
    auto dry_run = std::make_shared<bool>(false);
    auto internal = std::make_shared<bool>(false);
    remove->add_option("name", *names, "Topic names")->required();
    remove->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    remove->add_flag("--dry-run", *dry_run, "Show what would be deleted without deleting it");
    remove->add_flag("--internal", *internal, "Allow internal topics, and lose the state that they hold");
    add_connection_options(*remove, context);
    remove->callback([&context, names, dry_run, internal] { remove_topics(context, *names, *dry_run, *internal); });

    Command trim = topic.add_subcommand("trim", "Delete the records before an offset");
    auto options = std::make_shared<TrimOptions>();
    trim->add_option("name", options->name, "Topic name")->required();
    trim->add_option("--before", options->before,
                     "First offset to keep, or 'latest' to delete all records")->required();
    trim->add_option("-p,--partition", options->partition, "Trim only this partition (default: all)")->default_str("");
    trim->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    trim->add_flag("--dry-run", options->dry_run, "Show what would be deleted without deleting it");
    trim->add_flag("--internal", options->internal, "Allow an internal topic, and lose the state that it holds");
    add_connection_options(*trim, context);
    trim->callback([&context, options] { trim_topic(context, *options); });
}

}  // namespace millrace::cli
