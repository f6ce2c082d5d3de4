#!/usr/bin/env bash
# Checks the container image and the Kubernetes manifests.
#
#   tests/release/image.sh manifest         packaging/kubernetes*.yaml match the schemas of Kubernetes
#   tests/release/image.sh ARCHIVE BINARY   the image of scripts/release loads, has that binary, migrates and serves; needs root
set -euo pipefail
cd "$(dirname "$0")/../.."
source scripts/lib/private.sh
source scripts/lib/buildah.sh

validate_manifests() {
    local venv manifest
    venv=$(scripts/lib/kubernetes_venv.sh)
    for manifest in packaging/kubernetes*.yaml; do
        "$venv/bin/kubernetes-validate" --strict "$manifest" | tee "$work/validated"
        # A kind without a schema is only a warning.
        expect "$(grep -c '^kind:' "$manifest")" "$(grep -c '^INFO.* passed ' "$work/validated")"
    done
}

expect() { [ "$2" = "$1" ] || fail "expected $1, got $2"; }

until_true() {
    local deadline=$((SECONDS + 180))
    until "$@" &>"$work/attempt"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "$1: $(cat "$work/attempt")"
        sleep 0.2
    done
}

# Runs a command as the image's user, with $work/designate as /etc/designate.
inside() {
    builder run --isolation chroot --volume "$work/designate:/etc/designate" "$container" -- "$@"
}

# The servers end with the PID namespace, and their files with $storage.
migrates_into_postgres() {
    local url=postgresql://locked:se%3Acret@127.0.0.1:5432/postgres
    local mariadb=(mariadb --no-defaults --socket "$storage/mariadb/mariadb.sock" --user root)
    scripts/lib/mariadb.sh "$storage/mariadb" 3306 &>>"$work/log" &
    sleep infinity | TMPDIR=$storage scripts/lib/postgres.sh 5432 &>>"$work/log" &
    until_true psql --no-password "$url" --command 'SELECT 1'
    until_true "${mariadb[@]}" --execute 'CREATE DATABASE designate CHARACTER SET utf8'
    cat tests/support/programs/designate_schema.sql <(echo 'SET @mdns = 1, @closed = 1;') tests/servers/standalone/migrate/dump.sql |
        "${mariadb[@]}" --default-character-set utf8 designate
    printf '[storage:sqlalchemy]\nconnection = %s\n[service:worker]\nallow_masters = 127.0.0.1\n' "$url" \
        >"$work/designate/postgres.conf"
    chown 10053 "$work/designate/postgres.conf"

    inside ordain migrate designate --config-file /etc/designate/postgres.conf \
        --from mysql+pymysql://root@127.0.0.1/designate &>"$work/migration" || fail "$(cat "$work/migration")"
    expect 6 "$(psql "$url" --tuples-only --no-align --command 'SELECT count(*) FROM zones')"
    inside test ! -e /var/lib/ordain/ordain.db || fail "the migration used the image's database"
    expect 'ordain: database: postgresql://locked:***@127.0.0.1:5432/postgres' "$(grep -m 1 ^ordain: "$work/migration")"
}

serves_a_zone() {
    local command token
    # `buildah run` ignores the image's entry point and command.
    read -ra command <<<"$(builder inspect --type image --format \
        '{{range .OCIv1.Config.Entrypoint}}{{.}} {{end}}{{range .OCIv1.Config.Cmd}}{{.}} {{end}}' "$image")"
    inside "${command[@]}" &>>"$work/log" &
    # Not 127.0.0.1, so that a listener on that address alone fails the test.
    answers_at http://127.0.0.2:9002/healthcheck
    expect 10053 "$(inside stat -c %u /var/lib/ordain/ordain.db)"
    expect 401 "$(curl --silent --output /dev/null --write-out '%{http_code}' http://127.0.0.2:9001/v2/zones)"
    token=$(inside ordain token create admin --project admin --roles admin,member,reader)
    inside env ORDAIN_TOKEN="$token" ordain zone create example.org. --email admin@example.org --wait
    inside env ORDAIN_TOKEN="$token" ordain record set example.org. www A 192.0.2.1 --wait
    expect 192.0.2.1 "$(dig @127.0.0.2 -p 5354 www.example.org +short)"
    expect 192.0.2.1 "$(dig @127.0.0.2 -p 5354 www.example.org +short +tcp)"
    dig @127.0.0.2 -p 5354 example.org AXFR | grep 'Transfer failed'
}

