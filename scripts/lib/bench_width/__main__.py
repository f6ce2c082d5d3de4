"""Times each job through the interface that users call, at the usual size and at ten times that, on both databases.

The usual estate has 200 zones of about 30 recordsets and one of 5000, a history of 2000 changes, and a recordset of 400
addresses. A cell has the milliseconds on the clock, and in brackets the CPU time of the server, its database and the
command. The last lines name the jobs that grow faster than their work, and compare the jobs that have a target.
"""

import argparse
import contextlib
import fnmatch
import os
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from . import estate, jobs, resolver
from .jobs import Job
from .sites import Site

ZONES, BIG_SIZE, SCALES = 200, 5000, (1, 10)
# A job is reported if it grows this many times as fast as its work, and takes long enough to be measured.
TOLERANCE, NOTICEABLE_SECONDS = 2, 0.02
IMPORT = "import the small zones"
WITH_RESOLVERS = f"{IMPORT}, with resolvers"


@dataclass(frozen=True)
class Timing:
    seconds: float
    cpu_seconds: float
    grows: bool

    def __str__(self) -> str:
        return f"{self.seconds * 1000:.1f} ({self.cpu_seconds * 1000:.0f})"


Column = dict[str, Timing]


def time_job(site: Site, job: Job) -> Timing:
    times, cpu = [], site.cpu_seconds()
    for _ in range(job.repeats):
        begun = time.perf_counter()
        job.run()
        times.append(time.perf_counter() - begun)
    return Timing(median(times), (site.cpu_seconds() - cpu) / job.repeats, job.grows)


def run_site(
    binary: str,
    database: str,
    scale: int,
    settings: str,
    all_jobs: Callable[[Site], Iterator[Job]],
    options: argparse.Namespace,
) -> Column:
    column = {}
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ordain-width.")))
        files = estate.write(folder / "files", options.seed, ZONES * scale, ZONES, BIG_SIZE * scale)
        site = Site(stack, folder, binary, database, files)
        site.start(settings)
        for job in all_jobs(site):
            is_selected = any(fnmatch.fnmatch(job.name, pattern) for pattern in options.patterns or ["*"])
            if site.server:
                site.settle()
            if is_selected:
                column[job.name] = time_job(site, job)
                print(f"{database} x{scale}: {job.name}: {column[job.name]}", file=sys.stderr)
            elif job.prepares:
                time_job(site, job)
            if job.name == options.until:
                break
    return column


def measure(binary: str, database: str, scale: int, options: argparse.Namespace) -> Column:
    column = run_site(binary, database, scale, "", lambda site: jobs.all_of(site, scale), options)
    if IMPORT in column:
        settings = f'delegation.resolvers = ["127.0.0.1:{resolver.start()}"]\n'
        column[WITH_RESOLVERS] = run_site(binary, database, scale, settings, jobs.imports, options)[IMPORT]
    return column


def print_table(columns: dict[str, Column]) -> None:
    print(f"\n| Job | {' | '.join(columns)} |\n|{'---|' * (len(columns) + 1)}")
    for name in dict.fromkeys(name for column in columns.values() for name in column):
        print(f"| {name} | {' | '.join(str(column.get(name, '-')) for column in columns.values())} |")


def print_growth(columns: dict[str, Column], database: str) -> None:
    usual, large = (columns.get(f"{database} x{scale}", {}) for scale in SCALES)
    for name in (name for name in usual if name in large):
        work, growth = SCALES[1] if usual[name].grows else 1, large[name].seconds / usual[name].seconds
        if growth > TOLERANCE * work and large[name].seconds > NOTICEABLE_SECONDS:
            print(f"Grows faster than its work on {database}: {name}, {growth:.1f} times for {work} times the work")


def print_targets(columns: dict[str, Column], database: str) -> None:
    large = f"{database} x10"
    for ours, theirs, target in [
        ((large, WITH_RESOLVERS), (large, IMPORT), 2),
        ((large, "export --all"), (large, "dig's transfers of all"), 3),
        ((large, "merge into all"), (f"{large} beside", "merge into all"), 0.3),
        ((large, "replace, one match"), (f"{large} beside", "replace, one match"), 0.25),
        ((large, "check --hosted big"), ("sqlite x10", "check --hosted big"), 3),
        ((large, "preview of a paste, big"), (f"{database} x1", "preview of a paste, big"), 1.5),
        ((large, "undo, big"), (f"{database} x1", "undo, big"), 1.5),
    ]:
        one, other = (columns.get(column, {}).get(name) for column, name in (ours, theirs))
        if one and other and ours != theirs:
            ratio = one.seconds / other.seconds
            print(
                f"{': '.join(ours)} / {': '.join(theirs)} = {ratio:.2f}, {'met' if ratio <= target else 'missed'} ≤ {target}"
            )


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench-width", description=__doc__)
    parser.add_argument("patterns", nargs="*", metavar="JOB", help="a pattern of names, such as 'history:*'")
    parser.add_argument("--until", metavar="JOB", help="stop after this job")
    parser.add_argument("--database", choices=["sqlite", "postgres"], action="append", help="only this one; repeatable")
    parser.add_argument("--scale", type=int, choices=SCALES, action="append", help="only this size; repeatable")
    parser.add_argument("--seed", type=int, default=1, help="of the names and the zones' sizes (%(default)s)")
    parser.add_argument("--beside", metavar="BINARY", help="a further Ordain, such as the previous release")
    options = parser.parse_args()
    # An exception unwinds the stack, which stops the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    columns = {}
    databases = options.database or ["sqlite", "postgres"]
    for database in databases:
        for scale in options.scale or SCALES:
            columns[f"{database} x{scale}"] = measure(os.environ["ORDAIN_BIN"], database, scale, options)
            if options.beside:
                columns[f"{database} x{scale} beside"] = measure(options.beside, database, scale, options)
    print_table(columns)
    print()
    for database in databases:
        print_growth(columns, database)
        print_targets(columns, database)


main()
