// src/objects/store_variables.cc: reads credentials files and profiles, and orders their values.
#include "objects/store_variables.h"

#include <fmt/core.h>

#include "millrace/base/escaped_text.h"
#include "millrace/base/java_properties.h"
#include "millrace/base/plain_text.h"
#include "millrace/base/text.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

NamedValues variables_of_plugin_file(std::string_view text) {
    constexpr std::pair<std::string_view, const char*> kKeys[] = {
        {"aws.access.key.id", "AWS_ACCESS_KEY_ID"},
        {"aws.secret.access.key", "AWS_SECRET_ACCESS_KEY"},
        {"aws.session.token", "AWS_SESSION_TOKEN"},
    };
    NamedValues values;
    for (const JavaProperty& property : read_java_properties(text)) {
        for (const auto& [key, variable] : kKeys) {
            if (property.key.ends_with(key)) values[variable] = property.value;
        }
    }
    return values;
}

std::string section_name(std::string_view line, bool is_credentials_file) {
    const std::string_view inside = trimmed(line.substr(1, line.find(']') - 1));
    if (is_credentials_file || inside == "default") return fmt::format("profile {}", inside);
    std::string_view name = inside;
    const std::string_view kind = take_until(name, ' ');
    return fmt::format("{} {}", kind, trimmed(name, " \t\"'"));
}

}  // namespace

Result<NamedValues> parse_credentials_file(std::string text) {
    if (std::string why = make_plain(text); !why.empty()) {
        return Status(Errc::InvalidInput, "it " + why);
    }
    if (trimmed(text).starts_with('{')) return NamedValues{{"GOOGLE_SERVICE_ACCOUNT_KEY", text}};
    NamedValues values = variables_of_plugin_file(text);
    if (!values.empty()) return values;
    MILLRACE_TRY_ASSIGN(const NamedValues lines, parse_variable_lines(text));
    for (const auto& [name, value] : lines)
        values[upper_case(name)] = value;
    return values;
}

Result<NamedValues> parse_variable_lines(std::string_view text) {
    NamedValues values;
    int number = 0;
    for (std::string_view line : split_all(text, '\n')) {
        ++number;
        line = trimmed(line);
        if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
        if (line.starts_with("export ")) line.remove_prefix(line.find(' '));
        const bool has_value = line.find('=') != std::string_view::npos;
        const std::string_view name = trimmed(take_until(line, '='));
        if (!has_value || !is_word(name, "_", 128)) {
            return Status(Errc::InvalidInput,
                          fmt::format("line {} is not NAME=VALUE{}", number,
                                      name.starts_with('[') ? "; name a file of profiles in "
                                                              "AWS_SHARED_CREDENTIALS_FILE"
                                                            : ""));
        }
        values[std::string(name)] = unquoted(trimmed(line)).value_or(std::string(trimmed(line)));
    }
    return values;
}

void add_aws_sections(AwsSections& sections, std::string text, bool is_credentials_file) {
    if (!make_plain(text).empty()) return;
    NamedValues* section = nullptr;
    std::string parent;  // a key without a value, whose settings follow with an indent
    for (const std::string_view whole : split_all(text, '\n')) {
        std::string_view line = trimmed(whole);
        if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
        if (line.starts_with('[')) {
            section = &sections[section_name(line, is_credentials_file)];
            parent.clear();
            continue;
        }
        if (section == nullptr || line.find('=') == std::string_view::npos) continue;
        const std::string key = lower_case(trimmed(take_until(line, '=')));
        if (whole.front() != ' ' && whole.front() != '\t') parent.clear();
        if (parent.empty() && trimmed(line).empty()) {
            parent = key + ".";
        } else {
            (*section)[parent + key] = trimmed(line);
        }
    }
}

NamedValues connection_string_fields(std::string_view text) {
    NamedValues fields;
    for (std::string_view field : split_nonempty(text, ';')) {
        const std::string name = lower_case(trimmed(take_until(field, '=')));
        fields.emplace(name, trimmed(field));
    }
    return fields;
}

std::string value_in(const NamedValues& values, std::string_view name) {
    const auto found = values.find(name);
    return found == values.end() ? std::string() : found->second;
}

