# docker/helm/scripts/restore.sh: the main container while restore.from is set. Formats the volume from the store.
# shellcheck shell=sh
# It starts no node: a running node changes the store, and all nodes must be formatted from the same state.
. /opt/millrace/chart/common.sh

meta=/var/lib/millrace/data/meta.properties
if [ ! -f $meta ]; then
    set -- --no-initial-controllers
    [ "${POD_NAME##*-}" -ge "$CONTROLLER_PODS" ] || set -- --initial-controllers "$INITIAL_CONTROLLERS"
    [ -z "$RESTORE_SOURCE_CLUSTER" ] || set -- "$@" --source-cluster "$RESTORE_SOURCE_CLUSTER"
    millrace storage format --config $CONFIG/millrace.yaml --cluster-id "$CLUSTER_ID" "$@" \
        --restore-from "$RESTORE_FROM" --brokers "$RESTORE_BROKERS" --old-cluster-is-gone
    touch /var/lib/millrace/restored
elif [ ! -f /var/lib/millrace/restored ] || ! grep -qxF "cluster.id=$CLUSTER_ID" $meta; then
    fail "the volume of $POD_NAME has data that this restore did not write" \
        "Run helm uninstall. If that data is not needed, delete the release's volume claims and install again."
fi
touch /tmp/restored
echo "the volume is restored; uninstall the chart when all pods are ready"
# Unlike a command in the foreground, wait lets the shell handle SIGTERM.
sleep infinity &
wait
