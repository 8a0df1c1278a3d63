// include/millrace/transport/config_providers.h: placeholders in config values (KIP-297, KIP-421).
//
// Kafka's three providers are built in, selected by config.providers.<name>.class:
//   FileConfigProvider       ${name:/path/to.properties:key}
//   DirectoryConfigProvider  ${name:/directory:file}
//   EnvVarConfigProvider     ${name:VARIABLE}
// The first two take param.allowed.paths, the third param.allowlist.pattern.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace millrace::transport {

/// Limit for one file that a provider reads.
inline constexpr size_t kProvidedFileBytesMax = size_t{4} << 20;
/// Limit for all text that is read and inserted for one config.
inline constexpr size_t kProvidedBytesMax = size_t{64} << 20;

struct ProviderFault {
    std::string key;
    std::string text;  // a sentence that names the key and contains no provided value
};

/// Replaces the placeholders in `values`; those that name no listed provider stay. Kafka also keeps
/// a placeholder that it cannot resolve. Here that is a fault, because the placeholder would become
/// a password. Blocks on files.
std::vector<ProviderFault> resolve_config_providers(
    std::map<std::string, std::string, std::less<>>& values);

}  // namespace millrace::transport
