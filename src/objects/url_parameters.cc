// src/objects/url_parameters.cc: the parameters of a store's URL, for each kind of store.
#include "objects/url_parameters.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <vector>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

constexpr size_t kResourceNameBytesMax = 2048;

Status wrong_parameter(std::string what) { return {Errc::InvalidInput, std::move(what)}; }

/// The names of the parameters, separated by ", ".
const char* parameters_of(StoreKind kind) {
    if (kind == StoreKind::S3) {
        return "region, endpoint, style, ca, auth, credentials, profile, role, external_id, sse, "
               "kms_key, storage_class";
    }
    return kind == StoreKind::Azure
               ? "endpoint, ca, auth, credentials, client_id, encryption_scope, storage_class"
               : "endpoint, ca, auth, credentials, kms_key, storage_class";
}

/// Classes whose objects must be restored before a read are left out.
const char* storage_classes_of(StoreKind kind) {
    if (kind == StoreKind::S3) {
        return "STANDARD, STANDARD_IA, ONEZONE_IA, INTELLIGENT_TIERING, GLACIER_IR, "
               "REDUCED_REDUNDANCY";
    }
    return kind == StoreKind::Azure ? "Hot, Cool, Cold" : "STANDARD, NEARLINE, COLDLINE, ARCHIVE";
}

const char* methods_of(StoreKind kind) {
    if (kind == StoreKind::S3) return "key, workload, container, profile, instance";
    return kind == StoreKind::Azure ? "key, sas, token, workload, container, instance"
                                    : "key, token, instance";
}

bool is_listed(std::string_view word, const char* list) {
    return std::ranges::count(split_list(list), word) > 0;
}

Status take_one_of(std::string& field, std::string_view name, const std::string& value,
                   const char* list) {
    field = value;
    if (is_listed(value, list)) return {};
    return wrong_parameter(fmt::format("{} must be one of {}", name, list));
}

Status take_auth(StoreUrl& url, const std::string& value) {
    constexpr std::pair<std::string_view, StoreAuth> kMethods[] = {
        {"key", StoreAuth::Key},           {"sas", StoreAuth::Sas},
        {"token", StoreAuth::Token},       {"workload", StoreAuth::Workload},
        {"profile", StoreAuth::Profile},   {"container", StoreAuth::Container},
        {"instance", StoreAuth::Instance},
    };
    std::string method;
    MILLRACE_TRY(take_one_of(method, "auth", value, methods_of(url.kind)));
    for (const auto& [word, auth] : kMethods) {
        if (word == method) url.auth = auth;
    }
    return {};
}

Status take_path(std::string& field, std::string_view name, const std::string& value) {
    field = value;
    if (value.starts_with('/') && value.find('\0') == std::string::npos) return {};
    return wrong_parameter(fmt::format("{} must be the absolute path of a file", name));
}

Status take_name(std::string& field, std::string_view name, const std::string& value,
                 const char* example) {
    field = value;
    if (is_word(value, "-_.:/+=,@", kResourceNameBytesMax)) return {};
    return wrong_parameter(fmt::format("{} must be like {}", name, example));
}

bool names_secret(std::string_view name) {
    const std::string lower = lower_case(name);
    for (const char* part : {"sig", "key", "secret", "token", "password", "credential", "sas"}) {
        if (lower.find(part) != std::string::npos) return true;
    }
    return lower == "sv" || lower == "sp" || lower == "se";  // the first fields of a SAS
}

}  // namespace

Status secret_in_url() {
    return wrong_parameter(
        "the URL must not hold credentials; put them in the environment, or in a file that the "
        "URL names as credentials=FILE");
}

Status set_url_parameter(StoreUrl& url, std::string_view name, const std::string& value) {
    if (!is_listed(name, parameters_of(url.kind))) {
        if (names_secret(name)) return secret_in_url();
        const bool quotable = is_word(name, "-_.", 16) && !value.empty();
        return wrong_parameter(fmt::format("the URL has an unknown parameter{}; it may have {}",
                                           quotable ? fmt::format(" '{}'", name) : "",
                                           parameters_of(url.kind)));
    }
    if (name == "auth") return take_auth(url, value);
    if (name == "endpoint") {
        if (value.find_first_of("@?") != std::string::npos) return secret_in_url();
        url.endpoint = trimmed_end(value, "/");
        if (parse_web_address(url.endpoint)) return {};
        return wrong_parameter("endpoint must be http[s]://HOST[:PORT][/PATH]");
    }
    if (name == "region") {
        url.region = value;
        if (is_word(value, "-_", 64)) return {};
        return wrong_parameter("region must be like eu-west-1");
    }
    if (name == "style") {
        url.has_style = true;
        url.path_style = value == "path";
        if (url.path_style || value == "host") return {};
        return wrong_parameter("style must be path or host");
    }
    if (name == "ca") return take_path(url.ca_file, name, value);
    if (name == "credentials") return take_path(url.credentials_file, name, value);
    if (name == "profile") return take_name(url.profile, name, value, "production");
    if (name == "external_id") return take_name(url.external_id, name, value, "kafka-1234");
    if (name == "client_id") return take_name(url.client_id, name, value, "an identity's GUID");
    if (name == "role") {
        return take_name(url.role, name, value.starts_with("arn:") ? value : "",
                         "arn:aws:iam::123456789012:role/NAME");
    }
    if (name == "sse") {
        return take_one_of(url.encryption, name, value, "AES256, aws:kms, aws:kms:dsse");
    }
    if (name == "storage_class") {
        return take_one_of(url.storage_class, name, value, storage_classes_of(url.kind));
    }
    return take_name(url.encryption_key, name, value, "the name that the cloud shows");
}

Status take_url_parameters(StoreUrl& url, std::string_view query) {
    std::set<std::string_view> seen;
    while (!query.empty()) {
        std::string_view value = take_until(query, '&');
        const std::string_view name = take_until(value, '=');
        MILLRACE_TRY(set_url_parameter(url, name, percent_decoded(value)));
        if (!seen.insert(name).second) {
            return wrong_parameter(fmt::format("{} is given twice", name));
        }
    }
    if (!url.external_id.empty() && url.role.empty()) {
        return wrong_parameter("external_id needs role");
    }
    if (url.encryption == "AES256" && !url.encryption_key.empty()) {
        return wrong_parameter("kms_key needs sse=aws:kms or sse=aws:kms:dsse");
    }
    if (!url.profile.empty() && url.auth != StoreAuth::Automatic &&
        url.auth != StoreAuth::Profile) {
        return wrong_parameter("profile excludes every auth but auth=profile");
    }
    return {};
}

}  // namespace millrace::objects
