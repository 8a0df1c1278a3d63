// src/objects/store_settings.cc: reads the store's URL, or the keys of Aiven's plugin.
#include "millrace/objects/store_settings.h"

#include <fmt/core.h>

#include <set>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "objects/store_variables.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

constexpr const char* kUrlKey = "remote.log.storage.url";
constexpr const char* kPluginKey = "remote.log.storage.manager.class.name";
constexpr const char* kPluginClass = "io.aiven.kafka.tieredstorage.RemoteStorageManager";
constexpr size_t kKeyPrefixBytesMax = 512;

class SettingsReader {
  public:
    using Config = std::map<std::string, std::string, std::less<>>;

    explicit SettingsReader(const Config& config) : config_(config) {
        prefix_ = broker_key("remote.log.storage.manager.impl.prefix");
        if (prefix_.empty()) prefix_ = "rsm.config.";
    }

    Result<StoreSettings> run() {
        MILLRACE_TRY(read_store());
        const std::string format = plugin_key("segment.format");
        if (!format.empty() && !same_but_case(format, "kafka")) {
            return fault("segment.format", "must be kafka; Millrace reads no other format");
        }
        MILLRACE_TRY(read_encryption());
        for (const auto& [key, value] : config_) {
            if (!key.starts_with(prefix_) || used_.contains(key)) continue;
            const std::string name = key.substr(prefix_.size());
            // A misspelt key must not lead to uploads in the clear.
            if (name.starts_with("encrypt") && !name.starts_with("encryption.key.pairs.")) {
                return fault(name, "is not known");
            }
            settings_.unused_keys.push_back(key);
        }
        return std::move(settings_);
    }

  private:
    std::string broker_key(std::string_view key) const {
        const auto found = config_.find(key);
        return found == config_.end() ? std::string() : std::string(trimmed(found->second));
    }
    std::string plugin_key(const std::string& name) {
        return broker_key(*used_.insert(prefix_ + name).first);
    }
    Status fault(std::string_view name, std::string_view what) const {
        return {Errc::InvalidInput, fmt::format("'{}{}' {}", prefix_, name, what)};
    }
    Result<std::string> required(const std::string& name) {
        std::string value = plugin_key(name);
        if (value.empty()) return fault(name, "must be set");
        return value;
    }
    /// "true", "false", or empty if the key is not set.
    Result<std::string> flag(const std::string& name) {
        const std::string value = plugin_key(name);
        for (const char* word : {"", "true", "false"}) {
            if (same_but_case(value, word)) return std::string(word);
        }
        return fault(name, "must be true or false");
    }

    Status read_store() {
        const std::string url = broker_key(kUrlKey);
        const std::string plugin = broker_key(kPluginKey);
        if (!plugin.empty() && plugin != kPluginClass) {
            return {Errc::InvalidInput,
                    fmt::format("'{}' cannot be {}: Millrace reads only the objects of {}",
                                kPluginKey, plugin, kPluginClass)};
        }
        if (!url.empty()) return take_url(url, fmt::format("'{}' is", kUrlKey));
        if (plugin.empty()) {
            return {Errc::InvalidInput,
                    "'remote.log.storage.system.enable' needs remote.log.storage.url, such as "
                    "file:///PATH, s3://BUCKET/PREFIX or abfss://CONTAINER@ACCOUNT/PREFIX"};
        }
        MILLRACE_TRY_ASSIGN(const std::string backend, required("storage.backend.class"));
        if (backend.ends_with(".FileSystemStorage")) {
            MILLRACE_TRY(read_directory());
        } else if (backend.ends_with(".S3Storage")) {
            MILLRACE_TRY(read_s3());
        } else if (backend.ends_with(".AzureBlobStorage")) {
            MILLRACE_TRY(read_azure());
        } else if (backend.ends_with(".GcsStorage")) {
            MILLRACE_TRY(read_google());
        } else {
            return fault(
                "storage.backend.class",
                fmt::format("cannot be {}: Millrace supports FileSystemStorage, S3Storage, "
                            "AzureBlobStorage and GcsStorage",
                            backend));
        }
        MILLRACE_TRY(read_proxy());
        settings_.url.prefix = plugin_key("key.prefix");
        if (settings_.url.prefix.size() > kKeyPrefixBytesMax ||
            !is_key(settings_.url.prefix + "x")) {
            return fault("key.prefix", "must not start with '/' or hold '.', '..', '//' or '\\'");
        }
        return {};
    }

