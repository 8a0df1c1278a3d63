// tools/cli/cluster/topic_list.cc: `topic list`, `topic create`, and the tree below `topic`.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/client/alter_configs.h"
#include "cli/client/config_request.h"
#include "cli/cluster/reassignments.h"
#include "cli/cluster/topic_placement.h"
#include "cli/cluster/topic_sizes.h"
#include "cli/failures.h"
#include "cli/records/record_commands.h"
#include "cli/text/list_page.h"
#include "cli/text/plain_number.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"

namespace millrace::cli {
namespace {

struct ListOptions {
    ListPage page;
    bool exclude_internal = false;
    bool sizes = false;
};

struct TopicRow {
    std::string name;
    Uuid id;
    size_t partitions = 0;
    size_t replicas = 0;
    bool internal = false;
    TopicSize size{};
};

std::vector<TopicRow> topic_rows(Client& client, bool exclude_internal, MetadataTopics& topics) {
    std::vector<TopicRow> rows;
    const auto read = [&client] { return client.metadata(std::nullopt).topics; };
    topics = read();
    const Reassignments reassignments = reassignments_of(client, topics, read);
    for (const auto& topic : topics) {
        TopicRow row{topic.name.value_or(""), topic.topic_id, topic.partitions.size(), 0, topic.is_internal};
        // Ours keep plans, Kafka's offsets: nobody made them.
        if (exclude_internal && (row.internal || row.name.starts_with("__"))) continue;
        for (const auto& p : topic.partitions) {
            row.replicas = std::max(row.replicas,
                                    reassignments.replication_factor(row.name, p.partition_index, p.replica_nodes));
        }
        rows.push_back(std::move(row));
    }
    std::sort(rows.begin(), rows.end(), [](const TopicRow& a, const TopicRow& b) { return a.name < b.name; });
    return rows;
}

const std::vector<ListColumn<TopicRow>>& topic_columns() {
    static const std::vector<ListColumn<TopicRow>> columns = {
        {"name", [](const TopicRow& a, const TopicRow& b) { return a.name < b.name; }},
        {"partitions", [](const TopicRow& a, const TopicRow& b) { return a.partitions < b.partitions; }},
        {"replication-factor", [](const TopicRow& a, const TopicRow& b) { return a.replicas < b.replicas; }},
        {"size", [](const TopicRow& a, const TopicRow& b) { return a.size.bytes < b.size.bytes; }},
    };
    return columns;
}

void add_topic_sizes(Client& client, const MetadataTopics& topics, std::vector<TopicRow>& rows) {
    std::set<std::string> names;
    for (const TopicRow& row : rows) names.insert(row.name);
    auto sizes = topic_sizes(client, topics, names);
    for (TopicRow& row : rows) row.size = sizes[row.name];
}

std::string topic_size_cell(const TopicRow& row) {
    if (!row.size.bytes) return "-";
    return (row.size.known_partitions < row.partitions ? "at least " : "") + bytes_text(*row.size.bytes);
}

void list_topics(const Context& context, const ListOptions& options) {
    Client client(context);
    MetadataTopics topics;
    std::vector<TopicRow> rows = topic_rows(client, options.exclude_internal, topics);
    find_rows(rows, options.page, [](const TopicRow& row) { return std::string_view(row.name); });
    const bool by_size = options.page.sort.ends_with("size");
    const bool with_sizes = options.sizes || by_size;
    if (by_size) add_topic_sizes(client, topics, rows);
    const int64_t total = cut_page(rows, options.page, topic_columns());
    if (with_sizes && !by_size) add_topic_sizes(client, topics, rows);
    if (context.json()) {
        Json items = Json::array();
        for (const TopicRow& row : rows) {
            items.push_back({{"name", row.name},
                             {"id", row.id.to_string()},
                             {"partitions", row.partitions},
                             {"replicationFactor", row.replicas},
                             {"internal", row.internal}});
            if (!with_sizes) continue;
            items.back()["sizeBytes"] = row.size.bytes ? Json(*row.size.bytes) : Json(nullptr);
            items.back()["unknownPartitions"] = row.partitions - std::min(row.size.known_partitions, row.partitions);
        }
        return print_items("TopicList", std::move(items), total);
    }
    std::vector<std::string> headings{"TOPIC", ">PARTITIONS", ">RF", "ID"};
    if (with_sizes) headings.insert(headings.end() - 1, ">SIZE");
    Table table(std::move(headings));
    for (const TopicRow& row : rows) {
        std::vector<std::string> cells{row.name, std::to_string(row.partitions), std::to_string(row.replicas)};
        if (with_sizes) cells.push_back(topic_size_cell(row));
        cells.push_back(row.id.to_string());
        table.add(std::move(cells));
        if (context.output == "name") std::cout << row.name << '\n';
    }
    if (context.output == "table") std::cout << table.to_string();
}

constexpr const char* kByChance =
    "no placement preview: without fault and update domains, the controller's placement is randomized\n";

struct CreateOptions {
    std::vector<std::string> names;
    int partitions = -1;
    int replication_factor = -1;
    std::vector<std::string> configs;
    bool if_not_exists = false;
    bool dry_run = false;
};

/// For the refusal of a config: any topic that is there knows the keys that a new one may have.
std::string key_of_a_topic(Client& client, const CreateOptions& options) {
    std::vector<ConfigChange> changes;
    for (const std::string& text : options.configs)
        changes.push_back(parse_change(text));
    try {
        const auto topics = client.metadata(std::nullopt).topics;
        if (topics.empty()) return "";
        return key_meant(client, kTopicResource, topics.front().name.value_or(""), changes);
    } catch (const Failure&) {
        return "";  // what is to be reported is the refusal
    }
}

void add_refusal(Client& client, const CreateOptions& options,
                 const wire::CreateTopicsResponse::CreatableTopicResult& refused,
                 Failures& failures) {
    Failure failure = failure_of(refused.error_code, refused.error_message);
    const auto code = error_code_from(refused.error_code);
    if (code == ErrorCode::TopicAlreadyExists) {
        failure.fix = "Choose another name, or add --if-not-exists to ignore existing topics.";
        return failures.add("", std::move(failure));  // the text names the topic
    }
    if (code == ErrorCode::InvalidConfig) failure.fix = key_of_a_topic(client, options);
    failures.add("topic '" + refused.name + "'", std::move(failure));
}

void create_topics(const Context& context, const CreateOptions& options) {
    wire::CreateTopicsRequest request;
    for (const std::string& name : options.names) {
        auto& topic = request.topics.emplace_back();
        topic.name = name;
        topic.num_partitions = options.partitions;
        topic.replication_factor = static_cast<int16_t>(options.replication_factor);
        for (const std::string& text : options.configs) {
            auto [key, value] = key_value(text);
            auto& config = topic.configs.emplace_back();
            config.value = plain_number(key, value);
            config.name = std::move(key);
        }
    }
    Client client(context);
    request.timeout_ms = client.timeout_ms();
    request.validate_only = options.dry_run;
    const auto response = client.ask<wire::CreateTopicsResponse>(request);
    Json items = Json::array();
    Failures failures;
    bool some_done = false;
    std::optional<ClusterState> state;
    std::optional<PlacementPreview> preview;
    if (options.dry_run) preview.emplace(state.emplace(read_cluster(client)));
    for (const auto& result : response.topics) {
        const auto code = error_code_from(result.error_code);
        if (options.if_not_exists && code == ErrorCode::TopicAlreadyExists) {
            if (!context.json()) std::cout << "topic " << result.name << " already exists\n";
            continue;
        }
        if (result.error_code != 0) {
            items.push_back({{"name", result.name},
                             {"error", error_text(result.error_code, result.error_message)}});
            add_refusal(client, options, result, failures);
            continue;
        }
        some_done = !options.dry_run;
        items.push_back({{"name", result.name},
                         {"id", result.topic_id.to_string()},
                         {"partitions", result.num_partitions},
                         {"replicationFactor", result.replication_factor}});
        std::vector<std::vector<int32_t>> placed;
        if (preview && preview->known()) {
            placed = preview->place(result.name, 0, result.num_partitions,
                                    result.replication_factor);
            items.back()["placement"] = preview->json(placed, 0);
        }
        if (context.json()) continue;
        std::cout << fmt::format("{} topic {} ({}, replication factor {})\n",
                                 options.dry_run ? "would create" : "created", result.name,
                                 counted(result.num_partitions, "partition"),
                                 result.replication_factor);
        if (preview) std::cout << (preview->known() ? preview->text(placed, 0) : kByChance);
    }
    if (context.json()) print_items("TopicList", std::move(items));
    if (!context.json() && preview && preview->known()) note_uncertain_placement(*state);
    failures.finish(some_done);
}

}  // namespace

void add_topic_commands(Command root, Context& context) {
    Command topic = root.add_subcommand("topic", "List, describe, create, alter and delete topics");
    topic->require_subcommand(1);

    Command list = topic->add_subcommand("list", "List topics with their partition count and replication factor");
    auto listed = std::make_shared<ListOptions>();
    std::vector<std::string> columns;
    for (const ListColumn<TopicRow>& column : topic_columns())
        columns.push_back(column.name);
    add_page_options(*list, listed->page, columns);
    list->add_flag("--exclude-internal", listed->exclude_internal, "Omit internal topics");
    list->add_flag("--sizes", listed->sizes, "Show each topic's size, without replication");
    add_connection_options(*list, context);
    list->callback([&context, listed] { list_topics(context, *listed); });

    add_topic_describe(*topic, context);

    Command create = topic->add_subcommand("create", "Create topics");
    auto options = std::make_shared<CreateOptions>();
    create->add_option("name", options->names, "Topic names")->required();
    create->add_option("-p,--partitions", options->partitions,
                       "Number of partitions (default: the cluster's num.partitions)")
        ->default_str("");
    create
        ->add_option("-r,--replication-factor", options->replication_factor,
                     "Replication factor (default: the cluster's default.replication.factor)")
        ->default_str("");
    create->add_option("-c,--config", options->configs, "Topic config as key=value; may be repeated")
        ->allow_extra_args(false);
    create->add_flag("--if-not-exists", options->if_not_exists, "Do not fail if the topic already exists");
    create->add_flag("--dry-run", options->dry_run,
                     "Validate and show the replica placement without creating the topic");
    add_connection_options(*create, context);
    create->callback([&context, options] { create_topics(context, *options); });

    add_topic_change_commands(*topic, context);
    add_topic_removal_commands(*topic, context);
    add_topic_search(*topic, context);
    add_topic_resend(*topic, context);
}

}  // namespace millrace::cli
