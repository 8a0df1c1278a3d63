// src/broker/quota_counters.h: how much of its quotas each client used, as one shard knows it; a pure machine.
//
// A counter for each holder of a quota (metadata/client_quota.h), made at its first use. No other
// client is counted. A new limit holds for the next request, and what was used stays. What a shard
// counts itself is also put down for the others, and what they counted comes in by add_of_other():
// each then has the node's sum. Where quotas hold for the whole cluster (quota_parts.h) a limit counts
// only as far as it is this node's.
// Owner: ClientQuotas. Requires instants in the order they happened.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "millrace/base/quota_meter.h"
#include "millrace/broker/client_quotas.h"
#include "millrace/metadata/client_quota.h"

namespace millrace::broker {

enum class QuotaKey : uint8_t { ProducerByteRate, ConsumerByteRate, RequestPercentage };
inline constexpr size_t kQuotaKeys = 3;
/// "producer_byte_rate", and back.
const char* quota_key_name(QuotaKey key);
std::optional<QuotaKey> quota_key_of(std::string_view name);

/// What is counted, and for whom.
struct QuotaId {
    QuotaKey key = QuotaKey::ProducerByteRate;
    metadata::QuotaHolder holder;
    friend auto operator<=>(const QuotaId&, const QuotaId&) = default;
};
struct QuotaUse {
    QuotaId who;
    double limit = 0;
    double per_second = 0;
    bool is_held = false;  // a client waits, and would use more
};
/// Of a limit, what this node may give.
struct QuotaPart {
    QuotaId who;
    double part = 1;
};

class QuotaCounters {
  public:
    /// The client that was idle longest is forgotten first, and has its burst again.
    static constexpr size_t kCountersMax = 10'000;
    /// Clients whose counters are looked up once; the next one starts the list anew.
    static constexpr size_t kClientsMax = 10'000;
    static constexpr Duration kIdleMax = seconds(3600);

    struct Told {
        QuotaId who;
        double limit;
        double amount;
        Instant held_until;
    };

    /// `tells`: there are other shards.
    QuotaCounters(QuotaWindows windows, bool tells) : windows_(windows), tells_(tells) {}

    /// Drops the counters of keys that nobody has a quota for any more.
    void follow(const metadata::ImagePtr& image);
    bool counts(QuotaKey key) const { return counted_[static_cast<size_t>(key)]; }
    bool counts_any() const { return counted_[0] || counted_[1] || counted_[2]; }

    /// Adds what a request used and says how long its sender has to wait; zero within the quota. Only
    /// request time has a bound for that: one window, since a client cannot choose how much it uses.
    Duration charge(QuotaKey key, const QuotaClient& who, double amount, Instant now);
    /// The same where nobody waits for it; a negative amount takes back.
    void add(QuotaKey key, const QuotaClient& who, double amount, Instant now);
    void add_of_other(const Told& told, Instant now);
    /// More than this at once would always be throttled; nothing where no quota holds.
    std::optional<double> most_at_once(QuotaKey key, const QuotaClient& who, Instant now);
    /// The client has a quota and used no more than one window's share of it in the whole row.
    bool rested(QuotaKey key, const QuotaClient& who, Instant now);

    bool has_untold() const { return !untold_.empty(); }
    std::vector<Told> take_untold();
    size_t size() const { return counters_.size(); }

    /// From now on looks for clients above half of `equal_part` of their limit; 0: for none, and
    /// limits hold in full.
    void look_above_half_of(double equal_part);
    bool has_seen() const { return !seen_.empty(); }
    /// Those, as soon as they used a quarter of a second's worth more.
    std::vector<QuotaUse> take_seen(Instant now);
    /// Holds for a row of windows, or until the next one.
    void set_part(const QuotaPart& part, Instant now);
    /// What was used lately; nothing of whom nobody here has heard.
    QuotaUse use_of(const QuotaId& who, Instant now);
    Duration row() const { return windows_.length * windows_.count; }

  private:
    struct Counter {
        QuotaId who;
        RateMeter meter;
        Instant used;
        double limit = 0;
        double untold = 0;
        bool in_untold = false;
        double unseen = 0;  // used since it was looked at
        bool in_seen = false;
        Instant held_until{};  // the longest wait that a client was told
        double part = 1;       // of the limit
        Instant part_until{};
    };
    using Counters = std::list<Counter>;  // who was used last stands in front
    struct Applied {
        std::optional<metadata::ClientQuota> quota;
        std::optional<Counters::iterator> counter;  // once it was used
    };
    struct Client {
        std::array<std::optional<Applied>, kQuotaKeys> applied;  // nothing: not looked up yet
    };

    Applied& applied(QuotaKey key, const QuotaClient& who);
    size_t find_index(const QuotaClient& who);
    size_t index_of(const QuotaClient& who) {
        const bool is_known = who.place != nullptr && who.place->list == clients_list_;
        return is_known ? who.place->index : find_index(who);
    }
    void forget_clients();
    Applied* known(QuotaKey key, const QuotaClient& who);
    /// The limit that holds for the client, with its counter; null where there is none.
    Applied* counted(QuotaKey key, const QuotaClient& who, Instant now);
    Counters::iterator counter_of(const QuotaId& who, Instant now);
    // Here, so that they are no calls: every request of everybody comes by.
    void note_use(Counters::iterator counter, double limit, double amount, Instant now) {
        counter->used = now;
        counter->limit = limit;
        if (counter != counters_.begin()) counters_.splice(counters_.begin(), counters_, counter);
        if (equal_part_ > 0) look(*counter, amount, now);
    }
    void note_untold(Counter& counter, double amount) {
        if (!tells_) return;
        counter.untold += amount;
        if (!std::exchange(counter.in_untold, true)) untold_.push_back(&counter);
    }
    QuotaUse use_of(Counter& counter, Instant now);
    void look(Counter& counter, double amount, Instant now);
    /// Requires that a quota holds for the client.
    static double limit_of(const Applied& applied, Instant now);
    void make_room(Instant now);
    void drop_last();

    QuotaWindows windows_;
    bool tells_;
    metadata::ImagePtr image_;
    std::array<bool, kQuotaKeys> counted_{};
    Counters counters_;
    std::map<QuotaId, Counters::iterator> by_holder_;
    std::vector<Client> clients_;
    uint64_t clients_list_ = 1;  // another one whenever they are forgotten
    std::unordered_map<std::string, size_t> by_client_;  // for lookup only; principal, zero byte, client id
    std::string name_;                                 // reused for these lookups
    std::vector<Counter*> untold_;
    double equal_part_ = 0;
    std::vector<Counter*> seen_;
};

}  // namespace millrace::broker
