// src/objects/credentials_azure.cc: keys, SAS tokens, service principals and managed identities.
#include <fmt/core.h>

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/base/text.h"
#include "objects/credential_lookup.h"
#include "objects/documents.h"
#include "objects/requests.h"

namespace millrace::objects {
namespace {

constexpr const char* kStorageResource = "https://storage.azure.com/";
constexpr const char* kCertificatePath = "AZURE_CLIENT_CERTIFICATE_PATH";
constexpr const char* kFederatedTokenFile = "AZURE_FEDERATED_TOKEN_FILE";
constexpr const char* kConnectionString = "AZURE_STORAGE_CONNECTION_STRING";
constexpr std::string_view kArcKeyFolder = "/var/opt/azcmagent/tokens/";
constexpr int64_t kAssertionSeconds = 600;

/// Methods of azure-identity and of Apache's object_store that Millrace does not have.
constexpr std::pair<const char*, const char*> kUnsupportedAzureMethods[] = {
    {"IDENTITY_SERVER_THUMBPRINT", "the managed identity of Service Fabric"},
    {"MSI_ENDPOINT", "the managed identity of Cloud Shell and Azure Machine Learning"},
    {"AZURE_USERNAME", "a user's password"},
    {"AZURE_USE_AZURE_CLI", "the login of the az command"},
    {"AZURE_FABRIC_SESSION_TOKEN", "the session of a Fabric notebook"},
};

const char* authority_of(std::string_view suffix) {
    if (suffix == "core.chinacloudapi.cn") return "https://login.chinacloudapi.cn";
    if (suffix == "core.usgovcloudapi.net") return "https://login.microsoftonline.us";
    return "https://login.microsoftonline.com";
}

class AzureLookup {
  public:
    explicit AzureLookup(CredentialLookup& lookup)
        : lookup_(lookup),
          url_(lookup.url),
          variables_(lookup.variables),
          connection_(variables_.azure_connection()) {}

    Result<Credentials> run() {
        const StoreAuth auth = url_.auth == StoreAuth::Automatic ? method() : url_.auth;
        if (auth == StoreAuth::Automatic) return none();
        if (auth == StoreAuth::Key) return key();
        if (auth == StoreAuth::Sas) return sas();
        MILLRACE_TRY(lookup_.check_store_has_tls());
        if (auth == StoreAuth::Workload) return service_principal();
        if (auth == StoreAuth::Token) {
            Credentials found;
            MILLRACE_TRY_ASSIGN(found.token, lookup_.required("AZURE_STORAGE_TOKEN"));
            return found;
        }
        return auth == StoreAuth::Container ? hosted_identity() : instance();
    }

  private:
    bool has(StoreVariables::Names names) const {
        return variables_.first_credential(names) != nullptr;
    }

    /// The names of Apache's object_store, which deltalake uses. They may serve another account.
    const char* first_of_object_store(StoreVariables::Names names) const {
        const std::string account = variables_.setting("AZURE_STORAGE_ACCOUNT_NAME");
        const bool same = account.empty() || same_but_case(account, url_.account);
        return same ? variables_.first_credential(names) : nullptr;
    }
    const char* key_variable() const {
        if (has({"AZURE_STORAGE_KEY"})) return "AZURE_STORAGE_KEY";
        return first_of_object_store(
            {"AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_ACCESS_KEY", "AZURE_STORAGE_MASTER_KEY"});
    }
    const char* sas_variable() const {
        if (has({"AZURE_STORAGE_SAS_TOKEN"})) return "AZURE_STORAGE_SAS_TOKEN";
        return first_of_object_store({"AZURE_STORAGE_SAS_KEY"});
    }
    const char* secret_variable() const {
        return variables_.first_credential({"AZURE_CLIENT_SECRET", "AZURE_STORAGE_CLIENT_SECRET"});
    }

    StoreAuth method() const {
        if (has({"AZURE_STORAGE_KEY"})) return StoreAuth::Key;
        if (has({"AZURE_STORAGE_SAS_TOKEN"})) return StoreAuth::Sas;
        if (has({kFederatedTokenFile, kCertificatePath}) || secret_variable() != nullptr) {
            return StoreAuth::Workload;
        }
        if (key_variable() != nullptr || connection_.contains("accountkey")) return StoreAuth::Key;
        if (sas_variable() != nullptr || connection_.contains("sharedaccesssignature")) {
            return StoreAuth::Sas;
        }
        if (has({"AZURE_STORAGE_TOKEN"})) return StoreAuth::Token;
        if (has({"IDENTITY_ENDPOINT"})) return StoreAuth::Container;
        return url_.instance_as_last_resort ? StoreAuth::Instance : StoreAuth::Automatic;
    }

