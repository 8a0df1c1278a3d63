// src/transport/kerberos.cc: GSSAPI contexts with libgssapi-krb5, which is loaded when it is first needed.
#include "millrace/transport/kerberos.h"

#include <dlfcn.h>
#include <gssapi/gssapi_ext.h>
#include <krb5/krb5.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "transport/library_function.h"

namespace millrace::transport {
namespace {

using security::KerberosStep;
using Outcome = KerberosStep::Outcome;

constexpr const char* kGssLibrary = "libgssapi_krb5.so.2";
constexpr const char* kKerberosLibrary = "libkrb5.so.3";

struct Gss {
    decltype(&gss_acquire_cred_from) acquire_credentials = nullptr;
    decltype(&gss_release_cred) release_credentials = nullptr;
    decltype(&gss_accept_sec_context) accept = nullptr;
    decltype(&gss_init_sec_context) initiate = nullptr;
    decltype(&gss_import_name) import_name = nullptr;
    decltype(&gss_delete_sec_context) delete_context = nullptr;
    decltype(&gss_display_name) display_name = nullptr;
    decltype(&gss_release_name) release_name = nullptr;
    decltype(&gss_display_status) display_status = nullptr;
    decltype(&gss_release_buffer) release_buffer = nullptr;
    decltype(&gss_wrap) wrap = nullptr;
    decltype(&gss_unwrap) unwrap = nullptr;
    decltype(&krb5_init_context) init = nullptr;
    decltype(&krb5_free_context) free = nullptr;
    decltype(&krb5_get_default_realm) default_realm = nullptr;
    decltype(&krb5_free_default_realm) free_default_realm = nullptr;
    bool loaded = false;
};

const Gss& gss() {
    static Gss library;
    static std::once_flag once;
    std::call_once(once, [] {
        void* names = ::dlopen(kGssLibrary, RTLD_NOW | RTLD_LOCAL);
        void* more = ::dlopen(kKerberosLibrary, RTLD_NOW | RTLD_LOCAL);
        Gss& all = library;
        all.loaded = names != nullptr && more != nullptr &&
                     find_function(names, "gss_acquire_cred_from", all.acquire_credentials) &&
                     find_function(names, "gss_release_cred", all.release_credentials) &&
                     find_function(names, "gss_accept_sec_context", all.accept) &&
                     find_function(names, "gss_init_sec_context", all.initiate) &&
                     find_function(names, "gss_import_name", all.import_name) &&
                     find_function(names, "gss_delete_sec_context", all.delete_context) &&
                     find_function(names, "gss_display_name", all.display_name) &&
                     find_function(names, "gss_release_name", all.release_name) &&
                     find_function(names, "gss_display_status", all.display_status) &&
                     find_function(names, "gss_release_buffer", all.release_buffer) &&
                     find_function(names, "gss_wrap", all.wrap) && find_function(names, "gss_unwrap", all.unwrap) &&
                     find_function(more, "krb5_init_context", all.init) &&
                     find_function(more, "krb5_free_context", all.free) &&
                     find_function(more, "krb5_get_default_realm", all.default_realm) &&
                     find_function(more, "krb5_free_default_realm", all.free_default_realm);
    });
    return library;
}

/// Memory that the library made.
struct Output {
    Output() = default;
    ~Output() {
        OM_uint32 minor = 0;
        gss().release_buffer(&minor, &buffer);
    }
    Output(const Output&) = delete;
    Output& operator=(const Output&) = delete;
    std::string text() const { return {static_cast<const char*>(buffer.value), buffer.length}; }
    gss_buffer_desc buffer = GSS_C_EMPTY_BUFFER;
};

gss_buffer_desc input(ByteView bytes) {
    return {bytes.size, const_cast<uint8_t*>(bytes.data)};  // the library only reads it
}

/// What the mechanism says, or GSSAPI where it says nothing.
std::string error_text(OM_uint32 major, OM_uint32 minor) {
    OM_uint32 ignored = 0;
    OM_uint32 more = 0;
    Output text;
    const bool by_mechanism = minor != 0;
    gss().display_status(&ignored, by_mechanism ? minor : major,
                         by_mechanism ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, GSS_C_NO_OID, &more, &text.buffer);
    return "Kerberos: " + text.text();
}

std::string default_realm() {
    krb5_context context = nullptr;
    if (gss().init(&context) != 0) return {};
    std::string realm;
    char* found = nullptr;
    if (gss().default_realm(context, &found) == 0) {
        realm = found;
        gss().free_default_realm(context, found);
    }
    gss().free(context);
    return realm;
}

// Names of GSSAPI's kinds of names and mechanisms (RFC 1964; RFC 2743, 4.1), as the library's own.
char g_kerberos_oid[] = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
char g_principal_oid[] = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01";
char g_service_oid[] = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04";
gss_OID_desc g_kerberos{sizeof g_kerberos_oid - 1, g_kerberos_oid};
gss_OID_desc g_principal_name{sizeof g_principal_oid - 1, g_principal_oid};
gss_OID_desc g_service_name{sizeof g_service_oid - 1, g_service_oid};
gss_OID_set_desc g_mechanisms{1, &g_kerberos};

Status missing_library() {
    return {Errc::Unsupported, std::string(kGssLibrary) + " is missing; install libgssapi-krb5-2"};
}

/// Any key of the keytab: clients ask for the host name that they typed, a load balancer's too.
Result<gss_cred_id_t> open_keytab(const std::string& keytab) {
    if (!gss().loaded) return missing_library();
    gss_key_value_element_desc place{"keytab", keytab.c_str()};
    const gss_key_value_set_desc store{1, &place};
    gss_cred_id_t credentials = GSS_C_NO_CREDENTIAL;
    OM_uint32 minor = 0;
    const OM_uint32 major =
        gss().acquire_credentials(&minor, GSS_C_NO_NAME, GSS_C_INDEFINITE, &g_mechanisms, GSS_C_ACCEPT,
                                  keytab.empty() ? GSS_C_NO_CRED_STORE : &store, &credentials, nullptr, nullptr);
    if (GSS_ERROR(major)) return Status(Errc::InvalidInput, error_text(major, minor));
    return credentials;
}

bool may_pass(OM_uint32 minor) {
    const auto code = static_cast<krb5_error_code>(minor);
    return code == KRB5KRB_AP_ERR_REPEAT || code == KRB5KRB_AP_ERR_TKT_NYV || code == KRB5KDC_ERR_CLIENT_NOTYET;
}

class GssServer final : public security::KerberosServer {
  public:
    explicit GssServer(std::string keytab) : keytab_(std::move(keytab)) {}
    ~GssServer() override {
        if (!gss().loaded) return;
        OM_uint32 minor = 0;
        gss().delete_context(&minor, &context_, GSS_C_NO_BUFFER);
        gss().release_credentials(&minor, &credentials_);
        gss().release_name(&minor, &peer_);
    }

