#!/usr/bin/env python3
"""Reads the paths of changed files, one on each line, and prints the slow suites that cover them."""

import sys

ACTORS = "src/actors/"
CLI = "src/cli/"
DEPLOYMENT = "src/deployment/"
DNS = "src/dns/"
DOMAIN = "crates/domain/"
HTTP = "src/http/"
STORE = "crates/store/"
TRANSPORT = "src/transport/"

# The beginnings of the paths that each suite covers. scripts/lib/slow_suites.sh says what it runs.
COVERS: dict[str, tuple[str, ...]] = {
    "rust": (
        ACTORS, DNS, DOMAIN, STORE, TRANSPORT, "src/cli/migration/", "src/http/powerdns/", "crates/client/", "raft/",
        "migrations/", "tests/servers/", "tests/suites/", "tests/support/", "tests/mail/",
    ),
    "rabbitmq4": (TRANSPORT, "tests/servers/amqp/"),
    "console": ("src/http/console/", "tests/console/"),
    "released": (CLI, "src/testing/", "src/lib.rs", "src/supported.rs", "examples/", "scripts/lib/released/"),
    "build": (CLI, "Cargo.toml", "Cargo.lock", "deny.toml"),
    "package": ("src/cli/init/", "src/deployment/backups/", "packaging/", "scripts/release", "scripts/package",
                "tests/release/", "Containerfile"),
    "wheel": ("packaging/python/", "scripts/wheel", "tests/python/", "src/cli/ephemeral.rs"),
    "start-pages": (CLI, "crates/config/", "README.md", "docs/", "tests/start_pages/"),
    "https": ("crates/net/", "crates/remote/", "crates/client/", "src/cli/client/", "src/http/console/"),
    "api-clients": ("src/http/openapi/", "src/http/v2/", "docs/api-clients.md"),
    "tools": ("src/http/identity/", "src/http/v2/", "docs/openstack-clients.md"),
    "status": ("crates/domain/src/service/", DEPLOYMENT, "src/actors/central/admin/", "tests/status/"),
    "openstack": (HTTP, "crates/remote/", "packaging/python/", "tests/openstack/", "docs/testing-other-languages.md"),
    "tempest": (HTTP, DOMAIN, "src/actors/central/"),
    "power-cut": ("crates/store/src/driver/sqlite/", "src/actors/mdns/", "tests/power_cut/"),
    "faults": (ACTORS, TRANSPORT, DEPLOYMENT, "crates/runtime/src/sync/", "tools/reliability/"),
    "patroni": ("crates/store/src/driver/postgres/", DEPLOYMENT),
    "operations": (DEPLOYMENT, TRANSPORT, "docs/operations/", "docs/secrets.md", "examples/split/"),
    "hosts": ("src/cli/init/", DEPLOYMENT, "src/actors/producer/", "src/actors/worker/", "docs/high-availability.md",
              "docs/edges.md", "docs/operations/equal-hosts.md", "tests/start_pages/equal_hosts/"),
    "seeds": (ACTORS, DNS, DOMAIN, "raft/"),
}


def suites_for(paths: list[str]) -> list[str]:
    return [suite for suite, covered in COVERS.items() if any(path.startswith(covered) for path in paths)]


if __name__ == "__main__":
    for name in suites_for(sys.stdin.read().splitlines()):
        print(name)
