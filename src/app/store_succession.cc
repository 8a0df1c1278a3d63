// src/app/store_succession.cc: the checks before a listener changes its stores.
#include "app/store_succession.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/text.h"

namespace millrace::app {
namespace {

Status store_refusal(std::string why) { return {Errc::InvalidInput, std::move(why)}; }

std::string java_list_text(const std::vector<std::string>& items) {
    std::string text = "[";
    for (const std::string& item : items)
        text += (text.size() > 1 ? ", " : "") + item;
    return text + "]";
}

/// SslFactory.CertificateEntries.ensureCompatible, its words included.
Status check_entries(const transport::StoreFacts& before, const transport::StoreFacts& after,
                     const SuccessionRules& rules) {
    if (rules.allows_other_name && rules.allows_fewer_hosts) return {};
    if (before.entries.size() != after.entries.size()) {
        return store_refusal(fmt::format(
            "Keystore entries do not match, existing store contains {} entries, new store "
            "contains {} entries",
            before.entries.size(), after.entries.size()));
    }
    for (size_t i = 0; i < before.entries.size(); ++i) {
        const auto& old_one = before.entries[i];
        const auto& new_one = after.entries[i];
        if (!rules.allows_other_name && !same_but_case(old_one.subject, new_one.subject)) {
            return store_refusal(fmt::format(
                "Keystore DistinguishedName does not match:  existing={{alias={}, DN={}}}, "
                "new={{alias={}, DN={}}}",
                old_one.alias, old_one.subject, new_one.alias, new_one.subject));
        }
        const auto& hosts = new_one.alternative_names;
        if (!rules.allows_fewer_hosts &&
            !std::includes(hosts.begin(), hosts.end(), old_one.alternative_names.begin(),
                           old_one.alternative_names.end())) {
            return store_refusal(fmt::format(
                "Keystore SubjectAltNames do not match:  existing={{alias={}, SAN={}}}, "
                "new={{alias={}, SAN={}}}",
                old_one.alias, java_list_text(old_one.alternative_names), new_one.alias,
                java_list_text(hosts)));
        }
    }
    return {};
}

/// SslFactory.createNewSslEngineFactory: a mistake must not add or remove a store.
Status check_presence(const security::TlsSettings& before, const security::TlsSettings& after) {
    if (!before.has_keystore() && after.has_keystore()) {
        return store_refusal(
            "Cannot add SSL keystore to an existing listener for which no keystore was "
            "configured.");
    }
    if (before.has_keystore() && !after.has_keystore()) {
        return store_refusal(
            "Cannot remove the SSL keystore from an existing listener for which a keystore was "
            "configured.");
    }
    if (!before.has_truststore() && after.has_truststore()) {
        return store_refusal(
            "Cannot add SSL truststore to an existing listener for which no truststore was "
            "configured.");
    }
    return {};
}

/// The first certificate that peers would refuse for its dates; null if there is none.
const security::CertificateDates* out_of_date(const transport::StoreFacts& facts,
                                              int64_t now_seconds) {
    for (const security::CertificateDates& dates : facts.dates) {
        if (dates.role == security::kLeafRole && !dates.is_valid_at(now_seconds)) return &dates;
    }
    return nullptr;
}

}  // namespace

Status check_successor(const ListenerStores& old_stores, const ListenerStores& new_stores,
                       const SuccessionRules& rules, int64_t now_seconds) {
    MILLRACE_TRY(check_presence(old_stores.settings, new_stores.settings));
    const transport::StoreFacts& before = old_stores.facts();
    const transport::StoreFacts& after = new_stores.facts();
    if (!after.truncated_store.empty() && after.truncated_store != before.truncated_store) {
        return store_refusal(after.truncated_store + ": it ends inside a PEM block");
    }
    MILLRACE_TRY(check_entries(before, after, rules));
    const security::CertificateDates* invalid = out_of_date(after, now_seconds);
    if (invalid == nullptr || out_of_date(before, now_seconds) != nullptr) return {};
    return store_refusal(invalid->describe_at(now_seconds));
}

TrialHandshakes try_handshakes(const ListenerStores& old_stores, const ListenerStores& new_stores) {
    TrialHandshakes trials;
    if (!new_stores.server || !new_stores.client) return trials;
    trials.old_with_old = transport::try_handshake(*old_stores.server, *old_stores.client);
    trials.new_with_new = transport::try_handshake(*new_stores.server, *new_stores.client);
    trials.old_with_new = transport::try_handshake(*new_stores.server, *old_stores.client);
    if (trials.old_with_new.ok()) {
        trials.old_with_new = transport::try_handshake(*old_stores.server, *new_stores.client);
    }
    return trials;
}

}  // namespace millrace::app