    KerberosStep step(ByteView token) override {
        switch (stage_) {
            case Stage::Context: return accept(token);
            case Stage::Acknowledged: return offer_layers();
            case Stage::Layers: break;
        }
        return take_layer(token);
    }

  private:
    enum class Stage : uint8_t { Context, Acknowledged, Layers };

    static KerberosStep failed(std::string reason, Outcome outcome = Outcome::Refused) {
        KerberosStep step;
        step.outcome = outcome;
        step.reason = std::move(reason);
        return step;
    }
    static KerberosStep more(std::string token) {
        KerberosStep step;
        step.outcome = Outcome::More;
        step.token = std::move(token);
        return step;
    }

    KerberosStep accept(ByteView token) {
        if (credentials_ == GSS_C_NO_CREDENTIAL) {
            auto opened = open_keytab(keytab_);
            // Not the client's fault.
            if (!opened.ok()) return failed(opened.status().message(), Outcome::TryAgain);
            credentials_ = *opened;
        }
        gss_buffer_desc in = input(token);
        Output out;
        OM_uint32 minor = 0;
        const OM_uint32 major =
            gss().accept(&minor, &context_, credentials_, &in, GSS_C_NO_CHANNEL_BINDINGS, &peer_, nullptr,
                         &out.buffer, nullptr, nullptr, nullptr);
        if (GSS_ERROR(major)) {
            return failed(error_text(major, minor), may_pass(minor) ? Outcome::TryAgain : Outcome::Refused);
        }
        if ((major & GSS_S_CONTINUE_NEEDED) != 0) return more(out.text());
        if (out.buffer.length == 0) return offer_layers();
        stage_ = Stage::Acknowledged;  // by an empty token
        return more(out.text());
    }

