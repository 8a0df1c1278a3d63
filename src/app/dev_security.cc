// src/app/dev_security.cc: certificates, users and client configs of a dev cluster.
#include "app/dev_security.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "cli/cli.h"
#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/transport/certificate_maker.h"

namespace millrace::app {
namespace {

using cli::Failure;
namespace fs = std::filesystem;

constexpr const char* kAuthorityFile = "ca.pem";
constexpr const char* kAuthorityKeyFile = "ca-key.pem";  // also the secret from which passwords are made
constexpr const char* kNodeFile = "node.pem";
constexpr const char* kNodeName = "millrace-node";
constexpr int kAuthorityDays = 3650;  // clients keep it
constexpr int kDays = 365;            // of certificates, which each start makes anew

std::string read_text(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
}

template <class T>
T made(Result<T> result) {
    if (result.ok()) return *std::move(result);
    throw Failure{cli::kFailed, result.status().message(), "Check the OpenSSL installation."};
}

std::string password_of(const transport::Credential& authority, const std::string& user) {
    constexpr size_t kBytes = 12;
    const auto digest = hmac_sha2(ShaKind::Sha256, ByteView(authority.key), ByteView(user));
    return hex_text({digest.data(), kBytes});
}

std::string client_path(const std::string& folder, const char* user) {
    return fmt::format("{}/{}.properties", folder, user);
}

std::string kcat_path(const std::string& folder, const char* user) { return fmt::format("{}/{}.kcat", folder, user); }

/// For kcat and everything else on librdkafka, which names these things otherwise.
std::string kcat_config(const std::string& folder, const std::string& user, const std::string& password) {
    return fmt::format("security.protocol=sasl_ssl\n"
                       "ssl.ca.location={}/{}\n"
                       "sasl.mechanisms=PLAIN\n"
                       "sasl.username={}\n"
                       "sasl.password={}\n",
                       folder, kAuthorityFile, user, password);
}

std::string client_config(const std::string& folder, const std::string& user, const std::string& password) {
    return fmt::format("security.protocol=SASL_SSL\n"
                       "ssl.truststore.type=PEM\n"
                       "ssl.truststore.location={}/{}\n"
                       "sasl.mechanism=PLAIN\n"
                       "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
                       "username=\"{}\" password=\"{}\";\n",
                       folder, kAuthorityFile, user, password);
}

}  // namespace

void write_secret(const std::string& path, const std::string& text) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const bool written =
        fd >= 0 && ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
    if (fd >= 0 && ::close(fd) == 0 && written) return;
    throw Failure{cli::kFailed, "cannot write " + path, "Choose another directory with --data DIR."};
}

bool is_dev_secure(const std::string& folder) { return fs::exists(folder + "/" + kAuthorityKeyFile); }

DevClientConfigs dev_client_configs(const std::string& folder) {
    if (!is_dev_secure(folder)) return {};
    const std::string whole = fs::absolute(folder).string();
    return {client_path(whole, kDevAdmin), client_path(whole, kDevUser), kcat_path(whole, kDevAdmin)};
}

std::string describe_client_configs(const DevClientConfigs& clients) {
    return fmt::format("\n"
                       "  Client configs, for millrace commands and Kafka clients\n"
                       "    {}  super user\n"
                       "    {}  ordinary user; has no permissions until you add ACLs\n"
                       "    {}  super user, for kcat -F\n",
                       clients.admin, clients.user, clients.kcat);
}

DevSecurity make_dev_security(const std::string& given_folder, const std::string& host) {
    const std::string folder = fs::absolute(given_folder).string();
    const auto now = std::chrono::duration_cast<std::chrono::seconds>(
        std::chrono::system_clock::now().time_since_epoch());
    const transport::Validity validity{now.count(), kDays};
    const std::string authority_path = folder + "/" + kAuthorityFile;
    const std::string key_path = folder + "/" + kAuthorityKeyFile;
    transport::Credential authority{read_text(key_path), read_text(authority_path)};
    if (!is_dev_secure(folder)) {
        authority = made(transport::make_authority("Millrace dev", {now.count(), kAuthorityDays}));
        write_secret(authority_path, authority.certificate);
        write_secret(key_path, authority.key);
    }
    const auto node = made(transport::make_certificate(authority, kNodeName,
                                                       {"localhost", "127.0.0.1", "::1", host}, validity));
    const std::string node_path = folder + "/" + kNodeFile;
    write_secret(node_path, node.key + node.certificate);

    DevSecurity security;
    const std::string node_password = password_of(authority, kNodeName);
    std::string users;
    for (const char* user : {kDevAdmin, kDevUser}) {
        const std::string password = password_of(authority, user);
        const std::string path = client_path(folder, user);
        write_secret(path, client_config(folder, user, password));
        write_secret(kcat_path(folder, user), kcat_config(folder, user, password));
        (user == kDevAdmin ? security.clients.admin : security.clients.user) = path;
        users += fmt::format(" user_{}=\"{}\"", user, password);
    }
    security.keys = {
        {"listener.security.protocol.map", "SASL_SSL:SASL_SSL,CONTROLLER:SSL"},
        {"inter.broker.listener.name", kDevSecureListener},
        {"ssl.keystore.type", "PEM"},
        {"ssl.keystore.location", node_path},
        {"ssl.truststore.type", "PEM"},
        {"ssl.truststore.location", authority_path},
        {"listener.name.controller.ssl.client.auth", "required"},
        {"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"},
        {"sasl.mechanism.inter.broker.protocol", "PLAIN"},
        {"listener.name.sasl_ssl.plain.sasl.jaas.config",
         fmt::format("org.apache.kafka.common.security.plain.PlainLoginModule required username=\"{0}\" "
                     "password=\"{1}\" user_{0}=\"{1}\"{2};",
                     kNodeName, node_password, users)},
        {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
        {"super.users", fmt::format("User:{0};User:CN={0};User:{1}", kNodeName, kDevAdmin)},
    };
    return security;
}

}  // namespace millrace::app
