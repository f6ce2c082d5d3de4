# shellcheck shell=bash
# The RabbitMQ broker and the PostgreSQL server that all Rust tests of a run share. Source this after private.sh.
#
# tests/support finds them through ORDAIN_TEST_SHARED_RABBITMQ and ORDAIN_TEST_SHARED_POSTGRES. Each control script stops
# its server when its input pipe closes, so the servers end with the calling script even if that is killed.

: "${work:?source scripts/lib/private.sh first}"
shared_servers=()

# Starts the servers in the background, except those switched off.
start_shared_servers() {
    local amqp distribution epmd settings input
    read -r amqp distribution epmd postgres_port < <(free_ports 4)
    if [ "${ORDAIN_TEST_RABBITMQ:-}" != 0 ]; then
        exec {input}> >(exec scripts/lib/rabbitmq.sh "$work/rabbitmq" shared "$amqp" "$distribution" "$epmd")
        shared_servers+=("$! $input")
        export ORDAIN_TEST_SHARED_RABBITMQ="shared $amqp $distribution $epmd $work/rabbitmq"
    fi
    if [ "${ORDAIN_TEST_POSTGRES:-}" != 0 ]; then
        mapfile -t settings <tests/support/programs/shared_postgres.conf
        exec {input}> >(exec scripts/lib/postgres.sh "$postgres_port" "${settings[@]}" >"$work/postgres.out")
        postgres_script=$!
        shared_servers+=("$! $input")
    fi
}

# Waits until PostgreSQL is ready. Tests wait for the broker themselves.
await_shared_servers() {
    [ -n "${postgres_script:-}" ] || return 0
    until grep -qs '^ready ' "$work/postgres.out"; do
        kill -0 "$postgres_script" 2>/dev/null || fail "the shared PostgreSQL server did not start"
        sleep 0.1
    done
    ORDAIN_TEST_SHARED_POSTGRES="$postgres_port $(sed -n 's/^ready //p' "$work/postgres.out")"
    export ORDAIN_TEST_SHARED_POSTGRES
}

stop_shared_servers() {
    local server pid input
    for server in "${shared_servers[@]}"; do
        read -r pid input <<<"$server"
        # Closing the pipe is not enough while a child process still holds it open.
        kill "$pid" 2>/dev/null || true
        exec {input}>&-
        # `wait` is unreliable for a process substitution other than the last one.
        while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
    done
    shared_servers=()
}
