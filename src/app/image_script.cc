// src/app/image_script.cc: the steps that the start scripts share, and /etc/kafka/secrets.
#include "app/image_script.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/text.h"
#include "millrace/config/tls.h"

namespace millrace::app {
namespace {

struct SecretsVariable {
    const char* name;
    const char* key;
    bool is_password;  // the key takes the content of the file; otherwise its path
    bool of_truststore;
};
constexpr SecretsVariable kSecretsVariables[] = {
    {"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location", false, false},
    {"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password", true, false},
    {"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password", true, false},
    {"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location", false, true},
    {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password", true, true}};

}  // namespace

std::string ImageScript::variable(const std::string& name) const {
    const auto found = environment.variables.find(name);
    return found == environment.variables.end() ? "" : found->second;
}

std::string ImageScript::value(const std::string& key) const {
    const auto found = file.values.find(key);
    return found == file.values.end() ? "" : found->second;
}

void ImageScript::set(const std::string& key, const std::string& text,
                      const std::string& source) const {
    file.values[key] = text;
    file.places.erase(key);
    std::erase_if(environment.config, [&](const ConfigVariable& old) { return old.key == key; });
    environment.config.push_back({source, key, text});
}

void ImageScript::set_default(const std::string& key, const std::string& text,
                              const std::string& source) const {
    if (!file.values.contains(key)) set(key, text, source);
}

std::optional<std::string> ImageScript::read(const std::string& path,
                                             const std::string& source) const {
    std::optional<std::string> text = files.read(path);
    if (!text) {
        refuse(fmt::format("{} cannot be read ({})", path, source));
        return std::nullopt;
    }
    text->resize(trimmed_end(*text, "\r\n").size());
    return text;
}

void ImageScript::refuse(std::string text) const { put_error(file, "", std::move(text)); }

bool ImageScript::uses_tls() const {
    return std::any_of(in_use.listeners.begin(), in_use.listeners.end(),
                       [](const config::Listener& one) { return config::uses_tls(one.protocol); });
}

bool ImageScript::has_store(std::string_view kind) const {
    return !value(fmt::format("ssl.{}store.location", kind)).empty() ||
           !value(kind == "key" ? "ssl.keystore.key" : "ssl.truststore.certificates").empty();
}

bool is_secrets_variable(std::string_view name) {
    return std::any_of(std::begin(kSecretsVariables), std::end(kSecretsVariables),
                       [&](const SecretsVariable& one) { return name == one.name; });
}

void run_secrets_script(const ImageScript& script) {
    if (!script.uses_tls()) return;
    // The images read these variables only when an advertised listener's name ends in SSL, and the
    // trust store only with ssl.client.auth. Elsewhere the variables fill in what is not set.
    const bool by_name = script.value("advertised.listeners").find("SSL://") != std::string::npos;
    const bool client_auth = script.value("ssl.client.auth").starts_with("requ");
    for (const SecretsVariable& one : kSecretsVariables) {
        const std::string name = script.variable(one.name);
        if (name.empty()) continue;
        const std::string path = "/etc/kafka/secrets/" + name;
        if (!by_name || (one.of_truststore && !client_auth)) {
            const char* kind = one.of_truststore ? "trust" : "key";
            const bool has_file = !script.value(fmt::format("ssl.{}store.location", kind)).empty();
            const bool lacking = one.is_password ? has_file && script.value(one.key).empty()
                                                 : !script.has_store(kind);
            if (!lacking) continue;
        }
        if (!one.is_password) {
            script.set(one.key, path, one.name);
        } else if (const auto password = script.read(path, one.name)) {
            script.set(one.key, *password, one.name);
        }
    }
}

}  // namespace millrace::app
