// src/objects/credentials_aws.cc: keys, profiles, roles, and the identities of containers and EC2.
#include <fmt/core.h>

#include "millrace/base/dates.h"
#include "millrace/base/text.h"
#include "objects/amazon.h"
#include "objects/credential_lookup.h"
#include "objects/documents.h"
#include "objects/signatures.h"

namespace millrace::objects {
namespace {

constexpr const char* kEcsAgent = "http://169.254.170.2";
constexpr const char* kMetadataServiceOverIpv6 = "http://[fd00:ec2::254]";
constexpr const char* kRelativeUri = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
constexpr const char* kFullUri = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
constexpr const char* kWebIdentityFile = "AWS_WEB_IDENTITY_TOKEN_FILE";
constexpr int kSourceProfilesMax = 8;

/// The keys of a profile that need a person or another program.
constexpr const char* kUnsupportedProfileKeys[] = {"credential_process", "sso_session",
                                                   "sso_start_url", "login_session", "mfa_serial"};

struct RoleToAssume {
    std::string arn;
    std::string session_name{};
    std::string external_id{};
    std::string duration_seconds{};
};

class AwsLookup {
  public:
    explicit AwsLookup(CredentialLookup& lookup)
        : lookup_(lookup), url_(lookup.url), variables_(lookup.variables) {}

    Result<Credentials> run() {
        MILLRACE_TRY_ASSIGN(Credentials found,
                            by_method(url_.auth == StoreAuth::Automatic ? method() : url_.auth));
        if (url_.role.empty()) return found;
        return assume({url_.role, variables_.setting("AWS_ROLE_SESSION_NAME"), url_.external_id},
                      found);
    }

  private:
    bool profile_has_identity() const {
        const NamedValues* profile = variables_.profile(variables_.profile_name());
        if (profile == nullptr) return false;
        for (const char* key : kUnsupportedProfileKeys) {
            if (profile->contains(key)) return true;
        }
        return profile->contains("role_arn") || profile->contains("aws_access_key_id");
    }

    StoreAuth method() const {
        const auto has = [&](StoreVariables::Names names) {
            return variables_.first_credential(names) != nullptr;
        };
        const bool named = !variables_.named_profile().empty();
        if (!url_.profile.empty()) return StoreAuth::Profile;
        if (has({"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"})) return StoreAuth::Key;
        if (named && !variables_.aws_setting({}, "role_arn").empty()) return StoreAuth::Profile;
        if (has({kWebIdentityFile})) return StoreAuth::Workload;
        if (named && profile_has_identity()) return StoreAuth::Profile;
        if (has({kRelativeUri, kFullUri})) return StoreAuth::Container;
        if (url_.credentials_file.empty() && profile_has_identity()) return StoreAuth::Profile;
        if (named && variables_.profile(variables_.profile_name()) == nullptr) {
            return StoreAuth::Profile;
        }
        const bool last_resort = url_.instance_as_last_resort &&
                                 !says_true(variables_.setting("AWS_EC2_METADATA_DISABLED"));
        return last_resort ? StoreAuth::Instance : StoreAuth::Automatic;
    }

    Result<Credentials> by_method(StoreAuth auth) {
        switch (auth) {
            case StoreAuth::Key: return key_of_variables();
            case StoreAuth::Workload: return web_identity_of_variables();
            case StoreAuth::Container: return container();
            case StoreAuth::Instance: return instance();
            case StoreAuth::Profile: return of_profile(variables_.profile_name(), 0);
            default: break;
        }
        return lookup_.refusal(
            url_.credentials_file.empty() ? "the environment has none" : "the file has none",
            fmt::format("Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE in {}, or "
                        "put auth=instance in the URL to use the machine's role.",
                        variables_.place()));
    }

    Result<Credentials> key_of_variables() {
        Credentials found;
        MILLRACE_TRY_ASSIGN(found.key_id, lookup_.required("AWS_ACCESS_KEY_ID"));
        MILLRACE_TRY_ASSIGN(found.secret, lookup_.required("AWS_SECRET_ACCESS_KEY"));
        if (const char* name =
                variables_.first_credential({"AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"})) {
            MILLRACE_TRY_ASSIGN(found.token, lookup_.required(name));
        }
        return found;
    }

