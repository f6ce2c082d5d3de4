#!/usr/bin/env python3
"""Follows the guides for a cluster of equal hosts, from the Debian package, and breaks the cluster under writes.

  tests/start_pages/three_hosts.py FILE             all scenarios, which must run every block; needs root
  tests/start_pages/three_hosts.py FILE SCENARIO…   only these

FILE is the package, or a binary to make one from. Each scenario has its own cluster inside private network, mount and
PID namespaces. Its output and its hosts' logs are in target/hosts/SCENARIO.

  ORDAIN_HOSTS_JOBS       how many scenarios run together; the default is 2
  ORDAIN_TEST_PREVIOUS    the binary of the previous release, which `upgrade` otherwise builds

- `set_up`, `open_api`: The guide, its commands a second time, and the API with TLS.
- `routine`: An import, a drill, a database whose name the cluster serves, and a change of the pool on one host.
- `killed`, `frozen`, `cut_off`, `cut_from_database`, `rebuilt`: That fault hits each host in turn. Changes must
  become ACTIVE, 24 secondary zones must be refreshed without NOTIFY, and the first problem of `ordain status` must
  name the host. A rebuild must revoke the host's token.
- `broker`: The guide with one RabbitMQ node, and each of those faults once.
- `fail_over`: A synchronous standby is promoted, while one host reaches only the former primary. That host must
  take no write, and must come to answer SERVFAIL.
- `former_primary`: The same with an asynchronous standby, and a restart of that host. Writes pause during the
  promotion.
- `no_database`: PostgreSQL crashes, and one host restarts without it. All must answer every query.
- `five_and_back`, `transport`, `from_sqlite`, `upgrade`: The procedures; hosts in service must take every write.
  `from_sqlite` then edits its pool files. `upgrade` starts from the previous release, and edits nothing.
- `pool_to_database`: A cluster with pool files switches its pool to the database, and then applies no file.
- `restore`: A backup and a dump are restored under the running hosts, and one restore is undone. Then the database's
  host is lost, and a nightly backup restored. No query may fail, and `ordain status` must report OK after each.
- `lone_upgrade`: PostgreSQL goes to its next major version under writes.
- `two_of_three_lost`: Both hosts are replaced, and the survivor keeps its ledger.
- `standby`: The guide's standby is added, lost and copied again, and promoted a minute after the primary's loss.
- `patroni`: The example's three database hosts switch over, and then lose their primary.
- `balancer`: The guide's HAProxy must give right links and client addresses, verify the hosts' certificates, follow
  their health, and fail no write in a rolling restart.
- `pooler`: The hosts work behind PgBouncer's default pool. If the pool is too small, the commands must name the limit.

During faults and procedures, each host gets one write and ten queries a second, and none is retried. Hosts in
service must answer every query. Afterwards each host must serve every acknowledged change, with valid signatures,
and `ordain status` must be OK. The suite prints the time until ACTIVE, but requires no speed.

In the following scenarios one host is unfit, and must say so in `ordain status` or its health check. Instead of those
clients, a validating Unbound that knows only the hosts' public addresses must resolve every name.

- `no_private_network`: A host loses PostgreSQL and Raft. It must answer SERVFAIL while it reaches a newer host.
- `wrong_clock`: A host is 30 days behind, and then two hours ahead. Every signature must stay valid.
- `emptied_database`: A host restarts beside an empty database, and must answer. A dump is restored, and then an
  empty database accepted.
- `bad_setting`: A host fails to start, starts with a wrong DNS address or Raft secret, and is stopped.
- `removed_member`: A host that was replaced at another address boots again. It must change nothing, and its token
  must be revoked.
- `removed_member_with_files`: The same in a cluster that began on SQLite, where each host has a pool file.

The scenarios for the local copy compare each host's responses and TSIG-signed transfers with those from before the
fault. They have signed zones, a secondary zone and a private pool, and use the same Unbound.

- `local_copy`: Without PostgreSQL, each host restarts, and then all are killed and one returns. A host that missed
  changes must yield to a newer one, and a deleted zone must not return.
- `local_copy_split`: The same for three mdns processes of the split layout, which also lose RabbitMQ.
- `unusable_database`: PostgreSQL hangs while the cache is too small, and is read-only at a start. Also the expiry of a
  secondary zone, `/healthcheck/dns`, NSID and the metrics.
- `damaged_copy`: A host is killed while it writes its copy. The file is then truncated, replaced with that of
  another deployment, and made read-only. That deployment imports what `ordain db export-copy` wrote.

`edges` adds an edge behind a round trip of 100 ms, and BIND, Knot and NSD as outside secondaries that only NOTIFY keeps
current. The edge must enter no NS record before it has every zone. Under writes, each host is killed in turn, and the
edge is cut off for a minute. All seven servers must then equal the API, and Unbound must resolve a subzone through each.
The edge must also answer without any host. At the end, an edge with an anycast address is added, and the first removed.

Each host has its own namespaces and disk. A script stands in for systemd, and restarts no crashed process.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import pages
from equal_hosts import (
    balancer,
    damaged_copy,
    database_recipes,
    edges,
    faults,
    local_copy,
    pooler,
    procedures,
    routine,
    unfit,
)
from equal_hosts.site import Site
from kit import ROOT, Failure, isolated, output_of, require

TIMEOUT = 1500
LOGS = ROOT / "target/hosts"
SCENARIOS = edges.SCENARIOS | faults.SCENARIOS | procedures.SCENARIOS | unfit.SCENARIOS | routine.SCENARIOS
SCENARIOS |= local_copy.SCENARIOS | damaged_copy.SCENARIOS | database_recipes.SCENARIOS
SCENARIOS |= balancer.SCENARIOS | pooler.SCENARIOS


def put_package(file: str, folder: Path) -> None:
    folder.mkdir()
    if file.endswith(".deb"):
        shutil.copy(file, folder)
    else:
        variables = (f"ORDAIN_BIN={file}", "ORDAIN_DEB_COMPRESSION=gzip", "DPKG_DEB_COMPRESSOR_LEVEL=1")
        output_of("env", *variables, ROOT / "scripts/package", folder)


def passes(name: str, packages: str) -> bool:
    shutil.rmtree(LOGS / name, ignore_errors=True)
    (LOGS / name).mkdir(parents=True)
    command = isolated(TIMEOUT, sys.executable, "-Bu", __file__, "--isolated", name, packages)
    output = LOGS / name / "output"
    start = time.monotonic()
    with output.open("w") as file:
        code = subprocess.run(command, stdout=file, stderr=file, check=False).returncode
    print(f"--- {name}: exit code {code} after {time.monotonic() - start:.0f} s\n{output.read_text()}", flush=True)
    return code == 0


def run(file: str, names: list[str]) -> None:
    output_of(ROOT / "scripts/lib/install.sh")
    output_of(ROOT / "scripts/lib/install.sh", "dpkg-shlibdeps")
    if "patroni" in names:
        output_of(ROOT / "scripts/lib/install.sh", "patroni")
    if "lone_upgrade" in names and not (database_recipes.NEW_POSTGRESQL / "bin").exists():
        prefix = database_recipes.NEW_POSTGRESQL
        output_of("micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", "postgresql=16")
    with tempfile.TemporaryDirectory() as packages:
        put_package(file, Path(packages, "current"))
        if "upgrade" in names:
            put_package(output_of(ROOT / "scripts/lib/previous.sh").strip(), Path(packages, "previous"))
        with ThreadPoolExecutor(int(os.environ.get("ORDAIN_HOSTS_JOBS", "2"))) as pool:
            results = {name: pool.submit(passes, name, packages) for name in names}
    failed = [name for name, passed in results.items() if not passed.result()]
    require(not failed, ", ".join(failed))


def check_coverage() -> None:
    guides = (pages.CLUSTER, pages.HOSTS, database_recipes.STANDBY, edges.GUIDE, balancer.GUIDE)
    places = {block.place for page in guides for block in pages.blocks(page)}
    followed = {line for name in SCENARIOS for line in (LOGS / name / "followed").read_text().splitlines()}
    skipped = [f"{place}: no scenario runs it" for place in places if str(place) not in followed]
    require(not skipped, "\n".join(skipped))


def run_isolated(name: str, packages: Path) -> None:
    require(os.getpid() == 1, "not in a private PID namespace")
    # Without a terminal, every prompt reads standard input.
    os.setsid()
    site = Site(packages, LOGS / name)
    SCENARIOS[name](site)
    (LOGS / name / "followed").write_text("".join(f"{place}\n" for place in site.followed))


def main() -> None:
    match sys.argv[1:]:
        case ["--isolated", name, packages]:
            run_isolated(name, Path(packages))
        case [file] if Path(file).is_file():
            run(file, list(SCENARIOS))
            check_coverage()
        case [file, *names] if Path(file).is_file() and set(names) <= set(SCENARIOS):
            run(file, names)
        case _:
            print(__doc__, f"Scenarios: {', '.join(SCENARIOS)}", sep="\n", file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"FAILED: {failure}")
