#!/usr/bin/env python3
"""Breaks one part of a real deployment at a time, and checks what each reader of the list of problems shows.

The rows are in table.py. The sites run side by side, each in its own network, mount and PID namespaces, so the machine
does not change and no process stays. Needs root.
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

from rows import Outcome, Row, begin
from sites import DEFAULT_HEARTBEAT, ROOT, Cluster, Failure, Pair
from table import TABLE

SITES = {"pair": Pair, "cluster": Cluster}
SITE_TIMEOUT_HEARTBEATS = 2400


def run_isolated(rows: list[Row], binary: Path, work: Path, heartbeat: float) -> None:
    """Appends each row's result to a file. Stops after a row that leaves the site broken."""
    # Other load on the machine must not delay the heartbeats.
    subprocess.run(["renice", "--priority", "-5", "--pid", str(os.getpid())], stdout=subprocess.DEVNULL, check=False)
    # faketime names a semaphore after its process id, and both sites have the same ids.
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev/shm"], check=True)
    site = rows[0].site(binary, work, heartbeat)
    begin(site)
    for row in rows:
        outcome, start = Outcome(), time.monotonic()
        try:
            row.run(site, outcome)
            begin(site)
        except Failure as failure:
            outcome.errors["site"] = str(failure)
        result = "FAILED" if outcome.errors else "ok"
        head = f"{result:6} {row.name} ({time.monotonic() - start:.0f} s): {'; '.join(outcome.notes)}"
        print("\n         ".join([head, *outcome.errors.values()]), flush=True)
        with (work / "results").open("a") as results:
            print(result, file=results)
        if "site" in outcome.errors:
            return


def run_site(names: list[str], binary: Path, folder: Path, heartbeat: float) -> list[str]:
    """Returns the rows that have failed. The rest of a broken site's rows get a new site."""
    results: list[str] = []
    while left := names[len(results) :]:
        work = Path(tempfile.mkdtemp(prefix=f"{left[0]}.", dir=folder))
        # The users of Ordain and of PostgreSQL must reach the files.
        work.chmod(0o755)
        (work / "results").touch()
        timeout = ["timeout", "--signal=KILL", "--foreground", str(SITE_TIMEOUT_HEARTBEATS * heartbeat)]
        unshare = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        own = [sys.executable, "-B", __file__, f"--isolated={work}", f"--heartbeat={heartbeat}", str(binary), *left]
        done = subprocess.run([*timeout, *unshare, *own], check=False)
        results += (work / "results").read_text().split()
        if done.returncode:
            results += ["FAILED"] * (len(names) - len(results))
    return [name for name, result in zip(names, results, strict=True) if result != "ok"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"Rows: {' '.join(row.name for row in TABLE)}")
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
    rows = [row for row in TABLE if args.site is None or row.site is SITES[args.site]]
    if unknown := [pattern for pattern in args.rows if not any(fnmatch(row.name, pattern) for row in rows)]:
        parser.error(f"no row matches {', '.join(unknown)}")
    rows = [row for row in rows if any(fnmatch(row.name, pattern) for pattern in args.rows)]
    if args.isolated:
        run_isolated(rows, args.binary, args.isolated, args.heartbeat)
        return

    subprocess.run([ROOT / "scripts/lib/install.sh"], check=True)
    start = time.monotonic()
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor() as pool:
        Path(temporary).chmod(0o755)
        folder = Path(args.keep or temporary).resolve()
        folder.mkdir(exist_ok=True)
        by_site = [[row.name for row in rows if row.site is site] for site in SITES.values()]
        runs = [pool.submit(run_site, names, args.binary.resolve(), folder, args.heartbeat) for names in by_site]
        failed = [name for run in runs for name in run.result()]
    print(f"{len(rows) - len(failed)} of {len(rows)} rows passed in {time.monotonic() - start:.0f} s")
    if failed:
        sys.exit(f"FAILED: {' '.join(failed)}")


if __name__ == "__main__":
    main()