    Result<Credentials> key_of_profile(const NamedValues& profile) {
        const auto take = [&](const char* key) {
            return lookup_.checked(key, value_in(profile, key));
        };
        Credentials found;
        found.from_file = true;
        MILLRACE_TRY_ASSIGN(found.key_id, take("aws_access_key_id"));
        MILLRACE_TRY_ASSIGN(found.secret, take("aws_secret_access_key"));
        if (profile.contains("aws_session_token")) {
            MILLRACE_TRY_ASSIGN(found.token, take("aws_session_token"));
        }
        return found;
    }

    Result<Credentials> of_profile(const std::string& name, int depth) {
        const std::string shown = quoted_message(name, {});
        const NamedValues* profile = variables_.profile(name);
        if (profile == nullptr) {
            return lookup_.refusal(
                fmt::format("no readable file has the profile {}", shown),
                "Name its file in AWS_CONFIG_FILE or AWS_SHARED_CREDENTIALS_FILE, and let the "
                "user of the process read it.");
        }
        const bool has_key = profile->contains("aws_access_key_id");
        // The keys of a source profile count before its role.
        const bool has_role = profile->contains("role_arn") && (depth == 0 || !has_key);
        for (const char* key : kUnsupportedProfileKeys) {
            if (!profile->contains(key) || (has_key && !has_role)) continue;
            return lookup_.refusal(
                fmt::format("the profile {} has {}, which is not supported", shown, key),
                "Let a job write `aws configure export-credentials --format env` to a file, and "
                "put credentials=FILE in the URL.");
        }
        if (!has_role) return key_of_profile(*profile);
        const RoleToAssume role{
            value_in(*profile, "role_arn"), value_in(*profile, "role_session_name"),
            value_in(*profile, "external_id"), value_in(*profile, "duration_seconds")};
        if (constexpr const char* kKey = "web_identity_token_file"; profile->contains(kKey)) {
            return web_identity(role, lookup_.token_in_file(kKey, value_in(*profile, kKey)));
        }
        MILLRACE_TRY_ASSIGN(const Credentials source, source_of(*profile, shown, depth));
        return assume(role, source);
    }

    Result<Credentials> source_of(const NamedValues& profile, const std::string& shown, int depth) {
        const std::string source = value_in(profile, "credential_source");
        if (same_but_case(source, "Environment")) return key_of_variables();
        if (same_but_case(source, "EcsContainer")) return container();
        if (same_but_case(source, "Ec2InstanceMetadata")) return instance();
        if (profile.contains("source_profile") && depth < kSourceProfilesMax) {
            return of_profile(value_in(profile, "source_profile"), depth + 1);
        }
        return lookup_.refusal(
            fmt::format("the profile {} has a role, and no credentials to assume it with", shown),
            "Give the profile a credential_source, or a source_profile that leads to credentials.");
    }

    Result<Credentials> session(const Result<std::string>& document) const {
        if (!document.ok()) return document.status();
        DocumentFields fields = fields_of(*document);
        Credentials found;
        found.key_id = fields["AccessKeyId"];
        found.secret = fields["SecretAccessKey"];
        found.token = fields[fields.contains("SessionToken") ? "SessionToken" : "Token"];
        const auto expiry = parse_iso_time(fields["Expiration"]);
        if (found.key_id.empty() || found.secret.empty() || !expiry ||
            !is_printable(found.key_id + found.token)) {
            return lookup_.no_credentials();
        }
        found.lifetime = lookup_.lifetime_until(*expiry);
        return found;
    }

    Result<HttpRequest> sts_request(const char* action, const RoleToAssume& role, Query form) {
        form["Action"] = action;
        form["Version"] = "2011-06-15";
        form["RoleArn"] = role.arn;
        form["RoleSessionName"] = role.session_name.empty() ? "millrace" : role.session_name;
        if (!role.duration_seconds.empty()) form["DurationSeconds"] = role.duration_seconds;
        std::string address = variables_.aws_endpoint("sts");
        if (address.empty()) address = "https://" + sts_host(url_);
        MILLRACE_TRY_ASSIGN(HttpRequest request,
                            lookup_.request_to("AWS_ENDPOINT_URL_STS", address, false));
        request.url += '/';
        set_form(request, form);
        lookup_.fix = fmt::format("Check that the role {} allows sts:{} for this identity.",
                                  quoted_message(role.arn, {}), action);
        return request;
    }

