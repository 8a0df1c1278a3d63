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
    std::string text;
    for (const std::string& principal : principals)
        text += (text.empty() ? "" : ", ") + user_text(principal);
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
        return report_dry_run(context, "make a token of " + (wanted.owner ? user_text(*wanted.owner) : "this user"),
                              {{"owner", wanted.owner ? Json(*wanted.owner) : Json()}, {"renewers", wanted.renewers}});
    }
    const Token token = create_token(client, wanted);
    const std::string servers =
        context.bootstrap.empty() ? client.cluster_name() : context.bootstrap;
    const std::string protocol =
        context.security_protocol.empty() ? "SASL_PLAINTEXT" : upper_case_name(context.security_protocol);
    std::string mechanism = options.mechanism;
    if (mechanism.empty()) {
        mechanism = upper_case_name(context.sasl_mechanism);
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
                             "# good until {}, when renewed until {} (UTC)\n",
                             token.id, user_text(token.owner), time_text(token.expires_ms),
                             time_text(token.expires_at_most_ms));
    for (const auto& [key, value] : login)
        std::cout << key << '=' << value << '\n';
    if (protocol == "SASL_SSL")
        std::cout << "# add the ssl.truststore keys that the holder's machine needs\n";
    std::cerr << "these are client properties with the token's password: keep them as one\n";
}

void list_tokens(const Context& context, const Options& options) {
    Client client(context);
    std::vector<std::string> headings = {"TOKEN", "OWNER", "RENEWERS", "EXPIRES (UTC)", "AT MOST (UTC)"};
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
    throw Failure{kNotFound, fmt::format("no token '{}' that this user may see", id),
                  did_you_mean(id, known, "millrace token list shows those it may see")};
}

void report_end(const Context& context, const Token& token, int64_t expires_ms, bool is_over) {
    if (context.json()) {
        Json item = {{"id", token.id}, {"expires", rfc3339(expires_ms)}, {"expired", is_over}};
        return print_items("DelegationToken", Json::array({std::move(item)}));
    }
    std::cout << (is_over ? fmt::format("expired {}\n", token.id)
                          : fmt::format("{} is good until {} (UTC)\n", token.id,
                                        time_text(expires_ms)));
}

void prolong_token(const Context& context, const Options& options) {
    Client client(context);
    const Token token = find_token(client, options.id);
    if (options.dry_run) {
        const std::string what = fmt::format("renew {}, good until {} (UTC)", token.id, time_text(token.expires_ms));
        return report_dry_run(context, what, token_json(token, false));
    }
    report_end(context, token, renew_token(client, token, options.duration_ms), false);
}

void end_token(const Context& context, const Options& options) {
    Client client(context);
    const Token token = find_token(client, options.id);
    if (options.dry_run)
        return report_dry_run(context, fmt::format("end {} of {}", token.id, user_text(token.owner)),
                              token_json(token, false));
    const bool at_once = options.duration_ms <= 0;
    if (at_once) {
        confirm(context, fmt::format("expire the token of {}? its holders are shut out;",
                                     user_text(token.owner)));
        client.renew();
    }
    const int64_t expires_ms =
        expire_token(client, token, at_once ? kAsTheBrokersSay : options.duration_ms);
    report_end(context, token, expires_ms, at_once);
}

}  // namespace

void add_token_commands(Command root, Context& context) {
    Command token = root.add_subcommand("token", "delegation tokens: logins for a limited time");
    token->require_subcommand(1);

    Command make = token->add_subcommand("create", "make one; prints client properties that use it");
    auto made = std::make_shared<Options>();
    make->add_option("--owner", made->owner, "whose rights it has (yours)")->type_name("USER");
    make->add_option("--renewer", made->renewers, "who else may renew it; repeatable")
        ->type_name("USER")
        ->allow_extra_args(false);
    add_duration_option(*make, "--max-lifetime", made->duration_ms,
                        "its end, however often it is renewed (what the brokers allow: 7d)");
    make->add_option("--mechanism", made->mechanism, "of the properties (yours, or SCRAM-SHA-512)")
        ->one_of({"SCRAM-SHA-256", "SCRAM-SHA-512"});
    make->add_flag("--dry-run", made->dry_run, "check only");
    add_connection_options(*make, context);
    make->callback([&context, made] { make_token(context, *made); });

    Command show = token->add_subcommand("list", "tokens that you own, may renew or may describe");
    auto shown = std::make_shared<Options>();
    show->add_option("--owner", shown->users, "only of this user; repeatable")
        ->type_name("USER")
        ->allow_extra_args(false);
    show->add_flag("--show-hmac", shown->show_hmac, "their passwords too");
    add_connection_options(*show, context);
    show->callback([&context, shown] { list_tokens(context, *shown); });

    Command again = token->add_subcommand("renew", "let a token live on");
    auto renewed = std::make_shared<Options>();
    again->add_option("id", renewed->id, "the token's id")->required();
    add_duration_option(*again, "--for", renewed->duration_ms, "from now (what the brokers allow: 1d)");
    again->add_flag("--dry-run", renewed->dry_run, "show which");
    add_connection_options(*again, context);
    again->callback([&context, renewed] { prolong_token(context, *renewed); });

    Command end = token->add_subcommand("expire", "end a token, at once or soon");
    auto ended = std::make_shared<Options>();
    end->add_option("id", ended->id, "the token's id")->required();
    add_duration_option(*end, "--in", ended->duration_ms, "from now (at once)");
    end->add_flag("--dry-run", ended->dry_run, "show which");
    end->add_flag("-y,--yes", context.yes, "do not ask");
    add_connection_options(*end, context);
    end->callback([&context, ended] { end_token(context, *ended); });
}

}  // namespace millrace::cli
