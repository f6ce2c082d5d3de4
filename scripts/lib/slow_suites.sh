# shellcheck shell=bash
# The slow suites of scripts/test: one function `suite_NAME` each, with underscores for the name's hyphens.

: "${work:?source scripts/lib/private.sh first}" "${slow_tests:?only scripts/test sources this}"
# In the order in which they run.
# shellcheck disable=SC2034 # scripts/test reads it.
all_suites=(rust rabbitmq4 console released build package wheel start-pages https api-clients tools status
    openstack tempest power-cut faults patroni operations hosts seeds)
debug_build=$(realpath -m "${CARGO_TARGET_DIR:-target}")/debug
ordain=$(realpath -m "${ORDAIN_BIN:-$debug_build/ordain}")

# Like step_with, but also skipped if RabbitMQ 4 cannot be installed.
step_with_rabbitmq4() {
    if command -v micromamba >/dev/null; then step_with "$@"; else note_skipped "$2: micromamba is missing"; fi
}

install_update_clients() {
    scripts/lib/install.sh certbot lego kea && scripts/lib/octodns_venv.sh || return
    switched_off OPENTOFU || scripts/lib/opentofu.sh
}

# Runs the broker tests again with a shared RabbitMQ 4.2, except the modules of slow fault tests.
rabbitmq4_tests() {
    local -x ORDAIN_RABBITMQ_PREFIX
    local status=0
    ORDAIN_RABBITMQ_PREFIX=$(scripts/lib/rabbitmq4.sh) || return
    rm -rf "$work/rabbitmq"
    ORDAIN_TEST_POSTGRES=0 start_shared_servers
    rust_tests 'binary(servers) & test(/^amqp::/) - test(/^amqp::(faults|stalls|mixed_transport)::/)' || status=1
    stop_shared_servers
    return "$status"
}

# The slow Rust tests: long simulations, floods, large inputs, rolling upgrades, real clients, Keystone and Designate.
suite_rust() {
    step "build the previous release" scripts/lib/previous.sh
    step "install Prometheus" scripts/lib/install.sh prometheus
    step_with BIND "install the clients of dynamic updates and the PowerDNS API" install_update_clients
    step "slow tests" rust_tests "$slow_tests"
    step "pyspf and dkimpy agree with the warnings" tests/mail/receivers.sh "$ordain"
}

suite_rabbitmq4() { step_with_rabbitmq4 RABBITMQ "tests on RabbitMQ 4.2" rabbitmq4_tests; }

suite_console() { step_with NODE "console flows" env ORDAIN_BIN="$ordain" scripts/console flows; }

suite_released() {
    step "the previous release's examples, Rust blocks and commands" scripts/check-released
    step "the testing examples as crates of their own" tests/release/example_crate.sh --unlocked
}

suite_build() {
    step "the server is compiled once" scripts/check-compiled-once
    step "licences, bans and sources of dependencies" scripts/check-dependencies
}

suite_package() {
    step_with "NETNS NODE" "release files: package, tarball and image" tests/release/files.sh "$ordain"
    # The step above includes this one, which needs neither privilege nor Node.js.
    if switched_off NETNS || switched_off NODE; then step "Debian package: lint" tests/release/package.sh "$ordain" lint; fi
    step_with "RABBITMQ POSTGRES BIND HAPROXY" "the training of a release's build" scripts/train "$ordain"
    step "Kubernetes manifests" tests/release/image.sh manifest
    step_with "NETNS POSTGRES" "the pods of the Kubernetes cluster" tests/release/kubernetes.sh "$ordain"
}

build_and_test_wheel() {
    local wheel
    wheel=$(scripts/wheel --trial "$work/wheel") && tests/release/wheel.sh "$wheel"
}

suite_wheel() { step "the wheel, installed outside the checkout" build_and_test_wheel; }

suite_start_pages() {
    step_with NETNS "start pages" tests/start_pages/main.py "$ordain"
    step_with "POSTGRES HAPROXY" "scripts/cluster with three equal hosts" tests/start_pages/trial_hosts.sh "$ordain"
    step_with "NETNS RABBITMQ POSTGRES BIND HAPROXY" "start pages: the cluster" tests/start_pages/main.py "$ordain" cluster
    step_with "NETNS POSTGRES" "start pages: three equal hosts" tests/start_pages/main.py "$ordain" cluster_of_hosts
}

install_proxies() { scripts/lib/install.sh nginx caddy apache certbot pebble && scripts/console install; }

# Also runs every client command through four proxies, so a new one needs a line in tests/start_pages/client_commands.py.
suite_https() {
    step_with "NETNS NODE HAPROXY" "install the proxies" install_proxies
    step_with "NETNS NODE HAPROXY" "HTTPS and proxies" tests/start_pages/main.py "$ordain" own_tls nginx caddy apache haproxy
}

