// src/objects/store_url.cc: parses the URL of an object store.
#include "millrace/objects/store_url.h"

#include <fmt/core.h>

#include <set>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

constexpr size_t kUrlBytesMax = 4096;
constexpr size_t kPrefixBytesMax = 512;

Status wrong_url(std::string what) { return {Errc::InvalidInput, std::move(what)}; }

Status secret_in_url() {
    return wrong_url(
        "the URL must not hold credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
        "AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN in the environment");
}

bool names_secret(std::string_view name) {
    const std::string lower = lower_case(name);
    for (const char* part : {"sig", "key", "secret", "token", "password", "credential", "sas"}) {
        if (lower.find(part) != std::string::npos) return true;
    }
    return lower == "sv" || lower == "sp" || lower == "se";  // the first fields of a SAS
}

std::string_view without_last_slashes(std::string_view text) { return trimmed_end(text, "/"); }

Status take_auth(StoreUrl& url, std::string_view value) {
    const bool s3 = url.kind == StoreKind::S3;
    if (value == "key") {
        url.auth = StoreAuth::Key;
    } else if (value == "workload") {
        url.auth = StoreAuth::Workload;
    } else if (value == "instance") {
        url.auth = StoreAuth::Instance;
    } else if (value == (s3 ? "container" : "sas")) {
        url.auth = s3 ? StoreAuth::Container : StoreAuth::Sas;
    } else {
        return wrong_url(s3 ? "auth must be key, workload, container or instance"
                            : "auth must be key, sas, workload or instance");
    }
    return {};
}

Status take_parameter(StoreUrl& url, std::string_view name, const std::string& value) {
    const bool s3 = url.kind == StoreKind::S3;
    if (name == "auth") return take_auth(url, value);
    if (name == "endpoint") {
        if (value.find_first_of("@?") != std::string::npos) return secret_in_url();
        url.endpoint = without_last_slashes(value);
        if (parse_web_address(url.endpoint)) return {};
        return wrong_url("endpoint must be http[s]://HOST[:PORT][/PATH]");
    }
    if (name == "ca") {
        url.ca_file = value;
        if (value.starts_with('/') && value.find('\0') == std::string::npos) return {};
        return wrong_url("ca must be the absolute path of a PEM file");
    }
    if (s3 && name == "region") {
        url.region = value;
        return is_word(value, "-_", 64) ? Status() : wrong_url("region must be like eu-west-1");
    }
    if (s3 && name == "style") {
        url.path_style = value == "path";
        return url.path_style || value == "host" ? Status()
                                                 : wrong_url("style must be path or host");
    }
    if (names_secret(name)) return secret_in_url();
    const bool quotable = is_word(name, "-_.", 16) && !value.empty();
    return wrong_url(
        fmt::format("the URL has an unknown parameter{}; it may have {}",
                    quotable ? fmt::format(" '{}'", name) : "",
                    s3 ? "region, endpoint, style, ca and auth" : "endpoint, ca and auth"));
}

Status take_parameters(StoreUrl& url, std::string_view query) {
    std::set<std::string_view> seen;
    while (!query.empty()) {
        std::string_view value = take_until(query, '&');
        const std::string_view name = take_until(value, '=');
        MILLRACE_TRY(take_parameter(url, name, percent_decoded(value)));
        if (!seen.insert(name).second) return wrong_url(fmt::format("{} is given twice", name));
    }
    if (url.kind == StoreKind::S3 && !seen.contains("style")) {
        // Amazon's certificates do not cover a bucket with a dot as part of the host.
        url.path_style = !url.endpoint.empty() || url.bucket.find('.') != std::string::npos;
    }
    return {};
}

Status take_bucket(StoreUrl& url, std::string_view authority) {
    if (!is_word(authority, "-._", 255) || authority.starts_with('.')) {
        return wrong_url(
            "the URL must begin with s3://BUCKET; a server of your own goes in ?endpoint=URL");
    }
    url.bucket = authority;
    return {};
}

