// tools/cli/client/librdkafka_file.cc: translates the keys of librdkafka's client files.
#include "cli/client/librdkafka_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "cli/cli.h"
#include "cli/text/file_places.h"
#include "cli/text/text_file.h"
#include "millrace/base/text.h"
#include "millrace/security/jaas.h"

namespace millrace::cli {
namespace {

using RdkafkaKeys = std::map<std::string, std::string>;

constexpr size_t kPemFileBytesMax = size_t{4} << 20;
constexpr const char* kOnlyLibrdkafka[] = {"sasl.mechanisms",
                                           "sasl.username",
                                           "sasl.password",
                                           "sasl.kerberos.keytab",
                                           "sasl.kerberos.principal",
                                           "sasl.oauthbearer.method",
                                           "ssl.ca.location",
                                           "ssl.ca.pem",
                                           "ssl.certificate.location",
                                           "ssl.certificate.pem",
                                           "ssl.key.location",
                                           "ssl.key.pem",
                                           "metadata.broker.list",
                                           "enable.ssl.certificate.verification"};
constexpr const char* kOnlyJava[] = {"sasl.jaas.config", "java.security.auth.login.config",
                                     "ssl.truststore.location", "ssl.truststore.certificates",
                                     "config.providers"};

class RdkafkaFile {
  public:
    /// librdkafka has no escapes and no continued lines. kcat drops the prefix "kafka.".
    RdkafkaFile(const std::string& path, std::string_view text) : path_(path) {
        int number = 0;
        for (std::string_view line : split_all(text, '\n')) {
            ++number;
            if (trimmed(line).starts_with('#') || line.find('=') == std::string_view::npos)
                continue;
            std::string_view key = trimmed(take_until(line, '='));
            if (key.starts_with("kafka.")) take_until(key, '.');
            keys_[std::string(key)] = trimmed(line);
            lines_[std::string(key)] = number;
        }
    }

    bool is_of_librdkafka() const {
        const auto has = [this](const char* key) { return keys_.contains(key); };
        return std::ranges::any_of(kOnlyLibrdkafka, has) && std::ranges::none_of(kOnlyJava, has);
    }

    RdkafkaKeys translated() {
        for (const auto& [key, line] : lines_)
            note_file_key(path_, line, key);
        rename("metadata.broker.list", "bootstrap.servers");
        rename("sasl.mechanisms", "sasl.mechanism");
        const auto protocol = keys_.find("security.protocol");
        const std::string name = protocol == keys_.end() ? "" : upper_case(protocol->second);
        if (name.ends_with("SSL")) translate_tls();
        if (name.starts_with("SASL_")) translate_sasl();
        return std::move(keys_);
    }

  private:
    std::string take(const char* key) {
        const auto found = keys_.extract(key);
        return found.empty() ? "" : found.mapped();
    }

    void rename(const char* from, const char* to) {
        if (!keys_.contains(from)) return;
        note_file_key(path_, lines_[from], to);
        keys_[to] = take(from);
    }

    /// The PEM text of `stem`.pem, or of the file in `stem`.location.
    std::string pem(const std::string& stem) {
        const std::string key = stem + ".location";
        const std::string path = take(key.c_str());
        std::string text = take((stem + ".pem").c_str());
        if (!text.empty() || path.empty() || path == "probe") return text;
        // OpenSSL's own directory is what a client trusts without this key.
        std::error_code ignored;
        if (stem == "ssl.ca" && std::filesystem::equivalent(path, "/etc/ssl/certs", ignored))
            return text;
        LoadedText loaded = load_text(path, kPemFileBytesMax);
        if (loaded.problem.empty()) return std::move(loaded.text);
        throw Failure{kUsage, fmt::format("{}: {}", key, loaded.problem), "Name one PEM file."};
    }

