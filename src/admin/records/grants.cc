// src/admin/records/grants.cc: asks the control shard, and keeps its answers.
#include "admin/records/grants.h"

#include <utility>

#include "millrace/base/sha2.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::admin {

bool Grant::allows(security::Operation operation, std::string_view topic,
                   const std::string& address) const {
    if (authorizer == nullptr) return true;
    const auto allows_at = [&](std::string_view host) {
        const security::Asker asker{access.principal, security::parse_host_address(host)};
        return authorizer->decide(asker, operation, security::ResourceType::Topic, topic).allowed;
    };
    std::string_view node = std::string_view(access.server).substr(0, access.server.rfind(':'));
    if (node.starts_with('[')) node = node.substr(1, node.size() - 2);
    return allows_at(address) &&
           (!depends_on_address || allows_at(node == "localhost" ? "127.0.0.1" : node));
}

/// A session can end without a change of the metadata.
bool Grant::holds(const metadata::Image& image, WallMs now) const {
    return access.authentication != Authentication::Cookie && version.is_of(image) &&
           (!access.expires || now < *access.expires);
}

HttpRequest credentials_of(const HttpRequest& request) {
    HttpRequest head{request.method,
                     {},
                     {},
                     {},
                     request.is_private,
                     request.client_address,
                     request.certificate_subject,
                     request.path_prefix};
    for (const auto& field : request.headers) {
        for (const char* name : {"authorization", "cookie", "host", "origin", "sec-fetch-site"}) {
            if (field.first == name) head.headers.push_back(field);
        }
    }
    return head;
}

std::string Grants::key_of(const HttpRequest& request) const {
    const std::string_view authorization = header_of(request.headers, "authorization");
    const std::string_view cookie = header_of(request.headers, "cookie");
    if (authorization.empty() && cookie.empty() && request.certificate_subject.empty()) return {};
    // No header field has a line feed.
    const std::string text = std::string(authorization) + '\n' + std::string(cookie) + '\n' +
                             request.certificate_subject;
    const std::vector<uint8_t> hash = hmac_sha2(ShaKind::Sha256, ByteView(secret_), ByteView(text));
    return {hash.begin(), hash.end()};
}

GrantPtr Grants::find(const HttpRequest& request) {
    const std::string key = key_of(request);
    auto found = kept_.find(key);
    if (found != kept_.end() && found->second->depends_on_address)
        found = kept_.find(key + '@' + request.client_address);
    if (found == kept_.end() || !found->second->holds(shard_.image(), shard_.env().clock.wall()))
        return nullptr;
    const Grant& grant = *found->second;
    const bool is_token = grant.access.authentication == Authentication::Bearer;
    return is_token && shard_.env().clock.now() >= grant.token_trusted_until ? nullptr
                                                                             : found->second;
}

void Grants::keep(const HttpRequest& request, const GrantPtr& grant) {
    if (grant == nullptr || !grant->holds(shard_.image(), shard_.env().clock.wall())) return;
    if (!version_.is_of(shard_.image())) kept_.clear();
    version_ = grant->version;
    const std::string key = key_of(request);
    while (kept_.size() >= kKeptMax) {
        const auto next = kept_.upper_bound(key);
        kept_.erase(next == kept_.end() ? kept_.begin() : next);
    }
    kept_[key] = grant;
    if (grant->depends_on_address) kept_[key + '@' + request.client_address] = grant;
}

void Grants::ask(const HttpRequest& request, MoveFunction<void(GrantAnswer)> done) {
    const HttpRequest head = credentials_of(request);
    shard_.shards().ask<GrantAnswer>(
        broker::kControlShard,
        [&api = api_, head](broker::Shard&, Reply<GrantAnswer> reply) {
            api.grant(head, std::move(reply));
        },
        [this, alive = alive_.watch(), head, then = std::move(done)](GrantAnswer answer) mutable {
            if (!alive) return;
            keep(head, answer.grant);
            then(std::move(answer));
        });
}

void Grants::renew(const HttpRequest& request, GrantPtr opened,
                   MoveFunction<void(GrantAnswer)> done) {
    // Streams of one user share the answer to the first of them.
    if (GrantPtr known = find(request);
        known != nullptr && known->access.is_same_login(opened->access)) {
        return done({std::move(known)});
    }
    shard_.shards().call<GrantAnswer>(
        broker::kControlShard,
        [&api = api_, request, before = std::move(opened)](broker::Shard&) {
            return api.renew(request, before->access);
        },
        [this, alive = alive_.watch(), request,
         then = std::move(done)](GrantAnswer answer) mutable {
            if (!alive) return;
            keep(request, answer.grant);
            then(std::move(answer));
        });
}

}  // namespace millrace::admin
