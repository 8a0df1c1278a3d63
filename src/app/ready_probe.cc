// src/app/ready_probe.cc: one HTTP request to the admin listener, with or without TLS.
#include "app/ready_probe.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "app/config_sources.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/tls.h"
#include "millrace/transport/stream.h"
#include "millrace/transport/tls_context.h"

namespace millrace::app {
namespace {

using ProbeDeadline = std::chrono::steady_clock::time_point;
using transport::StreamState;

bool await_socket(int fd, short events, ProbeDeadline deadline) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        deadline - std::chrono::steady_clock::now());
    pollfd watch{fd, events, 0};
    return left.count() > 0 && ::poll(&watch, 1, static_cast<int>(left.count())) > 0;
}

/// Connects to what listens on `host` in this container.
bool connect_locally(transport::Stream& stream, const std::string& host, int port,
                     ProbeDeadline deadline) {
    const bool any = host.empty() || host == "0.0.0.0" || host == "::";
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;  // without a host: the loopback addresses
    if (::getaddrinfo(any ? nullptr : host.c_str(), std::to_string(port).c_str(), &hints, &found) !=
        0) {
        return false;
    }
    const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> addresses(found, &freeaddrinfo);
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
        const int fd = ::socket(one->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd < 0) continue;
        stream.open(fd);
        if (::connect(fd, one->ai_addr, one->ai_addrlen) != 0 && errno != EINPROGRESS) continue;
        int error = 0;
        socklen_t size = sizeof error;
        if (await_socket(fd, POLLOUT, deadline) &&
            ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0) {
            return true;
        }
    }
    return false;
}

/// Trusts the admin listener's own certificate, whatever names it has, and presents it when asked.
bool encrypt_as_node(transport::Stream& stream, const config::BrokerConfig& config,
                     ProbeDeadline deadline) {
    auto tls = config::make_tls_listener(config::config_layers(config, nullptr, nullptr),
                                         config::kAdminListenerName, SecurityProtocol::Ssl);
    if (!tls.ok()) return false;
    security::TlsSettings& settings = tls->settings;
    settings.truststore_location = settings.keystore_location;
    settings.truststore_password = settings.keystore_password;
    settings.truststore_certificates = settings.keystore_certificate_chain;
    settings.checks_host_name = false;
    const auto context = transport::TlsContext::make(settings, transport::TlsSide::Client,
                                                     config::kAdminListenerName);
    if (!context.ok() || !stream.encrypt(*context).ok()) return false;
    for (;;) {
        const StreamState state = stream.shake_hands();
        if (state != StreamState::Blocked) return state == StreamState::Open;
        if (!await_socket(stream.descriptor(), POLLIN, deadline)) return false;
    }
}

/// The three digits of the status; empty without an answer.
std::string ready_status(transport::Stream& stream, ProbeDeadline deadline) {
    std::string request =
        "GET /health/ready HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    const iovec out{request.data(), request.size()};
    if (stream.write(&out, 1).bytes != request.size() || stream.flush() != StreamState::Open) {
        return "";
    }
    constexpr std::string_view kVersion = "HTTP/1.1 ";
    std::array<char, kVersion.size() + 3> start{};
    for (size_t have = 0; have < start.size();) {
        const iovec in{start.data() + have, start.size() - have};
        const transport::Stream::Moved moved = stream.read(&in, 1);
        have += moved.bytes;
        if (moved.bytes == 0 && (moved.state != StreamState::Blocked ||
                                 !await_socket(stream.descriptor(), POLLIN, deadline))) {
            return "";
        }
    }
    return {start.begin() + kVersion.size(), start.end()};
}

}  // namespace

std::optional<bool> ask_own_node(int timeout_ms) {
    const ProbeDeadline deadline =
        std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
    const ConfigFile file = own_container_config();
    const auto config = config::make_broker_config(file.values);
    if (!config.ok()) return std::nullopt;
    const auto admin = config::parse_admin_listener(config->text("admin.listeners"));
    if (!admin.ok() || !*admin) return std::nullopt;
    transport::Stream stream;
    if (!connect_locally(stream, (*admin)->host, (*admin)->port, deadline) ||
        ((*admin)->has_tls && !encrypt_as_node(stream, *config, deadline))) {
        return std::nullopt;
    }
    const std::string status = ready_status(stream, deadline);
    if (status != "200" && status != "503") return std::nullopt;
    // Containers that share a network may share the default port too: the answer is then that of
    // the node that took the port first. The image's own file says nothing about `start FILE`.
    if (config->raw.contains("admin.listeners") || file.path == kImageConfig)
        return status == "200";
    for (const config::Listener& listener : config->listeners) {
        transport::Stream own;
        if (listener.port != 0 && !connect_locally(own, listener.host, listener.port, deadline)) {
            return false;
        }
    }
    return status == "200";
}

}  // namespace millrace::app