    /// "No security layer" is all there is: TLS is for that (RFC 4752, 3.2).
    KerberosStep offer_layers() {
        constexpr uint8_t kNoLayer[] = {1, 0, 0, 0};
        gss_buffer_desc in = input({kNoLayer, sizeof kNoLayer});
        Output out;
        OM_uint32 minor = 0;
        const OM_uint32 major = gss().wrap(&minor, context_, 0, GSS_C_QOP_DEFAULT, &in, nullptr, &out.buffer);
        if (GSS_ERROR(major)) return failed(error_text(major, minor));
        stage_ = Stage::Layers;
        return more(out.text());
    }

    KerberosStep take_layer(ByteView token) {
        constexpr size_t kChoiceBytes = 4;  // an authorization id may follow, which Kafka ignores
        gss_buffer_desc in = input(token);
        Output out;
        OM_uint32 minor = 0;
        const OM_uint32 major = gss().unwrap(&minor, context_, &in, &out.buffer, nullptr, nullptr);
        if (GSS_ERROR(major)) return failed(error_text(major, minor));
        const std::string choice = out.text();
        if (choice.size() < kChoiceBytes || choice[0] != 1) return failed(
                "the client requires a SASL security layer, which is not supported");
        Output name;
        const OM_uint32 named = gss().display_name(&minor, peer_, &name.buffer, nullptr);
        if (GSS_ERROR(named)) return failed(error_text(named, minor));
        KerberosStep step;
        step.outcome = Outcome::Done;
        step.principal = name.text();
        step.default_realm = default_realm();
        return step;
    }

    std::string keytab_;
    Stage stage_ = Stage::Context;
    gss_cred_id_t credentials_ = GSS_C_NO_CREDENTIAL;
    gss_ctx_id_t context_ = GSS_C_NO_CONTEXT;
    gss_name_t peer_ = GSS_C_NO_NAME;
};

class GssClient final : public security::KerberosClient {
  public:
    GssClient(security::KerberosUser user, const std::string& host)
        : user_(std::move(user)), service_(user_.service + "@" + host) {}
    ~GssClient() override {
        if (!gss().loaded) return;
        OM_uint32 minor = 0;
        gss().delete_context(&minor, &context_, GSS_C_NO_BUFFER);
        gss().release_credentials(&minor, &credentials_);
        gss().release_name(&minor, &peer_);
    }

    Result<std::optional<std::string>> step(ByteView from_server) override {
        switch (stage_) {
            case Stage::Context: return initiate(from_server);
            case Stage::Layers: return choose_layer(from_server);
            case Stage::Chosen: break;
        }
        return std::optional<std::string>();
    }

  private:
    enum class Stage : uint8_t { Context, Layers, Chosen };

    static Result<gss_name_t> make_name(const std::string& text, gss_OID kind) {
        gss_buffer_desc in = input(ByteView(text));
        gss_name_t name = GSS_C_NO_NAME;
        OM_uint32 minor = 0;
        const OM_uint32 major = gss().import_name(&minor, &in, kind, &name);
        if (GSS_ERROR(major)) return Status(Errc::InvalidInput, error_text(major, minor));
        return name;
    }

