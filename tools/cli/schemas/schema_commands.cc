// tools/cli/schemas/schema_commands.cc: the commands as requests of the registry's REST API.
#include "cli/schemas/schema_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "cli/schemas/registry_client.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/text_file.h"
#include "millrace/base/json_limits.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

struct SchemaOptions {
    std::string registry;
    std::string subject;
    std::string version;
    std::string id;
    std::string file;
    std::string type;
    std::vector<std::string> references;
};

Failure registry_failure(const registry::Response& response, bool by_http) {
    const std::string message = registry::error_message(response);
    switch (response.status) {
        case 401: return {kDenied, message, "Set MILLRACE_REGISTRY_USER_INFO to USER:PASSWORD."};
        case 403:
            return {kDenied, message, "Ask an administrator for the permission: millrace acl add"};
        case 404: return {kNotFound, message, "List the subjects: millrace schema list"};
        case 405:
            return {kFailed, message,
                    by_http ? "Check the URL after --registry."
                            : "Name the registry with --registry URL."};
        case 409:
            return {kConflict, message,
                    "Change the schema, or set another compatibility level for the subject."};
        case 422:
            return {kFailed, message,
                    "Check the schema against the language that its file ending or --type names. "
                    "Register the schemas that it imports first, and name each with --reference."};
        default: return {kFailed, message, "Check the cluster with `millrace doctor`, and retry."};
    }
}

/// One command's requests. Every JSON exception in it means that the server is no registry.
class SchemaCommand {
  public:
    SchemaCommand(Context& context, const SchemaOptions& options)
        : context_(context), options_(options), client_(context, options.registry) {}

    void list() {
        Json items = Json::array();
        Table table({"SUBJECT", ">VERSION", ">ID", "TYPE"});
        const bool only_names = context_.output == "name";
        if (!options_.subject.empty()) {
            for (const Json& number : ask({"GET", subject_path() + "/versions"})) {
                items.push_back(item_of(ask({"GET", version_path(number.dump())}), false));
            }
        } else {
            for (const Json& subject : ask({"GET", "/subjects"})) {
                const auto name = subject.get<std::string>();
                if (only_names) {
                    std::cout << name_line(name);
                    continue;
                }
                const registry::Response latest = client_.send(
                    {"GET", "/subjects/" + registry::path_segment(name) + "/versions/latest"});
                if (latest.status != 404) items.push_back(item_of(json_of(latest), false));
            }
        }
        if (context_.json()) return print_items("SchemaList", std::move(items));
        for (const Json& item : items) {
            const auto subject = item.at("subject").get<std::string>();
            const std::string version = item.at("version").dump();
            if (only_names) std::cout << name_line(version);
            table.add({shown_id(subject), version, item.at("id").dump(),
                       printable(item.at("type").get<std::string>())});
        }
        if (!only_names) std::cout << table.to_string();
    }

    void show() {
        if (options_.subject.empty() == options_.id.empty()) {
            throw Failure{kUsage, "a subject or --id is required, and not both",
                          "For example: millrace schema show orders-value"};
        }
        const std::string version = options_.version.empty() ? "latest" : options_.version;
        Json found = ask({"GET", options_.id.empty()
                                     ? version_path(version)
                                     : "/schemas/ids/" + registry::path_segment(options_.id)});
        if (!options_.id.empty()) found["id"] = number_of<int32_t>(options_.id).value_or(0);
        const Json item = item_of(found, true);
        if (context_.json()) return print_items("Schema", Json::array({item}));
        if (context_.output == "name") {
            std::cout << name_line(item.at("id").dump());
            return;
        }
        // Only the text goes to standard output, so that it can be edited and registered again.
        for (const Json& one : item.at("references")) {
            std::cerr << printable(fmt::format(
                             "reference {}={}:{}", one.at("name").get<std::string>(),
                             one.at("subject").get<std::string>(), one.at("version").dump()))
                      << "\n";
        }
        const auto text = item.at("schema").get<std::string>();
        std::cout << text << (text.ends_with('\n') ? "" : "\n");
    }

    void enter() {
        const std::string body = submission();
        const Json id = ask({"POST", subject_path() + "/versions", body}).at("id");
        const Json item = item_of(ask({"POST", subject_path(), body}), false);
        if (context_.json()) return print_items("Schema", Json::array({item}));
        std::cout << (context_.output == "name"
                          ? name_line(id.dump())
                          : fmt::format("{} version {} has id {}\n", shown_id(options_.subject),
                                        item.at("version").dump(), id.dump()));
    }

    void check() {
        const std::string body = submission();
        const auto path = [](const std::string& tail) {
            return "/compatibility" + tail + "?verbose=true";
        };
        const bool names_version = !options_.version.empty();
        registry::Response response = client_.send(
            {"POST",
             path(names_version ? version_path(options_.version) : subject_path() + "/versions"),
             body});
        // Karapace has only the route with a version.
        if (!names_version && response.status == 404) {
            response = client_.send({"POST", path(version_path("latest")), body});
        }
        const Json answer = json_of(response);
        const bool compatible = answer.at("is_compatible").get<bool>();
        const Json messages = answer.value("messages", Json::array());
        if (!compatible) context_.exit_code = kUnhealthy;
        if (context_.json()) {
            Json item;
            item["subject"] = options_.subject;
            item["compatible"] = compatible;
            item["messages"] = messages;
            return print_items("SchemaCheck", Json::array({item}));
        }
        std::cout << (compatible ? "compatible\n" : "incompatible\n");
        if (context_.output == "name") return;
        for (const Json& message : messages) {
            std::cout << "  " << printable(message.get<std::string>()) << "\n";
        }
    }

