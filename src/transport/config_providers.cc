// src/transport/config_providers.cc: the file, directory and environment config providers.
#include "millrace/transport/config_providers.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string_view>
#include <utility>

#include "millrace/base/java_properties.h"
#include "millrace/base/plain_text.h"
#include "millrace/base/result.h"
#include "millrace/base/text.h"
#include "millrace/security/java_regex.h"

namespace millrace::transport {
namespace {

using ProvidedValues = std::map<std::string, std::string, std::less<>>;

constexpr std::string_view kProvidersKey = "config.providers";
constexpr std::string_view kProviderPackage = "org.apache.kafka.common.config.provider.";

Status provider_fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

struct ConfigProvider {
    enum class Kind : uint8_t { File, Directory, Environment };
    Kind kind = Kind::File;
    std::vector<std::filesystem::path> allowed_paths;  // links resolved; empty: all paths
    std::optional<security::JavaRegex> allowed_names;  // nothing: all variables

    Status set_parameter(std::string_view name, const std::string& value) {
        if (kind == Kind::Environment) {
            if (name != "param.allowlist.pattern") {
                return provider_fault("this provider accepts only param.allowlist.pattern");
            }
            const auto pattern = security::JavaRegex::compile(value);
            if (!pattern.ok()) return provider_fault(pattern.status().message());
            allowed_names = *pattern;
            return {};
        }
        if (name != "param.allowed.paths") {
            return provider_fault("this provider accepts only param.allowed.paths");
        }
        for (const std::string& path : split_list(value)) {
            if (!path.starts_with('/')) return provider_fault(path + " is not an absolute path");
            std::error_code error;
            allowed_paths.push_back(std::filesystem::canonical(path, error));
            if (error) return provider_fault(path + ": " + error.message());
        }
        return {};
    }

    /// `real` has its links resolved, so that no link leads out of an allowed directory.
    bool allows(const std::filesystem::path& real) const {
        const auto contains_it = [&](const std::filesystem::path& top) {
            return std::mismatch(top.begin(), top.end(), real.begin(), real.end()).first ==
                   top.end();
        };
        return allowed_paths.empty() ||
               std::any_of(allowed_paths.begin(), allowed_paths.end(), contains_it);
    }
};

class PlaceholderResolver {
  public:
    void add_provider(const std::string& name, const ProvidedValues& values,
                      std::vector<ProviderFault>& faults) {
        const std::string prefix = fmt::format("{}.{}.", kProvidersKey, name);
        const std::string class_key = prefix + "class";
        const auto given = values.find(class_key);
        const auto is = [&](std::string_view type) {
            return given != values.end() &&
                   trimmed(given->second) == fmt::format("{}{}", kProviderPackage, type);
        };
        ConfigProvider& provider = providers_[name];
        if (is("DirectoryConfigProvider")) {
            provider.kind = ConfigProvider::Kind::Directory;
        } else if (is("EnvVarConfigProvider")) {
            provider.kind = ConfigProvider::Kind::Environment;
        } else if (!is("FileConfigProvider")) {
            faults.push_back({class_key, fmt::format("'{}' must be {}FileConfigProvider, "
                                                     "DirectoryConfigProvider or "
                                                     "EnvVarConfigProvider; other Java classes "
                                                     "cannot be loaded",
                                                     class_key, kProviderPackage)});
            return;
        }
        for (const auto& [key, value] : values) {
            if (!key.starts_with(prefix) || key == class_key) continue;
            const Status status = provider.set_parameter(key.substr(prefix.size()), value);
            if (status.ok()) continue;
            faults.push_back({key, fmt::format("'{}': {}", key, status.message())});
        }
    }

    /// Inserted text is not searched for placeholders again.
    Status resolve(std::string& value) {
        std::string out;
        size_t copied = 0;
        for (size_t at = value.find("${"); at != std::string::npos; at = value.find("${", at)) {
            const size_t end = value.find('}', at);
            if (end == std::string::npos) break;
            const std::string inside = value.substr(at + 2, end - at - 2);
            const size_t colon = inside.find(':');
            const auto provider = providers_.find(inside.substr(0, colon));
            if (colon != std::string::npos && provider != providers_.end()) {
                MILLRACE_TRY_ASSIGN(const std::string text,
                                    look_up(provider->second, inside.substr(colon + 1)));
                MILLRACE_TRY(charge(text.size()));
                out.append(value, copied, at - copied).append(text);
                copied = end + 1;
            }
            at = end + 1;
        }
        // Kafka trims every value, which removes the line feed at the end of a secret's file.
        if (copied != 0) value = trimmed(out.append(value, copied));
        return {};
    }