    Status none() {
        std::string why =
            url_.credentials_file.empty() ? "the environment has none" : "the file has none";
        for (const auto& [name, what] : kUnsupportedAzureMethods) {
            if (has({name})) why = fmt::format("{} is set, but {} is not supported", name, what);
        }
        if (has({kConnectionString})) {
            why = fmt::format("{} has no key or SAS token for the account {}", kConnectionString,
                              url_.account);
        }
        return lookup_.refusal(
            std::move(why),
            fmt::format("Set AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or a service principal in "
                        "{}, or put auth=instance in the URL to use a managed identity.",
                        variables_.place()));
    }

    Result<Credentials> key() {
        const char* name = key_variable();
        if (name == nullptr && !connection_.contains("accountkey")) {
            return lookup_.bad_variable("AZURE_STORAGE_KEY", "is not set");
        }
        const auto bytes = decode_base64(name == nullptr ? value_in(connection_, "accountkey")
                                                         : variables_.credential(name));
        if (!bytes || bytes->empty()) {
            return lookup_.bad_variable(name == nullptr ? kConnectionString : name,
                                        "holds no key in base64");
        }
        Credentials found;
        found.secret.assign(bytes->begin(), bytes->end());
        return found;
    }

    Result<Credentials> sas() {
        if (const WebAddress to = bucket_address(url_); !to.tls && !to.loopback()) {
            lookup_.fix = "Use an https endpoint, or sign requests with AZURE_STORAGE_KEY.";
            return Status(Errc::InvalidInput,
                          "a SAS token is sent only over TLS or to a loopback address");
        }
        const char* name = sas_variable();
        const std::string text = name == nullptr ? value_in(connection_, "sharedaccesssignature")
                                                 : variables_.credential(name);
        if (name == nullptr) name = text.empty() ? "AZURE_STORAGE_SAS_TOKEN" : kConnectionString;
        Credentials found;
        MILLRACE_TRY_ASSIGN(found.sas, lookup_.checked(name, text));
        if (found.sas.starts_with('?')) found.sas.erase(0, 1);
        if (found.sas.find_first_of(" #?") != std::string::npos ||
            found.sas.find("sig=") == std::string::npos) {
            return lookup_.bad_variable(name, "is not a token like sv=...&sig=...");
        }
        return found;
    }

    /// Empty if none is named.
    std::string client_id() const {
        if (!url_.client_id.empty()) return url_.client_id;
        const char* name =
            variables_.first_credential({"AZURE_CLIENT_ID", "AZURE_STORAGE_CLIENT_ID"});
        return name == nullptr ? "" : variables_.credential(name);
    }

    /// RFC 7523, with the header that Microsoft Entra ID wants.
    Result<std::string> certificate_assertion(const std::string& client,
                                              const std::string& audience) {
        SigningKey signer{{}, variables_.credential("AZURE_CLIENT_CERTIFICATE_PASSWORD")};
        MILLRACE_TRY_ASSIGN(
            signer.bytes,
            lookup_.file_named_by(kCertificatePath, variables_.credential(kCertificatePath)));
        const auto unusable = [&](const Status& why) {
            return lookup_.refusal(
                fmt::format("{} names a file that cannot be used: {}", kCertificatePath,
                            why.message()),
                "Name a PEM or PKCS #12 file with an RSA key and its certificate. Put its "
                "password in AZURE_CLIENT_CERTIFICATE_PASSWORD.");
        };
        const Result<std::vector<std::string>> chain = lookup_.port.certificates(signer);
        if (!chain.ok()) return unusable(chain.status());
        const std::vector<uint8_t> print = sha2(ShaKind::Sha256, ByteView(chain->front()));
        TokenParts parts;
        parts.header = {{"alg", "PS256"},
                        {"x5t#S256", encode_url_base64({print.data(), print.size()})}};
        const std::string sends_chain =
            variables_.credential("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN");
        if (says_true(sends_chain) || sends_chain == "1") parts.certificates = *chain;
        parts.claims = {{"aud", audience},
                        {"iss", client},
                        {"sub", client},
                        {"jti", fmt::format("{}-{}", client, lookup_.now.value)}};
        const std::string text = token_to_sign(parts, lookup_.now, seconds(kAssertionSeconds));
        const Result<std::string> signature = lookup_.port.sign(text, "PS256", signer);
        if (!signature.ok()) return unusable(signature.status());
        lookup_.hide(*signature);
        return text + "." + *signature;
    }

