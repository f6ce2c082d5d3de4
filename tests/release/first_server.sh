# shellcheck shell=bash
# The part of tests/release/package.sh that follows docs/first-server.md on two hosts, which are namespaces joined by a veth pair.
# It runs the lines of the page's blocks that are marked `sh first` or `sh second`, as they are written.
# shellcheck disable=SC2154 # tests/release/package.sh sets $work and $package.

first=192.0.2.53 second=198.51.100.53

prepare_host() {
    isolate
    dpkg --path-include='/usr/share/*' --install "$package"
    install -m 755 tests/kit/systemctl.py /usr/local/sbin/systemctl
}

# Holds the second host's namespaces until the first host ends, or for an hour.
be_second_host() {
    prepare_host
    rm -r "$work"
    exec sleep 3600
}

on() { # HOST COMMAND
    local enter=()
    [ "$1" = first ] || enter=(nsenter --target "$second_host" --mount --net)
    "${enter[@]}" env -i PATH=/usr/local/sbin:/usr/sbin:/usr/bin UNIT_STATE="$work/$1" bash -ec "cd '$work/$1'; $2"
}

connect_hosts() {
    ip link add wire type veth peer name wire netns "$second_host"
    on first "ip address add $first peer $second dev wire; ip link set wire up"
    on second "ip address add $second peer $first dev wire; ip link set wire up"
}

# Every second file has no $ORIGIN. None has an address for the name servers.
write_zone_files() {
    local zone count=0
    mkdir "$work/first/zones"
    for zone in "${zones[@]}"; do
        {
            ((count++ % 2)) || echo "\$ORIGIN $zone."
            printf '%s\n' "\$TTL 300" '@ SOA ns.old.example. admin 1 3600 600 86400 300' '@ NS ns.old.example.'
            echo "www TXT $zone"
        } >"$work/first/zones/$zone.zone"
    done
}

# Runs the marked commands of a section, and checks their number. A join code is pasted into the next command,
# and PASTED into the first.
follow() { # HEADING COUNT [PAGE [PASTED]]
    local host command count=0 code=${4:-}
    while read -r host command; do
        [[ $command != *[\;\&\|]* ]] || fail "more than one command: $command"
        echo "$host# $command"
        on "$host" "$command" <<<"$code" | tee "$work/output"
        code=$(grep '^ordain-join-' "$work/output") || true
        count=$((count + 1))
    done < <(awk -v heading="## $1" '
        /^## / { wanted = $0 == heading }
        /^```/ { host = $2; next }
        wanted && host { print host, $0 }' "/usr/share/doc/ordain/docs/${3:-first-server.md}")
    expect "$2 commands" "$count commands"
}

ask() { dig "@$1" "${@:2}" +short +norecurse | sort | xargs; }

expect_served() { # SERVER NS_SET
    local zone
    for zone in "${zones[@]}"; do
        expect "$zone" "$(ask "$1" "www.$zone" TXT)"
        expect "$2" "$(ask "$1" "$zone" NS)"
    done
    expect "$first" "$(ask "$1" ns1.example.org A)"
}

stop_services() {
    local host
    for host in first second; do
        [ ! -s "$work/$host/pid" ] || kill -KILL "$(<"$work/$host/pid")" 2>/dev/null || true
        [ "$1" = 0 ] || tail -n 30 "$work/$host/log" >&2 || true
    done
}

follow_the_manual() {
    local admin='--token-file /etc/ordain/admin.token'
    zones=(example.org shop{1..11}.example)
    # shellcheck disable=SC2317 # private.sh calls it.
    at_end() { stop_services "$1"; }
    mkdir "$work/first" "$work/second"
    unshare --mount --net tests/release/package.sh "$package" isolated-second &
    second_host=$!
    processes+=("$second_host")
    until grep -qx sleep "/proc/$second_host/comm"; do
        kill -0 "$second_host" || fail "the second host was not set up"
        sleep 0.1
    done
    prepare_host
    connect_hosts
    write_zone_files

    follow 'Start the first server' 2
    follow 'Import your zones' 1
    expect_served "$first" ns1.example.org.
    expect 401 "$(curl --silent --output /dev/null --write-out '%{http_code}' http://127.0.0.1:9001/v2/zones)"
    curl --silent --fail --output /dev/null http://127.0.0.1:9001/console/
    expect "root:ordain 640 root:ordain 640 root:root 600 ordain:ordain 600" \
        "$(stat -c '%U:%G %a' /etc/ordain/{ordain.toml,pools.yaml,admin.token} /var/lib/ordain/ordain.db | xargs)"
    ! on second "dig @$first example.org AXFR" | grep SOA || fail "a stranger can transfer a zone"
    on first "ordain zone dnssec enable example.org $admin"

    follow 'Add a second server' 2
    expect_served "$second" "ns1.example.org. ns2.example.org."
    expect "$second" "$(ask "$first" ns2.example.org A)"
    on first "ordain record set example.org new A 192.0.2.1 --wait $admin"
    expect 192.0.2.1 "$(ask "$second" new.example.org A)"
    dig "@$second" example.org AXFR +onesoa >"$work/signed.zone"
    grep -q RRSIG "$work/signed.zone" || fail "the second server has no signatures"
    ldns-verify-zone "$work/signed.zone"
    expect "root:ordain 640 root:ordain 640 root:ordain 640" \
        "$(stat -c '%U:%G %a' /etc/ordain/{ordain.toml,pools.yaml,ns2.example.org.pem} | xargs)"
    on first "runuser -u ordain -- ordain doctor --config /etc/ordain/ordain.toml"
    on first "ordain doctor" >"$work/doctor" || fail "$(cat "$work/doctor")"
    grep -q 'the checks ran as ordain' "$work/doctor" || fail "doctor did not run as the service's user"

    follow_the_second_day

    # The key of the database that a purge keeps.
    dpkg --purge ordain
    [ -s /etc/ordain/ordain.toml ] || fail "the purge removed the secrets key"
}