  private:
    Status charge(size_t bytes) {
        bytes_ += bytes;
        if (bytes_ <= kProvidedBytesMax) return {};
        return provider_fault(
            fmt::format("providers supply more than {} MiB", kProvidedBytesMax >> 20));
    }

    Result<std::string> read(const ConfigProvider& provider, const std::string& path) {
        std::error_code error;
        const std::filesystem::path real = std::filesystem::canonical(path, error);
        if (error) return provider_fault(path + ": " + error.message());
        if (!provider.allows(real)) return provider_fault(path + " is outside of allowed.paths");
        const uintmax_t size = std::filesystem::file_size(real, error);
        if (error) return provider_fault(path + " is not a regular file");
        if (size > kProvidedFileBytesMax) {
            return provider_fault(
                fmt::format("{} is larger than {} MiB", path, kProvidedFileBytesMax >> 20));
        }
        MILLRACE_TRY(charge(size));
        std::string text(size, '\0');
        std::ifstream in(real, std::ios::binary);
        if (in.read(text.data(), static_cast<std::streamsize>(size))) return text;
        return provider_fault(path + " cannot be read");
    }

    /// `reference` is "path:key" or "key".
    Result<std::string> look_up(const ConfigProvider& provider, const std::string& reference) {
        const size_t colon = reference.find(':');
        const std::string path = colon == std::string::npos ? "" : reference.substr(0, colon);
        const std::string key = reference.substr(colon == std::string::npos ? 0 : colon + 1);
        if (provider.kind == ConfigProvider::Kind::Environment) {
            if (!path.empty()) return provider_fault("EnvVarConfigProvider does not accept a path");
            const Result<bool> allowed =
                provider.allowed_names ? provider.allowed_names->matches(key) : true;
            if (!allowed.ok() || !*allowed) {
                return provider_fault("the variable " + key + " does not match allowlist.pattern");
            }
            const char* text = std::getenv(key.c_str());
            if (text == nullptr) return provider_fault("the variable " + key + " is not set");
            return std::string(text);
        }
        if (path.empty()) return provider_fault("write the placeholder as ${provider:path:key}");
        if (provider.kind == ConfigProvider::Kind::Directory) {
            if (key.find('/') == std::string::npos) return read(provider, path + "/" + key);
            return provider_fault(key + " is not the name of a file in " + path);
        }
        MILLRACE_TRY_ASSIGN(std::string text, read(provider, path));
        if (const std::string why = make_plain(text); !why.empty()) {
            return provider_fault(path + " " + why);
        }
        Result<std::string> found = provider_fault(path + " has no key " + key);
        for (const JavaProperty& property : read_java_properties(text, PropertiesEncoding::Utf8)) {
            if (property.malformed) {
                return provider_fault(
                    fmt::format("{}:{}: Malformed \\uxxxx encoding", path, property.line));
            }
            if (property.key == key) found = property.value;
        }
        return found;
    }

    std::map<std::string, ConfigProvider> providers_;
    size_t bytes_ = 0;
};

}  // namespace

std::vector<ProviderFault> resolve_config_providers(ProvidedValues& values) {
    std::vector<ProviderFault> faults;
    const auto names = values.find(kProvidersKey);
    if (names == values.end()) return faults;
    PlaceholderResolver resolver;
    for (const std::string& name : split_list(names->second)) {
        resolver.add_provider(name, values, faults);
    }
    if (!faults.empty()) return faults;
    for (auto& [key, value] : values) {
        if (key.starts_with(kProvidersKey)) continue;
        const Status status = resolver.resolve(value);
        if (status.ok()) continue;
        faults.push_back({key, fmt::format("a placeholder in '{}' cannot be resolved: {}", key,
                                           status.message())});
    }
    return faults;
}

}  // namespace millrace::transport
