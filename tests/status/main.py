#!/usr/bin/env python3
"""Breaks one part of a real deployment at a time, and checks what each reader of the list of problems shows.

The rows are in table.py. The sites run side by side, each in its own network, mount and PID namespaces, so the machine
does not change and no process stays. Needs root.

The rows run in the order given. The readers are `ordain status` with and without `--url`, `ordain doctor`,
`/v2/status/findings`, the metric `ordain_findings` and the log.

| Site | Deployment | Runs the rows for |
|---|---|---|
| `pair` | The two servers of `ordain init` | `Pair` |
| `split` | The separate services of `scripts/cluster`, with RabbitMQ and BIND | `Split` and `Cluster` |
| `hosts` | The three equal hosts of `scripts/cluster`, without a broker | `Hosts` and `Cluster` |

A failure's row breaks one part. Every reader must name that part and no other, and must be OK again after the
printed remedy. During a harmless operation, every reader must stay OK. A new remedy for Raft needs a row in
`on_raft.py` that follows it.

The heartbeat interval is two seconds. `--default-intervals` tests the real limit of two minutes, and
`--keep FOLDER` keeps the logs.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatch
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from clusters import Hosts, Split
from kit import ROOT, Failure, isolated
from rows import Outcome, Row, begin
from sites import DEFAULT_HEARTBEAT, Pair, Site
from table import TABLE

SITES: dict[str, type[Site]] = {Pair.NAME: Pair, Split.NAME: Split, Hosts.NAME: Hosts}
SITE_TIMEOUT_HEARTBEATS = 2400


def select(site: str, patterns: list[str]) -> list[Row]:
    """The site's rows that match, in the order of the patterns."""
    rows = [row for row in TABLE if issubclass(SITES[site], row.site)]
    return list({row.name: row for pattern in patterns for row in rows if fnmatch(row.name, pattern)}.values())


def run_isolated(kind: type[Site], rows: list[Row], binary: Path, work: Path, heartbeat: float) -> None:
    """Appends each row's result to a file. Stops after a row that leaves the site broken."""
    # Other load on the machine must not delay the heartbeats.
    subprocess.run(["renice", "--priority", "-5", "--pid", str(os.getpid())], stdout=subprocess.DEVNULL, check=False)
    # faketime names a semaphore after its process id, and all sites have the same ids.
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev/shm"], check=True)
    site = kind(binary, work, heartbeat)
    begin(site)
    for row in rows:
        outcome, start = Outcome(), time.monotonic()
        try:
            row.run(site, outcome)
            begin(site)
        except Failure as failure:
            outcome.errors["site"] = str(failure)
        result = "FAILED" if outcome.errors else "ok"
        head = f"{result:6} {site.NAME} {row.name} ({time.monotonic() - start:.0f} s): {'; '.join(outcome.notes)}"
        print("\n         ".join([head, *outcome.errors.values()]), flush=True)
        with (work / "results").open("a") as results:
            print(result, file=results)
        if "site" in outcome.errors:
            return


def run_site(site: str, names: list[str], binary: Path, folder: Path, heartbeat: float) -> list[str]:
    """Returns the rows that have failed. The rest of a broken site's rows get a new site."""
    results: list[str] = []
    while left := names[len(results) :]:
        work = Path(tempfile.mkdtemp(prefix=f"{site}.{left[0]}.", dir=folder))
        # The users of Ordain and of PostgreSQL must reach the files.
        work.chmod(0o755)
        (work / "results").touch()
        own = [sys.executable, "-B", __file__, f"--isolated={work}", f"--heartbeat={heartbeat}", f"--site={site}"]
        done = subprocess.run(isolated(SITE_TIMEOUT_HEARTBEATS * heartbeat, *own, str(binary), *left), check=False)
        results += (work / "results").read_text().split()
        if done.returncode:
            results += ["FAILED"] * (len(names) - len(results))
    return [f"{site}:{name}" for name, result in zip(names, results, strict=True) if result != "ok"]


def main() -> None:
    known = " ".join(dict.fromkeys(row.name for row in TABLE))
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"Rows: {known}")
    parser.add_argument("binary", type=Path)
    parser.add_argument("rows", nargs="*", default=["*"], help="names of rows, or patterns such as 'broker-*'")
    parser.add_argument("--site", choices=SITES, help="only the rows of this site")
    parser.add_argument("--heartbeat", type=float, default=2, metavar="SECONDS", help="the heartbeat interval (2)")
    parser.add_argument(
        "--default-intervals",
        dest="heartbeat",
        action="store_const",
        const=DEFAULT_HEARTBEAT,
        help="use Ordain's default timers, and a limit of exactly two minutes",
    )
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="leave the servers' files and logs in this folder")
    parser.add_argument("--isolated", type=Path, help=argparse.SUPPRESS)
    args = parser.parse_intermixed_args()
    by_site = {site: select(site, args.rows) for site in SITES if args.site in (None, site)}
    rows = [row for selected in by_site.values() for row in selected]
    if unknown := [pattern for pattern in args.rows if not any(fnmatch(row.name, pattern) for row in rows)]:
        parser.error(f"no row matches {', '.join(unknown)}")
    if args.isolated:
        run_isolated(SITES[args.site], rows, args.binary, args.isolated, args.heartbeat)
        return

    subprocess.run([ROOT / "scripts/lib/install.sh"], check=True)
    start = time.monotonic()
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor() as pool:
        Path(temporary).chmod(0o755)
        folder = Path(args.keep or temporary).resolve()
        folder.mkdir(exist_ok=True)
        runs = [
            pool.submit(run_site, site, [row.name for row in selected], args.binary.resolve(), folder, args.heartbeat)
            for site, selected in by_site.items()
        ]
        failed = [name for run in runs for name in run.result()]
    print(f"{len(rows) - len(failed)} of {len(rows)} rows passed in {time.monotonic() - start:.0f} s")
    if failed:
        sys.exit(f"FAILED: {' '.join(failed)}")


if __name__ == "__main__":
    main()
