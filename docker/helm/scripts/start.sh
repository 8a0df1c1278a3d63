# docker/helm/scripts/start.sh: the main container. Starts the node, which formats a new volume.
# shellcheck shell=sh
. /opt/millrace/chart/common.sh

quorum_is_running() {
    for voter in $(echo "$INITIAL_CONTROLLERS" | tr , ' '); do
        host=${voter#*@}
        admin_page "${host%%:*}" /health/ready --fail > /dev/null && return 0
    done
    return 1
}

# No controller of a new cluster becomes ready before all have started. If one is ready, this controller has lost its
# volume. It then gets a new directory id, so that it cannot vote before it has copied the metadata log.
if [ "${POD_NAME##*-}" -lt "$CONTROLLER_PODS" ] && [ -z "$(ls -A /var/lib/millrace/data 2> /dev/null)" ] &&
    quorum_is_running; then
    echo "the volume is empty and the cluster is running; joining the quorum as a new voter"
    millrace storage format --config $CONFIG/millrace.yaml --cluster-id "$CLUSTER_ID" --no-initial-controllers
fi

exec millrace start --initial-controllers "$INITIAL_CONTROLLERS"
