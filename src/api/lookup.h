// src/api/lookup.h: lookups in the metadata image that several handlers share.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "millrace/broker/shard.h"
#include "millrace/metadata/image.h"

namespace millrace::api {

/// The three topics that the broker itself writes.
bool is_internal_topic(std::string_view name);

/// A broker as a client of `listener` reaches it.
struct NodeAddress {
    NodeId id;
    std::string host;
    int32_t port = 0;
    std::optional<std::string> rack;
    bool fenced = false;
};
std::optional<NodeAddress> node_address(const metadata::Image& image, NodeId id,
                                        std::string_view listener);
/// In order of ids; unfenced ones unless `include_fenced`.
std::vector<NodeAddress> live_brokers(const metadata::Image& image, std::string_view listener,
                                      bool include_fenced);
/// A random live broker, as KRaft brokers answer for the controller; -1 when there is none.
int32_t any_live_broker(broker::Shard& shard, std::string_view listener);

inline int16_t code(ErrorCode error) { return static_cast<int16_t>(error); }

/// Bits of AuthorizedOperations without an authorizer: everything the resource knows.
inline constexpr int32_t kAllTopicOperations = 3576;
inline constexpr int32_t kAllGroupOperations = 3400;
inline constexpr int32_t kAllClusterOperations = 8096;

}  // namespace millrace::api
