// tools/cli/help_examples.cc: the examples in each command's help and manual page.
//
// One row per command that does something, two lines at least, each to be typed as it stands. A
// test reads them with the parser, so a renamed option is found here.
#include <CLI/CLI.hpp>

#include "cli/cli.h"
#include "cli/help.h"
#include "cli/text/output.h"

namespace millrace::cli {
namespace {

struct Row {
    const char* command;  // below `millrace`
    const char* lines;
};

constexpr Row kRows[] = {
    {"",
     "millrace dev\n"
     "millrace topic create orders -p 12\n"
     "echo hello | millrace produce orders\n"
     "millrace consume orders -n 1"},
    {"topic list",
     "millrace topic list\n"
     "millrace topic list -b broker1:9092 -o json"},
    {"topic describe",
     "millrace topic describe orders\n"
     "millrace topic describe orders payments -o json"},
    {"topic create",
     "millrace topic create orders -p 12 -r 3\n"
     "millrace topic create audit -c retention.ms=7d -c segment.bytes=64MiB"},
    {"topic alter",
     "millrace topic alter orders -c retention.ms=7d\n"
     "millrace topic alter orders --unset retention.ms"},
    {"topic add-partitions",
     "millrace topic add-partitions orders --to 24\n"
     "millrace topic add-partitions orders --to 24 --dry-run"},
    {"topic delete",
     "millrace topic delete orders\n"
     "millrace topic delete orders payments --yes"},
    {"topic trim",
     "millrace topic trim orders --before 100000\n"
     "millrace topic trim orders -p 3 --before latest --yes"},
    {"topic search",
     "millrace topic search orders --where key=user1\n"
     "millrace topic search orders --contains timeout --from 1h --order oldest"},
    {"topic resend",
     "millrace topic resend orders -p 3 --offset 1296\n"
     "millrace topic resend orders-dlq -p 0 --offset 7 --to-topic orders"},
    {"produce",
     "echo hello | millrace produce orders\n"
     "echo paid | millrace produce orders --key user1\n"
     "millrace produce orders -k : --file orders.txt\n"
     "millrace consume orders -e -o json | millrace produce copy --json"},
    {"consume",
     "millrace consume orders --from -10\n"
     "millrace consume orders --from 10m --to 5m\n"
     "millrace consume jobs --share workers -n 10\n"
     "millrace consume orders -g billing -f '%k\\t%v\\n'"},
    {"group list",
     "millrace group list\n"
     "millrace group list --type share --lag\n"
     "millrace group list --state Empty"},
    {"group describe",
     "millrace group describe billing\n"
     "millrace group describe billing --members"},
    {"group lag",
     "millrace group lag\n"
     "millrace group lag billing --max-behind 5m"},
    {"group reset",
     "millrace group reset billing --topic orders --to-earliest\n"
     "millrace group reset workers --share -t jobs --to-earliest --execute\n"
     "millrace group reset billing --all-topics --by-duration 2h --execute"},
    {"group delete",
     "millrace group delete billing\n"
     "millrace group delete billing --topic orders"},
    {"txn list",
     "millrace txn list\n"
     "millrace txn list --longer-than 5m"},
    {"txn describe",
     "millrace txn describe billing-0\n"
     "millrace txn describe billing-0 -o json"},
    {"txn abort",
     "millrace txn abort billing-0\n"
     "millrace txn abort --topic orders --partition 0 --start-offset 4711"},
    {"txn find-hanging",
     "millrace txn find-hanging\n"
     "millrace txn find-hanging --topic orders"},
    {"cluster",
     "millrace cluster\n"
     "millrace cluster -b broker1:9092,broker2:9092 -o json"},
    {"cluster heat",
     "millrace cluster heat\n"
     "millrace cluster heat --by traffic --order heat"},
    {"cluster snapshot",
     "millrace cluster snapshot > cluster.json\n"
     "millrace cluster snapshot --rate-window 60 > cluster.json"},
    {"config list",
     "millrace config list client-metrics\n"
     "millrace config list group -o json"},
    {"config get",
     "millrace config get topic orders\n"
     "millrace config get broker 1 --all"},
    {"config set",
     "millrace config set topic orders retention.ms=7d\n"
     "millrace config set broker all log.cleaner.threads=2\n"
     "millrace config set group workers share.auto.offset.reset=earliest\n"
     "millrace config set client-metrics all metrics=org.apache.kafka.producer."},
    {"config unset",
     "millrace config unset topic orders retention.ms\n"
     "millrace config unset broker all log.cleaner.threads"},
    {"config check",
     "millrace config check server.properties\n"
     "millrace config check server.properties --strict"},
    {"config reference",
     "millrace config reference\n"
     "millrace config reference retention.ms"},
    {"acl list",
     "millrace acl list alice\n"
     "millrace acl list topic:orders"},
    {"acl add",
     "millrace acl add alice producer topic:orders\n"
     "millrace acl add bob consumer 'topic:spark-*' 'group:spark-*'\n"
     "millrace acl add mallory write topic:orders --deny --host 10.0.0.0/8"},
    {"acl remove",
     "millrace acl remove alice write topic:orders --dry-run\n"
     "millrace acl remove topic:orders --yes"},
    {"acl check",
     "millrace acl check alice read topic:orders\n"
     "millrace acl check alice write topic:orders --host 10.1.2.3"},
    {"acl mine",
     "millrace acl mine\n"
     "millrace acl mine orders"},
    {"user list",
     "millrace user list\n"
     "millrace user list -o json"},
    {"user describe",
     "millrace user describe alice\n"
     "millrace user describe alice bob -o json"},
    {"user add",
     "millrace user add alice\n"
     "millrace user add alice --password-file alice.txt --iterations 8192"},
    {"user set-password",
     "millrace user set-password alice\n"
     "millrace user set-password alice --password-file alice.txt"},
    {"user remove",
     "millrace user remove alice\n"
     "millrace user remove alice bob --yes"},
    {"quota list",
     "millrace quota list\n"
     "millrace quota list --user alice"},
    {"quota set",
     "millrace quota set producer_byte_rate=10MB/s --user alice\n"
     "millrace quota set consumer_byte_rate=50MB/s --default-user"},
    {"quota remove",
     "millrace quota remove --user alice --client-id spark\n"
     "millrace quota remove producer_byte_rate --user alice"},
    {"quota explain",
     "millrace quota explain --user alice --client-id spark\n"
     "millrace quota explain --ip 10.1.2.3"},
    {"token create",
     "millrace token create > job.properties\n"
     "millrace token create --renewer spark --max-lifetime 2d"},
    {"token list",
     "millrace token list\n"
     "millrace token list --owner alice -o json"},
    {"token renew",
     "millrace token renew Vx1pPvMLQ0i1xgRvHzd8Sg\n"
     "millrace token renew Vx1pPvMLQ0i1xgRvHzd8Sg --for 12h"},
    {"token expire",
     "millrace token expire Vx1pPvMLQ0i1xgRvHzd8Sg\n"
     "millrace token expire Vx1pPvMLQ0i1xgRvHzd8Sg --in 10m"},
    {"log dump",
     "millrace log dump orders-0/00000000000000000000.log\n"
     "millrace log dump orders-0/00000000000000000000.log --print-data-log"},
    {"log verify",
     "millrace log verify /var/lib/millrace\n"
     "millrace log verify /var/lib/millrace/orders-0\n"
     "millrace log verify --replicas orders"},
    {"log status",
     "millrace log status\n"
     "millrace log status -o json"},
    {"log choose",
     "millrace log choose orders --partition 0 --broker 2\n"
     "millrace log choose orders --partition 0 --broker 2 --yes"},
    {"log give-up",
     "millrace log give-up orders --partition 0 --first 20 --last 39\n"
     "millrace log give-up orders --partition 0 --first 20 --last 39 --yes"},
    {"store check",
     "millrace store check file:///mnt/lake\n"
     "millrace store check s3://lake/kafka\n"
     "millrace store check abfss://lake@account.dfs.core.windows.net/kafka"},
    {"rebalance-rackaware",
     "millrace rebalance-rackaware\n"
     "millrace rebalance-rackaware --execute --throttle 50MB/s"},
    {"rebalance-rackaware plan",
     "millrace rebalance-rackaware plan --cluster cluster.json\n"
     "millrace rebalance-rackaware plan --cluster cluster.json --topics orders"},
    {"reassign-partitions plan",
     "millrace reassign-partitions plan --topics orders\n"
     "millrace reassign-partitions plan --away-from 1003 --out plan.json"},
    {"reassign-partitions apply",
     "millrace reassign-partitions apply plan.json --throttle 50MB/s\n"
     "millrace reassign-partitions apply plan.json --dry-run"},
    {"reassign-partitions list",
     "millrace reassign-partitions list\n"
     "millrace reassign-partitions list -o json"},
    {"reassign-partitions status",
     "millrace reassign-partitions status\n"
     "millrace reassign-partitions status --watch"},
    {"reassign-partitions verify",
     "millrace reassign-partitions verify\n"
     "millrace reassign-partitions verify --wave 0"},
    {"reassign-partitions pause",
     "millrace reassign-partitions pause\n"
     "millrace reassign-partitions pause -o json"},
    {"reassign-partitions resume",
     "millrace reassign-partitions resume\n"
     "millrace reassign-partitions resume --force"},
    {"reassign-partitions cancel",
     "millrace reassign-partitions cancel\n"
     "millrace reassign-partitions cancel --dry-run"},
    {"reassign-partitions throttle",
     "millrace reassign-partitions throttle 120MB/s\n"
     "millrace reassign-partitions throttle 0"},
    {"reassign-partitions rollback",
     "millrace reassign-partitions rollback\n"
     "millrace reassign-partitions rollback --dry-run"},
    {"health",
     "millrace health\n"
     "millrace health --wait 2m --brokers 3"},
    {"doctor",
     "millrace doctor\n"
     "millrace doctor -b broker1:9092 -o json"},
    {"top",
     "millrace top\n"
     "millrace top -n 1 -o json"},
    {"broker list",
     "millrace broker list\n"
     "millrace broker list -o json"},
    {"broker describe",
     "millrace broker describe 1003\n"
     "millrace broker describe 1003 -o json"},
    {"broker drain",
     "millrace broker drain 1003 --throttle 50MB/s\n"
     "millrace broker drain 1003 --dead"},
    {"broker undrain",
     "millrace broker undrain 1003\n"
     "millrace broker undrain 1003 -o json"},
    {"broker decommission",
     "millrace broker decommission 1003\n"
     "millrace broker decommission 1003 --yes"},
    {"maintenance begin",
     "millrace maintenance begin UD1\n"
     "millrace maintenance begin 1003 --wait 10m"},
    {"maintenance end",
     "millrace maintenance end UD1\n"
     "millrace maintenance end 1003 --force"},
    {"maintenance status",
     "millrace maintenance status\n"
     "millrace maintenance status -o json"},
    {"rack list",
     "millrace rack list\n"
     "millrace rack list -o json"},
    {"rack set",
     "millrace rack set FD0UD1 --config server.properties\n"
     "millrace rack set /row1/shelf2 --config server.properties"},
    {"rack import",
     "millrace rack import clusterTopology.json\n"
     "millrace rack import clusterTopology.json --config server.properties"},
    {"table status",
     "millrace table status\n"
     "millrace table status orders -o json"},
    {"table accept",
     "millrace table accept orders 5f3a09c1\n"
     "millrace table accept orders 5f3a09c1 c27e41b0"},
    {"mirror create",
     "millrace mirror create old --source kafka1:9092 --dry-run\n"
     "millrace mirror create old --source k1:9093 --source-config old.properties"},
    {"mirror alter",
     "millrace mirror alter old --set throttle.bytes=50000000\n"
     "millrace mirror alter old --source-config old.properties"},
    {"mirror failback",
     "millrace mirror failback back --source second1:9092 --dry-run\n"
     "millrace mirror failback back --source second1:9092 --yes"},
    {"mirror list",
     "millrace mirror list\n"
     "millrace mirror list -o json"},
    {"mirror status",
     "millrace mirror status old\n"
     "millrace mirror status old -o json"},
    {"mirror pause",
     "millrace mirror pause old\n"
     "millrace mirror pause old orders"},
    {"mirror resume",
     "millrace mirror resume old\n"
     "millrace mirror resume old orders"},
    {"mirror verify",
     "millrace mirror verify old\n"
     "millrace mirror verify old orders --full --throttle 50MB"},
    {"mirror promote",
     "millrace mirror promote old --dry-run\n"
     "millrace mirror promote old orders --yes"},
    {"mirror failover",
     "millrace mirror failover old --offset-gap 1000000\n"
     "millrace mirror failover old --dry-run"},
    {"mirror resync",
     "millrace mirror resync old orders\n"
     "millrace mirror resync old orders payments --yes"},
    {"mirror delete",
     "millrace mirror delete old\n"
     "millrace mirror delete old --yes"},
    {"tier status",
     "millrace tier status\n"
     "millrace tier status orders -o json"},
    {"tier verify",
     "millrace tier verify\n"
     "millrace tier verify --repair\n"
     "millrace tier verify --delete --older-than 24h"},
    {"tier restore",
     "millrace tier restore s3://kafka-tier/cluster-a\n"
     "millrace tier restore file:///mnt/tier -c server.properties -o json"},
    {"tier mount",
     "millrace tier mount s3://kafka-tier/cluster-a orders\n"
     "millrace tier mount s3://kafka-tier/cluster-a orders --as orders-archive -r 2"},
    {"tier check",
     "millrace tier check s3://kafka-tier/cluster-a\n"
     "millrace tier check -c /etc/millrace/server.properties"},
    {"schema list",
     "millrace schema list\n"
     "millrace schema list orders-value --registry http://registry:8081"},
    {"schema show",
     "millrace schema show orders-value\n"
     "millrace schema show --id 7 -o json"},
    {"schema register",
     "millrace schema register orders-value order.avsc\n"
     "millrace schema register t-value t.proto --reference money.proto=money:1"},
    {"schema check",
     "millrace schema check orders-value order.avsc\n"
     "millrace schema check orders-value order.json --version 1"},
    {"balancer status",
     "millrace balancer status\n"
     "millrace balancer status -o json"},
    {"balancer pause",
     "millrace balancer pause\n"
     "millrace balancer pause -b broker1:9092"},
    {"balancer resume",
     "millrace balancer resume\n"
     "millrace balancer resume --forget"},
    {"leader elect",
     "millrace leader elect\n"
     "millrace leader elect --topic orders --partition 0"},
    {"quorum status",
     "millrace quorum status\n"
     "millrace quorum status -o json"},
    {"quorum add-voter",
     "millrace quorum add-voter 4 --endpoint CONTROLLER://host4:9093\n"
     "millrace quorum add-voter 4 --endpoint CONTROLLER://host4:9093 -o json"},
    {"quorum remove-voter",
     "millrace quorum remove-voter 4\n"
     "millrace quorum remove-voter 4 --yes"},
    {"shim",
     "millrace shim\n"
     "millrace shim kafka-topics.sh --bootstrap-server localhost:9092 --list"},
    {"profile list",
     "millrace profile list\n"
     "millrace profile list -o json"},
    {"profile describe",
     "millrace profile describe\n"
     "millrace profile describe prod -o json"},
    {"profile create",
     "millrace profile create test -b test1:9092,test2:9092 --use\n"
     "millrace profile create prod -b node1:9092 --user alice --truststore ca.pem\n"
     "millrace profile create admin -b node1:9092 --command-config admin.properties"},
    {"profile alter",
     "millrace profile alter prod -b node1:9092,node2:9092\n"
     "millrace profile alter prod --password-file password.txt\n"
     "millrace profile alter prod -c client.id=ops --unset ssl.keystore.location"},
    {"profile use",
     "millrace profile use prod\n"
     "millrace profile use test -o json"},
    {"profile unset",
     "millrace profile unset\n"
     "millrace profile unset -o json"},
    {"profile delete",
     "millrace profile delete test\n"
     "millrace profile delete test admin --yes"},
    {"version",
     "millrace version\n"
     "millrace version -o json"},
    {"completion",
     "source <(millrace completion bash)\n"
     "millrace completion fish > ~/.config/fish/completions/millrace.fish"},
    {"start",
     "millrace start server.properties\n"
     "millrace start server.properties --override log.dirs=/data/millrace"},
    {"dev",
     "millrace dev\n"
     "millrace dev --brokers 9 --racks 3x3 --data /tmp/nine"},
    {"dev kill",
     "millrace dev kill 1002\n"
     "millrace dev kill 1002 1003 --data /tmp/nine"},
    {"dev kill-rack",
     "millrace dev kill-rack FD1\n"
     "millrace dev kill-rack UD0 --data /tmp/nine"},
    {"dev pause",
     "millrace dev pause 1002\n"
     "millrace dev pause 1002 --data /tmp/nine"},
    {"dev resume",
     "millrace dev resume 1002\n"
     "millrace dev resume FD1 --data /tmp/nine"},
    {"dev start",
     "millrace dev start 1002\n"
     "millrace dev start FD1 --data /tmp/nine"},
    {"feature list",
     "millrace feature list\n"
     "millrace feature list -o json"},
    {"feature upgrade",
     "millrace feature upgrade --dry-run\n"
     "millrace feature upgrade -r 4.4"},
    {"quorum recover",
     "millrace quorum recover -c node.yaml --export saved\n"
     "millrace quorum recover -c node.yaml --from saved --survivors 2,4 --dry-run\n"
     "millrace quorum recover -c node.yaml --from saved --survivors 2,4 --yes"},
    {"journal replay",
     "millrace journal replay -c server.properties\n"
     "millrace journal replay -c server.properties --discard --yes"},
    {"storage format",
     "millrace storage format -t MkU3OEVBNTcwNTJENDM2Qg -s -c server.properties\n"
     "millrace storage format -t MkU3OEVBNTcwNTJENDM2Qg -N -c server.properties"},
    {"storage info",
     "millrace storage info -c server.properties\n"
     "millrace storage info -c server.properties -o json"},
    {"storage version-mapping",
     "millrace storage version-mapping\n"
     "millrace storage version-mapping -r 4.2"},
    {"storage feature-dependencies",
     "millrace storage feature-dependencies -f metadata.version=25\n"
     "millrace storage feature-dependencies -f share.version=1 -f group.version=1"},
    {"storage random-uuid",
     "millrace storage random-uuid\n"
     "millrace storage random-uuid -o json"},
};

}  // namespace

void add_examples(CLI::App& root) {
    for (const Row& row : kRows) {
        CLI::App* command = &root;
        for (const std::string& name : split(row.command, ' '))
            command = command != nullptr ? find_command(*command, name) : nullptr;
        if (command != nullptr) command->footer(row.lines);
    }
}

}  // namespace millrace::cli
