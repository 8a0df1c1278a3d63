// tools/cli/completion_names.cc: names that the cluster knows, for the word being typed.
#include "cli/completion_names.h"

#include "cli/client/alter_configs.h"
#include "cli/client/login.h"
#include "cli/cluster/maintenance_check.h"
#include "cli/groups/group_client.h"
#include "cli/groups/txn_client.h"
#include "cli/profiles/profile_choice.h"
#include "cli/profiles/profile_file.h"
#include "cli/security/acl_rules.h"
#include "cli/security/quota_rules.h"
#include "cli/security/scram_users.h"
#include "cli/security/token_client.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr int kLiveLimitMs = 300;
constexpr const char* kTopic = "topic";
constexpr const char* kGroup = "group";
constexpr const char* kBroker = "broker";
constexpr const char* kBrokerOrDomain = "broker or update domain";
constexpr const char* kTransaction = "txn";
constexpr const char* kKey = "key";
constexpr const char* kUser = "user";
constexpr const char* kToken = "token";

/// Which names are wanted: of a kind, or the keys of one resource.
struct Wanted {
    std::string kind;      // empty: none
    std::string resource;  // for keys: its kind and its name
    std::string name;      // empty: any
    const char* end = "";
};

Wanted wanted_by_config(const TypedBefore& typed, const std::string& verb) {
    const auto& words = typed.positionals;
    if (words.size() == 1) return {words[0], "", ""};
    return {kKey, words[0], words[1], verb == "set" ? "=" : ""};
}

Wanted wanted(const TypedBefore& typed) {
    const size_t blank = typed.command.find(' ');
    const std::string noun = typed.command.substr(0, blank);
    const std::string verb = blank == std::string::npos ? "" : typed.command.substr(blank + 1);
    if (typed.option == "--group" || typed.option == "--share") return {kGroup, "", ""};
    if (typed.option == "--topic") return {kTopic, "", ""};
    if (typed.option == "--user" || typed.option == "--owner" || typed.option == "--renewer")
        return {kUser, "", ""};
    if (noun == "acl") return {typed.option.empty() && typed.positionals.empty() ? kUser : "", "", ""};
    if (noun == kTopic && (typed.option == "--config" || typed.option == "--unset")) {
        const bool known = verb != "create" && !typed.positionals.empty();
        return {kKey, kTopic, known ? typed.positionals[0] : "",
                typed.option == "--config" ? "=" : ""};
    }
    if (!typed.option.empty() || verb == "list") return {};
    if (noun == "config" && !typed.positionals.empty()) return wanted_by_config(typed, verb);
    if (noun == "maintenance" && (verb == "begin" || verb == "end")) return {kBrokerOrDomain, "", ""};
    if (noun == "consume" || noun == "produce" || typed.command == "tier status") return {kTopic, "", ""};
    if (verb.empty() || verb == "create" || verb == "add" || verb == "find-hanging") return {};
    for (const char* kind : {kTopic, kGroup, kBroker, kTransaction, kUser, kToken}) {
        if (noun == kind) return {kind, "", ""};
    }
    return {};
}

std::vector<std::string> topic_names(Client& client) {
    std::vector<std::string> names;
    for (const auto& topic : client.metadata(std::nullopt).topics)
        names.push_back(topic.name.value_or(""));
    return names;
}

std::vector<std::string> keys(Client& client, const Wanted& wanted) {
    std::string name = wanted.name;
    if (name.empty()) {
        const auto any = topic_names(client);
        if (any.empty()) return {};
        name = any.front();
    }
    if (wanted.resource == kBroker && name == "all") name.clear();
    std::vector<std::string> names =
        config_keys(client, resource_type_of(wanted.resource), name);
    for (std::string& key : names)
        key += wanted.end;
    return names;
}