# Beside the server of the first volume, on other ports.
init_makes_a_real_server() {
    local run=(builder run --isolation chroot --volume "$storage/volume:/var/lib/ordain" "$container" --)
    local init=(ordain init --ns ns1.example.org=192.0.2.53 --dns 0.0.0.0:5355 --api 0.0.0.0:9021 --health 0.0.0.0:9022)
    local admin=(--url http://127.0.0.1:9021 --token-file /var/lib/ordain/config/admin.token)
    ! inside "${init[@]}" &>"$work/refusal" || fail "init ran on a volume with a database"
    grep -q 'these exist: /var/lib/ordain/ordain.db' "$work/refusal" || fail "$(cat "$work/refusal")"

    install -d -m 700 -o 10053 -g 10053 "$storage/volume"
    "${run[@]}" "${init[@]}" | grep '^Start a container on this volume'
    "${run[@]}" ordain serve &>>"$work/log" &
    answers_at http://127.0.0.2:9022/healthcheck
    "${run[@]}" ordain zone create example.org --wait "${admin[@]}"
    expect ns1.example.org. "$(dig @127.0.0.2 -p 5355 example.org NS +short)"
    dig @127.0.0.2 -p 5355 example.org AXFR | grep 'Transfer failed'
    "${run[@]}" ordain doctor
}

stands_in_for_designate() {
    local name
    for name in api central mdns worker producer sink; do
        inside "designate-$name" --version | grep "^designate-$name (Ordain)"
    done
    printf '%s\n' '[DEFAULT]' 'transport_url = fake:/' 'log_dir = /var/lib/ordain' '[service:api]' \
        'auth_strategy = noauth' >"$work/designate/designate.conf"
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext subjectAltName=IP:127.0.0.1 \
        -keyout "$work/designate/key.pem" -out "$work/designate/cert.pem" 2>/dev/null
    printf '[uwsgi]\nhttp-socket = 0.0.0.0:9011\n' >"$work/designate/http.ini"
    printf '[uwsgi]\nuid = ordain\nhttps = 127.0.0.1:9012,/etc/designate/cert.pem,/etc/designate/key.pem\n' \
        >"$work/designate/https.ini"
    chown -R 10053 "$work/designate"
    # In Designate's default place: the image's ordain.toml must not apply.
    inside designate-manage database sync
    inside test -s /var/lib/designate/ordain.db || fail "designate-manage used another database"

    inside uwsgi --version | grep '^uwsgi (Ordain)'
    inside uwsgi --ini /etc/designate/http.ini &>>"$work/log" &
    answers_at http://127.0.0.1:9011/
    inside uwsgi /etc/designate/https.ini &>>"$work/log" &
    CURL_CA_BUNDLE=$work/designate/cert.pem answers_at https://127.0.0.1:9012/
    ! curl --silent --fail http://127.0.0.1:9012/ || fail "the stand-in serves plain HTTP"
    inside test -s /var/lib/ordain/designate-api.log || fail "log_dir has no log"
}

case "$#:${1:-}" in
    1:manifest) validate_manifests ;;
    2:[!-]*)
        scripts/lib/install.sh
        scripts/lib/install.sh buildah
        storage=$work/storage
        # The image's user must reach its root directory.
        chmod 755 "$work"
        mkdir -m 755 "$storage"
        # The servers end with the PID namespace.
        unshare --mount --net --pid --fork --kill-child --mount-proc tests/release/image.sh isolated "$storage" "$1" "$2"
        ;;
    4:isolated)
        [ "$$" = 1 ] || fail "not in a private PID namespace"
        storage=$2
        at_end() { [ "$1" = 0 ] || [ ! -e "$work/log" ] || tail -n 20 "$work/log"; }
        ip link set lo up
        install -d -m 700 -o 10053 -g 10053 "$work/designate"
        builder pull --quiet "docker-archive:$3"
        # The name that the manual gives.
        image=localhost/ordain:$("$4" --version | cut -d' ' -f2)
        container=$(builder from --pull-never "$image")
        expect "$(sha256sum <"$4" | cut -c -64)" "$(inside sha256sum /usr/bin/ordain | cut -c -64)"
        migrates_into_postgres
        serves_a_zone
        init_makes_a_real_server
        stands_in_for_designate
        ;;
    *) sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
esac
