// tests/fuzz/http_api_fuzz.cc: any request of /api/v1, through the guard and the routes to a
// command.
//
// Input: the method, the target and "name:value" fields, one a line, then an empty line and the
// body.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "admin/api_command.h"
#include "admin/api_guard.h"
#include "admin/api_json.h"
#include "millrace/base/assert.h"

using namespace millrace::admin;  // NOLINT(google-build-using-namespace)

namespace {

/// net/http_codec lets no zero byte into a request's head.
std::string take_line(std::string_view& text) {
    std::string line(text.substr(0, text.find('\n')));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    std::erase(line, '\0');
    return line;
}

HttpRequest request_of(std::string_view text) {
    HttpRequest request;
    request.method = take_line(text);
    request.target = std::string(kApiRoot) + take_line(text);
    for (std::string line = take_line(text); !line.empty(); line = take_line(text)) {
        const size_t colon = line.find(':');
        request.headers.emplace_back(line.substr(0, colon), line.substr(colon + 1));
    }
    request.body = text;
    request.is_private = true;
    return request;
}

void check_command(const Command& command, const ApiRoute& route) {
    std::string visible;
    for (const std::string& word : command.words)
        visible += word + " ";
    MILLRACE_ASSERT(
        visible == std::string(route.command) + " --output=json --bootstrap-server=b:1 ",
        "nothing that the client sent is in the visible arguments");
    bool is_operand = false;
    for (const std::string& word : command.private_words) {
        MILLRACE_ASSERT(word.find('\0') == std::string::npos, "one word stays one argument");
        is_operand = is_operand || word == "--";
        if (is_operand) continue;
        MILLRACE_ASSERT(word.starts_with("--"), "an operand stands behind --");
        MILLRACE_ASSERT(!word.starts_with("--command-config") && !word.starts_with("--bootstrap"),
                        "a client chooses neither the server nor a file");
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const HttpRequest request = request_of({reinterpret_cast<const char*>(data), size});
    const GuardRules rules{{"broker.example"}, {"https://dashboards.example"}, false};
    const bool is_refused = refusal_of(request, rules).has_value();
    MILLRACE_ASSERT(is_refused || !browser_refusal_of(request, rules), "the API is the stricter");
    static_cast<void>(headers_for_origin(request, rules));
    static_cast<void>(parse_basic(header_of(request.headers, "authorization")));
    const auto target = parse_api_target(request.target);
    if (!target) return 0;
    const ApiMatch match = find_api_route(request.method, target->path);
    if (match.route == nullptr || match.route->answer == ApiAnswer::Table) return 0;
    const auto command = api_command(match, *target, request, {"b:1", ""});
    if (command.ok()) {
        check_command(*command, *match.route);
    } else {
        MILLRACE_ASSERT(!api_error(400, command.status().message(), "").body.empty(), "a reason");
    }
    return 0;
}
