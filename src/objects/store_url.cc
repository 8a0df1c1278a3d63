// src/objects/store_url.cc: parses the URL of an object store.
#include "millrace/objects/store_url.h"

#include <fmt/core.h>

#include <optional>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "objects/text.h"
#include "objects/url_parameters.h"

namespace millrace::objects {
namespace {

constexpr size_t kUrlBytesMax = 4096;
constexpr size_t kPrefixBytesMax = 512;
constexpr size_t kWorkspaceBytesMax = 256;

Status wrong_url(std::string what) { return {Errc::InvalidInput, std::move(what)}; }

std::string_view without_last_slashes(std::string_view text) { return trimmed_end(text, "/"); }

Status take_bucket(StoreUrl& url, std::string_view name) {
    const bool s3 = url.kind == StoreKind::S3;
    if (s3 && name.starts_with("arn:")) {
        return wrong_url(
            "the ARN of an access point is not supported; use its alias as the bucket");
    }
    if (!is_word(name, "-._", 255) || name.starts_with('.')) {
        return wrong_url(
            fmt::format("the URL must begin with {}://BUCKET; a server of your own goes in "
                        "?endpoint=URL",
                        s3 ? "s3" : "gs"));
    }
    if (s3 && (name.ends_with("--x-s3") || name.ends_with("--xa-s3"))) {
        return wrong_url(
            "directory buckets (S3 Express One Zone) are not supported, because their listings "
            "have no order; use a general purpose bucket");
    }
    if (s3 &&
        (name.ends_with(".mrap") || name.ends_with("--op-s3") || name.ends_with("--table-s3"))) {
        return wrong_url(
            "multi-region access points, S3 on Outposts and table buckets are not supported; use "
            "a general purpose bucket");
    }
    url.bucket = name;
    return {};
}

/// ACCOUNT, or ACCOUNT[.ZONE].dfs.SUFFIX, or the same with blob.
bool take_azure_host(StoreUrl& url, std::string_view text) {
    const std::string host = lower_case(text);
    std::string_view rest = host;
    url.account = take_until(rest, '.');
    url.suffix = "core.windows.net";
    if (!rest.empty()) {
        std::string_view service = take_until(rest, '.');
        if (service.starts_with('z') && is_word(service, "", 4)) {
            url.zone = fmt::format(".{}", service);
            service = take_until(rest, '.');
        }
        if ((service != "dfs" && service != "blob") || !is_word(rest, "-.", 200)) return false;
        url.suffix = rest;
    }
    // OneLake has hosts such as westeurope-onelake, and a workspace's id for a private link.
    return url.is_onelake() ? is_word(url.account, "-", 63) : is_word(url.account, "", 24);
}

Status take_container(StoreUrl& url, std::string_view container, std::string_view host) {
    if (host.find(".privatelink.") != std::string_view::npos) {
        return wrong_url(
            "the host must not contain privatelink; the account's usual name resolves to the "
            "private endpoint");
    }
    url.bucket = percent_decoded(container);
    const bool good =
        take_azure_host(url, host) &&
        (url.is_onelake() ? is_key(url.bucket) && url.bucket.size() <= kWorkspaceBytesMax &&
                                url.bucket.find_first_of("/@") == std::string::npos
                          : is_word(url.bucket, "-", 63) && url.bucket == lower_case(url.bucket));
    if (good) return {};
    return wrong_url(
        "the URL must begin with abfss://CONTAINER@ACCOUNT[.dfs.core.windows.net], with the "
        "container in lower case");
}

std::optional<StoreKind> kind_of_scheme(std::string_view scheme) {
    if (scheme == "file") return StoreKind::Directory;
    if (scheme == "s3" || scheme == "s3a") return StoreKind::S3;
    if (scheme == "gs" || scheme == "gcs") return StoreKind::Google;
    for (const char* azure : {"abfss", "abfs", "wasbs", "wasb", "az", "https"}) {
        if (scheme == azure) return StoreKind::Azure;
    }
    return std::nullopt;
}

/// Takes the bucket or container, and leaves the prefix in `path`.
Status take_authority(StoreUrl& url, std::string_view scheme, std::string_view& path) {
    std::string_view authority = take_until(path, '/');
    if (url.kind != StoreKind::Azure) return take_bucket(url, authority);
    if (scheme != "https") {
        const std::string_view container = take_until(authority, '@');
        return take_container(url, container, authority);
    }
    if (authority.find(".blob.") == std::string_view::npos &&
        authority.find(".dfs.") == std::string_view::npos) {
        return wrong_url(
            "only Azure's stores have an https URL; write s3://BUCKET/PREFIX?region=REGION, "
            "s3://BUCKET/PREFIX?endpoint=URL or gs://BUCKET/PREFIX");
    }
    return take_container(url, take_until(path, '/'), authority);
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
        case StoreKind::Google: text = fmt::format("gs://{}/{}", bucket, prefix); break;
        case StoreKind::Azure:
            text = fmt::format("abfss://{}@{}{}.dfs.{}/{}", bucket, account, zone, suffix, prefix);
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
    const std::optional<StoreKind> kind = kind_of_scheme(scheme);
    if (!kind) {
        return wrong_url(
            "the URL must be file:///PATH, s3://BUCKET[/PREFIX], gs://BUCKET[/PREFIX] or "
            "abfss://CONTAINER@ACCOUNT[/PREFIX]");
    }
    std::string_view query = text.substr(mark + 3);
    if (kind == StoreKind::Directory) return directory_url(query);

    std::string_view path = take_until(query, '?');
    // A secret key may hold a '/', so the '@' after it may come after the first one.
    const size_t at = path.find('@');
    if (at != std::string_view::npos &&
        (path.find(':') < at || (kind != StoreKind::Azure && at < path.find('/')))) {
        return secret_in_url();
    }
    StoreUrl url;
    url.kind = *kind;
    MILLRACE_TRY(take_authority(url, scheme, path));
    url.prefix = percent_decoded(without_last_slashes(path));
    if (!url.prefix.empty()) {
        if (!is_key(url.prefix) || url.prefix.size() > kPrefixBytesMax) {
            return wrong_url(
                fmt::format("the prefix must have at most {} bytes, and no '.', '..', '//' or '\\'",
                            kPrefixBytesMax));
        }
        url.prefix += '/';
    }
    MILLRACE_TRY(take_url_parameters(url, query));
    return url;
}

}  // namespace millrace::objects