    Result<Credentials> assume(const RoleToAssume& role, const Credentials& source) {
        Query form;
        if (!role.external_id.empty()) form["ExternalId"] = role.external_id;
        MILLRACE_TRY_ASSIGN(HttpRequest request, sts_request("AssumeRole", role, form));
        const std::optional<WebAddress> address = parse_web_address(request.url);
        if (!address) return lookup_.bad_variable("AWS_ENDPOINT_URL_STS", "must have no query");
        request.headers["host"] = address->authority;
        sign_for_amazon(request, {address->path, {}, url_.region, "sts", sha256_hex(request.body)},
                        source, lookup_.now);
        lookup_.hide(source.secret);
        lookup_.hide(source.token);
        return session(lookup_.ask(request));
    }

    Result<Credentials> web_identity(const RoleToAssume& role, const Result<std::string>& token) {
        if (!token.ok()) return token.status();
        MILLRACE_TRY_ASSIGN(
            const HttpRequest request,
            sts_request("AssumeRoleWithWebIdentity", role, {{"WebIdentityToken", *token}}));
        return session(lookup_.ask(request));
    }

    Result<Credentials> web_identity_of_variables() {
        MILLRACE_TRY_ASSIGN(const std::string arn, lookup_.required("AWS_ROLE_ARN"));
        return web_identity(
            {arn, variables_.setting("AWS_ROLE_SESSION_NAME")},
            lookup_.token_in_file(kWebIdentityFile, variables_.credential(kWebIdentityFile)));
    }

    Result<Credentials> container() {
        const std::string path = variables_.credential(kRelativeUri);
        const bool relative = path.starts_with('/');
        const std::string text = relative ? kEcsAgent + path : variables_.credential(kFullUri);
        if (text.empty()) return lookup_.bad_variable(kFullUri, "is not set");
        const auto address = parse_web_address(text.substr(0, text.find('?')));
        // The agents of ECS and EKS.
        const bool agent =
            address && (address->host == "169.254.170.2" || address->host == "169.254.170.23" ||
                        address->host == "[fd00:ec2::23]");
        MILLRACE_TRY_ASSIGN(HttpRequest request,
                            lookup_.request_to(relative ? kRelativeUri : kFullUri, text, agent));
        request.url = text;
        constexpr const char* kTokenFile = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
        if (const char* name =
                variables_.first_credential({kTokenFile, "AWS_CONTAINER_AUTHORIZATION_TOKEN"})) {
            MILLRACE_TRY_ASSIGN(request.headers["authorization"],
                                std::string_view(name) == kTokenFile
                                    ? lookup_.token_in_file(name, variables_.credential(name))
                                    : lookup_.required(name));
            lookup_.hide(request.headers["authorization"]);
        }
        lookup_.fix = "Give the task or the pod's service account an IAM role.";
        return session(lookup_.ask(request));
    }

    std::string metadata_service() const {
        std::string address = variables_.aws_setting({"AWS_EC2_METADATA_SERVICE_ENDPOINT"},
                                                     "ec2_metadata_service_endpoint");
        if (!address.empty()) return address;
        const std::string mode = variables_.aws_setting({"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"},
                                                        "ec2_metadata_service_endpoint_mode");
        return same_but_case(mode, "IPv6") ? kMetadataServiceOverIpv6 : kMetadataService;
    }

    Result<Credentials> instance() {
        MILLRACE_TRY_ASSIGN(
            HttpRequest request,
            lookup_.request_to("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata_service(), true));
        lookup_.fix =
            "Attach an IAM role to the instance, and enable version 2 of its metadata service.";
        HttpRequest first = request;
        first.method = "PUT";
        first.url += "/latest/api/token";
        first.headers["x-aws-ec2-metadata-token-ttl-seconds"] = "60";
        MILLRACE_TRY_ASSIGN(const std::string token, lookup_.ask(first));
        if (trimmed(token).empty() || !is_printable(trimmed(token)))
            return lookup_.no_credentials();
        request.headers["x-aws-ec2-metadata-token"] = trimmed(token);
        request.url += "/latest/meta-data/iam/security-credentials/";
        MILLRACE_TRY_ASSIGN(const std::string roles, lookup_.ask(request));
        std::string_view lines = roles;
        const std::string_view role = trimmed(take_until(lines, '\n'));
        if (!is_word(role, "+=,.@_-", 128)) return lookup_.no_credentials();
        request.url += role;
        MILLRACE_TRY_ASSIGN(Credentials found, session(lookup_.ask(request)));
        found.usable_after_expiry = true;
        return found;
    }

    CredentialLookup& lookup_;
    const StoreUrl& url_;
    const StoreVariables& variables_;
};

}  // namespace

Result<Credentials> aws_credentials(CredentialLookup& lookup) { return AwsLookup(lookup).run(); }

}  // namespace millrace::objects