    void translate_tls() {
        if (std::string authorities = pem("ssl.ca"); !authorities.empty()) {
            keys_["ssl.truststore.type"] = "PEM";
            keys_["ssl.truststore.certificates"] = std::move(authorities);
        }
        std::string chain = pem("ssl.certificate");
        if (std::string key = pem("ssl.key"); !key.empty() || !chain.empty()) {
            keys_["ssl.keystore.type"] = "PEM";
            keys_["ssl.keystore.key"] = std::move(key);
            keys_["ssl.keystore.certificate.chain"] = std::move(chain);
        }
        constexpr const char* kHostCheck = "ssl.endpoint.identification.algorithm";
        if (keys_.contains(kHostCheck) && same_but_case(keys_[kHostCheck], "none")) {
            keys_[kHostCheck].clear();
        }
    }

    /// Empty if the key is not set. Octal escapes keep every byte of the value.
    std::string option(const char* name, const char* key) {
        std::string text;
        for (const char c : take(key)) {
            const bool plain = c >= ' ' && c <= '~' && c != '"' && c != '\\';
            text += plain ? std::string(1, c) : fmt::format("\\{:03o}", static_cast<uint8_t>(c));
        }
        return text.empty() ? "" : fmt::format(" {}=\"{}\"", name, text);
    }

    void translate_sasl() {
        using security::LoginModule;
        if (!keys_.contains("sasl.mechanism") && keys_.contains("sasl.username")) {
            throw Failure{kUsage, "sasl.username is set, but sasl.mechanisms is not",
                          "Set sasl.mechanisms to PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512."};
        }
        const std::string mechanism =
            upper_case(keys_.try_emplace("sasl.mechanism", "GSSAPI").first->second);
        LoginModule module = mechanism == "PLAIN" ? LoginModule::Plain : LoginModule::Scram;
        std::string options;
        if (mechanism == "GSSAPI") {
            module = LoginModule::Kerberos;
            keys_.try_emplace("sasl.kerberos.service.name", "kafka");
            options = option("keyTab", "sasl.kerberos.keytab");
            const std::string principal = option("principal", "sasl.kerberos.principal");
            options += options.empty() ? " useTicketCache=true" : principal;
        } else if (mechanism == "OAUTHBEARER") {
            module = LoginModule::OauthBearer;
            if (!same_but_case(take("sasl.oauthbearer.method"), "oidc")) {
                throw Failure{kUsage,
                              "sasl.oauthbearer.method is not oidc, so the token comes from code",
                              "Set sasl.oauthbearer.method=oidc, with the token endpoint, the "
                              "client id and the secret."};
            }
            keys_["sasl.login.callback.handler.class"] =
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler";
            options = option("clientId", "sasl.oauthbearer.client.id");
            options += option("clientSecret", "sasl.oauthbearer.client.secret");
            options += option("scope", "sasl.oauthbearer.scope");
            for (const std::string& entry : split_list(take("sasl.oauthbearer.extensions"))) {
                std::string_view value = entry;
                const std::string name = fmt::format("extension_{}", take_until(value, '='));
                keys_[name] = value;
                options += option(name.c_str(), name.c_str());
            }
        } else {
            if (!keys_.contains("sasl.username") || !keys_.contains("sasl.password")) {
                throw Failure{kUsage, path_ + " lacks sasl.username or sasl.password",
                              fmt::format("Set both, because {} needs them.", mechanism)};
            }
            options = option("username", "sasl.username");
            options += option("password", "sasl.password");
        }
        keys_["sasl.jaas.config"] =
            fmt::format("{} required{};", security::login_module_class(module), options);
    }

    const std::string& path_;
    RdkafkaKeys keys_;
    std::map<std::string, int> lines_;
};

}  // namespace

std::optional<RdkafkaKeys> read_librdkafka_file(const std::string& path, std::string_view text) {
    RdkafkaFile file(path, text);
    if (!file.is_of_librdkafka()) return std::nullopt;
    return file.translated();
}

}  // namespace millrace::cli
