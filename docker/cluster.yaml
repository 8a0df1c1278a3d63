# Settings that all nodes of compose.yaml and compose.nine.yaml share. Those files override the rest.
process.roles: [broker, controller]
node.id: 1

controller.listener.names: CONTROLLER
controller.quorum.voters: [1@broker-1:9093, 2@broker-2:9093, 3@broker-3:9093]

# Containers connect to INSIDE. Clients on the Docker host connect to OUTSIDE.
listener.security.protocol.map: [INSIDE:PLAINTEXT, OUTSIDE:PLAINTEXT, CONTROLLER:PLAINTEXT]
inter.broker.listener.name: INSIDE

# Lets the Docker host use the console without TLS. This cluster has no authentication, so the compose
# files publish port 9644 on 127.0.0.1 only.
admin.allow.plaintext: true

log.dirs: /var/lib/millrace

default.replication.factor: 3
min.insync.replicas: 2
offsets.topic.replication.factor: 3
transaction.state.log.replication.factor: 3
transaction.state.log.min.isr: 2
share.coordinator.state.topic.replication.factor: 3
share.coordinator.state.topic.min.isr: 2

# Fill new brokers, replace lost ones, and keep replicas and leaders even (docs/balancer.md).
balancer.mode: continuous
