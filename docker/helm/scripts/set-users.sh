# docker/helm/scripts/set-users.sh: the Job after each install and upgrade. Sets the passwords of the SCRAM users.
# shellcheck shell=sh
. /opt/millrace/chart/common.sh
umask 077

[ -f $USERS/node ] ||
    fail "auth.secret has no key 'node'" "Add the key, with a password from: openssl rand -hex 16"
read_node_login
write_client_config

as_node() {
    millrace "$@" --command-config $CONFIG/client.properties
}

as_node health --local --wait 10m
existing=$(as_node user list --output name)
for file in $USERS/*; do
    user=${file##*/}
    [ "$user" != node ] || continue
    action=add
    if echo "$existing" | grep -qxF -e "$user"; then action=set-password; fi
    as_node user $action "$user" --password-file "$file"
done