  private:
    std::string subject_path() const {
        if (options_.subject.empty()) {
            throw Failure{kUsage, "the subject is empty", "Name one, such as orders-value."};
        }
        return "/subjects/" + registry::path_segment(options_.subject);
    }
    std::string version_path(const std::string& version) const {
        return subject_path() + "/versions/" + registry::path_segment(version);
    }

    Json json_of(const registry::Response& response) const {
        if (response.status != 200) throw registry_failure(response, !options_.registry.empty());
        JsonLimits limits;
        limits.bytes = response.body.size();
        const std::string exceeded = exceeded_json_limit(response.body, limits);
        if (exceeded.empty()) return Json::parse(response.body);
        throw Failure{kFailed, "the registry's response " + exceeded, "Check the registry's URL."};
    }
    Json ask(const registry::Request& request) { return json_of(client_.send(request)); }

    static Json item_of(const Json& found, bool with_text) {
        Json item;
        item["subject"] = found.value("subject", Json());
        item["version"] = found.value("version", Json());
        item["id"] = found.at("id");
        item["type"] = found.value("schemaType", Json("AVRO"));
        if (!with_text) return item;
        const Json references = found.value("references", Json());
        item["references"] = references.is_null() ? Json::array() : references;
        item["schema"] = found.at("schema");
        return item;
    }

    std::string schema_type() const {
        const std::string file = lower_case(options_.file);
        const std::string& type = options_.type;
        if (type.empty() ? file.ends_with(".avsc") : type == "avro") return "AVRO";
        if (type.empty() ? file.ends_with(".proto") : type == "protobuf") return "PROTOBUF";
        if (type.empty() ? file.ends_with(".json") : type == "json") return "JSON";
        throw Failure{kUsage, "the name of the file does not tell the type of the schema",
                      "Add --type avro, --type protobuf or --type json."};
    }

    static Json reference_of(const std::string& word) {
        const size_t equals = word.find('=');
        const size_t colon = word.rfind(':');
        const auto version = number_of<int32_t>(word.substr(colon + 1));
        if (equals == 0 || equals == std::string::npos || colon == std::string::npos ||
            colon <= equals + 1 || !version) {
            throw Failure{kUsage, "the reference '" + word + "' is not NAME=SUBJECT:VERSION",
                          "For example: --reference money.proto=money:1"};
        }
        Json reference;
        reference["name"] = word.substr(0, equals);
        reference["subject"] = word.substr(equals + 1, colon - equals - 1);
        reference["version"] = *version;
        return reference;
    }

    std::string submission() const {
        Json body;
        body["schemaType"] = schema_type();
        for (const std::string& word : options_.references) {
            body["references"].push_back(reference_of(word));
        }
        const std::string text = read_text_file(options_.file, worker_link::kSchemaBytesMax);
        if (!is_utf8(text)) {
            throw Failure{kUsage, "the schema is not UTF-8", "Save the file as UTF-8."};
        }
        body["schema"] = text;
        return body.dump(-1, ' ', false, Json::error_handler_t::replace);
    }

    Context& context_;
    const SchemaOptions& options_;
    RegistryClient client_;
};

/// Adds what all four commands take, after their own options.
void finish_schema_command(Command command, Context& context,
                           const std::shared_ptr<SchemaOptions>& options,
                           void (SchemaCommand::*action)()) {
    add_registry_option(command, options->registry);
    add_connection_options(command, context, "Timeout for each request (default: 10s)");
    command->callback([&context, options, action] {
        try {
            SchemaCommand running(context, *options);
            (running.*action)();
        } catch (const Json::exception&) {
            throw Failure{kFailed, "the response is not that of a schema registry",
                          "Check the registry's URL."};
        }
    });
}

void add_submission_options(Command command, SchemaOptions& options) {
    command->add_option("subject", options.subject, "Subject, such as orders-value")->required();
    command->add_option("file", options.file, "File with the schema; - is standard input")
        ->required();
    command->add_option("--type", options.type, "Type of the schema")
        ->one_of({"avro", "protobuf", "json"})
        ->default_str("by the file's ending: .avsc, .proto or .json");
    command
        ->add_option("--reference", options.references,
                     "A registered schema that this one uses by NAME; may be repeated")
        ->type_name("NAME=SUBJECT:VERSION")
        ->allow_extra_args(false);
}

}  // namespace

void add_schema_commands(Command root, Context& context) {
    Command schema = root.add_subcommand("schema", "List, show, register and check schemas");
    schema->require_subcommand(1);
    const auto options = std::make_shared<SchemaOptions>();

    Command list =
        schema->add_subcommand("list", "List the subjects, or the versions of one subject");
    list->add_option("subject", options->subject, "Subject whose versions to list");
    finish_schema_command(list, context, options, &SchemaCommand::list);

    Command show = schema->add_subcommand("show", "Print the text of a schema");
    show->add_option("subject", options->subject, "Subject, such as orders-value");
    const Option version = show->add_option("--version", options->version, "Version of the subject")
                               ->type_name("N")
                               ->default_str("latest");
    show->add_option("--id", options->id, "Schema id, instead of a subject")
        ->type_name("N")
        ->excludes(version);
    finish_schema_command(show, context, options, &SchemaCommand::show);

    Command enter =
        schema->add_subcommand("register", "Add a schema to a subject, if it is compatible");
    add_submission_options(enter, *options);
    finish_schema_command(enter, context, options, &SchemaCommand::enter);

    Command check = schema->add_subcommand(
        "check", "Check a schema against a subject; exit code 10 if it is incompatible");
    add_submission_options(check, *options);
    check->add_option("--version", options->version, "Check against this version only")
        ->type_name("N")
        ->default_str("as a registration would");
    finish_schema_command(check, context, options, &SchemaCommand::check);
}

}  // namespace millrace::cli
