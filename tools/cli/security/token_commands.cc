// tools/cli/security/token_commands.cc: `token create`, `token list`, `token renew`, `token expire`.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "cli/client/login.h"
#include "cli/did_you_mean.h"
#include "cli/security/principal.h"
#include "cli/security/token_client.h"
#include "cli/text/output.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr int kAsTheBrokersSay = -1;

struct Options {
    std::vector<std::string> users;  // owners to list
    std::optional<std::string> owner;
    std::vector<std::string> renewers;
    std::string mechanism;
    std::string id;
    int duration_ms = kAsTheBrokersSay;
    bool show_hmac = false;
    bool dry_run = false;
};

std::string users_text(const std::vector<std::string>& principals) {
    const std::string text = joined(principals, ", ", user_text);
    return text.empty() ? "-" : text;
}

Json token_json(const Token& token, bool with_hmac) {
    Json json{{"id", token.id},
              {"owner", token.owner},
              {"requester", token.requester},
              {"renewers", token.renewers},
              {"issued", rfc3339(token.issued_ms)},
              {"expires", rfc3339(token.expires_ms)},
              {"expiresAtMost", rfc3339(token.expires_at_most_ms)}};
    if (with_hmac) json["hmac"] = token.hmac;
    return json;
}

void report_dry_run(const Context& context, const std::string& what, Json item) {
    item["changed"] = false;
    if (context.json()) return print_items("DelegationToken", Json::array({std::move(item)}));
    std::cout << "would " << what << '\n';
}

/// How the client that asked for the token logs in is how its holder will, but for the password.
void make_token(const Context& context, const Options& options) {
    NewToken wanted;
    wanted.owner = options.owner;
    wanted.renewers = options.renewers;
    wanted.lifetime_ms = options.duration_ms;
    Client client(context);
    if (options.dry_run) {
        (void)read_tokens(client, {});  // fails where the brokers have no tokens, or this login may not have one
        return report_dry_run(context, "create a token for " + (wanted.owner ? user_text(*wanted.owner) : "this user"),
                              {{"owner", wanted.owner ? Json(*wanted.owner) : Json()}, {"renewers", wanted.renewers}});
    }
    const Token token = create_token(client, wanted);
    const std::string servers =
        context.bootstrap.empty() ? client.cluster_name() : context.bootstrap;
    const std::string protocol =
        context.security_protocol.empty() ? "SASL_PLAINTEXT" : upper_case(context.security_protocol);
    std::string mechanism = options.mechanism;
    if (mechanism.empty()) {
        mechanism = upper_case(context.sasl_mechanism);
        if (!mechanism.starts_with("SCRAM-")) mechanism = "SCRAM-SHA-512";
    }
    const auto login = token_login(token, servers, protocol, mechanism);
    if (context.json()) {
        Json item = token_json(token, true);
        for (const auto& [key, value] : login)
            item["clientProperties"][key] = value;
        return print_items("DelegationToken", Json::array({std::move(item)}));
    }
    if (context.output == "name") {
        std::cout << token.id << '\n';
        return;
    }
    std::cout << fmt::format("# delegation token {} of {}\n"
                             "# valid until {}, renewable until {} (UTC)\n",
                             token.id, user_text(token.owner), time_text(token.expires_ms),
                             time_text(token.expires_at_most_ms));
    for (const auto& [key, value] : login)
        std::cout << key << '=' << value << '\n';
    if (protocol == "SASL_SSL")
        std::cout << "# add the ssl.truststore.* settings that the client needs\n";
    std::cerr << "these client properties contain the token's HMAC; protect them like a password\n";
}

void list_tokens(const Context& context, const Options& options) {
    Client client(context);
    std::vector<std::string> headings = {"TOKEN", "OWNER", "RENEWERS", "EXPIRES (UTC)", "RENEWABLE UNTIL (UTC)"};
    if (options.show_hmac) headings.emplace_back("HMAC");
    Table table(std::move(headings));
    Json items = Json::array();
    for (const Token& token : read_tokens(client, options.users)) {
        std::vector<std::string> cells = {printable(token.id), user_text(token.owner),
                                          users_text(token.renewers), time_text(token.expires_ms),
                                          time_text(token.expires_at_most_ms)};
        if (options.show_hmac) cells.push_back(token.hmac);
        table.add(std::move(cells));
        items.push_back(token_json(token, options.show_hmac));
        if (context.output == "name") std::cout << token.id << '\n';
    }
    if (context.json())
        print_items("DelegationTokenList", std::move(items));
    else if (context.output == "table")
        std::cout << table.to_string();
}

