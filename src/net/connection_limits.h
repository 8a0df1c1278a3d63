// src/net/connection_limits.h: how many connections there may be, in all, per address and per second.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "millrace/base/quota_meter.h"
#include "millrace/base/time.h"
#include "millrace/security/host.h"

namespace millrace::net {

/// Who connects to a listener, as far as max.connections is concerned (api/KAFKA.md A.5, step 2).
enum class ListenerUse : uint8_t { Clients, InterBroker, Controller };

/// Open connections by the use of their listener. Clients cannot take the room that other nodes need.
class ConnectionCounts {
  public:
    /// An eighth of the sockets, up to this many, is kept for other nodes; half of that for the controller.
    static constexpr uint32_t kReservedSocketsMax = 1'024;

    void add(ListenerUse use) { open_.at(static_cast<size_t>(use)) += 1; }
    void remove(ListenerUse use) { open_.at(static_cast<size_t>(use)) -= 1; }
    uint32_t total() const { return of_broker() + of(ListenerUse::Controller); }

    bool has_room(ListenerUse use, uint32_t max_connections, uint32_t sockets_max) const {
        const uint32_t reserved = std::min(sockets_max / 8, kReservedSocketsMax);
        switch (use) {
            case ListenerUse::Clients: return of_broker() < max_connections && total() < sockets_max - reserved;
            case ListenerUse::InterBroker: return total() < sockets_max - reserved / 2;
            case ListenerUse::Controller: break;
        }
        return of(ListenerUse::Controller) < max_connections && total() < sockets_max;
    }
    /// After the inter-broker listener took a connection: one of another listener has to be closed for it.
    bool is_over(uint32_t max_connections) const { return of_broker() > max_connections; }

  private:
    uint32_t of(ListenerUse use) const { return open_.at(static_cast<size_t>(use)); }
    uint32_t of_broker() const { return of(ListenerUse::Clients) + of(ListenerUse::InterBroker); }

    std::array<uint32_t, 3> open_{};
};

/// Counts per address (max.connections.per.ip and its overrides; api/KAFKA.md A.5, step 4).
class PerAddressLimit {
  public:
    /// Counts the connection unless its address has `limit` already.
    bool add(const std::string& host, uint32_t limit) {
        uint32_t& count = counts_[host];
        if (count >= limit) {
            if (count == 0) counts_.erase(host);
            return false;
        }
        count += 1;
        return true;
    }
    void remove(const std::string& host) {
        const auto found = counts_.find(host);
        if (found == counts_.end()) return;
        if (--found->second == 0) counts_.erase(found);
    }
    uint32_t count(const std::string& host) const {
        const auto found = counts_.find(host);
        return found == counts_.end() ? 0 : found->second;
    }

  private:
    std::map<std::string, uint32_t> counts_;  // no zero entries
};

/// A token bucket of one second (max.connection.creation.rate).
class CreationRate {
  public:
    explicit CreationRate(uint32_t per_second) : per_second_(per_second), tokens_(per_second) {}
    void set_limit(uint32_t per_second) { per_second_ = per_second; }
    /// Takes a token; when there is none, how long the acceptor has to wait for it.
    Duration take(Instant now) {
        // Nobody comes in until the limit changes; asking again must still end.
        if (per_second_ <= 0) return seconds(1);
        const double earned = static_cast<double>((now - last_).nanos) * 1e-9 * per_second_;
        tokens_ = last_ == Instant{} ? per_second_ : tokens_ + earned;
        if (tokens_ > per_second_) tokens_ = per_second_;
        last_ = now;
        tokens_ -= 1;
        if (tokens_ >= 0) return {};
        return {static_cast<int64_t>(-tokens_ / per_second_ * 1e9)};
    }

  private:
    double per_second_;
    double tokens_;
    Instant last_{};
};

/// The quota connection_creation_rate of each address (api/KAFKA.md A.5, step 3; KIP-612).
class AddressRates {
  public:
    /// Addresses with a quota that are remembered at once.
    static constexpr size_t kCountersMax = 10'000;

    /// Per second. `by_address` in any spelling; what is no address is left out.
    void set_limits(QuotaWindows windows, std::optional<double> by_default,
                    const std::map<std::string, double>& by_address) {
        windows_ = windows;
        by_default_ = by_default;
        by_address_.clear();
        for (const auto& [text, limit] : by_address) {
            const auto address = security::parse_host_address(text);
            if (address.has_value()) by_address_[key_of(*address)] = limit;
        }
        if (!by_default_ && by_address_.empty()) counters_.clear();
    }
    /// Zero: the connection comes in, and counts. Else it is too much, and how long Kafka lets it wait
    /// before it is closed: at most one window.
    Duration add(const std::string& host, Instant now) {
        if (!by_default_ && by_address_.empty()) return {};
        const auto address = security::parse_host_address(host);
        if (!address.has_value()) return {};
        const Key key = key_of(*address);
        const auto own = by_address_.find(key);
        if (own == by_address_.end() && !by_default_) return {};
        const double limit = own == by_address_.end() ? *by_default_ : own->second;
        if (counters_.size() >= kCountersMax && !counters_.contains(key)) make_room(now);
        Counter& counter = counters_[key];
        counter.used = now;
        counter.meter.record(windows_, 1, now);
        const Duration excess = counter.meter.excess(windows_, limit, now);
        if (excess.nanos > 0) counter.meter.record(windows_, -1, now);
        return excess < windows_.length ? excess : windows_.length;
    }
    size_t size() const { return counters_.size(); }

  private:
    using Key = std::pair<bool, std::array<uint8_t, 16>>;
    struct Counter {
        RateMeter meter;
        Instant used;
    };
    static Key key_of(const security::HostAddress& address) {
        return {address.is_ipv6, address.bytes};
    }
    void make_room(Instant now) {
        // Behind a whole row a counter is as good as a new one.
        const Duration row = windows_.length * windows_.count;
        std::erase_if(counters_, [&](const auto& entry) { return now - entry.second.used >= row; });
        if (counters_.size() >= kCountersMax) counters_.clear();
    }

    QuotaWindows windows_;
    std::optional<double> by_default_;
    std::map<Key, double> by_address_;
    std::map<Key, Counter> counters_;
};

}  // namespace millrace::net
