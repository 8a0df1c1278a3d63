# tools/packaging/service.sh: what all packages do for the user, the data directory and the systemd units.
# shellcheck shell=sh

reload_systemd() {
    if [ -d /run/systemd/system ]; then
        systemctl daemon-reload || true
    fi
}

# Starts nothing, and restarts nothing. $1 is "yes" if the config was installed just now.
set_up_service() {
    is_new=$1
    if command -v systemd-sysusers >/dev/null; then
        systemd-sysusers millrace.conf
    elif ! getent passwd millrace >/dev/null; then
        useradd --system --user-group --home-dir /var/lib/millrace --no-create-home \
            --shell /usr/sbin/nologin millrace
    fi
    if [ ! -e /var/lib/millrace ]; then
        install -d -m 0700 -o millrace -g millrace /var/lib/millrace
    fi
    protect_config
    reload_systemd
}

# The config may get passwords. The mode of an edited config stays, because other users may depend on it.
protect_config() {
    for sample in /usr/share/doc/millrace/examples/combined.yaml /usr/local/share/doc/millrace/examples/combined.yaml; do
        if cmp -s "$sample" /etc/millrace/millrace.yaml; then is_new=yes; fi
    done
    if [ "$is_new" = yes ] && [ -f /etc/millrace/millrace.yaml ]; then
        chgrp millrace /etc/millrace/millrace.yaml
        chmod 0640 /etc/millrace/millrace.yaml
    fi
}

# For a removal, never for an upgrade.
stop_service() {
    if [ -d /run/systemd/system ]; then
        systemctl disable --now millrace.service || true
        systemctl stop 'millrace@*.service' || true
    fi
}

report_installation() {
    echo "millrace: the node's configuration is /etc/millrace/millrace.yaml."
    echo "millrace: To start the node: sudo systemctl enable --now millrace"
}

report_upgrade() {
    echo "millrace: a running node keeps its old version until you restart it."
    echo "millrace: Restart one node at a time, when millrace health succeeds: sudo systemctl restart millrace"
}

report_kept_data() {
    if [ -n "$(ls -A /var/lib/millrace 2>/dev/null)" ]; then
        echo "millrace: the data is still in /var/lib/millrace"
    fi
}
