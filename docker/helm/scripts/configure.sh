# docker/helm/scripts/configure.sh: the init container. Adds the settings of this pod to the shared configuration.
# shellcheck shell=sh
. /opt/millrace/chart/common.sh
umask 077

# Prints the JSON metadata of this pod's Kubernetes node. The token goes to curl on standard input.
node_metadata() {
    access=/opt/millrace/kubernetes
    echo "Authorization: Bearer $(cat $access/token)" |
        curl --silent --show-error --fail --noproxy '*' --max-time 10 --retry 3 --retry-all-errors \
            --cacert $access/ca.crt --header @- \
            --header 'Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1' \
            "https://$(url_host "$KUBERNETES_SERVICE_HOST"):$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE_NAME?pretty=false"
}

rack=
case $RACK_SOURCE in
    node)
        metadata=$(node_metadata) ||
            fail "cannot read the Kubernetes node $NODE_NAME" \
                "Check that this pod can reach the Kubernetes API and that the chart's ClusterRoleBinding exists."
        # Label names and values contain no quotes, commas or braces.
        rack=$(echo "$metadata" | grep -o '"labels":{[^}]*' | tr '{,' '\n\n' | grep -F "\"$RACK_LABEL\":" | cut -d '"' -f 4)
        if [ -z "$rack" ]; then
            echo "warning: the Kubernetes node $NODE_NAME has no label $RACK_LABEL; its name is the fault domain" >&2
            rack=$NODE_NAME
        fi
        ;;
    pod)
        rack=$POD_RACK
        [ -n "$rack" ] ||
            fail "Kubernetes did not copy the label $RACK_LABEL from the node $NODE_NAME to this pod" \
                "Label the node and delete this pod. Before Kubernetes 1.35, set faultDomain.source=node."
        ;;
esac
[ -z "$rack" ] || [ -z "${NODE_IS_UPDATE_DOMAIN:-}" ] || rack=/$rack/$NODE_NAME

ordinal=${POD_NAME##*-}
id=$((FIRST_NODE_ID + ordinal))
host=$POD_NAME.$NODES_DOMAIN
roles='' listeners='' advertised=''

# add_listener NAME PORT [ADVERTISED HOST:PORT]
add_listener() {
    listeners=$listeners,$1://:$2
    advertised=$advertised,$1://${3:-$host:$2}
}

if [ "$COMPONENT" = broker ]; then
    roles=,broker
    add_listener CLIENT 9092
    add_listener INTERNAL 9094
    if [ "$EXTERNAL_TYPE" != none ]; then
        external_host=$(echo "${EXTERNAL_HOST:-$(url_host "$NODE_IP")}" | sed "s/{id}/$id/g")
        external_port=9095
        [ "$EXTERNAL_TYPE" != NodePort ] || external_port=$((FIRST_NODE_PORT + id))
        add_listener EXTERNAL 9095 "$external_host:$external_port"
    fi
fi
if [ "$ordinal" -lt "$CONTROLLER_PODS" ]; then
    roles=$roles,controller
    add_listener CONTROLLER 9093
fi

read_node_login
write_client_config
{
    cat $CHART/millrace.yaml
    echo "node.id: $id"
    echo "process.roles: '${roles#,}'"
    echo "listeners: '${listeners#,}'"
    echo "advertised.listeners: '${advertised#,}'"
    [ -z "$rack" ] || echo "broker.rack: '$rack'"
    # A controller with a new volume replaces its old vote in the quorum (start.sh).
    [ "$ordinal" -ge "$CONTROLLER_PODS" ] || echo "controller.quorum.auto.join.enable: true"
    if [ -n "$NODE_LOGIN" ]; then
        echo "listener.name.internal.plain.sasl.jaas.config: '$NODE_LOGIN'"
        echo "listener.name.controller.plain.sasl.jaas.config: '$NODE_LOGIN'"
    fi
} > $CONFIG/millrace.yaml
echo "node $id: roles ${roles#,}, rack ${rack:-none}"
