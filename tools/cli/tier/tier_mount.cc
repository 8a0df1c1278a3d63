// tools/cli/tier/tier_mount.cc: finds a topic in another cluster's store, and creates its mount.
#include "cli/tier/tier_mount.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "cli/client/service_call.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/tier/bucket_access.h"
#include "millrace/base/json_limits.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"

namespace millrace::cli {
namespace {

struct MountOptions {
    std::string url;
    std::string topic;
    std::string name;
    std::string topic_id;
    int32_t partitions = -1;
    int32_t replication_factor = -1;
    bool dry_run = false;
};

struct StoredTopic {
    std::string id;
    int64_t partitions = 0;
    int64_t segments = 0;
};

/// A broker lists the store, which shows that brokers can read it.
std::vector<StoredTopic> find_stored_topics(Client& client, const MountOptions& options) {
    const Json body{{"version", 1}, {"url", options.url}, {"topic", options.topic}};
    const auto response = call_service(
        client.any(), {"tier.find", body.dump(-1, ' ', false, Json::error_handler_t::replace)},
        client.deadline());
    if (!response) {
        throw Failure{kFailed, "the broker does not run Millrace's tiered storage",
                      "Set remote.log.storage.system.enable=true and remote.log.storage.url on "
                      "all brokers."};
    }
    if (response->error != ErrorCode::None) {
        Failure failure = failure_of(static_cast<int16_t>(response->error), response->body);
        if (response->error == ErrorCode::RequestTimedOut) {
            failure.fix = "Give --topic-id and --partitions, which need no listing.";
        } else if (response->error == ErrorCode::KafkaStorageError ||
                   response->error == ErrorCode::InvalidConfig) {
            failure.error = printable(response->body);
            failure.fix = "Check the URL. The brokers read it with their own credentials.";
        }
        throw Failure(std::move(failure));
    }
    std::vector<StoredTopic> found;
    try {
        if (!exceeded_json_limit(response->body).empty()) throw std::runtime_error("too large");
        const Json parsed = Json::parse(response->body);
        for (const Json& topic : parsed.at("topics")) {
            found.push_back({topic.at("topicId").get<std::string>(),
                             topic.at("partitions").get<int32_t>(),
                             topic.at("segments").get<int64_t>()});
        }
    } catch (const std::exception&) {
        throw Failure{kFailed, "the broker's list of stored topics cannot be read",
                      "Use a command of the same release as the brokers."};
    }
    return found;
}

StoredTopic choose_stored_topic(Client& client, const MountOptions& options) {
    if (!options.topic_id.empty() && options.partitions > 0) {
        return {options.topic_id, options.partitions};
    }
    std::vector<StoredTopic> found = find_stored_topics(client, options);
    std::erase_if(found, [&](const StoredTopic& one) {
        return !options.topic_id.empty() && one.id != options.topic_id;
    });
    if (found.empty()) {
        throw Failure{kNotFound,
                      fmt::format("the store has no segment of the topic {}{}", options.topic,
                                  options.topic_id.empty() ? "" : " with this id"),
                      "Use the remote.log.storage.url of the other cluster, with its prefix."};
    }
    if (found.size() > 1) {
        std::string ids;
        for (const StoredTopic& one : found) {
            ids += fmt::format("{}{} ({})", ids.empty() ? "" : ", ", printable(one.id),
                               counted(one.segments, "segment"));
        }
        throw Failure{kUsage,
                      fmt::format("the store has several topics named {}: {}", options.topic, ids),
                      "Choose one with --topic-id."};
    }
    if (options.partitions > 0) found.front().partitions = options.partitions;
    return found.front();
}

void mount_topic(const Context& context, const MountOptions& options) {
    if (!options.topic_id.empty() && !Uuid::parse(options.topic_id)) {
        throw Failure{kUsage, "--topic-id is not a topic id",
                      "Give the 22 characters that `millrace topic describe` shows."};
    }
    const auto is_count = [](int32_t number) { return number == -1 || number > 0; };
    if (!is_count(options.partitions) || !is_count(options.replication_factor) ||
        options.replication_factor > INT16_MAX) {
        throw Failure{kUsage, "--partitions or --replication-factor is out of range",
                      "Give a number above 0, or leave the option out."};
    }
    // The URL becomes a config that cannot be altered, so a secret in it must not get that far.
    settings_of_url(options.url);
    Client client(context);
    const StoredTopic source = choose_stored_topic(client, options);
    wire::CreateTopicsRequest request;
    request.timeout_ms = client.timeout_ms();
    request.validate_only = options.dry_run;
    auto& topic = request.topics.emplace_back();
    topic.name = options.name.empty() ? options.topic : options.name;
    topic.num_partitions = static_cast<int32_t>(source.partitions);
    topic.replication_factor = static_cast<int16_t>(options.replication_factor);
    const auto set = [&](const char* name, std::string value) {
        auto& config = topic.configs.emplace_back();
        config.name = name;
        config.value = std::move(value);
    };
    set("cleanup.policy", "delete");
    set("remote.mount.topic", options.topic + "-" + source.id);
    set("remote.mount.url", options.url);
    set("remote.storage.enable", "true");

    Json items = Json::array();
    const auto response = client.ask<wire::CreateTopicsResponse>(request);
    for (const auto& result : response.topics) {
        if (result.error_code != 0) {
            Failure failure = failure_of(result.error_code, result.error_message);
            if (error_code_from(result.error_code) == ErrorCode::TopicAlreadyExists) {
                failure.fix = "Give the mount another name with --as.";
            }
            throw Failure(std::move(failure));
        }
        items.push_back({{"name", result.name},
                         {"id", result.topic_id.to_string()},
                         {"partitions", result.num_partitions},
                         {"replicationFactor", result.replication_factor},
                         {"sourceTopic", options.topic},
                         {"sourceTopicId", source.id}});
        if (context.json()) continue;
        std::cout << (context.output == "name"
                          ? name_line(result.name)
                          : fmt::format("{} {} as the read-only topic {} ({})\n",
                                        options.dry_run ? "would mount" : "mounted", options.topic,
                                        result.name, counted(result.num_partitions, "partition")));
    }
    if (context.json()) print_items("TopicList", std::move(items));
}

}  // namespace

void add_tier_mount(Command tier, Context& context) {
    Command mount = tier->add_subcommand(
        "mount", "Create a read-only topic that reads the uploaded segments of another cluster");
    auto options = std::make_shared<MountOptions>();
    mount->add_option("url", options->url, "The remote.log.storage.url of the other cluster")
        ->required();
    mount->add_option("topic", options->topic, "The topic's name in the other cluster")->required();
    mount->add_option("--as", options->name, "The name in this cluster (default: the same)")
        ->type_name("NAME");
    mount->add_option("--topic-id", options->topic_id,
                      "The topic's id, if the store has several topics of this name");
    mount
        ->add_option("-p,--partitions", options->partitions,
                     "Number of partitions (default: up to the last one that has a segment)")
        ->default_str("");
    mount
        ->add_option("-r,--replication-factor", options->replication_factor,
                     "Replication factor (default: the cluster's default.replication.factor)")
        ->default_str("");
    mount->add_flag("--dry-run", options->dry_run, "Check everything, and create nothing");
    add_connection_options(*mount, context);
    mount->callback([&context, options] { mount_topic(context, *options); });
}

}  // namespace millrace::cli
