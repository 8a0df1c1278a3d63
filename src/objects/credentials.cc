// src/objects/credentials.cc: credentials from the environment and from identity services.
#include "millrace/objects/credentials.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "objects/documents.h"
#include "objects/requests.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

constexpr const char* kMetadataService = "http://169.254.169.254";
constexpr const char* kEcsAgent = "http://169.254.170.2";
constexpr const char* kEntraAuthority = "https://login.microsoftonline.com";
constexpr const char* kStorageResource = "https://storage.azure.com/";
/// Credentials that seem expired already, by a wrong clock, are still worth a try.
constexpr Duration kLifetimeMin = seconds(2);
constexpr uint64_t kLifetimeSecondsMax = 86'400;

Status refused(std::string why) { return {Errc::Permission, std::move(why)}; }

/// One look-up. Errc::Disconnected is a failure that may pass.
class CredentialLookup {
  public:
    CredentialLookup(const StoreUrl& url, const Variables& variables, IdentityPort& port,
                     WallMs now)
        : url_(url), variables_(variables), port_(port), now_(now) {}

    Result<Credentials> run() {
        const bool s3 = url_.kind == StoreKind::S3;
        const StoreAuth auth = url_.auth == StoreAuth::Automatic
                                   ? auth_of_variables(url_.kind, variables_)
                                   : url_.auth;
        // Whoever reads a token can use it. A key only signs, and is never sent.
        const bool is_identity = auth == StoreAuth::Workload || auth == StoreAuth::Instance;
        if (const WebAddress to = bucket_address(url_);
            !s3 && !to.tls && (is_identity || (auth == StoreAuth::Sas && !to.loopback()))) {
            fix_ = "Use an https endpoint, or sign requests with AZURE_STORAGE_KEY.";
            return Status(Errc::InvalidInput,
                          is_identity
                              ? "an identity token is sent only over TLS"
                              : "a SAS token is sent only over TLS or to a loopback address");
        }
        switch (auth) {
            case StoreAuth::Key: return s3 ? aws_key() : azure_key();
            case StoreAuth::Sas: return azure_sas();
            case StoreAuth::Workload: return s3 ? aws_workload() : azure_workload();
            case StoreAuth::Container: return aws_container();
            case StoreAuth::Instance: return s3 ? aws_instance() : azure_instance();
            case StoreAuth::Automatic: break;
        }
        fix_ = s3 ? "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put auth=instance in the "
                    "URL to use the machine's role."
                  : "Set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or put auth=instance in the "
                    "URL to use a managed identity.";
        return refused("the environment has none");
    }

    const std::string& fix() const { return fix_; }

  private:
    std::string variable(const char* name) const { return std::string(trimmed(variables_(name))); }
    bool has(const char* name) const { return !variable(name).empty(); }

    Status bad_variable(const char* name, std::string_view why) {
        fix_ = fmt::format("Set {} in the environment of the process.", name);
        return refused(fmt::format("{} {}", name, why));
    }

    Result<std::string> required(const char* name) {
        std::string value = variable(name);
        if (value.empty()) return bad_variable(name, "is not set");
        if (!is_printable(value)) return bad_variable(name, "has an invalid character");
        return value;
    }

    /// The message names the variable and not its value, which may be a token by mistake.
    Result<std::string> token_in_file(const char* name) {
        if (!has(name)) return bad_variable(name, "is not set");
        const auto content = port_.read_file(variable(name));
        if (!content.ok()) {
            return bad_variable(name,
                                "names a file that cannot be read: " + content.status().message());
        }
        const std::string_view token = trimmed(*content);
        if (token.empty() || !is_printable(token)) {
            return bad_variable(name, "names a file that holds no token");
        }
        return std::string(token);
    }

    /// A request to the service at `name`, or else at `usual`. `local`: it runs on this machine.
    /// Others receive a secret, so they need TLS unless they are on loopback.
    Result<HttpRequest> request_to(const char* name, const std::string& usual, bool local) {
        std::string text = has(name) ? variable(name) : usual;
        text.resize(trimmed_end(text, "/").size());
        const auto address = parse_web_address(text);
        if (!address) return bad_variable(name, "is not an http or https URL");
        if (!local && !address->tls && !address->loopback()) {
            return bad_variable(name, "must be an https URL");
        }
        server_ = address->origin();
        HttpRequest request;
        request.url = std::move(text);
        request.direct = local;
        return request;
    }

