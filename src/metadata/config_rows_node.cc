// src/metadata/config_rows_node.cc: broker keys: identity, network, quorum, topics.
#include "metadata/config_rows.h"

namespace millrace::metadata {

const ConfigKey kNodeKeys[] = {
    {"admin.allow.plaintext", kBoolean, "false", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Allow other hosts to use the HTTP API (/api/v1) at admin.listeners without "
     "TLS. Passwords and records then cross the network unencrypted. Metrics and health checks are "
     "served with either value.",
     "", true},
    {"admin.allowed.hosts", kList, "", list_of(""), kLow, kReadOnly, kWorks,
     "Millrace only. Additional host names, such as a proxy's, that clients may use for /api/v1 "
     "and browsers for /metrics. IP addresses, localhost and the hosts in advertised.listeners are "
     "always allowed.",
     "", true},
    {"admin.cors.origins", kList, "", list_of(""), kLow, kReadOnly, kWorks,
     "Millrace only. Origins, such as https://dashboards.example, whose pages may read /api/v1 "
     "from a browser (CORS). null allows pages opened as files, and * allows all origins. These "
     "pages cannot make changes.",
     "", true},
    {"admin.listeners", kString, "http://127.0.0.1:9644", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. HTTP or HTTPS address for metrics (/metrics), health checks (/health/ready "
     "and others), the console and the HTTP API (/api/v1). none disables it. If the key is not set "
     "and the default port is in use, the node starts without this listener. In the container "
     "image the default is http://0.0.0.0:9644.",
     "", true},
    {"admin.max.connections", kInt, "8192", at_least(1), kLow, kReadOnly, kWorks,
     "Millrace only. Open connections of each HTTP listener. At this number, silent ones are "
     "closed and new ones wait. A low open file limit reduces it.",
     "", true},
    {"admin.max.streams", kInt, "4096", at_least(0), kLow, kReadOnly, kWorks,
     "Millrace only. Open streams of records over HTTP. One more gets status 503. At most three "
     "quarters of the connections are streams.",
     "", true},
    {"admin.oidc.client.id", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. The console's client id at an OpenID Connect provider. It enables single "
     "sign-on, which needs a broker listener with OAUTHBEARER.",
     "", true},
    {"admin.oidc.client.secret", kPassword, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. The secret of admin.oidc.client.id. A public client has none.",
     "", true},
    {"admin.oidc.issuer.url", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. The provider, whose /.well-known/openid-configuration is read. The default is"
     " the listener's sasl.oauthbearer.expected.issuer.",
     "", true},
    {"admin.oidc.parameters", kString, "", any(), kLow, kReadOnly, kWorks,
     "Millrace only. More parameters of the authorization request, as a query such as "
     "audience=kafka.",
     "", true},
    {"admin.oidc.scope", kString, "openid", any(), kLow, kReadOnly, kWorks,
     "Millrace only. The scopes that the console asks for, separated by blanks. Some providers "
     "renew tokens only with offline_access.",
     "", true},
    {"admin.oidc.token", kString, "access_token", one_of("access_token,id_token"), kLow, kReadOnly, kWorks,
     "Millrace only. Which token of the provider the brokers get over OAUTHBEARER.",
     "", true},
    {"admin.path.prefix", kString, "", any(), kLow, kReadOnly, kWorks,
     "Millrace only. Path, such as /kafka, under which a reverse proxy serves the console and the "
     "HTTP API. The proxy may remove it or pass it on. All pages also stay available without it.",
     "", true},
    {"admin.queued.max.request.bytes", kLong, "67108864", at_least(1048576), kLow, kReadOnly, kWorks,
     "Millrace only. Memory for HTTP requests above 16 KiB that are being read or served. Further "
     "ones wait.",
     "", true},
    {"admin.read.only", kBoolean, "false", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Reject all changes through this node's console and HTTP API, whatever the "
     "user's ACLs allow. Kafka clients and the command line are not affected.",
     "", true},
    {"advertised.listeners", kList, kNull, non_empty_list_of(""), kHigh, kReadOnly, kWorks,
     "Addresses at which clients and other nodes connect to this node, one per listener. Defaults "
     "to the addresses in listeners. Set it if clients cannot reach the bind address."},
    {"alter.config.policy.class.name", kClass, kNull, any(), kLow, kReadOnly, kRefused,
     "Java class that validates config changes. Millrace cannot load Java classes."},
    {"auto.create.topics.enable", kBoolean, "true", any(), kHigh, kReadOnly, kWorks,
     "Create a missing topic when a client's Metadata request asks for it. The topic gets the "
     "default partition count and replication factor."},
    {"auto.leader.rebalance.enable", kBoolean, "true", any(), kHigh, kReadOnly, kWorks,
     "Let the controller periodically move partition leadership back to the preferred replicas."},
    {"background.threads", kInt, "10", at_least(1), kHigh, kClusterWide, kNoEffect,
     "Size of Kafka's background thread pool. Millrace starts background threads on demand and "
     "derives their limit from shards."},
    {"balancer.delay.ms", kLong, "300000", at_least(0), kMedium, kClusterWide, kWorks,
     "Millrace only. Time for which the cluster must be stable before the balancer starts a plan. "
     "It starts again whenever a broker joins, leaves or restarts.",
     "", true},
    {"balancer.disk.high.water.percent", kInt, "85", between(1, 100), kMedium, kClusterWide, kWorks,
     "Millrace only. Disk usage above which the balancer moves replicas out of a log directory. "
     "The balancer does not fill a log directory beyond it, except that a repair goes up to 95% "
     "if there is no other place.",
     "", true},
    {"balancer.excluded.topics", kList, "", list_of(""), kLow, kClusterWide, kWorks,
     "Millrace only. Topics whose replicas and leaders the balancer does not move to even out the "
     "cluster. A name that ends in * is a prefix.",
     "", true},
    {"balancer.imbalance.percent", kInt, "10", between(1, 1000), kLow, kClusterWide, kWorks,
     "Millrace only. Deviation of a broker's bytes or leader traffic from the average that the "
     "balancer tolerates.",
     "", true},
    {"balancer.max.bytes.per.day", kLong, "-1", at_least(-1), kLow, kClusterWide, kWorks,
     "Millrace only. Maximum bytes that the balancer moves in 24 hours to even out the cluster. "
     "Repairs are not limited. -1 means no limit.",
     "", true},
    {"balancer.max.offline.percent", kInt, "34", between(0, 100), kLow, kClusterWide, kWorks,
     "Millrace only. Largest share of the brokers that may be down for the balancer to replace "
     "them. If more are down, it waits for them to return. One lost domain does not count.",
     "", true},
    {"balancer.mode", kString, "off", one_of("off, advise, repair, continuous"),
     kHigh, kClusterWide, kWorks,
     "Millrace only. What the balancer does. advise shows a plan in millrace balancer status and "
     "moves nothing. repair restores the replication factor and the separation of replicas across "
     "domains. continuous also evens out replicas, disk usage and leader traffic.",
     "", true},
    {"balancer.paused", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Millrace only. Stop the balancer and automatic repair from running plans. millrace balancer "
     "pause and resume set it.",
     "", true},
    {"balancer.quiet.hours", kList, "", times_of_day(), kLow, kClusterWide, kWorks,
     "Millrace only. Daily periods in UTC, such as 08:00-18:00, in which the balancer starts no "
     "plan to even out the cluster. Repairs start at any time.",
     "", true},
    {"balancer.throttle.max.rate", kLong, "209715200", at_least(1024), kMedium, kClusterWide,
     kWorks,
     "Millrace only. Highest replication throttle of the balancer's plans, in bytes per second "
     "for each broker.",
     "", true},
    {"balancer.throttle.min.rate", kLong, "10485760", at_least(1024), kMedium, kClusterWide, kWorks,
     "Millrace only. Lowest replication throttle of the balancer's plans, in bytes per second for "
     "each broker. The balancer lowers the throttle towards it when produce latency or follower "
     "lag rises. A lower balancer.throttle.max.rate takes precedence.",
     "", true},
    {"broker.domain.source", kString, "none", one_of("none, azure, aws, gcp"),
     kMedium, kReadOnly, kWorks,
     "Millrace only. Cloud whose instance metadata service supplies this node's domains at "
     "start-up. With none, the domains come from the config file.",
     "", true},
    {"broker.domain.source.url", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. Address of the instance metadata service, such as http://127.0.0.1:8080. "
     "Defaults to http://169.254.169.254.",
     "", true},
    {"broker.domain.source.within.zone", kBoolean, "false", any(), kLow, kReadOnly, kWorks,
     "Millrace only. With broker.domain.source=azure, a machine in a zone gets its fault domain as"
     " the second axis: /ZONE/ZONE-FD0. Set it on all brokers.",
     "", true},
    {"broker.fault.domain", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Fault domain of this node, such as its rack or availability zone. With "
     "broker.update.domain it forms broker.rack: FD<n>UD<m> if both are numbers, otherwise "
     "/fault/update. When there are enough domains, no two replicas of a partition share one.",
     "", true},
    {"broker.heartbeat.interval.ms", kInt, "2000", any(), kMedium, kReadOnly, kWorks,
     "Interval between a broker's heartbeats to the controller."},
    {"broker.id", kInt, "-1", any(), kHigh, kReadOnly, kWorks,
     "Older name of node.id. If both are set, they must be equal."},
    {"broker.rack", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Rack or fault domain of this broker. Used for rack-aware replica placement and for fetching "
     "from followers."},
    {"broker.session.connection.grace.ms", kInt, "250", at_least(0), kMedium, kReadOnly, kWorks,
     "Millrace only. Delay before the controller fences a crashed broker, without waiting for "
     "broker.session.timeout.ms. It applies when the broker's heartbeat connection has closed and "
     "its listener refuses connections. 0 disables early fencing.",
     "", true},
    {"broker.session.timeout.ms", kInt, "9000", any(), kMedium, kReadOnly, kWorks,
     "Time without a heartbeat after which the controller fences a broker."},
    {"broker.update.domain", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Update domain of this node: the set of nodes that are restarted or upgraded "
     "together. Set it together with broker.fault.domain.",
     "", true},
    {"client.quota.callback.class", kClass, kNull, any(), kLow, kReadOnly, kRefused,
     "Java class that computes client quotas. Millrace cannot load Java classes."},
    {"cluster.marker", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. A random value by which the cluster recognizes its own backups and tables. "
     "Only the controller writes it. It has no effect in the config file.",
     "", true},
    {"compressed.batch.validation", kString, "full", one_of("full, header"), kMedium, kReadOnly,
     kWorks,
     "Millrace only. How the broker validates compressed batches. full decompresses them and "
     "checks every record, as Kafka does. header trusts the batch header and skips decompression.",
     "", true},
    {"config.providers", kList, "", list_of(""), kLow, kClusterWide, kWorks,
     "Config providers that resolve ${name:path:key} placeholders in the config file at start-up. "
     "Kafka's file, directory and environment variable providers are built in."},
    {"connection.failed.authentication.delay.ms", kInt, "100", at_least(0), kLow, kReadOnly,
     kWorks,
     "Delay before the broker reports a failed authentication to the client. It slows down "
     "password guessing."},
    {"connections.max.idle.ms", kLong, "600000", any(), kMedium, kReadOnly, kWorks,
     "Idle time after which the node closes a connection. A negative value keeps idle connections "
     "open."},
    {"connections.max.reauth.ms", kLong, "0", any(), kMedium, kReadOnly, kWorks,
     "Lifetime of a SASL session. The client must repeat authentication before it ends. 0 means no "
     "limit."},
    {"controlled.shutdown.enable", kBoolean, "true", any(), kMedium, kReadOnly, kNoEffect,
     "Turns controlled shutdown on or off in Kafka. In Millrace it is always on: a stopping broker "
     "hands over its partition leaderships, even if this is false."},
    {"controller.listener.names", kList, kNull, non_empty_list_of(""), kHigh, kReadOnly, kWorks,
     "Names of the controller listeners. A controller serves all of them. A broker connects to the "
     "controller quorum through the first.",
     "", false, true},
    {"controller.performance.always.log.threshold.ms", kLong, "2000", at_least(0), kMedium,
     kReadOnly, kNoEffect,
     "Duration above which Kafka logs a controller event. Millrace does not log event durations.",
     "", true},
    {"controller.performance.sample.period.ms", kLong, "60000", at_least(100), kMedium, kReadOnly,
     kNoEffect,
     "Interval at which Kafka logs a summary of controller event durations. Millrace does not log "
     "this summary.",
     "", true},
    {"controller.quorum.append.linger.ms", kInt, "25", at_least(0), kMedium, kReadOnly, kWorks,
     "Maximum time for which the quorum leader batches metadata records while an earlier write is "
     "being flushed. If the disk is idle, Millrace writes at once."},
    {"controller.quorum.auto.join.enable", kBoolean, "false", any(), kLow, kReadOnly, kWorks,
     "Let a controller that is not a voter add itself to the controller quorum. It first removes a "
     "voter that has its node id and another directory id. Requires kraft.version 1 or later."},
    {"controller.quorum.bootstrap.servers", kList, "", quorum_servers(), kHigh, kReadOnly, kWorks,
     "Comma-separated host:port addresses of controllers. Nodes use them to find the leader of a "
     "dynamic controller quorum."},
    {"controller.quorum.election.backoff.max.ms", kInt, "1000", at_least(0), kHigh, kReadOnly,
     kWorks,
     "Maximum random backoff before a candidate retries a failed controller election."},
    {"controller.quorum.election.timeout.ms", kInt, "1000", at_least(0), kHigh, kReadOnly, kWorks,
     "Time for which a candidate waits for votes before it starts a new controller election."},
    {"controller.quorum.fetch.max.bytes", kInt, "1048576", at_least(1), kLow, kReadOnly, kWorks,
     "Maximum bytes of the metadata log in one fetch response."},
    {"controller.quorum.fetch.snapshot.max.bytes", kInt, "1048576", at_least(1), kLow, kReadOnly,
     kWorks,
     "Maximum bytes of a metadata snapshot in one response."},
    {"controller.quorum.fetch.timeout.ms", kInt, "2000", at_least(0), kHigh, kReadOnly, kWorks,
     "Time without a successful fetch after which a voter starts an election. The quorum leader "
     "resigns if a majority of voters stops fetching."},
    {"controller.quorum.request.timeout.ms", kInt, "2000", at_least(0), kMedium, kReadOnly, kWorks,
     "Timeout for requests within the controller quorum."},
    {"controller.quorum.retry.backoff.ms", kInt, "20", at_least(0), kLow, kReadOnly, kWorks,
     "Backoff before a failed controller quorum request is retried."},
    {"controller.quorum.voters", kList, "", quorum_voters(), kHigh, kReadOnly, kWorks,
     "Voters of a static controller quorum, as comma-separated id@host:port entries. Leave it "
     "empty for a dynamic quorum."},
    {"controller.quota.window.num", kInt, "11", at_least(1), kLow, kReadOnly, kWorks,
     "Number of samples for the controller mutation quota."},
    {"controller.quota.window.size.seconds", kInt, "1", at_least(1), kLow, kReadOnly, kWorks,
     "Length of each sample for the controller mutation quota."},
    {"controller.socket.timeout.ms", kInt, "30000", any(), kMedium, kReadOnly, kNoEffect,
     "Kafka's socket timeout between brokers and the controller. Millrace applies the timeout of "
     "each request instead."},
    {"create.topic.policy.class.name", kClass, kNull, any(), kLow, kReadOnly, kRefused,
     "Java class that validates new topics. Millrace cannot load Java classes."},
    {"dead.broker.repair.delay.ms", kLong, "-1", at_least(-1), kMedium, kClusterWide, kWorks,
     "Millrace only. Time for which a broker must be down, or a log directory failed or full, before its "
     "replicas are reassigned, to restore the replication factor. The reassignment is a rack-aware, "
     "throttled plan, and also runs with balancer.mode=off. With -1, the modes repair and "
     "continuous use balancer.delay.ms, and the other modes do not repair.",
     "", true},
    {"default.replication.factor", kInt, "1", any(), kMedium, kReadOnly, kWorks,
     "Replication factor of topics that are created without one, including auto-created topics."},
    {"delete.records.purgatory.purge.interval.requests", kInt, "1", any(), kMedium, kReadOnly,
     kNoEffect,
     "Purge interval of Kafka's DeleteRecords purgatory. Millrace releases completed requests at "
     "once."},
    {"delete.topic.enable", kBoolean, "true", any(), kHigh, kReadOnly, kWorks,
     "Allow topic deletion. If false, DeleteTopics requests fail."},
    {"early.start.listeners", kList, kNull, list_of(""), kHigh, kReadOnly, kNoEffect,
     "Listeners that Kafka opens before its authorizer is ready. Millrace always opens the "
     "controller listeners first, and the other listeners after the broker is unfenced."},
    {"fetch.max.bytes", kInt, "57671680", at_least(1024), kMedium, kReadOnly, kWorks,
     "Maximum size of a fetch response. The first batch is returned even if it is larger."},
    {"fetch.purgatory.purge.interval.requests", kInt, "1000", any(), kMedium, kReadOnly, kNoEffect,
     "Purge interval of Kafka's Fetch purgatory. Millrace releases completed requests at once."},
    {"follower.replication.throttled.rate", kLong, "9223372036854775807", at_least(0), kMedium,
     kClusterWide, kWorks,
     "Replication throttle on the follower: maximum bytes per second that this broker fetches for "
     "throttled replicas, usually during a reassignment."},
    {"initial.broker.registration.timeout.ms", kInt, "60000", any(), kMedium, kReadOnly, kNoEffect,
     "Time after which a Kafka broker exits if it cannot register with the controller. Millrace "
     "keeps retrying."},
    {"inter.broker.listener.name", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Listener for replication and other requests between brokers. Defaults to the listener named "
     "by security.inter.broker.protocol. Set only one of the two keys."},
    {"java.security.auth.login.config", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Path of a JAAS file for SASL authentication, read at start-up. Listeners "
     "without sasl.jaas.config use its <listener>.KafkaServer or KafkaServer section. In Kafka "
     "this is a JVM system property.",
     "", true},
    {"leader.imbalance.check.interval.seconds", kLong, "300", at_least(1), kHigh, kReadOnly, kWorks,
     "Interval at which the controller checks for partitions whose leader is not the preferred "
     "replica."},
    {"leader.replication.throttled.rate", kLong, "9223372036854775807", at_least(0), kMedium,
     kClusterWide, kWorks,
     "Replication throttle on the leader: maximum bytes per second that this broker sends for "
     "throttled replicas, usually during a reassignment."},
    {"leader.silence.timeout.ms", kInt, "1000", at_least(-1), kMedium, kReadOnly, kWorks,
     "Millrace only. How long a leader may leave a follower's fetch unanswered, beyond the "
     "fetch's wait time, before the follower reports it. The controller fences a reported broker "
     "that does not answer the controller either. The same time applies to the quorum's leader. 0 "
     "or -1 turns this off, and a leader that hangs is then replaced after "
     "broker.session.timeout.ms.",
     "", true},
    {"listener.security.protocol.map", kString,
     "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", any(), kLow,
     kPerBroker, kWorks,
     "Security protocol of each listener, as comma-separated NAME:PROTOCOL entries. To change it, "
     "edit the config file and restart the node."},
    {"listeners", kList, "PLAINTEXT://:9092", non_empty_list_of(""), kHigh, kPerBroker, kWorks,
     "Addresses to listen on, as comma-separated NAME://host:port entries. An empty host binds all "
     "interfaces. To change it, edit the config file and restart the node."},
    {"maintenance.brokers", kList, "", broker_ids(), kMedium, kClusterWide, kWorks,
     "Millrace only. Ids of the brokers in maintenance. The controller moves leaders off them, "
     "and the balancer and automatic repair wait. millrace maintenance begin and end set it. It "
     "has no effect in the config file.",
     "", true},
    {"maintenance.returning.brokers", kList, "", broker_ids(), kLow, kClusterWide, kWorks,
     "Millrace only. Brokers that have left maintenance and do not yet lead their preferred "
     "partitions. The controller maintains this list.",
     "", true},
    {"max.connection.creation.rate", kInt, "2147483647", at_least(0), kMedium, kClusterWide,
     kWorks,
     "Maximum new connections per second for the broker. With the prefix listener.name.NAME. it "
     "limits one listener."},
    {"max.connections", kInt, "2147483647", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum open connections for the broker. With the prefix listener.name.NAME. it limits one "
     "listener."},
    {"max.connections.per.ip", kInt, "2147483647", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum open connections from one IP address. 0 requires max.connections.per.ip.overrides."},
    {"max.connections.per.ip.overrides", kString, "", any(), kMedium, kClusterWide, kWorks,
     "Per-host overrides of max.connections.per.ip, as comma-separated host:count entries."},
    {"max.incremental.fetch.session.cache.slots", kInt, "1000", at_least(0), kMedium, kReadOnly,
     kWorks,
     "Maximum number of cached fetch sessions, divided among the shards. Each shard gets at least "
     "128, or this value if it is lower."},
    {"max.request.partition.size.limit", kInt, "2000", at_least(1), kMedium, kReadOnly, kWorks,
     "Maximum partitions in one DescribeTopicPartitions response."},
    {"min.insync.replicas", kInt, "1", at_least(1), kHigh, kClusterWide, kWorks,
     "Minimum number of in-sync replicas (ISR) for a produce request with acks=all to succeed. "
     "Default for the topic config min.insync.replicas."},
    {"node.id", kInt, kNull, at_least(0), kHigh, kReadOnly, kWorks,
     "Id of this node. It must be unique among the brokers and controllers of the cluster.",
     "", false, true},
    {"num.io.threads", kInt, "8", at_least(1), kHigh, kClusterWide, kNoEffect,
     "Number of Kafka's request handler threads. Millrace handles requests on one thread per "
     "shard; see shards."},
    {"num.network.threads", kInt, "3", at_least(1), kHigh, kClusterWide, kNoEffect,
     "Number of Kafka's network threads. Millrace serves connections on one thread per shard; see "
     "shards."},
    {"num.partitions", kInt, "1", at_least(1), kMedium, kReadOnly, kWorks,
     "Partition count of topics that are created without one, including auto-created topics."},
    {"num.recovery.threads.per.data.dir", kInt, "2", at_least(1), kHigh, kClusterWide, kWorks,
     "Number of logs per log directory that are loaded and recovered in parallel at start-up."},
    {"num.replica.alter.log.dirs.threads", kInt, kNull, any(), kHigh, kReadOnly, kNoEffect,
     "Number of Kafka's threads that move replicas between log directories. In Millrace each shard "
     "moves one replica at a time."},
    {"num.replica.fetchers", kInt, "1", at_least(1), kHigh, kClusterWide, kNoEffect,
     "Number of Kafka's replica fetcher threads per leader. Millrace runs one fetcher per leader "
     "on each shard."},
    {"plan.authorization", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. The reassignment plan that the cluster is authorized to run, and the "
     "principal that submitted it. Only nodes write it. It has no effect in the config file.",
     "", true},
    {"process.roles", kList, kNull, non_empty_list_of("broker, controller"), kHigh, kReadOnly,
     kWorks,
     "KRaft roles of this node: broker, controller or both.", "", false, true},
    {"producer.id.expiration.check.interval.ms", kInt, "600000", at_least(1), kLow, kReadOnly,
     kWorks,
     "Interval at which expired producer ids are removed.", "", true},
    {"producer.id.expiration.ms", kInt, "86400000", at_least(1), kLow, kClusterWide, kWorks,
     "Time for which a partition keeps the state of an idle idempotent or transactional producer."},
    {"producer.purgatory.purge.interval.requests", kInt, "1000", any(), kMedium, kReadOnly,
     kNoEffect,
     "Purge interval of Kafka's Produce purgatory. Millrace releases completed requests at once."},
    {"queued.max.request.bytes", kLong, "-1", any(), kMedium, kReadOnly, kWorks,
     "Maximum bytes of queued requests before the node stops reading from its connections. With "
     "-1, only Millrace's built-in memory limits apply."},
    {"queued.max.requests", kInt, "500", at_least(1), kHigh, kReadOnly, kNoEffect,
     "Size of Kafka's request queue. Millrace limits queued requests by bytes instead; see "
     "queued.max.request.bytes."},
    {"request.timeout.ms", kInt, "30000", any(), kHigh, kReadOnly, kWorks,
     "Timeout for requests that this broker sends to other nodes, such as transaction markers and "
     "automatic topic creation."},
    {"server.max.startup.time.ms", kLong, "9223372036854775807", at_least(0), kMedium, kReadOnly,
     kNoEffect,
     "Time after which Kafka aborts its start-up. Millrace does not limit the start-up time.",
     "", true},
    {"shards", kInt, "0", between(0, 128), kMedium, kReadOnly, kWorks,
     "Millrace only. Number of threads that serve requests. Each thread (shard) owns a subset of "
     "the partitions. 0 means one per available CPU core, or fewer if max.connections.per.ip is "
     "low. A low open file limit reduces any value.",
     "", true},
    {"socket.connection.setup.timeout.max.ms", kLong, "30000", any(), kMedium, kReadOnly, kNoEffect,
     "Upper limit of Kafka's timeout for connecting to another node. In Millrace, connecting "
     "counts towards the timeout of the request."},
    {"socket.connection.setup.timeout.ms", kLong, "10000", any(), kMedium, kReadOnly, kNoEffect,
     "Kafka's initial timeout for connecting to another node. In Millrace, connecting counts "
     "towards the timeout of the request."},
    {"socket.listen.backlog.size", kInt, "50", at_least(1), kMedium, kReadOnly, kWorks,
     "Maximum pending connections in a listener's TCP backlog. If the key is not set, Millrace "
     "uses 1,024."},
    {"socket.receive.buffer.bytes", kInt, "102400", any(), kHigh, kReadOnly, kWorks,
     "Socket receive buffer (SO_RCVBUF) of accepted connections. If the key is -1 or not set, the "
     "kernel tunes the size."},
    {"socket.request.max.bytes", kInt, "104857600", at_least(1), kHigh, kReadOnly, kWorks,
     "Maximum size of a request. The node closes a connection that sends a larger one."},
    {"socket.send.buffer.bytes", kInt, "102400", any(), kHigh, kReadOnly, kWorks,
     "Socket send buffer (SO_SNDBUF) of accepted connections. If the key is -1 or not set, the "
     "kernel tunes the size."},
    {"unclean.leader.election.enable", kBoolean, "false", any(), kHigh, kClusterWide, kWorks,
     "Allow a replica outside the ISR to become leader when no in-sync replica is available. This "
     "can lose acknowledged records. Default for the topic config unclean.leader.election.enable."},
    {"unclean.leader.election.interval.ms", kLong, "300000", at_least(1), kMedium, kReadOnly,
     kWorks,
     "Interval at which the controller checks for offline partitions that allow an unclean leader "
     "election.",
     "", true},
    {"unstable.api.versions.enable", kBoolean, "false", any(), kHigh, kReadOnly, kWorks,
     "Serve API versions that Kafka marks as unstable.", "", true},
    {"unstable.feature.versions.enable", kBoolean, "false", any(), kHigh, kReadOnly, kWorks,
     "Allow upgrades to unstable feature levels: metadata.version 34 (4.5-IV0). It must be set on "
     "all nodes.",
     "", true},
};
const size_t kNodeKeysCount = sizeof kNodeKeys / sizeof *kNodeKeys;

}  // namespace millrace::metadata
