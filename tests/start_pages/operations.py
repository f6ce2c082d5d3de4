#!/usr/bin/env python3
"""Runs the procedures of docs/operations and docs/secrets.md as they are written, on examples/split under load.

  tests/start_pages/operations.py BINARY              all procedures, which must run every block; needs root
  tests/start_pages/operations.py BINARY PROCEDURE…   only these

The cluster is inside private network, mount and PID namespaces. Each host has further ones, with the example's paths,
and tests/kit/systemctl.py for systemd. After a failure, the hosts' logs are in target/operations/logs.

The cluster has three RabbitMQ nodes, Patroni, HAProxy and BIND. A client writes twice a second. Each procedure
must meet these conditions:

- No write is still refused after 5 s, except during a broker's alarm and the upgrade of PostgreSQL.
- Each BIND answers every query, except during its own reboot.
- Afterwards the API has every acknowledged change, both BIND servers equal it, and `ordain status` is OK.

A reboot stops a host's services and cuts its link. The upgrades go from RabbitMQ 4.1 to 4.2 and from PostgreSQL
15 to 16, with conda-forge's builds. Patroni and pgBackRest stay Debian 12's. That pgBackRest refuses 16, so the
upgrade's backup is tested in a further run from 15 to 15.
"""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import pages
from cluster import example
from cluster.hosts import FOLDER, LOGS
from cluster.load import Load
from cluster.procedures import PROCEDURES, SECRETS, Operator
from kit import ROOT, Failure, isolate, isolated, output_of
from pages import Place

TIMEOUT = 3600
# These blocks need ordain.toml or a lone PostgreSQL, which this cluster lacks.
# Each has the test that runs its command, and the text
# that both the block and that test must contain.
ON_ONE_SERVER = {
    Place(SECRETS, "Back up the key"): ("tests/release/second_day.sh", "grep '^keys' /etc/ordain/ordain.toml"),
    Place(SECRETS, "Continue without a lost key"): ("tests/servers/standalone/secrets/commands.rs", "db forget-key"),
    Place("docs/operations/upgrade-postgresql.md", "Upgrade a lone PostgreSQL"): (
        "tests/start_pages/equal_hosts/database_recipes.py",
        "pg_upgradecluster",
    ),
}


def install() -> None:
    output_of(ROOT / "scripts/lib/install.sh")
    output_of(ROOT / "scripts/lib/install.sh", "patroni")
    for name, packages in example.CONDA_PACKAGES.items():
        if not (FOLDER / name / "bin").exists():
            output_of("micromamba", "create", "--yes", "--prefix", FOLDER / name, "--channel", "conda-forge", *packages)


def become_init() -> None:
    """Returns in a child. This process stays behind, to reap the servers that have stopped."""
    if child := os.fork():
        while (ended := os.wait())[0] != child:
            pass
        sys.exit(os.waitstatus_to_exitcode(ended[1]))


def run(name: str, operator: Operator) -> None:
    print(f"--- {name}", flush=True)
    start = time.monotonic()
    with operator.load.running():
        PROCEDURES[name](operator)
    operator.load.compare("ns1", "ns2")
    operator.check()
    print(f"{name}: passed in {time.monotonic() - start:.0f} s; {operator.load.summary()}", flush=True)


def required_places() -> set[Place]:
    """The blocks that the procedures must run."""
    for place, (test, text) in ON_ONE_SERVER.items():
        if text not in pages.block(place).text or text not in (ROOT / test).read_text("utf-8"):
            raise Failure(f"{place}: the block and {test} must both contain {text}")
    guides = [str(page.relative_to(ROOT)) for page in (ROOT / "docs/operations").glob("*.md")]
    guides.remove(pages.HOSTS)
    return {block.place for page in (*guides, SECRETS) for block in pages.blocks(page)} - set(ON_ONE_SERVER)


def run_isolated(binary: Path, names: list[str]) -> None:
    required = required_places()
    isolate()
    become_init()
    hosts = example.start(binary)
    operator = Operator(hosts, Load(hosts))
    operator.check()
    for name in names or PROCEDURES:
        run(name, operator)
    skipped = required - operator.followed
    if skipped and not names:
        raise Failure("\n".join(f"{place}: no procedure runs it" for place in skipped))


def main() -> None:
    match sys.argv[1:]:
        case ["--isolated", binary, *names]:
            run_isolated(Path(binary), names)
        case [binary, *names] if Path(binary).is_file() and set(names) <= set(PROCEDURES):
            install()
            shutil.rmtree(LOGS, ignore_errors=True)
            inner = [sys.executable, "-B", __file__, "--isolated", str(Path(binary).resolve()), *names]
            sys.exit(subprocess.run(isolated(TIMEOUT, *inner), check=False).returncode)
        case _:
            print(__doc__, f"Procedures: {', '.join(PROCEDURES)}", sep="\n", file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"FAILED: {failure}")
