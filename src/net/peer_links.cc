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
    if (to.purpose == env::PeerPurpose::MirrorSource) {
        const transport::SourceCredentials& source = sources_.at(to.login);
        return {source.tls, source.sasl};
    }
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

Result<uint32_t> PeerLinks::add_login(const std::string& packed) {
    if (logins_.open_source == nullptr) return {Errc::Unsupported, "this node has no logins for mirrors"};
    MILLRACE_TRY_ASSIGN(sources_[next_login_], logins_.open_source(packed));
    return next_login_++;
}

/// In a later turn, because a link may be calling back. The events of that turn may still name a link, so it is
/// destroyed later again.
void PeerLinks::forget_login(uint32_t login) {
    loop_.post([this, alive = alive_.watch(), login] {
        if (!alive) return;
        sources_.erase(login);
        std::erase_if(links_, [&](const auto& entry) {
            if (entry.first.login != login) return false;
            entry.second->abandon();
            loop_.arm(loop_.now() + seconds(1), [kept = entry.second] {});
            return true;
        });
    });
}

}  // namespace millrace::net