Result<StoreVariables> StoreVariables::read(const StoreUrl& url, const Variables& variables,
                                            IdentityPort& port) {
    StoreVariables all(url, variables);
    if (!url.credentials_file.empty()) {
        Result<std::string> text = port.read_file(url.credentials_file);
        Result<NamedValues> values =
            text.ok() ? parse_credentials_file(*std::move(text)) : text.status();
        if (!values.ok()) {
            return Status(Errc::Permission,
                          fmt::format("the credentials file {} cannot be read: {}",
                                      with_controls_escaped(url.credentials_file),
                                      values.status().message()));
        }
        all.file_ = *std::move(values);
    }
    if (url.kind != StoreKind::S3) return all;
    for (const bool is_credentials : {false, true}) {
        std::string path =
            all.setting(is_credentials ? "AWS_SHARED_CREDENTIALS_FILE" : "AWS_CONFIG_FILE");
        if (path.empty()) path = is_credentials ? "~/.aws/credentials" : "~/.aws/config";
        if (path.starts_with("~/")) {
            if (all.setting("HOME").empty()) continue;
            path.replace(0, 1, all.setting("HOME"));
        }
        Result<std::string> text = port.read_file(path);
        if (text.ok()) add_aws_sections(all.sections_, *std::move(text), is_credentials);
    }
    return all;
}

std::string StoreVariables::setting(const char* name) const {
    return std::string(trimmed(file_.contains(name) ? value_in(file_, name) : (*variables_)(name)));
}

std::string StoreVariables::credential(const char* name) const {
    return url_->credentials_file.empty() || file_.contains(name) ? setting(name) : "";
}

const char* StoreVariables::first_credential(Names names) const {
    for (const char* name : names) {
        if (!credential(name).empty()) return name;
    }
    return nullptr;
}

std::string StoreVariables::place() const {
    return url_->credentials_file.empty() ? "the environment of the process"
                                          : with_controls_escaped(url_->credentials_file);
}

std::string StoreVariables::named_profile() const {
    if (!url_->profile.empty()) return url_->profile;
    const char* variable = first_credential({"AWS_PROFILE", "AWS_DEFAULT_PROFILE"});
    return variable == nullptr ? "" : credential(variable);
}

std::string StoreVariables::profile_name() const {
    return named_profile().empty() ? "default" : named_profile();
}

const NamedValues* StoreVariables::profile(std::string_view name) const {
    const auto found = sections_.find(fmt::format("profile {}", name));
    return found == sections_.end() ? nullptr : &found->second;
}

std::string StoreVariables::aws_setting(Names names, std::string_view key) const {
    for (const char* name : names) {
        if (std::string value = setting(name); !value.empty()) return value;
    }
    const NamedValues* values = profile(profile_name());
    return values == nullptr ? "" : value_in(*values, key);
}

std::string StoreVariables::aws_endpoint(std::string_view service) const {
    if (says_true(aws_setting({"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"},
                              "ignore_configured_endpoint_urls"))) {
        return {};
    }
    const std::string own = "AWS_ENDPOINT_URL_" + upper_case(service);
    // AWS_ENDPOINT is the name of Apache's object_store, which deltalake uses.
    std::string endpoint = aws_setting(
        {own.c_str(), "AWS_ENDPOINT_URL", service == "s3" ? "AWS_ENDPOINT" : own.c_str()}, "");
    const auto services = sections_.find("services " + aws_setting({}, "services"));
    if (endpoint.empty() && services != sections_.end()) {
        endpoint = value_in(services->second, fmt::format("{}.endpoint_url", service));
    }
    return endpoint.empty() ? aws_setting({}, "endpoint_url") : endpoint;
}

NamedValues StoreVariables::azure_connection() const {
    NamedValues fields = connection_string_fields(credential("AZURE_STORAGE_CONNECTION_STRING"));
    const std::string account = value_in(fields, "accountname");
    // A string with a SAS token has the account only in its endpoint.
    const bool same =
        account.empty()
            ? value_in(fields, "blobendpoint").find("/" + url_->account) != std::string::npos
            : same_but_case(account, url_->account);
    return same ? fields : NamedValues{};
}

}  // namespace millrace::objects
