// include/millrace/node/node.h: one Kafka node over its ports: start order, stop order.
//
// Builds log directories, quorum, controller, shards and registration from a config::BrokerConfig and an
// Env for each shard; runs unchanged in the simulator. Owner: app (or the simulator's world); every
// call and callback on the control shard's thread, where nothing else is said.
// Start: directories -> quorum -> controller -> image -> registration -> logs -> unfenced -> ready.
// Stop is the reverse. Source: broker/KAFKA.md 3.1; kafka.server.{KafkaRaftServer,BrokerServer}.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/broker/shard.h"
#include "millrace/config/config.h"
#include "millrace/env/env.h"
#include "millrace/registry/http_get.h"

namespace millrace::env {
class AsyncObjects;
class Workers;
}  // namespace millrace::env

namespace millrace::node {

struct NodeEvents {
    /// The node is unfenced: listeners may accept.
    MoveFunction<void()> on_ready;
    /// The node cannot go on; the process should end with exit code 1. Corrupt and Unsupported
    /// speak of the metadata that it read, anything else of a device.
    MoveFunction<void(const Status& cause)> on_fatal;
    /// Every shard has a new image. May be empty.
    MoveFunction<void()> on_image{};
};

class Node {
  public:
    /// `config` outlives the node; its advertised listeners have hosts and the bound ports. The
    /// first shard is the control shard.
    Node(std::vector<env::Env> shards, const config::BrokerConfig& config, NodeEvents events);
    /// Of one shard.
    Node(const env::Env& env, const config::BrokerConfig& config, NodeEvents events);
    ~Node();
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    /// Before start(). Without this the node writes no tables. `workers` outlives the node.
    void use_workers(env::Workers& workers);
    /// Before start(). Tiered storage needs this. `objects` outlives the node.
    void use_objects(env::AsyncObjects& objects);
    /// Before start(). Without this the node does not ask schema.registry.url.
    void use_http(registry::HttpGet get);
    /// Blocking part: locks and reads the directories, opens the metadata log. Then joins the
    /// quorum; on_ready follows from the event loop.
    Status start();
    /// Controlled shutdown, then closes everything; `done` once.
    void stop(MoveFunction<void()> done);

    /// After stop() and the end of all connections: whoever still waits for another shard is answered.
    void finish(MoveFunction<void()> done);

    uint32_t shard_count() const;
    /// For tests: it was made, on its own thread.
    bool has_shard(ShardId id) const;
    /// To be touched on its own thread, where it is there for every message that is sent after
    /// start(); and on any, once all threads have ended.
    broker::Shard& shard(ShardId id = ShardId{0});
    const std::string& cluster_id() const;

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace millrace::node
