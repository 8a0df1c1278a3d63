// src/api/access.h: what the checks in front of the handlers are made of (served_apis.h).
//
// Which rights, in which order and with which code is Kafka's (KafkaApis, ControllerApis, AclApis).
// Existence is not leaked: what may not be described is refused before anybody looks whether it is
// there. Without an authorizer none of this runs.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/api/request_context.h"
#include "millrace/base/error_code.h"
#include "millrace/base/reply.h"

namespace millrace::api {

using security::Operation;
using security::ResourceType;

class KnownRights;
/// What the connection was allowed before. Null where every question has its line in the log, and for requests in
/// an Envelope, which are somebody else's.
KnownRights* known_rights(const RequestContext& context);

/// The error that says that a resource of the type may not be used so.
ErrorCode denied(ResourceType type);

inline bool may_on_cluster(const RequestContext& context, Operation operation) {
    return context.may(operation, ResourceType::Cluster, security::kClusterResource);
}

/// The bits of AuthorizedOperations: of all that the resource knows, what the sender may do.
int32_t operations_on(const RequestContext& context, int32_t all, ResourceType type,
                      std::string_view name);
/// Which topics the sender may describe by the ACLs of now, for another shard and later; empty: all.
std::function<bool(std::string_view)> topic_sight(const RequestContext& context);
/// The same for any type of resource and any operation.
std::function<bool(std::string_view)> sight_of(const RequestContext& context, ResourceType type,
                                               Operation operation = Operation::Describe);
/// The same for the topics that the sender may create.
std::function<bool(std::string_view)> topic_creation_right(const RequestContext& context);
/// 0 for who may not describe the cluster.
int32_t cluster_operations(const RequestContext& context);

/// `change` gets the handler's response before the client does.
template <class Response, class Change>
void amend(Reply<Response>& reply, Change change) {
    struct Held {
        explicit Held(Reply<Response>&& wanted) : reply(std::move(wanted)) {}
        ~Held() { reply.abandon(); }  // when the outer one was
        Reply<Response> reply;
    };
    auto held = std::make_unique<Held>(std::move(reply));
    reply = Reply<Response>([held = std::move(held), change = std::move(change)](Response response) mutable {
        change(response);
        held->reply.send(std::move(response));
    });
}

/// Moves the entries that `forbidden` names out of the list.
template <class Entry, class Forbidden>
std::vector<Entry> take_out(std::vector<Entry>& all, const Forbidden& forbidden) {
    std::vector<Entry> taken;
    for (Entry& entry : all) {
        if (forbidden(std::as_const(entry))) {
            taken.push_back(std::move(entry));
        } else if (!taken.empty()) {
            *(&entry - taken.size()) = std::move(entry);
        }
    }
    if (!taken.empty()) all.resize(all.size() - taken.size());
    return taken;
}

/// Answers with one code for the whole request unless the right is there.
template <class Response>
bool need(const RequestContext& context, Reply<Response>& reply, Operation operation,
          ResourceType type, std::string_view name) {
    if (context.may(operation, type, name)) return true;
    Response response;
    response.error_code = static_cast<int16_t>(denied(type));
    if constexpr (requires { response.error_message.reset(); }) response.error_message.reset();
    reply.send(std::move(response));
    return false;
}

template <class Response>
bool need_on_cluster(const RequestContext& context, Reply<Response>& reply, Operation operation) {
    return need(context, reply, operation, ResourceType::Cluster, security::kClusterResource);
}

}  // namespace millrace::api