    Status take_url(const std::string& text, const std::string& subject) {
        Result<StoreUrl> url = parse_store_url(text);
        if (!url.ok()) {
            return {Errc::InvalidInput,
                    fmt::format("{} invalid: {}", subject, url.status().message())};
        }
        settings_.url = *std::move(url);
        return {};
    }

    static void add_parameter(std::string& url, const char* name, const std::string& value) {
        if (value.empty()) return;
        url += fmt::format("{}{}={}", url.find('?') == std::string::npos ? '?' : '&', name,
                           percent_encoded(value));
    }

    Status read_directory() {
        MILLRACE_TRY_ASSIGN(const std::string root, required("storage.root"));
        return take_url("file://" + percent_encoded(root, "-._~/"),
                        fmt::format("'{}storage.root' is", prefix_));
    }

    Status read_s3() {
        MILLRACE_TRY_ASSIGN(const std::string bucket, required("storage.s3.bucket.name"));
        MILLRACE_TRY_ASSIGN(const std::string path, flag("storage.s3.path.style.access.enabled"));
        std::string url = "s3://" + percent_encoded(bucket);
        add_parameter(url, "region", plugin_key("storage.s3.region"));
        add_parameter(url, "endpoint", plugin_key("storage.s3.endpoint.url"));
        if (!path.empty()) add_parameter(url, "style", path == "true" ? "path" : "host");
        MILLRACE_TRY(take_url(url, fmt::format("the keys {}storage.s3.* are", prefix_)));
        MILLRACE_TRY(take_parameter("storage_class", "storage.s3.storage.class"));
        MILLRACE_TRY(take_parameter("credentials", "storage.aws.credentials.file"));
        MILLRACE_TRY_ASSIGN(const std::string md5, flag("storage.s3.legacy.md5.plugin.enabled"));
        settings_.url.sends_checksums = md5 != "true";
        MILLRACE_TRY(read_provider_class());
        if (!settings_.url.credentials_file.empty()) return {};
        if (plugin_key("storage.aws.access.key.id").empty() &&
            plugin_key("storage.aws.secret.access.key").empty()) {
            settings_.url.instance_as_last_resort = true;
            return {};
        }
        auto& variables = settings_.variables;
        MILLRACE_TRY_ASSIGN(variables["AWS_ACCESS_KEY_ID"], required("storage.aws.access.key.id"));
        MILLRACE_TRY_ASSIGN(variables["AWS_SECRET_ACCESS_KEY"],
                            required("storage.aws.secret.access.key"));
        variables["AWS_SESSION_TOKEN"] = plugin_key("storage.aws.session.token");
        variables["AWS_SECURITY_TOKEN"] = "";
        settings_.url.auth = StoreAuth::Key;
        return {};
    }

    Status take_parameter(std::string_view parameter, const std::string& name) {
        const std::string value = plugin_key(name);
        if (value.empty()) return {};
        const Status taken = set_url_parameter(settings_.url, parameter, value);
        return taken.ok() ? taken : fault(name, "is invalid: " + taken.message());
    }

