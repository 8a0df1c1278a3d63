// src/objects/store_environment.cc: completes a store's URL, and names the settings that it
// ignores.
#include "millrace/objects/store_environment.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/text.h"
#include "objects/store_variables.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

/// Sets the parameter unless the URL has it. `source` is what the user would look for.
Status take_default(StoreUrl& url, const std::string& field, std::string_view parameter,
                    const std::string& value, std::string_view source) {
    if (!field.empty() || value.empty()) return {};
    const Status taken = set_url_parameter(url, parameter, value);
    if (taken.ok()) return {};
    return {Errc::InvalidInput, fmt::format("{} is invalid: {}", source, taken.message())};
}

Status resolve_s3(StoreUrl& url, const StoreVariables& all) {
    if (url.region.empty()) {
        url.region = all.aws_setting({"AWS_REGION", "AWS_DEFAULT_REGION"}, "region");
        if (!is_word(url.region, "-_", 64)) url.region = "us-east-1";
    }
    MILLRACE_TRY(take_default(url, url.endpoint, "endpoint", all.aws_endpoint("s3"),
                              "AWS_ENDPOINT_URL or the profile's endpoint_url"));
    if (url.ca_file.empty()) url.ca_file = all.aws_setting({"AWS_CA_BUNDLE"}, "ca_bundle");
    if (url.encryption.empty() && url.encryption_key.empty()) {
        MILLRACE_TRY(take_default(url, url.encryption, "sse",
                                  all.setting("AWS_SERVER_SIDE_ENCRYPTION"),
                                  "AWS_SERVER_SIDE_ENCRYPTION"));
        MILLRACE_TRY(take_default(url, url.encryption_key, "kms_key",
                                  all.setting("AWS_SSE_KMS_KEY_ID"), "AWS_SSE_KMS_KEY_ID"));
    }
    if (url.encryption.empty() && !url.encryption_key.empty()) url.encryption = "aws:kms";
    url.bucket_key = says_true(all.setting("AWS_SSE_BUCKET_KEY_ENABLED"));
    const std::string payer = all.setting("AWS_REQUEST_PAYER");
    url.requester_pays = says_true(payer) || same_but_case(payer, "requester");
    url.fips = says_true(all.aws_setting({"AWS_USE_FIPS_ENDPOINT"}, "use_fips_endpoint"));
    url.dual_stack =
        says_true(all.aws_setting({"AWS_USE_DUALSTACK_ENDPOINT"}, "use_dualstack_endpoint")) ||
        says_true(all.aws_setting({}, "s3.use_dualstack_endpoint"));
    const auto only_when_required = [&](const char* variable, const char* key) {
        return same_but_case(all.aws_setting({variable}, key), "when_required");
    };
    if (only_when_required("AWS_REQUEST_CHECKSUM_CALCULATION", "request_checksum_calculation")) {
        url.sends_checksums = false;
    }
    if (only_when_required("AWS_RESPONSE_CHECKSUM_VALIDATION", "response_checksum_validation")) {
        url.asks_for_checksums = false;
    }
    if (url.has_style) return {};
    const std::string style = all.aws_setting({}, "s3.addressing_style");
    const bool by_host =
        style == "virtual" || says_true(all.setting("AWS_VIRTUAL_HOSTED_STYLE_REQUEST"));
    // Amazon's certificates do not cover a bucket with a dot as part of the host.
    url.path_style = !by_host && (style == "path" || !url.endpoint.empty() ||
                                  url.bucket.find('.') != std::string::npos);
    return {};
}

Status resolve_azure(StoreUrl& url, const StoreVariables& all) {
    const NamedValues connection = all.azure_connection();
    std::string endpoint = value_in(connection, "blobendpoint");
    if (const std::string suffix = value_in(connection, "endpointsuffix");
        endpoint.empty() && !suffix.empty() && suffix != url.suffix) {
        endpoint = fmt::format("https://{}.blob.{}", url.account, suffix);
    }
    MILLRACE_TRY(
        take_default(url, url.endpoint, "endpoint", endpoint, "AZURE_STORAGE_CONNECTION_STRING"));
    const std::string account = all.setting("AZURE_STORAGE_ACCOUNT_NAME");
    if (!account.empty() && !same_but_case(account, url.account)) return {};
    return take_default(url, url.endpoint, "endpoint", all.setting("AZURE_STORAGE_ENDPOINT"),
                        "AZURE_STORAGE_ENDPOINT");
}