install_generators() { scripts/lib/install.sh jq node venv && scripts/lib/generators.sh; }

suite_api_clients() {
    step_with "NETNS NODE" "install the generators of clients" install_generators
    step_with "NETNS NODE" "the API guide and generated clients" tests/start_pages/main.py "$ordain" api_guide generated_clients
}

install_openstack_tools() { scripts/lib/install.sh nginx certbot pebble jq venv && scripts/lib/openstack_tools.sh; }

suite_tools() {
    step_with "NETNS OPENTOFU" "install Designate's clients" install_openstack_tools
    step_with "NETNS OPENTOFU" "Designate's clients without Keystone" \
        tests/start_pages/main.py "$ordain" designate_clients designate_clients_on_dev
}

suite_status() {
    step_with "NETNS RABBITMQ POSTGRES BIND HAPROXY" "every reader names each failure" tests/status/main.py "$ordain"
}

suite_openstack() {
    step "OpenStack client" tests/openstack/cli.sh "$ordain"
    step "OpenStack SDK" tests/openstack/sdk.sh "$ordain"
    step "the guide for pytest" tests/openstack/test_guides.sh "$ordain" python
    step_with NODE "the guide for Node's test runner" tests/openstack/test_guides.sh "$ordain" js
    step "the guide for Go" tests/openstack/test_guides.sh "$ordain" go
    step_with KEYSTONE "OpenStack client with Keystone" tests/openstack/keystone.sh "$ordain"
}

suite_tempest() {
    local manage=1
    if switched_off NETNS; then manage='' && note_skipped "tempest's tests of designate-manage: ORDAIN_TEST_NETNS=0"; fi
    step_with "KEYSTONE RABBITMQ POSTGRES BIND" tempest \
        env ORDAIN_BIN="$ordain" ORDAIN_TEMPEST_MANAGE="$manage" scripts/tempest
}

suite_power_cut() { step "power cuts under SQLite" tests/power_cut/main.py "$ordain"; }

suite_faults() {
    step_with "RABBITMQ POSTGRES BIND HAPROXY" "cluster under load and faults" scripts/reliability --short
    step_with_rabbitmq4 "RABBITMQ POSTGRES BIND HAPROXY" "loss of each node of a RabbitMQ 4.2 cluster" \
        scripts/reliability --short --three-brokers
}

suite_patroni() {
    step_with "NETNS RABBITMQ POSTGRES BIND HAPROXY" "database fail-over and backup with Patroni" \
        scripts/reliability --short --patroni
}

suite_operations() {
    step_with_rabbitmq4 "NETNS RABBITMQ POSTGRES BIND HAPROXY" "the procedures for operating a cluster" \
        tests/start_pages/operations.py "$ordain"
}

suite_hosts() {
    step_with "NETNS RABBITMQ POSTGRES BIND" "three equal hosts: set-up, faults and procedures" \
        tests/start_pages/three_hosts.py "$ordain"
}

run_example() { # NAME OPTION…
    cargo build --workspace --locked --example "$1" || return
    timeout --verbose --foreground 30m "$debug_build/examples/$1" "${@:2}"
}

dnssec_model() { ORDAIN_MODEL_SEEDS=$1 rust_tests 'binary(in_process) & test(/^dnssec::model::/)'; }

# No filter tells a property test from another unit test, so all of them run.
property_tests() {
    PROPTEST_RNG_SEED=$1 COORDINATOR_SEED=$1 COORDINATOR_FUZZ_SEED=$1 \
        rust_tests '(kind(lib) - test(/^slow::/)) | (binary(simulated) & test(/^machine::/))'
}

# Runs the seeded tests with other seeds than their fixed ones. The summary says how to repeat the run.
suite_seeds() {
    local seed=${ORDAIN_FRESH_SEED:-} commit
    if [ -z "$seed" ]; then
        commit=$(git rev-parse HEAD) || fail "without a commit, the suite needs ORDAIN_FRESH_SEED"
        seed=$((16#${commit:0:8}))
    fi
    [[ $seed =~ ^[1-9][0-9]{0,17}$ ]] || fail "ORDAIN_FRESH_SEED must be a positive number of up to 18 digits, not '$seed'"
    step "Raft simulations from seed $seed" run_example simulate --seeds "$seed..$((seed + 200))"
    step "chaos runs from seed $seed" run_example chaos --seeds "$seed..$((seed + 8))"
    step "chaos runs on equal hosts from seed $seed" run_example chaos --layout hosts --seeds "$seed..$((seed + 8))"
    step "DNSSEC model from seed $seed" dnssec_model "$seed..$((seed + 20))"
    step "property tests with seed $seed" property_tests "$seed"
    summary+=("To repeat these seeds: ORDAIN_FRESH_SEED=$seed scripts/test --slow seeds")
}
