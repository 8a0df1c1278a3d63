// include/millrace/mirroring/settings.h: the keys of `mirror create --set`, and a source's
// addresses.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/metadata/image.h"
#include "millrace/security/java_regex.h"

namespace millrace::mirroring {

/// Java regular expressions for whole names, separated by commas.
class NamePatterns {
  public:
    static Result<NamePatterns> parse(std::string_view text);
    bool matches(std::string_view name) const;

  private:
    std::vector<security::JavaRegex> patterns_;
};

struct Settings {
    NamePatterns topics;
    NamePatterns excluded_topics;
    NamePatterns groups;
    NamePatterns excluded_groups;
    NamePatterns excluded_configs;
    bool acls = false;
    bool schemas = false;
    Duration refresh_interval = seconds(30);
    Duration groups_interval = seconds(5);
    int64_t throttle_bytes = -1;

    /// InvalidInput names the key.
    static Result<Settings> parse(const metadata::ConfigMap& values);

    /// Empty if the topic is to be copied.
    std::string_view why_not_copied(std::string_view topic, bool is_internal = false) const;
    bool copies_group(std::string_view group) const {
        return groups.matches(group) && !excluded_groups.matches(group);
    }
};

struct HostPort {
    std::string host;
    uint16_t port = 0;

    std::string to_string() const { return host + ":" + std::to_string(port); }
    friend auto operator<=>(const HostPort&, const HostPort&) = default;
};

/// HOST:PORT[,...]. An IPv6 address stands in brackets.
Result<std::vector<HostPort>> parse_source(std::string_view text);

}  // namespace millrace::mirroring
