# docker/helm/scripts/recover.sh: the main container while quorumRecovery is set. Exports the metadata, and starts no node.
# shellcheck shell=sh
. /opt/millrace/chart/common.sh

[ -f /var/lib/millrace/data/meta.properties ] ||
    millrace storage format --config $CONFIG/millrace.yaml --cluster-id "$CLUSTER_ID" --no-initial-controllers
[ -d /tmp/exports ] || mkdir -m 700 /tmp/exports
# After an interrupted recovery the export fails, and the pod must still run for the second attempt.
millrace quorum recover --config $CONFIG/millrace.yaml --export /tmp/exports ||
    echo "warning: nothing was exported; use the files of the first attempt" >&2
touch /tmp/exported
# Unlike a command in the foreground, wait lets the shell handle SIGTERM.
sleep infinity &
wait