    Result<std::string> ask(const HttpRequest& request) {
        HttpResponse response = port_.exchange(request);
        if (response.transfer != Transfer::Complete) {
            fix_ = response.fix.empty()
                       ? fmt::format("Check that this machine can reach {}.", server_)
                       : response.fix;
            return Status(response.transfer == Transfer::Cancelled ? Errc::Cancelled
                          : response.transfer == Transfer::Broken  ? Errc::Disconnected
                                                                   : Errc::InvalidInput,
                          fmt::format("{}: {}", server_, response.problem));
        }
        if (response.status == 200) return std::move(response.body);
        // Only codes are quoted, because a description may repeat the token.
        DocumentFields fields = fields_of(response.body);
        std::string why = fmt::format("{} returned HTTP {}", server_, response.status);
        for (const char* name : {"Code", "error"}) {
            if (is_word(fields[name], "_", 48)) why += fmt::format(" {}", fields[name]);
        }
        if (const auto number = whole_number(fields["error_codes"])) {
            why += fmt::format(" AADSTS{}", *number);
        }
        const bool passing = response.status >= 500 || response.status == 408 ||
                             response.status == 410 || response.status == 429 ||
                             fields["Code"] == "IDPCommunicationError" ||
                             fields["Code"] == "Throttling";
        if (passing) fix_.clear();
        return Status(passing ? Errc::Disconnected : Errc::Permission, std::move(why));
    }

    Result<std::string> post(HttpRequest request, const Query& form) {
        request.method = "POST";
        request.headers["content-type"] = "application/x-www-form-urlencoded";
        request.body = query_text(form);
        return ask(request);
    }

    Status no_credentials() const {
        return refused(fmt::format("the response of {} holds no credentials", server_));
    }

    static Duration lifetime_of(uint64_t whole_seconds) {
        return std::max(seconds(static_cast<int64_t>(std::min(whole_seconds, kLifetimeSecondsMax))),
                        kLifetimeMin);
    }

    Result<Credentials> aws_session(const Result<std::string>& document) const {
        if (!document.ok()) return document.status();
        DocumentFields fields = fields_of(*document);
        Credentials found;
        found.key_id = fields["AccessKeyId"];
        found.secret = fields["SecretAccessKey"];
        found.token = fields[fields.contains("SessionToken") ? "SessionToken" : "Token"];
        const auto expiry = parse_iso_time(fields["Expiration"]);
        if (found.key_id.empty() || found.secret.empty() || !expiry ||
            !is_printable(found.key_id + found.token)) {
            return no_credentials();
        }
        found.lifetime = lifetime_of(
            static_cast<uint64_t>(std::max<int64_t>(expiry->value - now_.value, 0) / 1000));
        return found;
    }

    Result<Credentials> azure_token(const Result<std::string>& document) const {
        if (!document.ok()) return document.status();
        DocumentFields fields = fields_of(*document);
        Credentials found;
        found.token = fields["access_token"];
        const auto lifetime = whole_number(fields["expires_in"]);
        if (found.token.empty() || !is_printable(found.token) || !lifetime) return no_credentials();
        found.lifetime = lifetime_of(*lifetime);
        return found;
    }

    Result<Credentials> aws_key() {
        Credentials found;
        MILLRACE_TRY_ASSIGN(found.key_id, required("AWS_ACCESS_KEY_ID"));
        MILLRACE_TRY_ASSIGN(found.secret, required("AWS_SECRET_ACCESS_KEY"));
        if (has("AWS_SESSION_TOKEN")) {
            MILLRACE_TRY_ASSIGN(found.token, required("AWS_SESSION_TOKEN"));
        }
        return found;
    }