Status resolve_google(StoreUrl& url, const StoreVariables& all) {
    std::string emulator = all.setting("STORAGE_EMULATOR_HOST");
    if (!emulator.empty() && emulator.find("://") == std::string::npos)
        emulator.insert(0, "http://");
    return take_default(url, url.endpoint, "endpoint", emulator, "STORAGE_EMULATOR_HOST");
}

struct IgnoredVariable {
    StoreKind kind;
    const char* name;
    const char* key;  // in a profile of AWS
    const char* instead;
};

constexpr const char* kOwnRetries = "Millrace has its own limits for retries";
constexpr const char* kOwnKeys = "keys that the client provides are not supported";
constexpr IgnoredVariable kIgnoredVariables[] = {
    {StoreKind::S3, "AWS_MAX_ATTEMPTS", "max_attempts", kOwnRetries},
    {StoreKind::S3, "AWS_RETRY_MODE", "retry_mode", kOwnRetries},
    {StoreKind::S3, "AWS_METADATA_SERVICE_TIMEOUT", "metadata_service_timeout", kOwnRetries},
    {StoreKind::S3, "AWS_METADATA_SERVICE_NUM_ATTEMPTS", "metadata_service_num_attempts",
     kOwnRetries},
    {StoreKind::S3, "AWS_SSE_CUSTOMER_KEY_BASE64", "", kOwnKeys},
    {StoreKind::S3, "AWS_S3_USE_ACCELERATE_ENDPOINT", "s3.use_accelerate_endpoint",
     "put endpoint=https://s3-accelerate.amazonaws.com&style=host in the URL"},
    {StoreKind::S3, "AWS_SIGV4A_SIGNING_REGION_SET", "sigv4a_signing_region_set",
     "requests are signed with Signature Version 4"},
    {StoreKind::S3, "AWS_CREDENTIAL_FILE", "", "use AWS_SHARED_CREDENTIALS_FILE"},
    {StoreKind::S3, "BOTO_CONFIG", "", "use AWS_SHARED_CREDENTIALS_FILE"},
    {StoreKind::S3, "AWS_SKIP_SIGNATURE", "", "every request is signed"},
    {StoreKind::S3, "AWS_S3_EXPRESS", "", "directory buckets are not supported"},
    {StoreKind::S3, "AWS_PROXY_URL", "", "set https_proxy"},
    {StoreKind::Azure, "AZURE_PROXY_URL", "", "set https_proxy"},
    {StoreKind::Google, "GOOGLE_PROXY_URL", "", "set https_proxy"},
    {StoreKind::Azure, "AZURE_STORAGE_ENCRYPTION_KEY", "", kOwnKeys},
    {StoreKind::Azure, "AZURE_STORAGE_USE_EMULATOR", "", "put endpoint=URL in the URL"},
    {StoreKind::Azure, "AZURE_TOKEN_CREDENTIALS", "", "choose the method with auth= in the URL"},
    {StoreKind::Azure, "AZURE_REGIONAL_AUTHORITY_NAME", "", "set AZURE_AUTHORITY_HOST"},
    {StoreKind::Azure, "AZURE_KUBERNETES_TOKEN_PROXY", "", "identity bindings are not supported"},
    {StoreKind::Azure, "AZURE_OBJECT_ID", "", "name the managed identity in AZURE_CLIENT_ID"},
    {StoreKind::Azure, "AZURE_MSI_RESOURCE_ID", "", "name the managed identity in AZURE_CLIENT_ID"},
    {StoreKind::Google, "GOOGLE_CLOUD_QUOTA_PROJECT", "", "the bucket's project is billed"},
    {StoreKind::Google, "GOOGLE_CLOUD_UNIVERSE_DOMAIN", "", "put endpoint=URL in the URL"},
    {StoreKind::Google, "GOOGLE_API_USE_CLIENT_CERTIFICATE", "", "mutual TLS is not supported"},
};

