// src/net/peer_links.cc: outbound connections to other nodes: frames out, answers back in order.
#include "net/peer_links.h"

#include <utility>

#include "net/peer_link.h"

namespace millrace::net {

PeerLinks::PeerLinks(EventLoop& loop, env::Background& background, PeerLogins logins)
    : loop_(loop), background_(background), logins_(std::move(logins)) {}

PeerLinks::~PeerLinks() {
    for (auto& [address, link] : links_) link->abandon();
}

/// A look at a broker asks without a login, which ApiVersions does not need.
PeerSecurity PeerLinks::security_for(const env::PeerAddress& to) const {
    switch (env::listener_of(to.purpose)) {
        case env::PeerListener::Controller: return logins_.controllers;
        case env::PeerListener::InterBroker: return logins_.brokers;
        case env::PeerListener::Any: break;
    }
    if (!to.has_tls) return {};
    return {logins_.brokers.tls != nullptr ? logins_.brokers.tls : logins_.controllers.tls, std::nullopt};
}

void PeerLinks::send(const env::PeerAddress& to, BufferChain frame, Duration timeout,
                     MoveFunction<void(Result<Buffer>)> done) {
    std::shared_ptr<PeerLink>& link = links_[to];
    if (link == nullptr) link = std::make_shared<PeerLink>(loop_, background_, to, security_for(to));
    link->send(std::move(frame), timeout, std::move(done));
}

void PeerLinks::disconnect(const env::PeerAddress& to) {
    if (const auto link = links_.find(to); link != links_.end()) link->second->disconnect();
}

}  // namespace millrace::net