std::vector<std::string> ask(Client& client, const Wanted& wanted) {
    std::vector<std::string> names;
    if (wanted.kind == kTopic) return topic_names(client);
    if (wanted.kind == kKey) return keys(client, wanted);
    if (wanted.kind == kGroup) {
        for (const GroupListing& group : GroupClient(client).list())
            names.push_back(group.id);
    } else if (wanted.kind == kTransaction) {
        for (const TxnListing& txn : list_transactions(client, {}))
            names.push_back(txn.id);
    } else if (wanted.kind == kBroker) {
        for (const auto& broker : client.metadata(std::vector<std::string>()).brokers)
            names.push_back(std::to_string(broker.node_id));
    } else if (wanted.kind == kBrokerOrDomain) {
        std::set<std::string> targets;
        for (const auto& broker : client.metadata(std::vector<std::string>()).brokers) {
            targets.insert(std::to_string(broker.node_id));
            if (!broker.rack.value_or("").empty()) targets.insert(update_domain_of(*broker.rack));
        }
        names.assign(targets.begin(), targets.end());
    } else if (wanted.kind == kUser) {
        for (const ScramUser& user : read_scram_users(client))
            names.push_back(user.name);
    } else if (wanted.kind == kToken) {
        for (const Token& token : read_tokens(client, {}))
            names.push_back(token.id);
    }
    return names;
}

/// Words that no cluster has to be asked for.
std::vector<std::string> fixed_names(const TypedBefore& typed) {
    if (!typed.option.empty()) return {};
    const bool values = typed.command == "config get" || typed.command == "config set" ||
                        typed.command == "config unset";
    if (values && typed.positionals.empty()) return resource_words();
    if (typed.command == "config list" && typed.positionals.empty()) return {"client-metrics", "group"};
    if (typed.command.starts_with("acl ") && typed.positionals.size() == 1) return operation_words();
    if (typed.command != "quota set" && typed.command != "quota remove") return {};
    std::vector<std::string> keys = quota_keys(false);
    for (const std::string& key : quota_keys(true))
        keys.push_back(key);
    if (typed.command == "quota set") {
        for (std::string& key : keys)
            key += "=";
    }
    return keys;
}

/// For --profile and the `profile` commands, which never ask a cluster.
std::vector<std::string> profile_words(const TypedBefore& typed) {
    if (typed.option == "--profile") return read_profiles().names();
    if (typed.option == "--unset" && !typed.positionals.empty()) {
        const Profiles profiles = read_profiles();
        std::vector<std::string> found;
        for (const auto& [key, value] : profiles.named(typed.positionals.front()).properties)
            found.push_back(key);
        return found;
    }
    const bool takes_one =
        typed.command == "profile describe" || typed.command == "profile alter" || typed.command == "profile use";
    const bool wants_name = typed.command == "profile delete" || (takes_one && typed.positionals.empty());
    return wants_name && typed.option.empty() ? read_profiles().names() : std::vector<std::string>();
}

/// Kerberos and OAuth ask other servers, whose time limits are too long for a key press.
bool login_is_quick(const Context& context) {
    const std::string mechanism = upper_case(context.sasl_mechanism);
    return !has_sasl_user() || mechanism == "PLAIN" || mechanism.starts_with("SCRAM-");
}

}  // namespace

std::vector<std::string> names_for(const TypedBefore& typed) {
    if (auto fixed = fixed_names(typed); !fixed.empty()) return fixed;
    try {
        if (typed.option == "--profile" || typed.command.starts_with("profile ")) return profile_words(typed);
        const Wanted what = wanted(typed);
        if (what.kind.empty()) return {};
        Context context;
        context.timeout_ms = kLiveLimitMs;
        context.has_timeout = true;
        context.profile = typed.profile;
        // Bash splits host:port into three words, so credentials go only to the profile's own address.
        if (typed.profile.empty()) context.bootstrap = typed.server;
        if (!typed.profile.empty() || !typed.has_own_connection) apply_profile(context);
        if (!login_is_quick(context)) return {};
        Client client(context);
        return ask(client, what);
    } catch (const Failure&) {
        return {};
    }
}

}  // namespace millrace::cli
