# docker/helm/scripts/common.sh: functions that the other scripts share.
# shellcheck shell=sh
set -eu
# The first process of a container ignores signals that have no handler.
trap 'exit 143' TERM

CHART=/opt/millrace/chart
USERS=/opt/millrace/users
# `millrace` reads millrace.yaml from here when it is given no file.
CONFIG=/etc/millrace

fail() {
    printf 'error: %s\nfix: %s\n' "$1" "$2" >&2
    exit 1
}

# An IPv6 address needs brackets in a URL.
url_host() {
    case $1 in
        *:*) echo "[$1]" ;;
        *) echo "$1" ;;
    esac
}

# admin_page HOST PATH [CURL OPTIONS]: prints a health page of a node. Like the kubelet's probes, the request carries
# no credentials and does not verify the certificate.
admin_page() {
    url=$ADMIN_SCHEME://$1:9644$2
    shift 2
    curl --silent --insecure --noproxy '*' --max-time 5 "$@" "$url"
}

# Sets NODE_LOGIN to the JAAS entry of the user `node`, or to nothing without authentication. Pass the variable only
# to shell built-ins, so that the password does not appear in the process list.
read_node_login() {
    NODE_LOGIN=
    [ -f $USERS/node ] || return 0
    password=$(tr -d '\r\n' < $USERS/node)
    case $password in
        '' | *[!A-Za-z0-9+/=._-]*)
            fail "the key 'node' of auth.secret is empty or has a character other than letters, digits and +/=._-" \
                "Generate the password with: openssl rand -hex 16"
            ;;
    esac
    NODE_LOGIN="org.apache.kafka.common.security.plain.PlainLoginModule required"
    NODE_LOGIN="$NODE_LOGIN username=\"node\" password=\"$password\" user_node=\"$password\";"
}

# Writes the file for --command-config. Its user is `node`.
write_client_config() {
    cat $CHART/client.properties > $CONFIG/client.properties
    [ -z "$NODE_LOGIN" ] || echo "sasl.jaas.config=$NODE_LOGIN" >> $CONFIG/client.properties
}