    Status read_provider_class() {
        constexpr const char* kName = "storage.aws.credentials.provider.class";
        constexpr std::pair<std::string_view, StoreAuth> kProviders[] = {
            {".DefaultCredentialsProvider", StoreAuth::Automatic},
            {".EnvironmentVariableCredentialsProvider", StoreAuth::Key},
            {".WebIdentityTokenFileCredentialsProvider", StoreAuth::Workload},
            {".ContainerCredentialsProvider", StoreAuth::Container},
            {".ProfileCredentialsProvider", StoreAuth::Profile},
            {".InstanceProfileCredentialsProvider", StoreAuth::Instance},
        };
        const std::string name = plugin_key(kName);
        if (name.empty()) return {};
        for (const auto& [ending, auth] : kProviders) {
            if (!name.starts_with("software.amazon.awssdk.") || !name.ends_with(ending)) continue;
            settings_.url.auth = auth;
            return {};
        }
        return fault(kName,
                     "names a Java class that Millrace cannot run; remove the key, and give the "
                     "credentials in the environment or in storage.aws.credentials.file");
    }

    Status read_google() {
        MILLRACE_TRY_ASSIGN(const std::string bucket, required("storage.gcs.bucket.name"));
        std::string url = "gs://" + percent_encoded(bucket);
        add_parameter(url, "endpoint", plugin_key("storage.gcs.endpoint.url"));
        MILLRACE_TRY(take_url(url, fmt::format("the keys {}storage.gcs.* are", prefix_)));
        MILLRACE_TRY(take_parameter("credentials", "storage.gcs.credentials.path"));
        MILLRACE_TRY_ASSIGN(const std::string usual, flag("storage.gcs.credentials.default"));
        settings_.url.instance_as_last_resort = usual == "true";
        if (std::string key = plugin_key("storage.gcs.credentials.json"); !key.empty()) {
            settings_.variables["GOOGLE_SERVICE_ACCOUNT_KEY"] = std::move(key);
            settings_.url.auth = StoreAuth::Key;
        }
        return {};
    }

    /// The plugin's proxy speaks SOCKS5, and resolves the store's name.
    Status read_proxy() {
        if (settings_.url.kind == StoreKind::Directory) return {};
        const std::string host = plugin_key("storage.proxy.host");
        if (host.empty()) return {};
        MILLRACE_TRY_ASSIGN(const std::string port, required("storage.proxy.port"));
        const auto address = parse_web_address(fmt::format("http://{}:{}", host, port));
        if (!address) return fault("storage.proxy.host", "and the port must name a server");
        std::string user = percent_encoded(plugin_key("storage.proxy.username"));
        const std::string password = percent_encoded(plugin_key("storage.proxy.password"));
        if (!user.empty()) user += fmt::format(":{}@", password);
        settings_.url.proxy = fmt::format("socks5h://{}{}", user, address->authority);
        return {};
    }

    /// A field of the connection string, or else the plugin's key.
    std::string azure_value(std::string_view field, const char* name) {
        const NamedValues fields =
            connection_string_fields(plugin_key("storage.azure.connection.string"));
        if (fields.contains(lower_case(field))) return value_in(fields, lower_case(field));
        return name == nullptr ? "" : plugin_key(std::string("storage.azure.") + name);
    }

    Status read_azure() {
        MILLRACE_TRY_ASSIGN(const std::string container, required("storage.azure.container.name"));
        const std::string endpoint = azure_value("BlobEndpoint", "endpoint.url");
        std::string account = azure_value("AccountName", "account.name");
        if (const auto address = parse_web_address(endpoint); address && account.empty()) {
            // An emulator has the account in the path.
            std::string_view place = address->host;
            if (address->path.size() > 1) place = std::string_view(address->path).substr(1);
            account = place.substr(0, place.find_first_of("./"));
        }
        if (account.empty()) return fault("storage.azure.account.name", "must be set");
        const std::string suffix = azure_value("EndpointSuffix", nullptr);
        std::string url =
            fmt::format("abfss://{}@{}{}{}", percent_encoded(container), percent_encoded(account),
                        suffix.empty() ? "" : ".blob.", percent_encoded(suffix));
        add_parameter(url, "endpoint", endpoint);
        MILLRACE_TRY(take_url(url, fmt::format("the keys {}storage.azure.* are", prefix_)));
        const std::string key = azure_value("AccountKey", "account.key");
        const std::string sas = azure_value("SharedAccessSignature", "sas.token");
        settings_.url.instance_as_last_resort = key.empty() && sas.empty();
        if (settings_.url.instance_as_last_resort) return {};
        settings_.variables = {{"AZURE_STORAGE_KEY", key}, {"AZURE_STORAGE_SAS_TOKEN", sas}};
        settings_.url.auth = key.empty() ? StoreAuth::Sas : StoreAuth::Key;
        return {};
    }

