// include/millrace/admin/api.h: /api/v1: the commands of this program, over HTTP.
//
// A request becomes a command by a table (admin/api_routes.h), runs as a process beside the node, logged in as the
// user who asks, and its JSON is the answer. So a page may do what its user may do, and nothing else.
// The two routes of record_routes.h usually need no command.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/admin/command_runner.h"
#include "millrace/admin/http_message.h"
#include "millrace/admin/issuer_calls.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/broker/shard.h"

namespace millrace::env {
class AsyncObjects;
}

namespace millrace::admin {

/// Longer answers are refused; the command itself has no such limit.
inline constexpr size_t kApiAnswerBytesMax = size_t{32} << 20;

class CatalogApi;
class ConsoleSessions;
class ImageAuthorizer;
class RegistryApi;
class SingleSignOn;
class VerifiedLogins;
struct ClientAccess;
struct Credentials;
struct GrantAnswer;

/// Owned by the run of a node; called on the control shard.
class Api {
  public:
    /// Answers what only the node itself knows, for those who may see it.
    using NodePage = MoveFunction<void(const HttpRequest&, const std::string& principal, Reply<HttpResponse>)>;
    /// Session tokens derive from `secret`. It must be unpredictable and used for nothing else.
    Api(CommandRunner& runner, std::string secret);
    ~Api();
    void set_node_page(NodePage page) { node_page_ = std::move(page); }

    /// Before the node is there everything is answered with 503.
    void attach(broker::Shard& control);
    void detach();
    /// Both before attach(). The certificates are PEM, for commands without a trust store.
    void use_issuer(IssuerCalls calls) { issuer_ = calls; }
    void set_node_certificates(std::function<std::string()> read) { node_certificates_ = std::move(read); }
    /// Before attach(), on a broker with table.url. The own store of `objects` is that URL's. It outlives this object.
    void use_table_store(env::AsyncObjects& objects) { table_objects_ = &objects; }

    static bool serves(std::string_view target);
    void serve(const HttpRequest& request, Reply<HttpResponse> reply);
    /// The built-in schema registry answers at the root, under the same rules for TLS and logins.
    static bool serves_registry(const config::BrokerConfig& config, std::string_view target);
    void serve_registry(const HttpRequest& request, Reply<HttpResponse> reply);
    /// So does the Iceberg REST catalog, at /iceberg.
    static bool serves_catalog(std::string_view target);
    void serve_catalog(const HttpRequest& request, Reply<HttpResponse> reply);

    /// For the record routes: the user that the request's credentials name, once they are verified.
    void grant(const HttpRequest& request, Reply<GrantAnswer> reply);
    /// The same for an open stream, whose credentials were verified as `opened`.
    GrantAnswer renew(const HttpRequest& request, const ClientAccess& opened);

  private:
    GrantAnswer grant_of(ClientAccess access);
    void run(const HttpRequest& request, Reply<HttpResponse> reply);
    void serve_session(const HttpRequest& request, Reply<HttpResponse> reply);
    void log_in(const HttpRequest& request, Reply<HttpResponse> reply);
    void serve_sign_on(const HttpRequest& request, Reply<HttpResponse> reply);
    void verify_token(const HttpRequest& request, const std::string& token,
                      MoveFunction<void(Result<ClientAccess>)> done);
    Result<ClientAccess> access_with(const HttpRequest& request, const std::optional<Credentials>& credentials) const;
    /// By the request's password, token, session cookie or certificate. Only a command can verify a password.
    Result<ClientAccess> access_of(const HttpRequest& request);
    /// Nothing while the client of an open stream is still the user that `opened` describes.
    std::optional<HttpResponse> stream_refusal(const HttpRequest& request, const ClientAccess& opened);
    /// Nothing if a command gives the user no more than the ACLs allow at the client's address.
    std::optional<HttpResponse> host_refusal(const std::string& principal, const std::string& address);

    CommandRunner& runner_;
    broker::Shard* control_ = nullptr;
    std::unique_ptr<VerifiedLogins> logins_;
    std::unique_ptr<ImageAuthorizer> authorizer_;
    std::unique_ptr<RegistryApi> registry_;
    env::AsyncObjects* table_objects_ = nullptr;
    std::unique_ptr<CatalogApi> catalog_;  // while attached, with table_objects_
    std::unique_ptr<ConsoleSessions> sessions_;
    std::string sign_on_secret_;
    std::unique_ptr<SingleSignOn> sign_on_;  // while attached
    IssuerCalls issuer_;
    std::function<std::string()> node_certificates_;
    NodePage node_page_;
    Lifetime alive_;
};

}  // namespace millrace::admin