/// Brokers know a token by its HMAC, people by its id: the HMAC is looked up, so that it need not
/// stand in a command line.
Token find_token(Client& client, const std::string& id) {
    std::vector<std::string> known;
    for (Token& token : read_tokens(client, {})) {
        if (token.id == id) return std::move(token);
        known.push_back(token.id);
    }
    throw Failure{kNotFound, fmt::format("token '{}' does not exist or is not visible to this user", id),
                  did_you_mean(id, known, "List the visible tokens: millrace token list")};
}

void report_end(const Context& context, const Token& token, int64_t expires_ms, bool is_over) {
    if (context.json()) {
        Json item = {{"id", token.id}, {"expires", rfc3339(expires_ms)}, {"expired", is_over}};
        return print_items("DelegationToken", Json::array({std::move(item)}));
    }
    std::cout << (is_over ? fmt::format("expired {}\n", token.id)
                          : fmt::format("{} is valid until {} (UTC)\n", token.id,
                                        time_text(expires_ms)));
}

void prolong_token(const Context& context, const Options& options) {
    Client client(context);
    const Token token = find_token(client, options.id);
    if (options.dry_run) {
        const std::string what =
            fmt::format("renew {}, currently valid until {} (UTC)", token.id, time_text(token.expires_ms));
        return report_dry_run(context, what, token_json(token, false));
    }
    report_end(context, token, renew_token(client, token, options.duration_ms), false);
}

void end_token(const Context& context, const Options& options) {
    Client client(context);
    const Token token = find_token(client, options.id);
    if (options.dry_run)
        return report_dry_run(context, fmt::format("expire {} of {}", token.id, user_text(token.owner)),
                              token_json(token, false));
    const bool at_once = options.duration_ms <= 0;
    if (at_once) {
        confirm(context, fmt::format("expire the token of {}? Clients can no longer authenticate with it.",
                                     user_text(token.owner)));
        client.renew();
    }
    const int64_t expires_ms =
        expire_token(client, token, at_once ? kAsTheBrokersSay : options.duration_ms);
    report_end(context, token, expires_ms, at_once);
}

}  // namespace

void add_token_commands(Command root, Context& context) {
    Command token = root.add_subcommand("token", "Manage delegation tokens for time-limited authentication");
    token->require_subcommand(1);

    Command make = token->add_subcommand("create", "Create a delegation token and print client properties for it");
    auto made = std::make_shared<Options>();
    make->add_option("--owner", made->owner, "User whose ACLs apply to the token (default: you)")->type_name("USER");
    make->add_option("--renewer", made->renewers, "Another user allowed to renew the token; repeatable")
        ->type_name("USER")
        ->allow_extra_args(false);
    add_duration_option(*make, "--max-lifetime", made->duration_ms,
                        "Maximum lifetime, including renewals (default: the broker setting, normally 7d)");
    make->add_option("--mechanism", made->mechanism,
                     "SASL mechanism in the printed properties (default: your SCRAM mechanism, or SCRAM-SHA-512)")
        ->one_of({"SCRAM-SHA-256", "SCRAM-SHA-512"});
    make->add_flag("--dry-run", made->dry_run, "Check that tokens are available without creating one");
    add_connection_options(*make, context);
    make->callback([&context, made] { make_token(context, *made); });

    Command show = token->add_subcommand("list", "List the tokens that you own or are allowed to renew or describe");
    auto shown = std::make_shared<Options>();
    show->add_option("--owner", shown->users, "Show only this user's tokens; repeatable")
        ->type_name("USER")
        ->allow_extra_args(false);
    show->add_flag("--show-hmac", shown->show_hmac, "Also show each token's HMAC, which is its password");
    add_connection_options(*show, context);
    show->callback([&context, shown] { list_tokens(context, *shown); });

    Command again = token->add_subcommand("renew", "Renew a delegation token");
    auto renewed = std::make_shared<Options>();
    again->add_option("id", renewed->id, "Token id")->required();
    add_duration_option(*again, "--for", renewed->duration_ms,
                        "Renewal period from now (default: the broker setting, normally 1d)");
    again->add_flag("--dry-run", renewed->dry_run, "Show the token without changing it");
    add_connection_options(*again, context);
    again->callback([&context, renewed] { prolong_token(context, *renewed); });

    Command end = token->add_subcommand("expire", "Expire a delegation token");
    auto ended = std::make_shared<Options>();
    end->add_option("id", ended->id, "Token id")->required();
    add_duration_option(*end, "--in", ended->duration_ms, "Expire the token after TIME (default: immediately)");
    end->add_flag("--dry-run", ended->dry_run, "Show the token without changing it");
    end->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(*end, context);
    end->callback([&context, ended] { end_token(context, *ended); });
}

}  // namespace millrace::cli
