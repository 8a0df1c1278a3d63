// src/objects/credentials_google.cc: Google's application default credentials.
#include <fmt/core.h>

#include "objects/credential_lookup.h"
#include "objects/documents.h"

namespace millrace::objects {
namespace {

constexpr const char* kGoogleKeyFile = "GOOGLE_APPLICATION_CREDENTIALS";
constexpr const char* kGoogleKeyText = "GOOGLE_SERVICE_ACCOUNT_KEY";
constexpr const char* kGoogleToken = "GOOGLE_BEARER_TOKEN";
constexpr const char* kGoogleTokenUri = "https://oauth2.googleapis.com/token";
constexpr const char* kGoogleScope = "https://www.googleapis.com/auth/devstorage.read_write";

class GoogleLookup {
  public:
    explicit GoogleLookup(CredentialLookup& lookup)
        : lookup_(lookup), url_(lookup.url), variables_(lookup.variables) {}

    Result<Credentials> run() {
        // Google's SDKs send no token to an emulator.
        if (url_.auth == StoreAuth::Automatic &&
            !variables_.setting("STORAGE_EMULATOR_HOST").empty()) {
            return Credentials{};
        }
        MILLRACE_TRY(lookup_.check_store_has_tls());
        if (url_.auth == StoreAuth::Instance) return instance();
        if (url_.auth == StoreAuth::Token ||
            (url_.auth == StoreAuth::Automatic && !variables_.credential(kGoogleToken).empty())) {
            Credentials found;
            MILLRACE_TRY_ASSIGN(found.token, lookup_.required(kGoogleToken));
            return found;
        }
        MILLRACE_TRY_ASSIGN(const std::string document, key_document());
        if (!document.empty()) return by_key(fields_of(document));
        if (url_.instance_as_last_resort) return instance();
        return lookup_.refusal(
            url_.credentials_file.empty() ? "the environment has none" : "the file has none",
            fmt::format("Set {} in {}, or put auth=instance in the URL to use the service account "
                        "of the machine or pod.",
                        kGoogleKeyFile, variables_.place()));
    }

  private:
    /// Empty if there is none.
    Result<std::string> key_document() {
        if (std::string text = variables_.credential(kGoogleKeyText); !text.empty()) return text;
        if (const char* name = variables_.first_credential(
                {kGoogleKeyFile, "GOOGLE_SERVICE_ACCOUNT", "GOOGLE_SERVICE_ACCOUNT_PATH"})) {
            return lookup_.file_named_by(name, variables_.credential(name));
        }
        std::string folder = variables_.credential("CLOUDSDK_CONFIG");
        if (const std::string home = variables_.credential("HOME");
            folder.empty() && !home.empty()) {
            folder = home + "/.config/gcloud";
        }
        if (folder.empty()) return std::string();
        Result<std::string> text =
            lookup_.port.read_file(folder + "/application_default_credentials.json");
        return text.ok() ? *std::move(text) : std::string();
    }

    Result<Credentials> by_key(DocumentFields key) {
        const std::string address = key["token_uri"].empty() ? kGoogleTokenUri : key["token_uri"];
        Query form;
        if (key["type"] == "service_account") {
            form["grant_type"] = "urn:ietf:params:oauth:grant-type:jwt-bearer";
            MILLRACE_TRY_ASSIGN(form["assertion"], assertion(key));
        } else if (key["type"] == "authorized_user") {
            form["grant_type"] = "refresh_token";
            for (const char* name : {"client_id", "client_secret", "refresh_token"}) {
                MILLRACE_TRY_ASSIGN(form[name], lookup_.checked(name, key[name]));
                lookup_.hide(key[name]);
            }
        } else {
            return lookup_.refusal(
                is_word(key["type"], "_", 48)
                    ? fmt::format("credentials of the type {} are not supported", key["type"])
                    : "the credentials are not a JSON key of Google",
                "Use the key of a service account, or put auth=instance in the URL. Another "
                "program can also keep GOOGLE_BEARER_TOKEN in the URL's credentials=FILE.");
        }
        MILLRACE_TRY_ASSIGN(HttpRequest request, lookup_.request_to("token_uri", address, false));
        lookup_.fix = "Check that the key and its account exist, and this machine's clock.";
        return lookup_.bearer_token(lookup_.post(std::move(request), form));
    }

    Result<std::string> assertion(DocumentFields& key) {
        TokenParts parts;
        parts.header = {{"alg", "RS256"}};
        if (!key["private_key_id"].empty()) parts.header["kid"] = key["private_key_id"];
        parts.claims = {
            {"aud", kGoogleTokenUri}, {"iss", key["client_email"]}, {"scope", kGoogleScope}};
        const std::string text = token_to_sign(parts, lookup_.now, seconds(3600));
        const Result<std::string> signature =
            lookup_.port.sign(text, "RS256", {key["private_key"], {}});
        if (!signature.ok()) {
            return lookup_.refusal("the private_key of the service account cannot be used: " +
                                       signature.status().message(),
                                   "Download a new JSON key of the service account.");
        }
        lookup_.hide(*signature);
        return text + "." + *signature;
    }

    Result<Credentials> instance() {
        std::string host = variables_.setting("GCE_METADATA_HOST");
        if (host.empty()) host = variables_.setting("GCE_METADATA_ROOT");
        MILLRACE_TRY_ASSIGN(
            HttpRequest request,
            lookup_.request_to("GCE_METADATA_HOST",
                               host.empty() ? kMetadataService : "http://" + host, true));
        request.url += "/computeMetadata/v1/instance/service-accounts/default/token";
        request.headers["metadata-flavor"] = "Google";
        lookup_.fix =
            "Attach a service account to the machine, or enable Workload Identity for the pod.";
        return lookup_.bearer_token(lookup_.ask(request));
    }

    CredentialLookup& lookup_;
    const StoreUrl& url_;
    const StoreVariables& variables_;
};

}  // namespace

Result<Credentials> google_credentials(CredentialLookup& lookup) {
    return GoogleLookup(lookup).run();
}

}  // namespace millrace::objects