Status take_container(StoreUrl& url, std::string_view authority) {
    const std::string_view container = take_until(authority, '@');
    const std::string_view account = take_until(authority, '.');
    const std::string_view service = take_until(authority, '.');
    const bool good_host =
        service.empty() ? authority.empty()
                        : (service == "dfs" || service == "blob") && is_word(authority, "-.", 200);
    if (!is_word(container, "-", 63) || !is_word(account, "", 24) || !good_host ||
        container != lower_case(container) || account != lower_case(account)) {
        return wrong_url(
            "the URL must begin with abfss://CONTAINER@ACCOUNT[.dfs.core.windows.net], in lower "
            "case");
    }
    url.bucket = container;
    url.account = account;
    url.suffix = service.empty() ? "core.windows.net" : authority;
    return {};
}

Result<StoreUrl> directory_url(std::string_view rest) {
    if (rest.find('?') != std::string_view::npos) return wrong_url("a file URL has no parameters");
    const std::string path(without_last_slashes(percent_decoded(rest)));
    if (!rest.starts_with('/') || (!path.empty() && !is_key(path.substr(1)))) {
        return wrong_url("a directory must be file:///ABSOLUTE/PATH, without '.', '..' or '//'");
    }
    StoreUrl url;
    url.directory = path.empty() ? "/" : path;
    return url;
}

}  // namespace

std::string StoreUrl::location(std::string_view key) const {
    std::string text;
    switch (kind) {
        case StoreKind::Directory:
            if (directory == "/") return fmt::format("file:///{}{}", prefix, key);
            text = fmt::format("file://{}/{}", directory, prefix);
            break;
        case StoreKind::S3: text = fmt::format("s3://{}/{}", bucket, prefix); break;
        case StoreKind::Azure:
            text = fmt::format("abfss://{}@{}.dfs.{}/{}", bucket, account, suffix, prefix);
            break;
    }
    if (key.empty() && text.ends_with('/')) text.pop_back();
    return text.append(key);
}

Result<StoreUrl> parse_store_url(std::string_view text) {
    if (text.size() > kUrlBytesMax) {
        return wrong_url(fmt::format("the URL is longer than {} bytes", kUrlBytesMax));
    }
    const size_t mark = text.find("://");
    const std::string scheme =
        mark == std::string_view::npos ? "" : lower_case(text.substr(0, mark));
    const bool azure =
        scheme == "abfss" || scheme == "abfs" || scheme == "wasbs" || scheme == "wasb";
    if (!azure && scheme != "s3" && scheme != "file") {
        return wrong_url(
            "the URL must be file:///PATH, s3://BUCKET[/PREFIX] or "
            "abfss://CONTAINER@ACCOUNT[/PREFIX]");
    }
    std::string_view query = text.substr(mark + 3);
    if (scheme == "file") return directory_url(query);

    std::string_view path = take_until(query, '?');
    // A secret key may hold a '/', so the '@' after it may come after the first one.
    const size_t at = path.find('@');
    if (at != std::string_view::npos && (path.find(':') < at || (!azure && at < path.find('/')))) {
        return secret_in_url();
    }
    StoreUrl url;
    url.kind = azure ? StoreKind::Azure : StoreKind::S3;
    const std::string_view authority = take_until(path, '/');
    MILLRACE_TRY(azure ? take_container(url, authority) : take_bucket(url, authority));
    url.prefix = percent_decoded(without_last_slashes(path));
    if (!url.prefix.empty()) {
        if (!is_key(url.prefix) || url.prefix.size() > kPrefixBytesMax) {
            return wrong_url(
                fmt::format("the prefix must have at most {} bytes, and no '.', '..', '//' or '\\'",
                            kPrefixBytesMax));
        }
        url.prefix += '/';
    }
    MILLRACE_TRY(take_parameters(url, query));
    return url;
}

}  // namespace millrace::objects