/// Where an SDK would choose the other of two identities. Millrace keeps the choice of its release
/// 0.1.0, so that an upgrade changes no identity. Empty otherwise.
std::string second_identity(const StoreUrl& url, const StoreVariables& all) {
    const auto has = [&all](StoreVariables::Names names) {
        return all.first_credential(names) != nullptr;
    };
    if (url.kind == StoreKind::Azure && has({"AZURE_FEDERATED_TOKEN_FILE"}) &&
        has({"AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PATH"})) {
        return "the client's secret or certificate is ignored; unset AZURE_FEDERATED_TOKEN_FILE to "
               "use it";
    }
    const NamedValues* usual = all.profile("default");
    if (url.kind == StoreKind::S3 && url.auth == StoreAuth::Automatic &&
        all.named_profile().empty() && usual != nullptr &&
        (usual->contains("aws_access_key_id") || usual->contains("role_arn")) &&
        !has({"AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE"}) &&
        has({"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"})) {
        return "the default profile's credentials are ignored for the container's; put "
               "auth=profile or auth=container in the URL";
    }
    return {};
}

/// `mounts` is in the format of /proc/self/mounts. The last mount that holds the directory counts.
bool caches_missing_names(std::string_view mounts, const std::string& directory) {
    bool caches = false;
    size_t longest = 0;
    for (const std::string_view line : split_nonempty(mounts, '\n')) {
        const std::vector<std::string_view> fields = split_all(line, ' ');
        if (fields.size() < 4 || fields[1].size() < longest ||
            !(directory + "/").starts_with(fmt::format("{}/", trimmed_end(fields[1], "/")))) {
            continue;
        }
        longest = fields[1].size();
        caches = fields[2].starts_with("nfs") &&
                 std::ranges::none_of(split_all(fields[3], ','), [](std::string_view option) {
                     return option.starts_with("lookupcache=pos") || option == "lookupcache=none" ||
                            option == "noac";
                 });
    }
    return caches;
}

}  // namespace

Result<StoreUrl> resolve_store(StoreUrl url, const Variables& variables, IdentityPort& port) {
    if (url.kind == StoreKind::Directory) return url;
    const StoreUrl given = url;
    MILLRACE_TRY_ASSIGN(const StoreVariables all, StoreVariables::read(given, variables, port));
    MILLRACE_TRY(url.kind == StoreKind::S3      ? resolve_s3(url, all)
                 : url.kind == StoreKind::Azure ? resolve_azure(url, all)
                                                : resolve_google(url, all));
    return url;
}

std::vector<std::string> store_warnings(const StoreUrl& url, const Variables& variables,
                                        IdentityPort& port) {
    std::vector<std::string> warnings;
    if (url.kind == StoreKind::Directory) {
        const Result<std::string> mounts = port.read_file("/proc/self/mounts");
        if (mounts.ok() && caches_missing_names(*mounts, url.directory)) {
            warnings.push_back(fmt::format(
                "{} is on an NFS mount that caches missing names, so a broker may not see the "
                "objects of another for a minute; mount it with lookupcache=positive",
                url.directory));
        }
        return warnings;
    }
    const Result<StoreVariables> all = StoreVariables::read(url, variables, port);
    if (!all.ok()) return warnings;
    for (const IgnoredVariable& ignored : kIgnoredVariables) {
        const std::string value = all->aws_setting({ignored.name}, ignored.key);
        if (ignored.kind != url.kind || value.empty() || same_but_case(value, "false")) continue;
        warnings.push_back(fmt::format(
            "{} is ignored; {}", all->setting(ignored.name).empty() ? ignored.key : ignored.name,
            ignored.instead));
    }
    if (std::string text = second_identity(url, *all); !text.empty())
        warnings.push_back(std::move(text));
    // The Python SDKs trust this file. libcurl does not know the variable.
    const Result<StoreUrl> resolved = resolve_store(url, variables, port);
    for (const char* name : {"REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"}) {
        if (!resolved.ok() || !resolved->ca_file.empty() || all->setting(name).empty() ||
            resolved->endpoint.starts_with("http://")) {
            continue;
        }
        warnings.push_back(fmt::format("{} is ignored; put ca=FILE in the URL", name));
    }
    if (url.kind == StoreKind::S3 && !all->named_profile().empty() &&
        all->profile(all->named_profile()) == nullptr) {
        warnings.push_back(fmt::format("no readable file has the AWS profile {}",
                                       quoted_message(all->named_profile(), {})));
    }
    if (url.kind == StoreKind::Azure && all->azure_connection().empty() &&
        !all->credential("AZURE_STORAGE_CONNECTION_STRING").empty()) {
        warnings.push_back(fmt::format(
            "AZURE_STORAGE_CONNECTION_STRING is ignored; it does not name the account {}",
            url.account));
    }
    return warnings;
}

}  // namespace millrace::objects
