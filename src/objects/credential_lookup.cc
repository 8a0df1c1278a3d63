// src/objects/credential_lookup.cc: reads variables and files, and asks identity services.
#include "objects/credential_lookup.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/text.h"
#include "objects/documents.h"
#include "objects/requests.h"

namespace millrace::objects {
namespace {

constexpr Duration kLifetimeMin = seconds(2);
constexpr Duration kLifetimeMax = seconds(86'400);
/// A metadata service hands out expired credentials on purpose during an outage, and a wrong clock
/// makes good ones seem expired. Both are used, and asked for again after half of this time.
constexpr Duration kLifetimeOfExpired = seconds(240);
constexpr uint64_t kEpochSecondsMax = uint64_t{1} << 40;

bool may_pass(int status, std::string_view code) {
    return status >= 500 || status == 408 || status == 410 || status == 429 ||
           code == "IDPCommunicationError" || code.starts_with("Throttling");
}

Result<Credentials> look_up(CredentialLookup& lookup) {
    if (lookup.url.kind == StoreKind::S3) return aws_credentials(lookup);
    return lookup.url.kind == StoreKind::Azure ? azure_credentials(lookup)
                                               : google_credentials(lookup);
}

CredentialResult failed_lookup(const StoreUrl& url, const Status& status, std::string fix) {
    const Errc errc = status.errc();
    const env::ObjectOutcome outcome = errc == Errc::Permission ? env::ObjectOutcome::Denied
                                       : errc == Errc::Disconnected
                                           ? env::ObjectOutcome::Unavailable
                                       : errc == Errc::Cancelled ? env::ObjectOutcome::Cancelled
                                                                 : env::ObjectOutcome::Invalid;
    std::string problem =
        fmt::format("no credentials for {}: {}", url.location(), status.message());
    return {std::nullopt,
            env::ObjectResponse::failure(outcome, std::move(problem), std::move(fix))};
}

}  // namespace

Status CredentialLookup::refusal(std::string why, std::string advice) {
    fix = std::move(advice);
    return {Errc::Permission, std::move(why)};
}

Status CredentialLookup::bad_variable(std::string_view name, std::string_view why) {
    const bool of_profile = !name.empty() && is_lower(name.front());
    return refusal(fmt::format("{} {}", name, why),
                   fmt::format("Set {} in {}.", name,
                               of_profile ? "the file that has the identity" : variables.place()));
}

Result<std::string> CredentialLookup::checked(std::string_view name, std::string value) {
    if (value.empty()) return bad_variable(name, "is not set");
    if (!is_printable(value)) return bad_variable(name, "has an invalid character");
    return value;
}

Result<std::string> CredentialLookup::required(const char* name) {
    return checked(name, variables.credential(name));
}

Result<std::string> CredentialLookup::file_named_by(std::string_view name,
                                                    const std::string& path) {
    if (path.empty()) return bad_variable(name, "is not set");
    Result<std::string> content = port.read_file(path);
    if (content.ok()) return content;
    return bad_variable(name, "names a file that cannot be read: " + content.status().message());
}

Result<std::string> CredentialLookup::token_in_file(std::string_view name,
                                                    const std::string& path) {
    MILLRACE_TRY_ASSIGN(const std::string content, file_named_by(name, path));
    const std::string token(trimmed(content));
    if (token.empty() || !is_printable(token)) {
        return bad_variable(name, "names a file that holds no token");
    }
    hide(token);
    return token;
}

Result<HttpRequest> CredentialLookup::request_to(std::string_view name, std::string_view address,
                                                 bool local) {
    const size_t mark = std::min(address.find('?'), address.size());
    const std::string_view query = address.substr(mark);
    const auto parsed = parse_web_address(address.substr(0, mark));
    if (!parsed || !is_printable(query) || query.find_first_of(" #") != std::string_view::npos) {
        return bad_variable(name, "is not an http or https URL");
    }
    if (!local && !parsed->tls && !parsed->loopback()) {
        return bad_variable(name, "must be an https URL");
    }
    server_ = parsed->origin();
    HttpRequest request;
    request.url = query.empty() ? trimmed_end(address, "/") : address;
    request.direct = local;
    request.proxy = url.proxy;
    request.ca_file = url.ca_file;
    return request;
}

Result<std::string> CredentialLookup::body_of(HttpResponse response) {
    if (response.transfer != Transfer::Complete) {
        fix = response.fix.empty() ? fmt::format("Check that this machine can reach {}.", server_)
                                   : response.fix;
        return Status(response.transfer == Transfer::Cancelled ? Errc::Cancelled
                      : response.transfer == Transfer::Broken  ? Errc::Disconnected
                                                               : Errc::InvalidInput,
                      fmt::format("{}: {}", server_, response.problem));
    }
    if (response.status == 200) return std::move(response.body);
    DocumentFields fields = fields_of(response.body);
    std::string why = fmt::format("{} returned HTTP {}", server_, response.status);
    for (const char* name : {"Code", "error"}) {
        if (is_word(fields[name], "_", 48)) why += fmt::format(" {}", fields[name]);
    }
    if (const auto number = whole_number(fields["error_codes"])) {
        why += fmt::format(" AADSTS{}", *number);
    }
    const std::string message = quoted_message(
        fields[fields.contains("Message") ? "Message" : "error_description"], secrets_);
    if (!message.empty()) why += ": " + message;
    const bool passing = may_pass(response.status, fields["Code"]);
    if (passing) fix.clear();
    return Status(passing ? Errc::Disconnected : Errc::Permission, std::move(why));
}

void set_form(HttpRequest& request, const Query& form) {
    request.method = "POST";
    request.headers["content-type"] = "application/x-www-form-urlencoded";
    request.body = query_text(form);
}

Result<std::string> CredentialLookup::post(HttpRequest request, const Query& form) {
    set_form(request, form);
    return ask(request);
}

Status CredentialLookup::no_credentials() const {
    return {Errc::Permission, fmt::format("the response of {} holds no credentials", server_)};
}

Duration CredentialLookup::lifetime_until(WallMs expiry) const {
    const int64_t left = (expiry.value - now.value) / 1000;
    if (left <= 0) return kLifetimeOfExpired;
    return std::max(seconds(std::min(left, kLifetimeMax.millis() / 1000)), kLifetimeMin);
}

Result<Credentials> CredentialLookup::bearer_token(const Result<std::string>& document) const {
    if (!document.ok()) return document.status();
    DocumentFields fields = fields_of(*document);
    Credentials found;
    found.token = fields["access_token"];
    const auto seconds_in = [&](const char* name) -> std::optional<int64_t> {
        const auto number = whole_number(fields[name]);
        if (!number) return std::nullopt;
        return static_cast<int64_t>(std::min(*number, kEpochSecondsMax));
    };
    // A metadata service caches tokens, and its expires_in may be a token's whole life.
    const auto end = seconds_in("expires_on");
    const auto left = seconds_in("expires_in");
    if (found.token.empty() || !is_printable(found.token) || (!end && !left)) {
        return no_credentials();
    }
    found.lifetime = lifetime_until({end ? *end * 1000 : now.value + left.value_or(0) * 1000});
    return found;
}

Status CredentialLookup::check_store_has_tls() {
    if (bucket_address(url).tls) return {};
    fix = url.kind == StoreKind::Azure
              ? "Use an https endpoint, or sign requests with AZURE_STORAGE_KEY."
              : "Use an https endpoint, or name an emulator in STORAGE_EMULATOR_HOST.";
    return {Errc::InvalidInput, "an identity token is sent only over TLS"};
}

CredentialResult obtain_credentials(const StoreUrl& url, const Variables& variables,
                                    IdentityPort& port, WallMs now) {
    const Result<StoreVariables> all = StoreVariables::read(url, variables, port);
    if (!all.ok()) return failed_lookup(url, all.status(), kCredentialsFileFix);
    CredentialLookup lookup(url, *all, port, now);
    Result<Credentials> found = look_up(lookup);
    if (!found.ok()) return failed_lookup(url, found.status(), std::move(lookup.fix));
    found->from_file = found->from_file || !url.credentials_file.empty();
    return {std::move(found).value(), {}};
}

}  // namespace millrace::objects