    Result<Credentials> service_principal() {
        Query form{{"grant_type", "client_credentials"},
                   {"scope", std::string(kStorageResource) + ".default"}};
        MILLRACE_TRY_ASSIGN(form["client_id"], lookup_.checked("AZURE_CLIENT_ID", client_id()));
        MILLRACE_TRY_ASSIGN(
            const std::string tenant,
            lookup_.required(has({"AZURE_STORAGE_TENANT_ID"}) && !has({"AZURE_TENANT_ID"})
                                 ? "AZURE_STORAGE_TENANT_ID"
                                 : "AZURE_TENANT_ID"));
        std::string authority = variables_.setting("AZURE_AUTHORITY_HOST");
        if (authority.empty()) authority = variables_.setting("AZURE_STORAGE_AUTHORITY_HOST");
        if (authority.empty()) authority = authority_of(url_.suffix);
        if (authority.find("://") == std::string::npos) authority.insert(0, "https://");
        MILLRACE_TRY_ASSIGN(HttpRequest request,
                            lookup_.request_to("AZURE_AUTHORITY_HOST", authority, false));
        request.url += fmt::format("/{}/oauth2/v2.0/token", percent_encoded(tenant));
        if (!has({kFederatedTokenFile}) && secret_variable() != nullptr) {
            form["client_secret"] = variables_.credential(secret_variable());
            lookup_.hide(form["client_secret"]);
        } else {
            form["client_assertion_type"] =
                "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
            MILLRACE_TRY_ASSIGN(
                form["client_assertion"],
                !has({kFederatedTokenFile}) && has({kCertificatePath})
                    ? certificate_assertion(form["client_id"], request.url)
                    : lookup_.token_in_file(kFederatedTokenFile,
                                            variables_.credential(kFederatedTokenFile)));
        }
        lookup_.fix =
            "Check AZURE_CLIENT_ID, AZURE_TENANT_ID, and the identity's federated credential, "
            "secret or certificate.";
        return lookup_.bearer_token(lookup_.post(std::move(request), form));
    }

    void add_identity_query(HttpRequest& request, const char* version) const {
        Query query{{"api-version", version}, {"resource", kStorageResource}};
        if (!client_id().empty()) query["client_id"] = client_id();
        request.url += (request.url.find('?') == std::string::npos ? "?" : "&") + query_text(query);
    }

    /// App Service and Container Apps have a secret header. Azure Arc has a challenge.
    Result<Credentials> hosted_identity() {
        if (has({"IDENTITY_SERVER_THUMBPRINT"})) return none();
        MILLRACE_TRY_ASSIGN(const std::string address, lookup_.required("IDENTITY_ENDPOINT"));
        MILLRACE_TRY_ASSIGN(HttpRequest request,
                            lookup_.request_to("IDENTITY_ENDPOINT", address, true));
        const char* advice =
            "Assign a managed identity to the host. If it has several, set AZURE_CLIENT_ID.";
        if (has({"IDENTITY_HEADER"})) {
            MILLRACE_TRY_ASSIGN(request.headers["x-identity-header"],
                                lookup_.required("IDENTITY_HEADER"));
            lookup_.hide(request.headers["x-identity-header"]);
            add_identity_query(request, "2019-08-01");
            lookup_.fix = advice;
            return lookup_.bearer_token(lookup_.ask(request));
        }
        add_identity_query(request, "2020-06-01");
        request.headers["metadata"] = "true";
        HttpResponse response = lookup_.port.exchange(request);
        if (response.status == 401) {
            MILLRACE_TRY_ASSIGN(const std::string key,
                                arc_key(response.header("www-authenticate")));
            request.headers["authorization"] = "Basic " + key;
            response = lookup_.port.exchange(request);
        }
        lookup_.fix = advice;
        return lookup_.bearer_token(lookup_.body_of(std::move(response)));
    }

    /// The challenge is "Basic realm=FILE". Only the agent's own files are sent back.
    Result<std::string> arc_key(std::string_view challenge) {
        take_until(challenge, '=');
        if (!challenge.starts_with(kArcKeyFolder) || !challenge.ends_with(".key") ||
            !is_word(challenge.substr(kArcKeyFolder.size()), "-_.", 255)) {
            return lookup_.refusal(
                fmt::format("the challenge of IDENTITY_ENDPOINT names no key in {}", kArcKeyFolder),
                "Set IDENTITY_ENDPOINT to the agent of Azure Arc, or set IDENTITY_HEADER.");
        }
        Result<std::string> key =
            lookup_.token_in_file("the challenge of Azure Arc", std::string(challenge));
        if (!key.ok()) lookup_.fix = "Add the user of the process to the group himds.";
        return key;
    }

    Result<Credentials> instance() {
        constexpr const char* kHost = "AZURE_POD_IDENTITY_AUTHORITY_HOST";
        const std::string host = variables_.setting(kHost);
        MILLRACE_TRY_ASSIGN(
            HttpRequest request,
            lookup_.request_to(kHost, host.empty() ? kMetadataService : host, true));
        request.url += "/metadata/identity/oauth2/token";
        add_identity_query(request, "2018-02-01");
        request.headers["metadata"] = "true";
        lookup_.fix =
            "Assign a managed identity to the machine. If it has several, set AZURE_CLIENT_ID.";
        return lookup_.bearer_token(lookup_.ask(request));
    }

    CredentialLookup& lookup_;
    const StoreUrl& url_;
    const StoreVariables& variables_;
    const NamedValues connection_;
};

}  // namespace

Result<Credentials> azure_credentials(CredentialLookup& lookup) {
    return AzureLookup(lookup).run();
}

}  // namespace millrace::objects