    /// Key pairs count without encryption.enabled too: older segments may need them.
    Status read_encryption() {
        MILLRACE_TRY_ASSIGN(const std::string enabled, flag("encryption.enabled"));
        const std::string active = plugin_key("encryption.key.pair.id");
        const std::string ids = plugin_key("encryption.key.pairs");
        for (std::string_view rest = ids; !rest.empty();) {
            KeyPairFiles& pair = settings_.key_pairs.emplace_back();
            pair.id = trimmed(take_until(rest, ','));
            const std::string stem = "encryption.key.pairs." + pair.id;
            MILLRACE_TRY_ASSIGN(pair.public_key, required(stem + ".public.key.file"));
            MILLRACE_TRY_ASSIGN(pair.private_key, required(stem + ".private.key.file"));
            if (enabled == "true" && pair.id == active) settings_.encrypting_key_pair = active;
        }
        if (enabled != "true" || !settings_.encrypting_key_pair.empty()) return {};
        return fault("encryption.key.pair.id",
                     fmt::format("must be one of {}encryption.key.pairs", prefix_));
    }

    const Config& config_;
    std::string prefix_;
    std::set<std::string> used_;
    StoreSettings settings_;
};

}  // namespace

Result<StoreSettings> store_settings(
    const std::map<std::string, std::string, std::less<>>& config) {
    return SettingsReader(config).run();
}

Result<StoreSettings> mounted_store_settings(const StoreSettings& own, std::string_view url) {
    StoreSettings other;
    MILLRACE_TRY_ASSIGN(other.url, parse_store_url(url));
    const auto server = [](const StoreUrl& of) {
        const std::optional<WebAddress> endpoint = parse_web_address(of.endpoint);
        return std::pair(of.kind, endpoint ? endpoint->origin() : of.suffix);
    };
    const bool same_server = server(other.url) == server(own.url);
    // Whoever receives a token can use it. A key of S3 or Azure only signs.
    const std::string to = server(other.url).second;
    if (other.url.kind == StoreKind::Azure && !same_server && other.url.auth != StoreAuth::Key &&
        to != "core.windows.net" && to != "storage.azure.net" && to != "fabric.microsoft.com") {
        return {Errc::InvalidInput,
                "a broker sends Azure tokens only to Microsoft's public cloud and to the server of "
                "its own store; another server needs auth=key in the URL"};
    }
    if (other.url.kind == StoreKind::Google && !same_server && !to.empty()) {
        return {Errc::InvalidInput,
                "a broker sends Google tokens only to storage.googleapis.com and to the server of "
                "its own store"};
    }
    other.url.proxy = own.url.proxy;
    if (same_server && other.url.account == own.url.account) {
        other.variables = own.variables;
        other.url.sends_checksums = own.url.sends_checksums;
        if (other.url.credentials_file.empty() && other.url.profile.empty() &&
            other.url.auth == StoreAuth::Automatic) {
            other.url.credentials_file = own.url.credentials_file;
        }
        if (other.url.auth == StoreAuth::Automatic) {
            other.url.instance_as_last_resort = own.url.instance_as_last_resort;
        }
    }
    return other;
}

StoreUrl with_prefix(StoreUrl url, const std::string& prefix) {
    const bool included = url.kind == StoreKind::Directory && url.prefix.empty() &&
                          (url.directory + "/").ends_with("/" + prefix);
    if (!included) url.prefix = prefix;
    return url;
}

}  // namespace millrace::objects
