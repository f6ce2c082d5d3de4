#!/usr/bin/env bash
# The three database hosts of examples/split/database, with etcd, Patroni and pgBackRest, and their faults.
#
#   patroni.sh FOLDER up | down
#   patroni.sh FOLDER url              prints the example's database URL for these hosts
#   patroni.sh FOLDER on HOST COMMAND… runs a command as postgres on db1, db2, db3 or `primary`
#   patroni.sh FOLDER fault NAME       injects a fault, and returns at the moment from which writes are possible again:
#                                      kill-primary, freeze-primary, cut-primary, switch-over, lose-standby,
#                                      lose-standbys or lose-etcd
#   patroni.sh FOLDER recover          leaves the fault in place for a while, ends it, and waits for two standbys
#   patroni.sh FOLDER backup           runs the scheduled backup, and checks a restore to a point in time
#
# Each host is a set of namespaces with the example's addresses, ports and paths. Only the passwords and the watchdog
# differ from the files. It needs root, and a network namespace with nothing but loopback (`unshare --net`).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=scripts/lib/process.sh
source "$here/process.sh"
PATH="$PATH:/usr/sbin:/sbin"
[ $# -ge 2 ] || { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
example=$(realpath "$here/../../examples/split")
dir=$(realpath -m "$1")
hosts=(db1 db2 db3)
password=only-for-this-test
# Two centrals and two mdns, each with a pool of 20 and two connections outside it.
max_connections=88

fail() { echo "patroni: $*" >&2; exit 1; }
address() { echo "192.0.2.3${1#db}"; }

await() { # WHAT COMMAND…
    local deadline=$((SECONDS + 120))
    until "${@:2}" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for $1: see the logs in $dir"
        sleep 0.2
    done
}

# --- hosts

inside() { # HOST COMMAND…
    local holder
    holder=$(noted "$dir/$1/holder") || fail "$1 is not up"
    nsenter --target "$holder" --net --mount --ipc env -i PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin "${@:2}"
}

on() { inside "$1" HOME=/var/lib/postgresql setpriv --reuid=postgres --regid=postgres --init-groups "${@:2}"; }
sql() { on "$1" timeout 10 psql -XAtq -d "${3:-postgres}" -c "$2"; }

# Signals every process in a host's network namespace, except the one that holds the namespaces.
signal_host() { # HOST SIGNAL
    local holder process
    holder=$(noted "$dir/$1/holder") || return 0
    # The second pass gets what was forked during the first.
    for _ in 1 2; do
        for process in /proc/[0-9]*; do
            if [ "$process" != "/proc/$holder" ] && [ "$process/ns/net" -ef "/proc/$holder/ns/net" ]; then
                kill -s "$2" "${process#/proc/}" 2>/dev/null || true
            fi
        done
    done
}

is_gone() { ! noted "$1"; }

write_files() { # HOST
    local root=$dir/$1 own
    own="s/192\.0\.2\.31/$(address "$1")/"
    install -d -m 755 "$root/etc"
    install -d -o postgres -g postgres "$root/postgresql" "$root/log"
    install -d -o etcd -g etcd "$root/etcd"
    sed -E "s/^name: db1/name: $1/; /^ *(listen|connect_address):/$own; s/CHANGE-ME/$password/; s/mode: required/mode: 'off'/" \
        "$example/database/patroni.yml" >"$root/etc/config.yml"
    grep -A1 -x watchdog: "$root/etc/config.yml" | grep -qx "  mode: 'off'" || fail "the watchdog is not switched off"
    sed -E "/^(#|$)/d; s/^ETCD_NAME=db1/ETCD_NAME=$1/; /_URLS=/$own" "$example/database/etcd.env" >"$root/etcd.env"
    (cd "$dir" && sh "$example/database/make-certificate.sh" "$1.example" "$(address "$1")" 2>>openssl.log)
    chmod 644 "$root/etc/config.yml"
    install -m 644 "$example/database/pgbackrest.conf" "$root/etc"
    install -g ssl-cert -m 640 "$dir/$1.example"/* "$root/etc"
}

create_host() { # HOST
    local holder
    # shellcheck disable=SC2016 # the inner shell expands these
    setsid unshare --net --mount --ipc bash -ec '
        source "$1/process.sh"
        cd "$2"
        mount --bind etc /etc/patroni
        mount --bind etc/pgbackrest.conf /etc/pgbackrest.conf
        mount --bind postgresql /var/lib/postgresql
        mount --bind etcd /var/lib/etcd
        mount --bind log /var/log/pgbackrest
        mount --bind ../repository /var/lib/pgbackrest
        for folder in /run /dev/shm /tmp; do mount -t tmpfs none "$folder"; done
        install -d -o postgres /run/postgresql
        ip link set lo up
        note holder $$
        exec sleep infinity' - "$here" "$dir/$1" </dev/null >>"$dir/$1/holder.log" 2>&1 9>&- &
    await "the namespaces of $1" noted "$dir/$1/holder"
    holder=$(noted "$dir/$1/holder")
    ip link add "$1" type veth peer name eth0 netns "$holder"
    ip link set "$1" master databases up
    inside "$1" ip address add "$(address "$1")/24" dev eth0
    inside "$1" ip link set eth0 up
}

start() { # HOST PROGRAM USER COMMAND…, unless it runs
    local file=$dir/$1/$2
    is_gone "$file" >/dev/null || return 0
    # The example has the user etcd join the group ssl-cert, of which postgres is a member already.
    setsid nsenter --target "$(noted "$dir/$1/holder")" --net --mount --ipc \
        setpriv --reuid="$3" --regid="$3" --groups=ssl-cert env -i PATH=/usr/bin "${@:4}" \
        </dev/null >>"$file.log" 2>&1 9>&- &
    note "$file" $!
}

boot() { # HOST
    local settings
    mapfile -t settings <"$dir/$1/etcd.env"
    start "$1" etcd etcd "${settings[@]}" etcd
    start "$1" patroni postgres HOME=/var/lib/postgresql patroni /etc/patroni/config.yml
}

stop() { # HOST PROGRAM SIGNAL
    local pid
    pid=$(noted "$dir/$1/$2") || return 0
    kill -s "$3" "$pid"
    await "the end of $2 on $1" is_gone "$dir/$1/$2"
}

# A host whose link has left the bridge gets no packets, and neither side gets an error.
cut_off() { ip link set "$1" nomaster; }

# --- the cluster's state

# Whether Patroni's health check for a role, such as primary or sync, passes on a host.
has_role() { # HOST ROLE
    curl -sf -o /dev/null -m 1 --noproxy '*' --cacert "$dir/ca.pem" "https://$(address "$1"):8008/$2"
}

host_with() { # ROLE [EXCEPT]
    local host
    for host in "${hosts[@]}"; do
        if [ "$host" != "${2:-}" ] && has_role "$host" "$1"; then echo "$host"; return; fi
    done
    return 1
}

replicates() { # PRIMARY CONDITION COUNT
    [ "$(sql "$1" "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND $2")" = "$3" ]
}

is_complete() {
    local primary
    primary=$(host_with primary) && replicates "$primary" true 2 && host_with sync "$primary"
}

promotions() { cat "$dir"/db?/patroni.log | grep -c 'promoted self to leader' || true; }
has_promoted() { [ "$(promotions)" -gt "$1" ]; }

# Lets time pass, and fails if Ordain's connections to the primary exceed its pools meanwhile.
hold() { # SECONDS [EXCEPT]
    local end=$((SECONDS + $1)) primary count
    await "a primary" host_with primary "${2:-}"
    primary=$(host_with primary "${2:-}") || fail "there is no primary"
    while [ "$SECONDS" -lt "$end" ]; do
        count=$(sql "$primary" "SELECT count(*) FROM pg_stat_activity WHERE usename = 'ordain'")
        echo "$count" >>"$dir/connections"
        [ "$count" -le "$max_connections" ] || fail "Ordain has $count connections to $primary, more than $max_connections"
        sleep 1
    done
}

# --- commands

up() {
    local host primary
    if ip -brief link | grep -qvE '^(lo|databases|db[123])[ @]|DOWN'; then
        fail "run this in a network namespace of its own, because it uses the example's addresses"
    fi
    if ! ip link show databases >/dev/null 2>&1; then
        ip link set lo up
        ip link add databases address 02:00:00:00:00:01 type bridge
        ip address add 192.0.2.21/24 dev databases
        ip link set databases up
    fi
    if [ ! -e "$dir/ca.pem" ]; then
        mkdir -p "$dir"
        install -d -o postgres -g postgres "$dir/repository"
        for host in "${hosts[@]}"; do write_files "$host"; done
    fi
    for host in "${hosts[@]}"; do
        noted "$dir/$host/holder" >/dev/null || create_host "$host"
        boot "$host"
    done
    await "a primary with two standbys" is_complete
    [ ! -e "$dir/prepared" ] || return 0
    primary=$(host_with primary)
    on "$primary" pgbackrest --stanza=ordain stanza-create
    on "$primary" env DATABASE_PASSWORD="$password" sh <"$example/create-database.sh" >/dev/null
    touch "$dir/prepared"
}

down() {
    local host
    for host in "${hosts[@]}"; do
        noted "$dir/$host/holder" >/dev/null || continue
        signal_host "$host" KILL
        inside "$host" ip link delete eth0 || true
        stop "$host" holder KILL
    done
}

url() {
    local url
    url=$(sed -n "s/^ORDAIN__DATABASE__URL='\(.*\)'$/\1/p" "$example/environment")
    sed -E "s/CHANGE-ME/$password/; s/db([123])\.example/192.0.2.3\1/g" <<<"$url&sslrootcert=$dir/ca.pem"
}

fault() { # NAME
    local primary standby host before victim='' seconds=15
    await "a primary with two standbys" is_complete
    primary=$(host_with primary) standby=$(host_with sync) before=$(promotions)
    case $1 in
        kill-primary) victim=$primary; signal_host "$primary" KILL ;;
        freeze-primary) victim=$primary; signal_host "$primary" STOP ;;
        cut-primary) victim=$primary; cut_off "$primary" ;;
        switch-over)
            on "$standby" patronictl -c /etc/patroni/config.yml switchover --candidate "$standby" --force \
                >>"$dir/patronictl.log" 2>&1 &
            ;;
        lose-standby)
            victim=$standby
            cut_off "$standby"
            signal_host "$standby" KILL
            await "another synchronous standby" \
                replicates "$primary" "sync_state = 'sync' AND application_name <> '$standby'" 1
            ;;
        lose-standbys)
            for host in "${hosts[@]}"; do [ "$host" = "$primary" ] || stop "$host" patroni TERM; done
            hold 45
            for host in "${hosts[@]}"; do boot "$host"; done
            await "a synchronous standby" replicates "$primary" "sync_state = 'sync'" 1
            ;;
        lose-etcd)
            for host in "${hosts[@]}"; do stop "$host" etcd KILL; done
            seconds=40 # twice the ttl
            ;;
        *) fail "there is no fault $1" ;;
    esac
    case $1 in *-primary | switch-over) await "a promotion" has_promoted "$before" ;; esac
    echo "$seconds $victim" >"$dir/fault"
}

recover() {
    local seconds victim host
    read -r seconds victim <"$dir/fault"
    hold "$seconds" "$victim"
    for host in "${hosts[@]}"; do
        ip link set "$host" master databases
        signal_host "$host" CONT
        boot "$host"
    done
    await "a primary with two standbys" is_complete
    hold 5
}

backup() {
    local unit=$example/database/ordain-backup.service host primary time rows backups=0
    await "a primary with two standbys" is_complete
    primary=$(host_with primary)
    for host in "${hosts[@]}"; do
        on "$host" sh -c "$(sed -n 's/^ExecCondition=//p' "$unit")" || continue
        on "$host" sh -c "$(sed -n 's/^ExecStart=//p' "$unit")"
        backups=$((backups + 1))
    done
    [ "$backups" -eq 1 ] || fail "$backups hosts made a backup"
    sql "$primary" "CREATE SCHEMA drill; CREATE TABLE drill.marks AS SELECT 'before' AS mark" ordain
    # pgBackRest chooses a backup that ended in an earlier second than the target.
    time=$(sql "$primary" "SELECT clock_timestamp() FROM pg_sleep(1)")
    sql "$primary" "INSERT INTO drill.marks VALUES ('after')" ordain
    sql "$primary" "SET client_min_messages = warning; DROP SCHEMA drill CASCADE" ordain
    on "$primary" pgbackrest --stanza=ordain check
    on "$primary" rm -f /var/lib/postgresql/ordain.dump
    on "$primary" sh -s /var/lib/postgresql/ordain.dump "$time" <"$example/database/dump-from-backup.sh"
    rows=$(on "$primary" pg_restore --data-only --schema=drill --file=- /var/lib/postgresql/ordain.dump | grep -xE 'before|after')
    [ "$rows" = before ] || fail "the dump for $time has the rows: $rows"
}

case $2 in
    up | down | url | recover | backup) "$2" ;;
    fault) fault "${3:?name a fault}" ;;
    on) if [ "${3:?name a host}" = primary ]; then on "$(host_with primary)" "${@:4}"; else on "${@:3}"; fi ;;
    *) fail "there is no command $2" ;;
esac
