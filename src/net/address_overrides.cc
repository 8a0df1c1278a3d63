// src/net/address_overrides.cc: from the hosts that the config names to the addresses of peers.
#include "net/address_overrides.h"

#include <netdb.h>
#include <sys/socket.h>

#include <cstring>
#include <memory>
#include <utility>

#include "millrace/base/log.h"
#include "net/socket_options.h"

namespace millrace::net {
namespace {

constexpr LogChannel kLog{"net"};

std::vector<std::string> look_up(std::string host, int flags) {
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = flags;
    addrinfo* found = nullptr;
    if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return {};
    std::vector<std::string> addresses;
    for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
        sockaddr_storage address{};
        std::memcpy(&address, each->ai_addr, each->ai_addrlen);
        addresses.push_back(endpoint_of(address).host);
    }
    ::freeaddrinfo(found);
    return addresses;
}

/// Empty for a name. Does not block.
std::vector<std::string> as_address(const std::string& host) {
    return look_up(host, AI_NUMERICHOST);
}

}  // namespace

std::vector<std::string> addresses_of_host(const std::string& name) { return look_up(name, 0); }

void AddressOverrides::follow(const Limits& by_host, Instant now) {
    if (by_host != by_host_) {
        by_host_ = by_host;
        rebuild();
        next_refresh_ = now;
        wait_until_ = now + kFirstAnswerTime;
    }
    if (resolving_ || now < next_refresh_) return;
    next_refresh_ = now + kRefreshInterval;
    resolve();
}

void AddressOverrides::resolve() {
    auto found = std::make_shared<Addresses>();
    for (const auto& [host, limit] : by_host_) {
        if (as_address(host).empty()) found->try_emplace(host);
    }
    if (found->empty()) return;
    resolving_ = true;
    background_.run(
        [found, resolver = resolver_] {
            for (auto& [name, addresses] : *found)
                addresses = resolver(name);
        },
        [this, alive = alive_.watch(), found] {
            if (alive) take(std::move(*found));
        });
}

void AddressOverrides::take(Addresses found) {
    resolving_ = false;
    for (auto& [name, addresses] : found) {
        if (!addresses.empty()) continue;
        // A name server that is down for a moment takes no override away.
        if (const auto before = addresses_.find(name); before != addresses_.end()) {
            addresses = before->second;
        } else {
            log_warn(kLog,
                     "max.connections.per.ip.overrides: cannot resolve {}; its override applies "
                     "when the name resolves",
                     name);
        }
    }
    addresses_ = std::move(found);
    rebuild();
}

void AddressOverrides::rebuild() {
    by_address_.clear();
    for (const auto& [host, limit] : by_host_) {
        for (const std::string& address : as_address(host))
            by_address_[address] = limit;
        const auto named = addresses_.find(host);
        if (named == addresses_.end()) continue;
        for (const std::string& address : named->second)
            by_address_.try_emplace(address, limit);
    }
}

std::optional<uint32_t> AddressOverrides::limit_of(const std::string& address) const {
    const auto found = by_address_.find(address);
    return found == by_address_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace millrace::net
