// src/admin/api_command.cc: the query, the body and the credentials of a request as a command.
#include "admin/api_command.h"

#include <string>
#include <utility>
#include <vector>

#include "admin/api_json.h"

namespace millrace::admin {
namespace {

CommandKind kind_of(ApiAnswer answer) {
    if (answer == ApiAnswer::Events || answer == ApiAnswer::Samples) return CommandKind::Stream;
    return answer == ApiAnswer::Begun ? CommandKind::Task : CommandKind::Answer;
}

/// A browser that lost a stream sends the last event id it received; the stream resumes there.
void resume_stream(const ApiMatch& match, const HttpRequest& request, ApiFields& fields) {
    const std::string_view last = header_of(request.headers, "last-event-id");
    if (match.route->answer != ApiAnswer::Events || last.empty()) return;
    std::erase_if(fields, [](const auto& field) { return field.first == "from"; });
    fields.emplace_back("from", last);
}

std::vector<std::string> connection_options(const ClientAccess& access) {
    std::vector<std::string> options{"--output=json", "--bootstrap-server=" + access.server};
    if (!access.client_config.empty()) {
        options.push_back(std::string("--command-config=") + kClientConfigPath);
    }
    return options;
}

}  // namespace

Result<Command> api_command(const ApiMatch& match, const ApiTarget& target,
                            const HttpRequest& request, const ClientAccess& access) {
    const ApiRoute& route = *match.route;
    Command command;
    command.kind = kind_of(route.answer);
    command.client_config = access.client_config;
    ApiFields fields = target.query;
    if (route.body == ApiBody::Records) {
        MILLRACE_TRY_ASSIGN(command.input, records_of_body(request.body));
    }
    if (route.body == ApiBody::Fields) {
        MILLRACE_TRY_ASSIGN(ApiBodyFields body, fields_of_body(request.body, route.input));
        fields.insert(fields.end(), body.fields.begin(), body.fields.end());
        command.input = std::move(body.input);
    }
    if (route.answer == ApiAnswer::Node) fields.clear();  // node_answer() reads them
    resume_stream(match, request, fields);
    const ApiWords found = words_of(match, fields, connection_options(access));
    if (!found.problem.empty()) return {Errc::InvalidInput, found.problem};
    const auto from_client = found.words.begin() + static_cast<std::ptrdiff_t>(found.fixed_words);
    command.words.assign(found.words.begin(), from_client);
    command.private_words.assign(from_client, found.words.end());
    return command;
}

Command login_command(const ClientAccess& access) {
    Command command;
    command.words =
        words_of(find_api_route("GET", "/rights"), {}, connection_options(access)).words;
    command.client_config = access.client_config;
    return command;
}

}  // namespace millrace::admin
