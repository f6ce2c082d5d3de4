#!/usr/bin/env bash
# Checks a Debian package. FILE is the package, or a binary to make one from.
#
#   tests/release/package.sh FILE lint      lintian finds no error, the manual has no dead link, and systemd accepts the units
#   tests/release/package.sh FILE install   installed with dpkg and run as its unit says, it serves a zone; needs root
#   tests/release/package.sh FILE manual    the commands of docs/first-server.md set up two servers, and those of second-day.md rebuild each; needs root
#
# The installation goes into overlays in private mount and network namespaces, so the machine does not change.
set -euo pipefail
cd "$(dirname "$0")/../.."
source scripts/lib/private.sh
source tests/release/first_server.sh
source tests/release/second_day.sh

# Fails if a page in this folder, or below it, links to a file that is not there.
check_links() {
    local folder links page target dead=
    folder=$(realpath -e "$1")
    links=$(grep -roE --include='*.md' '\]\([^)#]+' "$folder") || fail "the manual has no links"
    while IFS=: read -r page target; do
        target=${target#']('}
        [[ $target == *://* || $(realpath -qe "${page%/*}/$target") == "$folder"/* ]] ||
            dead+=$'\n'"${page#"$folder"/}: $target"
    done <<<"$links"
    [ -z "$dead" ] || fail "dead links in the installed manual:$dead"
}

# A target that wants the service must not wait for it, and a shutdown must.
check_boot_order() {
    local units=$work/root/lib/systemd/system dump
    printf '[Unit]\nWants=ordain.service\n' >"$units/probe.target"
    dump=$(SYSTEMD_LOG_LEVEL=debug SYSTEMD_UNIT_PATH="$units:" systemd-analyze verify --man=no probe.target ordain.service 2>&1)
    expect shutdown.target "$(sed -n '/Unit ordain.service:/,$p' <<<"$dump" | awk '$1 == "Before:" {print $2}' | xargs)"
}

lint() {
    lintian --fail-on error "$package"
    dpkg-deb --extract "$package" "$work/root"
    check_links "$work/root/usr/share/doc/ordain"
    # The units name /usr/bin/ordain, which must exist.
    sed -i "s|=/usr/bin/|=$work/root/usr/bin/|" "$work"/root/lib/systemd/system/*.service
    local unit problems
    for unit in ordain.service ordain@central.service ordain-db-backup.{service,timer}; do
        problems=$(SYSTEMD_UNIT_PATH="$work/root/lib/systemd/system:" systemd-analyze verify --man=no "$unit" 2>&1) ||
            fail "$unit: $problems"
        ! grep ordain <<<"$problems" || fail "systemd warns about $unit"
    done
    check_boot_order
    for unit in ordain.service ordain-db-backup.service; do
        systemd-analyze security --offline=yes --threshold=20 "$work/root/lib/systemd/system/$unit" | tail -n 1
    done
}

isolate() {
    local folder
    [ "$(readlink /proc/self/ns/mnt)" != "$(readlink "/proc/$PPID/ns/mnt")" ] || fail "not in a private mount namespace"
    ip link set lo up
    mount -t tmpfs none /run
    mkdir /run/overlays
    for folder in etc usr var; do
        mkdir "/run/overlays/$folder"{,.work}
        mount -t overlay none -o "lowerdir=/$folder,upperdir=/run/overlays/$folder,workdir=/run/overlays/$folder.work" "/$folder"
    done
    [ -L /lib ] || fail "this test needs a merged /usr"
}

unit_value() { sed -n "s/^$1=//p" /lib/systemd/system/ordain.service; }

# Starts the unit's command as its user, and waits for its readiness notification.
start_unit() {
    local command
    read -ra command <<<"$(unit_value ExecStart)"
    rm -f /run/notify
    coproc NOTIFICATIONS {
        python3 -uc '
import os, socket
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind("/run/notify")
os.chmod("/run/notify", 0o777)
listener.settimeout(120)
print("listening")
while b"READY=1" not in listener.recv(4096).split():
    pass
print("ready")'
    }
    local notifications
    exec {notifications}<&"${NOTIFICATIONS[0]}"
    read -r -u "$notifications"
    env -i NOTIFY_SOCKET=/run/notify "$(unit_value Environment)" \
        setpriv --reuid "$(unit_value User)" --regid "$(unit_value Group)" --clear-groups --no-new-privs "${command[@]}" \
        2>>"$work/ordain.log" &
    processes+=($!)
    read -r -u "$notifications" || fail "no readiness notification: $(cat "$work/ordain.log")"
}

stop_unit() {
    kill "${processes[-1]}"
    wait "${processes[-1]}" || fail "the service did not stop cleanly: $(cat "$work/ordain.log")"
    unset 'processes[-1]'
}

# Runs the unit's reload command against a stand-in for the service, with no programs but the shell.
check_reload() {
    local command status=0
    command=$(unit_value ExecReload)
    [[ $command == /bin/sh\ * ]] || fail "the reload needs a program that the package does not depend on"
    env --default-signal=HUP sleep 60 &
    until grep -qx sleep "/proc/$!/comm"; do sleep 0.01; done
    MAINPID=$! PATH=/none /bin/sh -c "${command//\$\$/\$}"
    wait $! || status=$?
    expect HUP "$(kill -l "$status")"
}

# Installs the package again, next to a systemd whose restart does not finish.
upgrade_while_restart_hangs() {
    mkdir -p /run/systemd/system
    rm -f /usr/sbin/policy-rc.d
    cat >/usr/local/sbin/systemctl <<'SCRIPT'
#!/bin/sh
[ "$1" != try-restart ] || exec sleep 120
SCRIPT
    chmod +x /usr/local/sbin/systemctl
    PATH=/usr/local/sbin:$PATH timeout 100 dpkg --install "$package" 2>"$work/upgrade.log" || fail "$(cat "$work/upgrade.log")"
    grep 'has not restarted yet' "$work/upgrade.log"
    cp -p /etc/ordain/ordain.toml "$work/valid.toml"
    echo 'unknown = 1' >>/etc/ordain/ordain.toml
    PATH=/usr/local/sbin:$PATH timeout 100 dpkg --install "$package" 2>"$work/upgrade.log" || fail "$(cat "$work/upgrade.log")"
    grep 'was not restarted' "$work/upgrade.log"
    cat "$work/valid.toml" >/etc/ordain/ordain.toml
    rm -r /run/systemd/system /usr/local/sbin/systemctl
}

expect() { [ "$2" = "$1" ] || fail "expected $1, got $2"; }

# Stands in for releases up to 0.2.0, whose package owned the configuration file.
install_earlier_package() {
    install -D -m 644 packaging/ordain.toml "$work/earlier/etc/ordain/ordain.toml"
    install -D -m 644 /dev/stdin "$work/earlier/DEBIAN/conffiles" <<</etc/ordain/ordain.toml
    dpkg-deb --field "$package" | sed 's/^Version: .*/Version: 0.0.1/' >"$work/earlier/DEBIAN/control"
    dpkg-deb --root-owner-group --build "$work/earlier" "$work/earlier.deb"
    dpkg --install "$work/earlier.deb"
}

install_and_serve() {
    isolate
    install_earlier_package
    cd /
    # Some images are configured to leave documentation out.
    dpkg --path-include='/usr/share/*' --install "$package"
    expect "root:ordain 750 ordain:ordain 700" "$(stat -c '%U:%G %a' /etc/ordain /var/lib/ordain | xargs)"
    expect "ordain:ordain 700" "$(stat -c '%U:%G %a' /var/lib/ordain/backups)"
    expect "the configuration is valid" "$(ordain config check --config /etc/ordain/ordain.toml 2>&1)"
    /usr/lib/ordain/bin/designate-api --version | grep Ordain
    [ -s /usr/share/man/man1/ordain-serve.1.gz ] || fail "the unit's manual page is missing"
    bash -c 'source /usr/share/bash-completion/completions/ordain && complete -p ordain'

    start_unit
    expect 401 "$(curl --silent --output /dev/null --write-out '%{http_code}' http://127.0.0.1:9001/v2/zones)"
    ORDAIN_TOKEN=$(runuser -u ordain -- ordain token create first --project one --config /etc/ordain/ordain.toml)
    export ORDAIN_TOKEN
    ordain zone create example.org. --email admin@example.org --wait
    ordain record set example.org. www A 192.0.2.1 --wait
    expect 192.0.2.1 "$(dig @127.0.0.1 -p 5354 www.example.org +short)"
    curl --silent --fail http://127.0.0.1:9002/metrics | grep '^ordain_dns_zones 1$'
    curl --silent --fail --output /dev/null http://127.0.0.1:9001/console/
    stop_unit
    check_reload

    # An upgrade keeps the data, and so does a purge.
    upgrade_while_restart_hangs
    start_unit
    expect 192.0.2.1 "$(dig @127.0.0.1 -p 5354 www.example.org +short)"
    stop_unit
    dpkg --purge ordain
    [ ! -e /usr/bin/ordain ] || fail "the purge left the program"
    [ ! -e /etc/ordain ] || fail "the purge left the configuration"
    [ -s /var/lib/ordain/ordain.db ] || fail "the purge removed the database"
}

build() { # FILE
    case "$1" in
        *.deb) package=$(realpath -e "$1") ;;
        *) package=$(ORDAIN_BIN=$1 ORDAIN_DEB_COMPRESSION=gzip DPKG_DEB_COMPRESSOR_LEVEL=1 scripts/package "$work") ;;
    esac
}

case "$#:${2:-}" in
    2:lint)
        scripts/lib/install.sh dpkg-shlibdeps lintian systemd-analyze
        build "$1"
        lint
        ;;
    2:install)
        scripts/lib/install.sh dpkg-shlibdeps dig curl
        build "$1"
        unshare --mount --net tests/release/package.sh "$package" isolated
        ;;
    2:manual)
        scripts/lib/install.sh dpkg-shlibdeps dig curl
        build "$1"
        unshare --mount --net tests/release/package.sh "$package" isolated-first
        ;;
    2:isolated) package=$1; install_and_serve ;;
    2:isolated-first) package=$1; follow_the_manual ;;
    2:isolated-second) package=$1; be_second_host ;;
    *) sed -n '2,8s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
esac
