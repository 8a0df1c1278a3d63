// src/admin/api.cc: a request on its way to a command.
#include "millrace/admin/api.h"

#include <string>
#include <utility>

#include "admin/api_command.h"
#include "admin/api_document.h"
#include "admin/api_guard.h"
#include "admin/api_json.h"
#include "admin/api_login.h"
#include "admin/api_routes.h"
#include "admin/asker.h"
#include "admin/catalog/catalog_api.h"
#include "admin/command_answer.h"
#include "admin/console_sessions.h"
#include "admin/host_acls.h"
#include "admin/read_only.h"
#include "admin/records/grants.h"
#include "admin/registry_api.h"
#include "admin/session_route.h"
#include "admin/single_sign_on.h"
#include "admin/verified_logins.h"
#include "admin/watched_command.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/env/clock.h"
#include "millrace/registry/route.h"

namespace millrace::admin {
namespace {

/// The last id of a stream that had a limit (cli/records/record_events.h).
constexpr std::string_view kEndOfEvents = "end";

HttpResponse with(HttpResponse response, HttpHeaders headers) {
    for (auto& header : headers) response.headers.push_back(std::move(header));
    return response;
}

HttpResponse later(std::string_view error) {
    return with(api_error(503, error, "Retry shortly."), {{"retry-after", "1"}});
}

/// Before a page of another origin asks with a password, its browser asks whether it may.
HttpResponse preflight() {
    return with({204, "text/plain"}, {{"access-control-allow-methods", "GET"},
                                      {"access-control-allow-headers", "authorization, last-event-id"},
                                      {"access-control-allow-private-network", "true"},
                                      {"access-control-max-age", "600"}});
}

/// For a failure of client_access().
HttpResponse no_access(const Status& why) {
    const std::string& text = why.message();
    const size_t end = text.rfind('\n');
    const int status = why.errc() == Errc::Permission ? 401 : why.errc() == Errc::InvalidInput ? 403 : 501;
    const std::string fix = end == std::string::npos ? "" : text.substr(end + 1);
    HttpResponse response = api_error(status, text.substr(0, end), fix);
    if (status == 401) response.headers.push_back(log_in_header());
    return response;
}

/// The refusal of a request whose credentials are missing, or may not be used by the page that sent it.
std::optional<HttpResponse> access_refusal(const HttpRequest& request, const Result<ClientAccess>& access) {
    if (!access.ok()) return no_access(access.status());
    return access->is_ambient() ? ambient_refusal_of(request) : std::nullopt;
}

/// For callbacks that outlive a request.
HttpRequest head_of(const HttpRequest& request) {
    HttpRequest head = request;
    std::string().swap(head.body);
    return head;
}

std::string document_path(const HttpRequest& request) {
    return request.path_prefix + std::string(kApiRoot) + "/openapi.json";
}

HttpResponse no_route(const ApiMatch& match, std::string_view path, const HttpRequest& request) {
    const std::string fix = "See the list of routes: GET " + document_path(request);
    if (match.methods.empty()) return api_error(404, "unknown path " + std::string(kApiRoot) + std::string(path), fix);
    return with(api_error(405, "this path accepts only " + match.methods, fix), {{"allow", match.methods}});
}

/// Calls `then` if the command's login succeeds, and answers with its failure otherwise.
void after_login(std::unique_ptr<RunningCommand> command, Reply<HttpResponse> reply,
                 MoveFunction<void(Reply<HttpResponse>)> then) {
    answer_with(std::move(command), ApiAnswer::Json,
                Reply<HttpResponse>([next = std::move(then),
                                     asker = Asker(std::move(reply))](HttpResponse response) mutable {
                    if (response.status != 200) return asker.send(std::move(response));
                    next(asker.take());
                }));
}

Reply<HttpResponse> without_basic_challenge(Reply<HttpResponse> reply) {
    return Reply<HttpResponse>([asker = Asker(std::move(reply))](HttpResponse response) mutable {
        replace_basic_challenge(response);
        asker.send(std::move(response));
    });
}

}  // namespace

Api::Api(CommandRunner& runner, std::string secret)
    : runner_(runner),
      logins_(std::make_unique<VerifiedLogins>(runner, "logins " + secret)),
      authorizer_(std::make_unique<ImageAuthorizer>()),
      registry_(std::make_unique<RegistryApi>(control_, *logins_, *authorizer_)),
      sessions_(std::make_unique<ConsoleSessions>(secret)),
      sign_on_secret_("sign-on " + std::move(secret)) {}
Api::~Api() = default;

void Api::attach(broker::Shard& control) {
    control_ = &control;
    if (table_objects_ != nullptr) catalog_ = std::make_unique<CatalogApi>(control, *table_objects_, *logins_, *authorizer_);
    sign_on_ = std::make_unique<SingleSignOn>(
        control, *sessions_, issuer_, sign_on_secret_,
        [this](const HttpRequest& request, const std::string& token, MoveFunction<void(Result<ClientAccess>)> done) {
            verify_token(request, token, std::move(done));
        });
}

void Api::detach() {
    control_ = nullptr;
    sign_on_.reset();
    if (const auto catalog = std::move(catalog_)) catalog->stop();
}

bool Api::serves(std::string_view target) { return target.starts_with(kApiRoot); }

void Api::serve(const HttpRequest& request, Reply<HttpResponse> reply) {
    if (control_ == nullptr) return reply.send(later("the node is starting or stopping"));
    const GuardRules rules = guard_rules(control_->config());
    if (auto refusal = refusal_of(request, rules)) return reply.send(*std::move(refusal));
    if (request.method == "OPTIONS") return reply.send(with(preflight(), headers_for_origin(request, rules)));
    run(request, Reply<HttpResponse>([headers = headers_for_origin(request, rules),
                                      is_browser = keeps_passwords(request),
                                      asker = Asker(std::move(reply))](HttpResponse response) mutable {
            if (is_browser) replace_basic_challenge(response);
            asker.send(with(std::move(response), std::move(headers)));
        }));
}

bool Api::serves_registry(const config::BrokerConfig& config, std::string_view target) {
    return config.schema_registry_enable && registry::is_registry_path(target);
}

void Api::serve_registry(const HttpRequest& request, Reply<HttpResponse> reply) {
    if (keeps_passwords(request)) reply = without_basic_challenge(std::move(reply));
    const auto refuse = [&reply](HttpResponse refusal) { reply.send(as_registry_error(std::move(refusal))); };
    if (control_ == nullptr) return refuse(later("the node is starting or stopping"));
    if (auto refusal = refusal_of(request, guard_rules(control_->config()))) return refuse(*std::move(refusal));
    const auto access = access_of(request);
    if (auto refusal = access_refusal(request, access)) return refuse(*std::move(refusal));
    registry_->serve(request, *access, std::move(reply));
}

bool Api::serves_catalog(std::string_view target) { return is_catalog_path(target); }

void Api::serve_catalog(const HttpRequest& request, Reply<HttpResponse> reply) {
    if (keeps_passwords(request)) reply = without_basic_challenge(std::move(reply));
    const auto refuse = [&reply](const HttpResponse& refusal) { reply.send(as_catalog_error(refusal)); };
    if (control_ == nullptr) return refuse(later("the node is starting or stopping"));
    if (auto refusal = refusal_of(request, guard_rules(control_->config()))) return refuse(*refusal);
    if (catalog_ == nullptr) {
        return reply.send(catalog_error(404, "This node has no catalog. Use a broker that has table.url."));
    }
    HttpRequest head = catalog_request_of(request);
    const auto access = access_of(head);
    if (auto refusal = access_refusal(head, access)) return refuse(*refusal);
    catalog_->serve(std::move(head), *access, std::move(reply));
}

GrantAnswer Api::grant_of(ClientAccess access) {
    access.client_config.clear();
    auto authorizer = authorizer_->of(control_->config(), control_->image());
    const bool names_hosts = authorizer_->names_hosts(access.principal);
    return {std::make_shared<const Grant>(
        Grant{std::move(access), std::move(authorizer), AccessVersion(control_->image()), names_hosts})};
}

void Api::grant(const HttpRequest& request, Reply<GrantAnswer> reply) {
    if (control_ == nullptr) return reply.send({});
    const auto access = access_of(request);
    if (!access.ok()) return reply.send({});
    logins_->verify(*access, control_->env().clock,
                    [this, request, verified = *access, to = DroppableReply(std::move(reply))](const HttpResponse* failure) mutable {
        if (failure != nullptr) {
            return to({nullptr, HttpResponse{failure->status, failure->content_type, failure->body, failure->headers}});
        }
        // The metadata may have changed while a command logged in.
        const GrantPtr granted = renew(request, verified).grant;
        if (granted == nullptr) return to({});
        auto trusted = std::make_shared<Grant>(*granted);
        trusted->token_trusted_until = control_->env().clock.now() + VerifiedLogins::kTokenTrustTime;
        to({std::move(trusted)});
    });
}

GrantAnswer Api::renew(const HttpRequest& request, const ClientAccess& opened) {
    if (control_ == nullptr) return {};
    if (auto refusal = stream_refusal(request, opened)) return {nullptr, std::move(refusal)};
    return grant_of(opened);
}

void Api::run(const HttpRequest& request, Reply<HttpResponse> reply) {
    const auto target = parse_api_target(request.target);
    if (!target) return reply.send(api_error(400, "the URL is invalid", "Percent-encode it as UTF-8."));
    if (target->path == kSessionPath) return serve_session(request, std::move(reply));
    if (target->path == kSignOnPath) return serve_sign_on(request, std::move(reply));
    if (target->path == kSignOnReturnPath && request.method == "GET") {
        return sign_on_->finish(request, target->query, std::move(reply));
    }
    const ApiMatch match = find_api_route(request.method == "HEAD" ? "GET" : request.method, target->path);
    if (match.route == nullptr) return reply.send(no_route(match, target->path, request));
    if (match.route->answer == ApiAnswer::Table) return reply.send(api_document(request.path_prefix));
    if (auto refusal = read_only_refusal(control_->config(), *match.route)) return reply.send(*std::move(refusal));
    if (match.route->answer == ApiAnswer::Events && header_of(request.headers, "last-event-id") == kEndOfEvents) {
        return reply.send({204, "text/plain"});  // which a browser takes for "do not ask again"
    }
    const auto access = access_of(request);
    if (auto refusal = access_refusal(request, access)) return reply.send(*std::move(refusal));
    Result<Command> command = api_command(match, *target, request, *access);
    if (!command.ok()) {
        return reply.send(api_error(400, command.status().message(),
                                    "See the parameters: GET " + document_path(request)));
    }
    const ApiAnswer form = match.route->answer;
    // The node's own pages apply the ACLs to the client's address themselves.
    std::optional<HttpResponse> refusal;
    if (form != ApiAnswer::Node) refusal = host_refusal(access->principal, request.client_address);
    auto running = runner_.start(refusal ? login_command(*access) : *std::move(command));
    if (!running) return reply.send(later("too many concurrent API requests"));
    if (refusal) {
        // Only a client that knows the password learns anything about the user's ACLs.
        return after_login(std::move(running), std::move(reply),
                           [response = *std::move(refusal)](Reply<HttpResponse> to) mutable {
                               to.send(std::move(response));
                           });
    }
    if (form == ApiAnswer::Node) {
        return after_login(std::move(running), std::move(reply),
                           [this, alive = alive_.watch(), request,
                            principal = access->principal](Reply<HttpResponse> to) {
                               if (!alive || !node_page_) return to.send(later("the node is stopping"));
                               node_page_(request, principal, std::move(to));
                           });
    }
    if (form == ApiAnswer::Events || form == ApiAnswer::Samples) {
        running = watch_access(std::move(running), control_->env().clock, control_->env().timers,
                               [this, alive = alive_.watch(), head = head_of(request),
                                opened = *access]() -> std::optional<HttpResponse> {
            if (!alive || control_ == nullptr) return std::nullopt;  // the node stops, and ends its commands
            return stream_refusal(head, opened);
        });
    }
    answer_with(std::move(running), form, std::move(reply));
}

void Api::serve_session(const HttpRequest& request, Reply<HttpResponse> reply) {
    if (request.method == "POST") return log_in(request, std::move(reply));
    if (request.method == "DELETE") {
        sessions_->close(request);
        return reply.send(with({204, "text/plain"}, {session_cookie(request, "")}));
    }
    if (request.method != "GET" && request.method != "HEAD") {
        return reply.send(no_route({nullptr, {}, "GET, POST, DELETE"}, kSessionPath, request));
    }
    const auto access = access_of(request);
    if (auto refusal = access_refusal(request, access)) return reply.send(*std::move(refusal));
    HttpResponse description =
        session_description(*access, is_read_only(control_->config()), control_->log_dirs().cluster_id());
    if (!access->is_unverified()) return reply.send(std::move(description));
    auto running = runner_.start(login_command(*access));
    if (!running) return reply.send(later("too many concurrent API requests"));
    after_login(std::move(running), std::move(reply),
                [response = std::move(description)](Reply<HttpResponse> to) mutable { to.send(std::move(response)); });
}

void Api::log_in(const HttpRequest& request, Reply<HttpResponse> reply) {
    auto credentials = log_in_credentials(request.body);
    if (!credentials.ok()) {
        return reply.send(api_error(400, credentials.status().message(),
                                    R"(Send {"user":"NAME","password":"PASSWORD"}.)"));
    }
    auto access = access_with(request, *credentials);
    if (!access.ok()) return reply.send(no_access(access.status()));
    if (access->authentication != Authentication::Basic) {
        return reply.send(api_error(501, "this node does not authenticate users by password",
                                    "Use the console or the API without logging in."));
    }
    auto running = runner_.start(login_command(*access));
    if (!running) return reply.send(later("too many concurrent API requests"));
    access->authentication = Authentication::Cookie;
    auto open_session = [this, alive = alive_.watch(), head = head_of(request), user = *std::move(credentials),
                         granted = *std::move(access),
                         asker = Asker(std::move(reply))](HttpResponse result) mutable {
        if (!alive || control_ == nullptr) return asker.send(later("the node is stopping"));
        if (result.status == 401) {
            return asker.send(no_access({Errc::Permission, "the user name or the password is incorrect\n"
                                                           "Enter those of a PLAIN or SCRAM user of this cluster."}));
        }
        if (result.status != 200) return asker.send(std::move(result));
        sessions_->close(head);
        const std::string token = sessions_->open(user, granted.stored_credential, control_->env().clock.now());
        asker.send(with(
            session_description(granted, is_read_only(control_->config()), control_->log_dirs().cluster_id()),
            {session_cookie(head, token)}));
    };
    answer_with(std::move(running), ApiAnswer::Json, Reply<HttpResponse>(std::move(open_session)));
}

void Api::serve_sign_on(const HttpRequest& request, Reply<HttpResponse> reply) {
    if (request.method == "POST") return sign_on_->begin(request, std::move(reply));
    if (request.method != "GET" && request.method != "HEAD") {
        return reply.send(no_route({nullptr, {}, "GET, POST"}, kSignOnPath, request));
    }
    reply.send(log_in_methods(takes_passwords(control_->config(), control_->config_layers(), control_->image()),
                              sign_on_->is_enabled()));
}

void Api::verify_token(const HttpRequest& request, const std::string& token,
                       MoveFunction<void(Result<ClientAccess>)> done) {
    auto access = access_with(request, Credentials{"", "", token});
    if (!access.ok()) return done(access.status());
    if (access->authentication != Authentication::Bearer) return done(Status(Errc::Unsupported, "OAUTHBEARER is off"));
    auto running = runner_.start(login_command(*access));
    if (!running) return done(Status(Errc::Busy, "too many concurrent API requests"));
    answer_with(std::move(running), ApiAnswer::Json,
                Reply<HttpResponse>([granted = *std::move(access), then = std::move(done)](const HttpResponse& result) mutable {
                    if (result.status == 200) return then(std::move(granted));
                    then(Status(Errc::Permission, error_and_fix(result.body)));
                }));
}

Result<ClientAccess> Api::access_with(const HttpRequest& request, const std::optional<Credentials>& credentials) const {
    MILLRACE_TRY_ASSIGN(ClientAccess access, client_access(control_->config(), control_->config_layers(),
                                                           control_->image(), credentials, request.certificate_subject));
    if (access.expires && *access.expires <= control_->env().clock.wall()) {
        return {Errc::Permission, "the token has expired\nLog in again, or send a new token."};
    }
    complete_access(access, request.client_address, node_certificates_);
    return access;
}

Result<ClientAccess> Api::access_of(const HttpRequest& request) {
    const std::string_view authorization = header_of(request.headers, "authorization");
    if (const auto basic = parse_basic(authorization)) return access_with(request, basic);
    if (const ConsoleSession* session = sessions_->find(request, control_->env().clock.now())) {
        auto access = access_with(request, session->credentials);
        if (access.ok() && access->is_unverified() && access->stored_credential == session->stored_credential) {
            access->authentication = Authentication::Cookie;
            return access;
        }
        sessions_->close(request);  // the user was removed, has a new password, or its token has expired
    }
    // A proxy may add a token of its own, so a certificate counts first.
    auto access = access_with(request, std::nullopt);
    const auto bearer = parse_bearer(authorization);
    return access.ok() || !bearer ? std::move(access) : access_with(request, bearer);
}

std::optional<HttpResponse> Api::stream_refusal(const HttpRequest& request, const ClientAccess& opened) {
    const auto now = access_of(request);
    if (now.ok() && now->is_same_login(opened)) {
        return host_refusal(now->principal, request.client_address);
    }
    if (opened.authentication == Authentication::Basic) {
        return api_error(401, "the user was removed, or its password was changed", "Log in again.");
    }
    if (opened.authentication == Authentication::Bearer) return api_error(401, "the token has expired", "Send a new token.");
    return api_error(401, "the session has ended", "Reload the page.");
}

std::optional<HttpResponse> Api::host_refusal(const std::string& principal, const std::string& address) {
    if (authorizer_->of(control_->config(), control_->image()) == nullptr || !authorizer_->names_hosts(principal)) {
        return std::nullopt;
    }
    const auto gained = permission_gained(control_->config(), control_->image(), principal, address,
                                          [this] { return runner_.source_addresses(); });
    if (!gained) return std::nullopt;
    return api_error(403,
                     "host-specific ACLs deny " + *gained + " to " + principal + " at " + address +
                         ", and the API cannot enforce that because it connects to brokers from this node",
                     "Use the command line or a Kafka client from that host, or use the API from another host.");
}

}  // namespace millrace::admin
