// src/metadata/config_rows_pipeline.cc: keys of de-duplication, tables, schemas and mirrors.
//
// They are internal keys: DescribeConfigs lists them only when they are set, so that tools that
// copy a topic's configs to Apache Kafka do not see them.
#include <iterator>

#include "metadata/config_rows.h"

namespace millrace::metadata {

constexpr ConfigKey kPipelineKeys[] = {
    {"dedup.memory.bytes", kLong, "268435456", at_least(1'048'576), kMedium, kReadOnly, kWorks,
     "Millrace only. Memory for the de-duplication windows of all partitions that this broker "
     "leads. At the limit, the largest window forgets its oldest ids.",
     "", true},
    {"mirror.allowed.hosts", kString, ".*", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. A Java regular expression for the hosts that mirrors may connect to: "
     "bootstrap servers, advertised brokers and token endpoints. It must match the whole host.",
     "", true},
    {"mirror.fetch.memory.bytes", kLong, "67108864", at_least(1'048'576), kLow, kReadOnly, kWorks,
     "Millrace only. The most bytes that this broker requests from the sources of mirrors at "
     "once. A larger batch is still copied.",
     "", true},
    {"schema.registry.acl.strict", kBoolean, "false", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. With true, deleting a subject or a version needs Delete on the topic, and "
     "changing its compatibility level or mode needs AlterConfigs. With false, Write is enough.",
     "", true},
    {"schema.registry.basic.auth.user.info", kPassword, kNull, any(), kMedium, kReadOnly, kWorks,
     "Millrace only. USER:PASSWORD for the registry at schema.registry.url.", "", true},
    {"schema.registry.bearer.auth.token", kPassword, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. A bearer token for the registry at schema.registry.url.", "", true},
    {"schema.registry.enable", kBoolean, "false", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Serve a schema registry with Confluent's REST API on admin.listeners. It "
     "stores its state in the topic _schemas.",
     "", true},
    {"schema.registry.listeners", kString, "none", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. A further HTTP or HTTPS address, such as https://0.0.0.0:8081, that serves "
     "only the schema registry. It has the keys listener.name.admin.ssl.*, admin.allowed.hosts and "
     "admin.allow.plaintext in common with admin.listeners.",
     "", true},
    {"schema.registry.ssl.key.password", kPassword, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.key.password, for the connection to schema.registry.url.", "", true},
    {"schema.registry.ssl.keystore.certificate.chain", kPassword, kNull, any(), kLow, kReadOnly,
     kWorks,
     "Millrace only. As ssl.keystore.certificate.chain, for the connection to schema.registry.url.",
     "", true},
    {"schema.registry.ssl.keystore.key", kPassword, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.keystore.key, for the connection to schema.registry.url.", "", true},
    {"schema.registry.ssl.keystore.location", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.keystore.location, for the connection to schema.registry.url.", "",
     true},
    {"schema.registry.ssl.keystore.password", kPassword, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.keystore.password, for the connection to schema.registry.url.", "",
     true},
    {"schema.registry.ssl.keystore.type", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.keystore.type, for the connection to schema.registry.url.", "", true},
    {"schema.registry.ssl.truststore.certificates", kPassword, kNull, any(), kLow, kReadOnly,
     kWorks,
     "Millrace only. As ssl.truststore.certificates, for the connection to schema.registry.url.",
     "", true},
    {"schema.registry.ssl.truststore.location", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.truststore.location, for the connection to schema.registry.url.", "",
     true},
    {"schema.registry.ssl.truststore.password", kPassword, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.truststore.password, for the connection to schema.registry.url.", "",
     true},
    {"schema.registry.ssl.truststore.type", kString, kNull, any(), kLow, kReadOnly, kWorks,
     "Millrace only. As ssl.truststore.type, for the connection to schema.registry.url.", "", true},
    {"schema.registry.url", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Millrace only. URL of an outside schema registry, for table.format=registry and for "
     "decoding records in commands and the console. Of a list with commas, the first server "
     "that responds is used.",
     "", true},
    {"table.threads", kInt, "1", between(1, 64), kLow, kReadOnly, kWorks,
     "Millrace only. Number of tables whose records this broker converts at once. Up to 15 further "
     "tables wait for the store meanwhile.",
     "", true},
    {"table.url", kString, kNull, any(), kHigh, kReadOnly, kWorks,
     "Millrace only. Where tables are stored: file:///PATH, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX "
     "or abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PREFIX. It must be equal on all brokers. "
     "Credentials come from the environment, or from the URL's credentials=FILE.",
     "", true},
    {"table.worker.memory.bytes", kLong, "-1", at_least(-1), kLow, kReadOnly, kWorks,
     "Millrace only. The most memory that one millrace-table process may allocate. -1 is half of "
     "the memory of the machine or container, and at least 512 MiB. 0 is no limit.",
     "", true},
};
const size_t kPipelineKeysCount = std::size(kPipelineKeys);

constexpr ConfigKey kPipelineTopicKeys[] = {
    {"confluent.key.schema.validation", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Millrace only. As in Confluent Server: reject a record whose key does not name a schema of "
     "the subject "
     "TOPIC-key. A null key passes.",
     "", true},
    {"confluent.value.schema.validation", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Millrace only. As in Confluent Server: reject a record whose value does not name a schema of "
     "the subject "
     "TOPIC-value. A tombstone passes.",
     "", true},
    {"dedup.header", kString, kNull, any(), kMedium, kClusterWide, kWorks,
     "Millrace only. Record header that holds the message id, by convention message-id. A record "
     "whose id is in its partition's window is acknowledged and not stored.",
     "", true},
    {"dedup.window.ids", kInt, "1000000", between(1, 100'000'000), kMedium, kClusterWide, kWorks,
     "Millrace only. Maximum number of message ids that each partition remembers.", "", true},
    {"dedup.window.ms", kLong, "3600000", at_least(1), kMedium, kClusterWide, kWorks,
     "Millrace only. How long a partition remembers a message id, by the broker's clock.", "",
     true},
    {"mirror.link", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. The mirror to which this topic belongs. Only `millrace mirror` changes the "
     "configs "
     "mirror.*.",
     "", true},
    {"mirror.origin", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. The source of a mirror topic: CLUSTERID:TOPICID.", "", true},
    {"mirror.state", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. The state of a mirror topic. Only a stopped topic is writable.", "", true},
    {"remote.mount.topic", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. The folder of a mounted topic below remote.mount.url: NAME-TOPICID. `millrace "
     "tier mount` sets it. It cannot be altered.",
     "", true},
    {"remote.mount.url", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. Makes this a read-only topic whose segments are in the store of another "
     "cluster. `millrace tier mount` sets it, and needs Alter on the cluster. It cannot be "
     "altered.",
     "", true},
    {"table.accepted", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. The ids of the table's differences that an operator has accepted, separated "
     "by "
     "commas. `millrace table accept` sets it.",
     "", true},
    {"table.commit.interval.ms", kLong, "60000", at_least(100), kMedium, kClusterWide, kWorks,
     "Millrace only. How often a broker commits new records to the topic's table.", "", true},
    {"table.enable", kBoolean, "false", any(), kHigh, kClusterWide, kWorks,
     "Millrace only. Write the topic's committed records to a Delta Lake and Iceberg table below "
     "table.url. Retention and compaction wait until records are in the table.",
     "", true},
    {"table.format", kString, "raw", one_of("raw, json, registry"), kMedium, kClusterWide, kWorks,
     "Millrace only. How record values become columns. raw stores the bytes. json makes a column "
     "of each field. registry decodes Avro, Protobuf and JSON Schema values by their schema id.",
     "", true},
    {"table.history.ms", kLong, "604800000", at_least(86'400'000), kLow, kClusterWide, kWorks,
     "Millrace only. How long old versions of the table stay readable. Unless it is set, the "
     "current rows of a keyed table keep one day.",
     "", true},
    {"table.mode", kString, "append", one_of("append, upsert, debezium"), kMedium, kClusterWide,
     kWorks,
     "Millrace only. append keeps a row for each record. upsert keeps the current row of each key, "
     "and debezium that of each row of a source table. Both keep the history in NAME__changes.",
     "", true},
    {"table.name", kString, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. Folder of the table; the default is the topic's name. A new name builds a new "
     "table from the records that the log still has.",
     "", true},
    {"table.partition.by", kString, kNull, any(), kMedium, kClusterWide, kWorks,
     "Millrace only. COLUMN, day(COLUMN) or hour(COLUMN). Each value gets its own files, so that a "
     "query for it skips the others.",
     "", true},
    {"table.retention.ms", kLong, "-1", at_least(-1), kMedium, kClusterWide, kWorks,
     "Millrace only. Files whose newest record is older are removed from the table. -1 keeps all.",
     "", true},
    {"table.rewrite.bytes.per.second", kLong, "4194304", at_least(1), kLow, kClusterWide, kWorks,
     "Millrace only. The average rate at which the files of a keyed table are rewritten.", "",
     true},
    {"table.schema", kString, kNull, any(), kMedium, kClusterWide, kWorks,
     "Millrace only. With json, the types of some or all columns as Spark spells them: price "
     "double, at timestamp. With registry, SUBJECT[:Message] for values without a schema id.",
     "", true},
};
const size_t kPipelineTopicKeysCount = std::size(kPipelineTopicKeys);

}  // namespace millrace::metadata