    Result<Credentials> aws_workload() {
        Query form{{"Action", "AssumeRoleWithWebIdentity"}, {"Version", "2011-06-15"}};
        form["RoleSessionName"] =
            has("AWS_ROLE_SESSION_NAME") ? variable("AWS_ROLE_SESSION_NAME") : "millrace";
        MILLRACE_TRY_ASSIGN(form["RoleArn"], required("AWS_ROLE_ARN"));
        MILLRACE_TRY_ASSIGN(form["WebIdentityToken"], token_in_file("AWS_WEB_IDENTITY_TOKEN_FILE"));
        const std::string sts =
            fmt::format("https://sts.{}.{}", url_.region, amazon_domain(url_.region));
        MILLRACE_TRY_ASSIGN(HttpRequest request, request_to("AWS_ENDPOINT_URL_STS", sts, false));
        request.url += '/';
        fix_ =
            "Check that the role in AWS_ROLE_ARN allows sts:AssumeRoleWithWebIdentity for this "
            "service account.";
        return aws_session(post(std::move(request), form));
    }

    Result<Credentials> aws_container() {
        constexpr const char* kUri = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
        const std::string path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
        if (!has(kUri) && !path.starts_with('/')) return bad_variable(kUri, "is not set");
        const std::string usual = kEcsAgent + path;
        const auto address = parse_web_address(has(kUri) ? variable(kUri) : usual);
        // The agents of ECS and EKS.
        const bool agent =
            address && (address->host == "169.254.170.2" || address->host == "169.254.170.23" ||
                        address->host == "[fd00:ec2::23]");
        MILLRACE_TRY_ASSIGN(HttpRequest request, request_to(kUri, usual, agent));
        if (has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")) {
            MILLRACE_TRY_ASSIGN(request.headers["authorization"],
                                token_in_file("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
        } else if (has("AWS_CONTAINER_AUTHORIZATION_TOKEN")) {
            MILLRACE_TRY_ASSIGN(request.headers["authorization"],
                                required("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
        }
        fix_ = "Give the task or the pod's service account an IAM role.";
        return aws_session(ask(request));
    }

    Result<Credentials> aws_instance() {
        MILLRACE_TRY_ASSIGN(HttpRequest request, request_to("AWS_EC2_METADATA_SERVICE_ENDPOINT",
                                                            kMetadataService, true));
        fix_ = "Attach an IAM role to the instance, and enable its metadata service.";
        HttpRequest session = request;
        session.method = "PUT";
        session.url += "/latest/api/token";
        session.headers["x-aws-ec2-metadata-token-ttl-seconds"] = "60";
        MILLRACE_TRY_ASSIGN(const std::string token, ask(session));
        if (trimmed(token).empty() || !is_printable(trimmed(token))) return no_credentials();
        request.headers["x-aws-ec2-metadata-token"] = trimmed(token);
        request.url += "/latest/meta-data/iam/security-credentials/";
        MILLRACE_TRY_ASSIGN(const std::string roles, ask(request));
        std::string_view lines = roles;
        const std::string_view role = trimmed(take_until(lines, '\n'));
        if (!is_word(role, "+=,.@_-", 128)) return no_credentials();
        request.url += role;
        return aws_session(ask(request));
    }

    Result<Credentials> azure_key() {
        MILLRACE_TRY_ASSIGN(const std::string text, required("AZURE_STORAGE_KEY"));
        const auto key = decode_base64(text);
        if (!key || key->empty())
            return bad_variable("AZURE_STORAGE_KEY", "is not a key in base64");
        Credentials found;
        found.secret.assign(key->begin(), key->end());
        return found;
    }

    Result<Credentials> azure_sas() {
        Credentials found;
        MILLRACE_TRY_ASSIGN(found.sas, required("AZURE_STORAGE_SAS_TOKEN"));
        if (found.sas.starts_with('?')) found.sas.erase(0, 1);
        if (found.sas.find_first_of(" #?") != std::string::npos ||
            found.sas.find("sig=") == std::string::npos) {
            return bad_variable("AZURE_STORAGE_SAS_TOKEN", "is not a token like sv=...&sig=...");
        }
        return found;
    }

    Result<Credentials> azure_workload() {
        Query form{{"grant_type", "client_credentials"},
                   {"scope", std::string(kStorageResource) + ".default"}};
        MILLRACE_TRY_ASSIGN(form["client_id"], required("AZURE_CLIENT_ID"));
        MILLRACE_TRY_ASSIGN(const std::string tenant, required("AZURE_TENANT_ID"));
        if (!has("AZURE_FEDERATED_TOKEN_FILE") && has("AZURE_CLIENT_SECRET")) {
            form["client_secret"] = variable("AZURE_CLIENT_SECRET");
        } else {
            form["client_assertion_type"] =
                "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
            MILLRACE_TRY_ASSIGN(form["client_assertion"],
                                token_in_file("AZURE_FEDERATED_TOKEN_FILE"));
        }
        MILLRACE_TRY_ASSIGN(HttpRequest request,
                            request_to("AZURE_AUTHORITY_HOST", kEntraAuthority, false));
        request.url += fmt::format("/{}/oauth2/v2.0/token", percent_encoded(tenant));
        fix_ =
            "Check AZURE_CLIENT_ID, AZURE_TENANT_ID, and the identity's federated credential or "
            "secret.";
        return azure_token(post(std::move(request), form));
    }

    Result<Credentials> azure_instance() {
        MILLRACE_TRY_ASSIGN(HttpRequest request, request_to("AZURE_POD_IDENTITY_AUTHORITY_HOST",
                                                            kMetadataService, true));
        Query query{{"api-version", "2018-02-01"}, {"resource", kStorageResource}};
        if (has("AZURE_CLIENT_ID")) query["client_id"] = variable("AZURE_CLIENT_ID");
        request.url += "/metadata/identity/oauth2/token?" + query_text(query);
        request.headers["metadata"] = "true";
        fix_ = "Assign a managed identity to the machine. If it has several, set AZURE_CLIENT_ID.";
        return azure_token(ask(request));
    }

    const StoreUrl& url_;
    const Variables& variables_;
    IdentityPort& port_;
    WallMs now_;
    std::string server_;  // the one being asked
    std::string fix_;     // for a failure at this point
};

}  // namespace

StoreUrl with_region(StoreUrl url, const Variables& variables) {
    if (url.kind != StoreKind::S3 || !url.region.empty()) return url;
    url.region = "us-east-1";
    for (const char* name : {"AWS_DEFAULT_REGION", "AWS_REGION"}) {
        if (std::string region = variables(name); is_word(region, "-_", 64)) {
            url.region = std::move(region);
        }
    }
    return url;
}

StoreAuth auth_of_variables(StoreKind kind, const Variables& variables) {
    const auto has = [&](const char* name) { return !trimmed(variables(name)).empty(); };
    if (kind == StoreKind::S3) {
        if (has("AWS_ACCESS_KEY_ID") || has("AWS_SECRET_ACCESS_KEY")) return StoreAuth::Key;
        if (has("AWS_WEB_IDENTITY_TOKEN_FILE")) return StoreAuth::Workload;
        if (has("AWS_CONTAINER_CREDENTIALS_FULL_URI") ||
            has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")) {
            return StoreAuth::Container;
        }
        return StoreAuth::Automatic;
    }
    if (has("AZURE_STORAGE_KEY")) return StoreAuth::Key;
    if (has("AZURE_STORAGE_SAS_TOKEN")) return StoreAuth::Sas;
    if (has("AZURE_FEDERATED_TOKEN_FILE") || has("AZURE_CLIENT_SECRET")) {
        return StoreAuth::Workload;
    }
    return StoreAuth::Automatic;
}

CredentialResult obtain_credentials(const StoreUrl& url, const Variables& variables,
                                    IdentityPort& port, WallMs now) {
    CredentialLookup lookup(url, variables, port, now);
    Result<Credentials> found = lookup.run();
    if (found.ok()) return {std::move(found).value(), {}};
    const Errc errc = found.status().errc();
    const env::ObjectOutcome outcome = errc == Errc::Permission ? env::ObjectOutcome::Denied
                                       : errc == Errc::Disconnected
                                           ? env::ObjectOutcome::Unavailable
                                       : errc == Errc::Cancelled ? env::ObjectOutcome::Cancelled
                                                                 : env::ObjectOutcome::Invalid;
    std::string problem =
        fmt::format("no credentials for {}: {}", url.location(), found.status().message());
    return {std::nullopt, env::ObjectResponse::failure(outcome, std::move(problem), lookup.fix())};
}

}  // namespace millrace::objects
