// src/app/image_script.h: what the start scripts of Kafka's images derive from their variables.
//
// Sources: docker/resources/common-scripts/configure of apache/kafka, the script of the same name
// in confluentinc/kafka-images, and libkafka.sh and kafka-env.sh of bitnami/containers.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "app/environment.h"
#include "millrace/config/security_keys.h"

namespace millrace::app {

/// The variables and files that a script reads, and the config that it writes.
struct ImageScript {
    Environment& environment;
    ConfigFile& file;
    const ContainerFiles& files;
    const config::ListenersInUse& in_use;

    /// Both are empty when not set.
    std::string variable(const std::string& name) const;
    std::string value(const std::string& key) const;
    /// `source` is shown in the log: the variable, or the default, that the value comes from.
    void set(const std::string& key, const std::string& text, const std::string& source) const;
    void set_default(const std::string& key, const std::string& text,
                     const std::string& source) const;
    /// The file without its last line feeds; a file that cannot be read stops the start.
    std::optional<std::string> read(const std::string& path, const std::string& source) const;
    void refuse(std::string text) const;
    bool uses_tls() const;
    /// Whether the config has a "key" or "trust" store already, as a file or as PEM text.
    bool has_store(std::string_view kind) const;
};

/// Variables that a script reads itself, and that are no config keys.
bool is_secrets_variable(std::string_view name);
bool is_bitnami_variable(std::string_view name);

/// Apache's and Confluent's images: stores and their passwords are files in /etc/kafka/secrets.
void run_secrets_script(const ImageScript& script);
/// Bitnami's image: its defaults, the stores in config/certs, and users from variables.
void run_bitnami_script(const ImageScript& script);

}  // namespace millrace::app
