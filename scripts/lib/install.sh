#!/usr/bin/env bash
# Installs the programs that tests need and this machine lacks, from Debian's packages, as root or through sudo.
# Does nothing where they are all there. Services that the packages bring are not started. With the names of further programs
# (etcd, patroni, zookeeper) only those. Node.js is only checked, because Debian's is too old.
set -euo pipefail
PATH="$PATH:/usr/sbin:/sbin"

missing=()
need() { command -v "$1" >/dev/null 2>&1 || missing+=("$2"); }
basics() {
    # The compiler alone cannot link; what it links with is a package of its own.
    echo 'int main(void) { return 0; }' | cc -x c - -o /dev/null >/dev/null 2>&1 || missing+=(gcc libc6-dev)
    need python3 python3
    need git git
    need pgrep procps
}
# Debian keeps the servers of PostgreSQL off the PATH.
postgres() { compgen -G "/usr/lib/postgresql/*/bin/initdb" >/dev/null || missing+=(postgresql); need openssl openssl; }
# The module that makes virtual environments is a package of its own, and half of it is there without that package.
venv() { python3 -c 'import ensurepip, venv' >/dev/null 2>&1 || missing+=(python3-venv); }
require_node() {
    local oldest=26 version problem
    if ! version=$(node --version 2>/dev/null); then problem="node is missing or does not start"
    elif ! [[ $version =~ ^v([0-9]+)\. ]] || ((BASH_REMATCH[1] < oldest)); then problem="$(command -v node) is $version"
    elif ! command -v npm >/dev/null 2>&1; then problem="npm is missing"
    else return 0
    fi
    echo "This needs Node.js $oldest or later with npm, but $problem." >&2
    echo "Install it from nodejs.org or conda-forge, and put it first on the PATH." >&2
    echo "With ORDAIN_TEST_NODE=0, scripts/test and scripts/lint skip the steps that need it." >&2
    exit 1
}
tests() {
    basics
    need named bind9
    need dig bind9-dnsutils
    need delv bind9-dnsutils
    need dnssec-signzone bind9-utils
    need kdig knot-dnsutils
    need knotd knot
    need nsd nsd
    need unbound unbound
    need ldns-verify-zone ldnsutils
    need pdns_server pdns-server
    compgen -G "/usr/lib/*/pdns/libgsqlite3backend.so" >/dev/null || missing+=(pdns-backend-sqlite3)
    need sqlite3 sqlite3
    need pgbouncer pgbouncer
    need mariadbd mariadb-server
    need curl curl
    need rabbitmqctl rabbitmq-server
    need haproxy haproxy
    need ip iproute2
    need faketime faketime
    need mount mount
    postgres
    venv
}
[ "$#" -gt 0 ] || tests
for program in "$@"; do
    case "$program" in
        basics | postgres | venv) "$program" ;;
        rabbitmq) need rabbitmqctl rabbitmq-server ;;
        named) need named bind9 ;;
        mariadbd) need mariadbd mariadb-server ;;
        nsd) need nsd nsd ;;
        knotd) need knotd knot ;;
        dnsperf) need dnsperf dnsperf ;;
        dig) need dig bind9-dnsutils ;;
        curl | haproxy | python3) need "$program" "$program" ;;
        ip) need ip iproute2 ;;
        pdns_server)
            need pdns_server pdns-server
            for backend in pgsql sqlite3; do
                compgen -G "/usr/lib/*/pdns/libg${backend}backend.so" >/dev/null || missing+=("pdns-backend-$backend")
            done
            compgen -G "/usr/lib/*/pdns/liblmdbbackend.so" >/dev/null || missing+=(pdns-backend-lmdb)
            ;;
        go) need go golang-go ;;
        node) require_node ;;
        chromium)
            need chromium chromium
            [ -e /usr/share/fonts/truetype/dejavu/DejaVuSansMono.ttf ] || missing+=(fonts-dejavu-core)
            [ -d /usr/share/fonts/opentype/inter ] || missing+=(fonts-inter)
            ;;
        shellcheck) need shellcheck shellcheck ;;
        certbot)
            need certbot certbot
            /usr/bin/python3 -c 'import certbot_dns_rfc2136' 2>/dev/null || missing+=(python3-certbot-dns-rfc2136)
            ;;
        lego) need lego lego; need pebble pebble ;;
        nginx | caddy | pebble | jq) need "$program" "$program" ;;
        apache) need apache2 apache2 ;;
        kea) need kea-dhcp-ddns kea-dhcp-ddns-server ;;
        prometheus) need promtool prometheus ;;
        lintian) need lintian lintian ;;
        dpkg-shlibdeps) need dpkg-shlibdeps dpkg-dev ;;
        systemd-analyze) need systemd-analyze systemd ;;
        buildah) need buildah buildah ;;
        debootstrap) need debootstrap debootstrap ;;
        etcd) need etcd etcd-server ;;
        patroni)
            need patroni patroni
            # Patroni's package accepts the client of any of four stores.
            /usr/bin/python3 -c 'import etcd' 2>/dev/null || missing+=(python3-etcd)
            # TLS to etcd needs this where python3-openssl is installed, although no package depends on it.
            /usr/bin/python3 -c 'import idna' 2>/dev/null || missing+=(python3-idna)
            need etcd etcd-server
            need pgbackrest pgbackrest
            ;;
        zookeeper)
            need java default-jre-headless
            [ -e /usr/share/java/zookeeper.jar ] || missing+=(zookeeper)
            ;;
        *) echo "What is $program?" >&2; exit 2 ;;
    esac
done
[ "${#missing[@]}" -gt 0 ] || exit 0
echo "missing: ${missing[*]}"

root=()
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null 2>&1 || { echo "Install them as root, or install sudo." >&2; exit 1; }
    root=(sudo)
fi
command -v apt-get >/dev/null 2>&1 || { echo "This is no Debian: install them by hand." >&2; exit 1; }

# 101 means "not allowed": the packages' services stay down.
policy=/usr/sbin/policy-rc.d
mark='# of the test set-up, which removes it when it ends'
if [ ! -e "$policy" ] || grep -qxF "$mark" "$policy"; then # one with our mark is left from a run that was killed
    printf '#!/bin/sh\n%s\nexit 101\n' "$mark" | "${root[@]}" tee "$policy" >/dev/null
    "${root[@]}" chmod 755 "$policy"
    trap '"${root[@]}" rm -f "$policy"' EXIT
fi
"${root[@]}" apt-get update -qq
"${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
