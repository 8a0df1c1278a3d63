# docker/helm/scripts/wait-until-safe.sh: the preStop hook. Delays SIGTERM until /health/safe-to-stop succeeds.
# shellcheck shell=sh
# The pod stops whatever the exit code is. A failure makes Kubernetes record the output in a FailedPreStopHook event.
. /opt/millrace/chart/common.sh

# One failed request or DNS lookup does not end the wait.
ATTEMPTS=3

# `helm uninstall` deletes the headless Service. The second lookup distinguishes that from a DNS outage.
is_uninstalled() {
    ! getent hosts "$NODES_DOMAIN" > /dev/null && getent hosts "kubernetes.default.svc.$CLUSTER_DOMAIN" > /dev/null
}

deadline=$(($(date +%s) + STOP_WAIT_SECONDS))
attempts=0
while :; do
    # Read first: an obstacle in a cluster that was healthy before and after the request is permanent.
    healthy=yes
    admin_page localhost /health/cluster --fail > /dev/null || healthy=no
    answer=$(admin_page localhost /health/safe-to-stop) || answer=
    case $answer in
        *'"safeToStop":true'*) exit 0 ;;
        *'"safeToStop":false'*) if is_uninstalled; then attempts=$((attempts + 1)); else attempts=0; fi ;;
        *) attempts=$((attempts + 1)) healthy=no ;; # the node is still starting, or does not respond
    esac
    [ $attempts -lt $ATTEMPTS ] || exit 0
    if [ $healthy = yes ] && admin_page localhost /health/cluster --fail > /dev/null; then
        fail "stopping although it is not safe; all replicas are in sync, so waiting cannot help: $answer" \
            "Use at least 3 controllers, and a replication factor above min.insync.replicas."
    fi
    if [ "$(date +%s)" -ge $deadline ]; then
        fail "stopping although it is not safe after $STOP_WAIT_SECONDS s: $answer" \
            "Run millrace doctor. If replicas need more time to catch up, raise shutdown.waitSeconds."
    fi
    sleep 1
done
