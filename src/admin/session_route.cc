// src/admin/session_route.cc: reads a log-in request and describes a session.
#include "admin/session_route.h"

#include <fmt/core.h>

#include <utility>

#include "admin/api_json.h"
#include "admin/history.h"
#include "millrace/base/version.h"

namespace millrace::admin {
namespace {

const char* authentication_name(Authentication authentication) {
    switch (authentication) {
        case Authentication::Basic: return "basic";
        case Authentication::Cookie: return "cookie";
        case Authentication::Certificate: return "certificate";
        case Authentication::Bearer: return "bearer";
        case Authentication::None: break;
    }
    return "none";
}

}  // namespace

Result<Credentials> log_in_credentials(const std::string& body) {
    MILLRACE_TRY_ASSIGN(ApiBodyFields found, fields_of_body(body, "password"));
    const bool has_user = found.fields.size() == 1 && found.fields[0].first == "user" &&
                          !found.fields[0].second.empty();
    if (!has_user || found.input.empty()) {
        return {Errc::InvalidInput,
                "the body must have the fields user and password, and no others"};
    }
    Credentials credentials{std::move(found.fields[0].second), std::move(found.input)};
    if (credentials.user.size() > kLogInFieldBytesMax ||
        credentials.password.size() > kLogInFieldBytesMax) {
        return {Errc::InvalidInput,
                fmt::format("the user name or the password is longer than {} bytes",
                            kLogInFieldBytesMax)};
    }
    if (credentials.password.find('\0') != std::string::npos) {
        return {Errc::InvalidInput, "password contains a NUL byte"};
    }
    return credentials;
}

HttpResponse log_in_methods(bool password, bool single_sign_on) {
    HttpResponse response;
    response.body =
        fmt::format(R"({{"apiVersion":"v1","kind":"LogInMethods","password":{},"singleSignOn":{}}})"
                    "\n",
                    password, single_sign_on);
    return response;
}

HttpResponse session_description(const ClientAccess& access, bool read_only,
                                 std::string_view cluster_id) {
    HttpResponse response;
    response.body = fmt::format(
        R"({{"apiVersion":"v1","kind":"Session","principal":{},"authentication":"{}","readOnly":{},)"
        R"("clusterId":{},"version":"{}"}})"
        "\n",
        quoted_json(access.principal), authentication_name(access.authentication), read_only,
        quoted_json(cluster_id), version_with_commit());
    return response;
}

}  // namespace millrace::admin
