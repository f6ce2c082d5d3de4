# shellcheck shell=bash
# The part of tests/release/package.sh that follows docs/second-day.md and docs/reference/small-site.md, on the two hosts that
# first_server.sh has set up.
# shellcheck disable=SC2154 # tests/release/package.sh and first_server.sh set $work, $package, $first and $second.

moved=192.0.2.54

follow_today() { follow "$1" "$2" second-day.md "${3:-}"; } # HEADING COUNT [PASTED]
follow_reference() { follow "$1" "$2" reference/small-site.md; } # HEADING COUNT

eventually() { # COMMAND…
    local deadline=$((SECONDS + 180))
    until "$@" >"$work/attempt" 2>&1; do
        ((SECONDS < deadline)) || fail "never true: $*: $(<"$work/attempt")"
        sleep 0.5
    done
}

# shellcheck disable=SC2317 # eventually calls it.
answers() { [ "$(ask "$1" "$2" A)" = "$3" ]; } # SERVER NAME ADDRESS

# shellcheck disable=SC2317 # eventually calls it.
status_names() { # TEXT
    local code=0
    on first 'ordain status' >"$work/status" 2>&1 || code=$?
    cat "$work/status"
    [[ $code == [12] ]] && grep -qF "$1" "$work/status"
}

validates() { # SERVER
    local answer
    answer=$(timeout 10 delv "@$1" -a "$work/anchor" +root=example.org www.example.org TXT 2>&1) || return 1
    [[ $answer == *'; fully validated'* ]]
}

# Notes each round in which no server gives an answer that validates with the zone's first key.
watch_signed_zone() {
    while [ ! -e "$work/enough" ]; do
        if validates "$first" || validates "$second" || validates "$moved"; then
            echo >>"$work/rounds"
        else
            date >>"$work/outages"
        fi
        sleep 0.1
    done
}

# Leaves a host with nothing but the package.
destroy() { # HOST
    local pid
    pid=$(<"$work/$1/pid")
    kill -KILL "$pid" 2>/dev/null || true
    while grep -qsa . "/proc/$pid/cmdline"; do sleep 0.05; done
    on "$1" 'dpkg --purge ordain; rm -rf /etc/ordain /var/lib/ordain'
    on "$1" "dpkg --path-include='/usr/share/*' --install '$package'"
}

# A change reaches both servers.
expect_in_step() { # FIRST_SERVER ADDRESS
    eventually on first "ordain record set example.org new A $2 --wait --token-file /etc/ordain/admin.token"
    eventually answers "$1" new.example.org "$2"
    eventually answers "$second" new.example.org "$2"
    eventually on first 'ordain pool verify'
    validates "$1" || fail "the first server's answer does not validate"
    validates "$second" || fail "the second server's answer does not validate"
}

follow_the_second_day() {
    local timer=/etc/systemd/system/ordain.service.wants/ordain-db-backup.timer key archives watcher
    dig "@$first" example.org DNSKEY +short +nosplit |
        awk '$1 == 257 { printf "trust-anchors { example.org. static-key %s %s %s \"%s\"; };\n", $1, $2, $3, $4 }' >"$work/anchor"
    validates "$second" || fail "the zone does not validate at the start"
    watch_signed_zone &
    watcher=$!
    processes+=("$watcher")

    on first "test -e $timer && grep -x 'max_age = \"2d\"' /etc/ordain/ordain.toml"
    on second "test ! -e $timer"
    follow_today 'Make the first backup' 3
    key=$(grep '^keys' /etc/ordain/ordain.toml)
    eventually on first 'ordain status'
    follow_today 'Check the servers' 1

    on second 'systemctl stop ordain'
    eventually status_names "$second"
    destroy second
    follow_today 'Rebuild the second server' 2
    expect_served "$second" "ns1.example.org. ns2.example.org."
    expect_in_step "$first" 192.0.2.2
    eventually on first 'ordain status'

    follow_today 'Make the first backup' 3
    archives=(/var/lib/ordain/backups/*)
    expect "2 ordain 700 ordain 600" "${#archives[@]} $(stat -c '%U %a' /var/lib/ordain/backups "${archives[-1]}" | xargs)"
    expect_in_step "$first" 192.0.2.3
    destroy first
    expect 192.0.2.3 "$(ask "$second" new.example.org A)"
    follow_today 'Rebuild the first server' 1 "$(on second 'cat /etc/ordain/join-code')"$'\n'"$key"
    on first "test -e $timer"
    expect "root:ordain 640 root:ordain 640 root:ordain 640 root:root 600 ordain:ordain 600" \
        "$(stat -c '%U:%G %a' /etc/ordain/{ordain.toml,pools.yaml,ns2.example.org.pem,admin.token} /var/lib/ordain/ordain.db | xargs)"
    eventually answers "$first" new.example.org 192.0.2.3
    expect_served "$first" "ns1.example.org. ns2.example.org."
    expect_in_step "$first" 192.0.2.4

    on first "ip address add $moved dev lo"
    on second "ip route add $moved dev wire"
    follow_reference "Change the first server's address" 2
    on first "ip address del $first peer $second dev wire; ip route add $second dev wire src $moved"
    eventually answers "$second" ns1.example.org "$moved"
    eventually on first 'ordain zone create later.example --token-file /etc/ordain/admin.token'
    eventually on first "dig @$second later.example SOA +short | grep ns1"
    expect_in_step "$moved" 192.0.2.5

    follow_reference 'A key for an outside secondary' 1
    cp "$work/output" "$work/transfer.key"
    on second "ip address add 203.0.113.1 dev lo"
    on first "ip route add 203.0.113.1 dev wire"
    eventually on second "dig -b 203.0.113.1 -k '$work/transfer.key' @$moved example.org AXFR | grep -w SOA"
    ! on second "dig -b 203.0.113.1 @$moved example.org AXFR" | grep -w SOA || fail "a transfer needs no key"
    ! on second "dig -b 203.0.113.1 -k '$work/transfer.key' @$moved shop1.example AXFR" | grep -w SOA ||
        fail "the key opens another zone"

    touch "$work/enough"
    wait "$watcher"
    unset 'processes[-1]'
    [ ! -e "$work/outages" ] || fail "no server gave a valid answer at: $(<"$work/outages")"
    echo "the signed zone validated in all $(wc -l <"$work/rounds") rounds"
}
