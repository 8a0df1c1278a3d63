// src/net/address_overrides.h: max.connections.per.ip.overrides, with its host names resolved.
//
// An override applies to every address of its host. Names are resolved on a background thread when
// they change, and again at intervals, because containers come back with other addresses.
// Owner: Server::Impl, on the accepting shard.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/base/time.h"
#include "millrace/env/background.h"

namespace millrace::net {

/// Every address of a name, spelled as those of accepted sockets are. Blocks.
std::vector<std::string> addresses_of_host(const std::string& name);

class AddressOverrides {
  public:
    using Limits = std::map<std::string, uint32_t>;
    using Resolver = std::vector<std::string> (*)(const std::string& name);
    static constexpr Duration kRefreshInterval = seconds(30);
    /// New connections wait this long for names that are new; a name server may hang.
    static constexpr Duration kFirstAnswerTime = seconds(1);

    explicit AddressOverrides(env::Background& background, Resolver resolver = addresses_of_host)
        : background_(background), resolver_(resolver) {}
    ~AddressOverrides() { alive_.end(); }
    AddressOverrides(const AddressOverrides&) = delete;
    AddressOverrides& operator=(const AddressOverrides&) = delete;

    /// Takes the config's value, and starts a look-up if one is due.
    void follow(const Limits& by_host, Instant now);
    /// False while a new connection should wait for the look-up.
    bool is_ready(Instant now) const { return !resolving_ || now >= wait_until_; }
    /// An address that is listed itself wins over a name that resolves to it.
    std::optional<uint32_t> limit_of(const std::string& address) const;

  private:
    using Addresses = std::map<std::string, std::vector<std::string>>;  // by name
    void resolve();
    void take(Addresses found);
    void rebuild();

    env::Background& background_;
    Resolver resolver_;
    Limits by_host_;
    Addresses addresses_;  // of the names that were looked up; empty for one without an answer
    Limits by_address_;
    Instant next_refresh_{};
    Instant wait_until_{};
    bool resolving_ = false;
    Lifetime alive_;
};

}  // namespace millrace::net