    /// By a keytab tickets come when they are needed, and again before they end.
    Status open() {
        if (!gss().loaded) return missing_library();
        MILLRACE_TRY_ASSIGN(peer_, make_name(service_, &g_service_name));
        gss_name_t self = GSS_C_NO_NAME;
        if (!user_.principal.empty()) {
            MILLRACE_TRY_ASSIGN(self, make_name(user_.principal, &g_principal_name));
        }
        const bool has_keytab = !user_.keytab.empty();
        const std::string tickets = has_keytab && user_.cache.empty() ? "MEMORY:" + user_.principal : user_.cache;
        std::vector<gss_key_value_element_desc> places;
        if (!tickets.empty()) places.push_back({"ccache", tickets.c_str()});
        if (has_keytab) places.push_back({"client_keytab", user_.keytab.c_str()});
        const gss_key_value_set_desc store{static_cast<OM_uint32>(places.size()), places.data()};
        OM_uint32 minor = 0;
        const OM_uint32 major = gss().acquire_credentials(
            &minor, self, GSS_C_INDEFINITE, &g_mechanisms, GSS_C_INITIATE,
            places.empty() ? GSS_C_NO_CRED_STORE : &store, &credentials_, nullptr, nullptr);
        const Status status = GSS_ERROR(major) ? Status(Errc::Permission, error_text(major, minor)) : Status();
        gss().release_name(&minor, &self);
        return status;
    }

    Result<std::optional<std::string>> initiate(ByteView from_server) {
        if (credentials_ == GSS_C_NO_CREDENTIAL) MILLRACE_TRY(open());
        gss_buffer_desc in = input(from_server);
        Output out;
        OM_uint32 minor = 0;
        const OM_uint32 major = gss().initiate(
            &minor, credentials_, &context_, peer_, &g_kerberos, GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG,
            GSS_C_INDEFINITE, GSS_C_NO_CHANNEL_BINDINGS, &in, nullptr, &out.buffer, nullptr, nullptr);
        if (GSS_ERROR(major)) return Status(Errc::Permission, error_text(major, minor));
        if ((major & GSS_S_CONTINUE_NEEDED) == 0) stage_ = Stage::Layers;
        return std::optional(out.text());
    }

    Result<std::optional<std::string>> choose_layer(ByteView from_server) {
        constexpr uint8_t kNoLayer[] = {1, 0, 0, 0};
        gss_buffer_desc in = input(from_server);
        Output offered;
        OM_uint32 minor = 0;
        OM_uint32 major = gss().unwrap(&minor, context_, &in, &offered.buffer, nullptr, nullptr);
        if (GSS_ERROR(major)) return Status(Errc::Permission, error_text(major, minor));
        const std::string layers = offered.text();
        if (layers.size() != sizeof kNoLayer || (layers[0] & 1) == 0) {
            return Status(Errc::Permission, "the server requires a SASL security layer, which is not supported");
        }
        in = input({kNoLayer, sizeof kNoLayer});
        Output chosen;
        major = gss().wrap(&minor, context_, 0, GSS_C_QOP_DEFAULT, &in, nullptr, &chosen.buffer);
        if (GSS_ERROR(major)) return Status(Errc::Permission, error_text(major, minor));
        stage_ = Stage::Chosen;
        return std::optional(chosen.text());
    }

    security::KerberosUser user_;
    std::string service_;
    Stage stage_ = Stage::Context;
    gss_cred_id_t credentials_ = GSS_C_NO_CREDENTIAL;
    gss_ctx_id_t context_ = GSS_C_NO_CONTEXT;
    gss_name_t peer_ = GSS_C_NO_NAME;
};

}  // namespace

std::shared_ptr<security::KerberosClient> make_kerberos_client(const security::KerberosUser& user,
                                                               const std::string& host) {
    return std::make_shared<GssClient>(user, host);
}

std::unique_ptr<security::KerberosServer> make_kerberos_server(const std::string& keytab) {
    return std::make_unique<GssServer>(keytab);
}

Status check_kerberos(const std::string& keytab) {
    MILLRACE_TRY_ASSIGN(gss_cred_id_t credentials, open_keytab(keytab));
    OM_uint32 minor = 0;
    gss().release_credentials(&minor, &credentials);
    return {};
}

}  // namespace millrace::transport
