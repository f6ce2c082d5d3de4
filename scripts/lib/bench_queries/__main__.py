"""Measures the CPU time of an answer over UDP beside Knot and NSD, at a fixed rate, under dnsperf and at saturation.

The servers take short turns on one core, and the client runs on another. The time is user and system time of all of a
server's threads. A figure is the median of its turns, and a ratio is the median of the ratios within each round.
A wrong or a lost response ends the run. The last table has the time of a transfer of each large zone.
"""

import argparse
import contextlib
import fnmatch
import os
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from . import client, dnsperf, transfer
from .cases import CASES, Case, Zones
from .servers import Server, Site

# At a fixed rate, Ordain's CPU time over Knot's is at most this.
CPU_TARGET = 0.9
SOA_CPU_TARGET = 1.25
DNSPERF_TARGET = 1.0
# The same for the time of a transfer.
TRANSFER_TARGET = 0.5
# At saturation, Ordain's answers for each CPU second over those of the better of Knot and NSD are at least this.
SATURATION_TARGET = 1.1
# A turn gets a note if it reaches less than this share of its rate, or of its core's time.
FULL_SHARE = 0.9
DNSPERF_RATE = 30_000


@dataclass(frozen=True)
class Turn:
    answers_per_second: float
    # The shares of the turn in which the server ran, and in which it waited for its core.
    running: float
    waiting: float

    @property
    def micros(self) -> float:
        return self.running / self.answers_per_second * 1e6


@dataclass(frozen=True)
class Load:
    title: str
    # None stands for saturation.
    rate: int | None
    # Makes the function that offers a case's queries to a server for one turn, and returns the number of responses.
    prepare: Callable[[Case], Callable[[Server], int]]
    # Replaces the targets of the benchmark's own client.
    target: float | None = None


def own_client(rate: int | None, options: argparse.Namespace) -> Load:
    def prepare(case: Case) -> Callable[[Server], int]:
        queries = case.queries(options.names)
        messages = queries if rate else client.bursts(queries)

        def offer(server: Server) -> int:
            load = client.offer(server.port, messages, len(queries[0]), rate, options.seconds)
            wrong = [header.hex(" ", 2) for header in load.headers if not case.accepts(header)]
            if wrong or load.answered != load.sent:
                lost = load.sent - load.answered
                raise SystemExit(f"{server.name}, {case}: lost {lost} of {load.sent}; wrong flags and counts: {wrong}")
            return load.answered

        return offer

    title = f"µs of CPU for each answer at {rate}/s" if rate else "Answers for each CPU second (µs each) at saturation"
    return Load(title, rate, prepare)


def usual_tool(file: Path, options: argparse.Namespace) -> Load:
    def prepare(case: Case) -> Callable[[Server], int]:
        file.write_text(case.lines(options.names))
        # Its start and its end take a part of a short turn.
        return lambda server: dnsperf.offer(server.port, case, str(file), DNSPERF_RATE, 3 * options.seconds)

    return Load(f"µs of CPU for each answer under dnsperf at {DNSPERF_RATE}/s", DNSPERF_RATE, prepare, DNSPERF_TARGET)


def take_turn(server: Server, offer: Callable[[Server], int]) -> Turn:
    before = server.times()
    begun = time.perf_counter()
    answered = offer(server)
    took = time.perf_counter() - begun
    after = server.times()
    running, waiting = (sum(new[at] - before.get(thread, (0, 0))[at] for thread, new in after.items()) for at in (0, 1))
    return Turn(answered / took, running / 1e9 / took, waiting / 1e9 / took)


def measure(servers: list[Server], offer: Callable[[Server], int], rounds: int) -> list[list[Turn]]:
    """The turns of each server."""
    turns: list[list[Turn]] = [[] for _ in servers]
    # The first round only warms up. Each round starts with another server, so that no server always follows the same.
    for number in range(rounds + 1):
        for step in range(len(servers)):
            at = (number + step) % len(servers)
            turns[at].append(take_turn(servers[at], offer))
    return [own[1:] for own in turns]


def limit(turns: list[Turn], rate: int | None) -> str | None:
    """What kept a server from the offered rate, or from using its whole core."""
    if rate:
        reached = median(turn.answers_per_second for turn in turns)
        return f"only {reached:.0f}/s" if reached < FULL_SHARE * rate else None
    running = median(turn.running for turn in turns)
    if running >= FULL_SHARE:
        return None
    is_idle = median(turn.running + turn.waiting for turn in turns) < FULL_SHARE
    return f"{running:.0%} busy, {'the client was the limit' if is_idle else 'other processes took the core'}"


def row(name: str, servers: list[Server], turns: list[list[Turn]], load: Load) -> list[str]:
    rate = load.rate
    *ordains, knot, nsd = turns
    micros = [median(turn.micros for turn in own) for own in turns]
    if rate:
        figures = [f"{each:.2f}" for each in micros]
        ratios = [median(ours.micros / theirs.micros for ours, theirs in zip(own, knot)) for own in ordains]
        target = load.target or (SOA_CPU_TARGET if CASES[name].question == "soa" else CPU_TARGET)
        verdict = f"≤ {target}: {'met' if ratios[0] <= target else 'missed'}"
    else:
        figures = [f"{1e6 / each:.0f} ({each:.2f})" for each in micros]
        best = knot if micros[-2] < micros[-1] else nsd
        ratios = [median(theirs.micros / ours.micros for ours, theirs in zip(own, best)) for own in ordains]
        verdict = f"≥ {SATURATION_TARGET}: {'met' if ratios[0] >= SATURATION_TARGET else 'missed'}"
    notes = [f"{server.name}: {note}" for server, own in zip(servers, turns) if (note := limit(own, rate))]
    return [name, *figures, *(f"{ratio:.2f}" for ratio in ratios), verdict, "; ".join(notes)]


def print_table(servers: list[Server], names: list[str], load: Load, rounds: int) -> None:
    ratios = [f"{server.name} / {'Knot' if load.rate else 'best'}" for server in servers[:-2]]
    head = [load.title, *(server.name for server in servers), *ratios, "Target", "Notes"]
    print(f"\n| {' | '.join(head)} |\n|{'---|' * len(head)}")
    for name in names:
        turns = measure(servers, load.prepare(CASES[name]), rounds)
        print(f"| {' | '.join(row(name, servers, turns, load))} |")


def print_transfers(servers: list[Server], all_zones: list[Zones], rounds: int) -> None:
    names = [server.name for server in servers]
    head = ["ms for an AXFR", *names, f"{names[0]} / Knot", "Target"]
    print(f"\n| {' | '.join(head)} |\n|{'---|' * len(head)}")
    for origin in (zones.origin(0) for zones in all_zones if zones.count == 1):
        records = len(servers[-1].dig("+time=60", origin, "AXFR"))
        times = [[transfer.seconds(server, origin, records) for server in servers] for _ in range(rounds)]
        figures = [f"{median(own) * 1000:.1f}" for own in zip(*times)]
        ratio = median(turn[0] / turn[-2] for turn in times)
        verdict = f"≤ {TRANSFER_TARGET}: {'met' if ratio <= TRANSFER_TARGET else 'missed'}"
        print(f"| {origin} of {records} records | {' | '.join(figures)} | {ratio:.2f} | {verdict} |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench-queries", description=__doc__)
    parser.add_argument(
        "patterns", nargs="*", metavar="CASE", help=f"a pattern such as 'small-*' for: {', '.join(CASES)}"
    )
    parser.add_argument("--beside", action="append", default=[], metavar="BINARY", help="a further Ordain; repeatable")
    parser.add_argument("--only", choices=["fixed", "dnsperf", "saturation", "transfer"], help="print one table")
    parser.add_argument("--rate", type=int, default=20_000, help="queries a second of the fixed load (%(default)s)")
    parser.add_argument("--names", type=int, default=100_000, help="names of a large zone (%(default)s)")
    parser.add_argument("--rounds", type=int, default=7, help="turns of each server in each case (%(default)s)")
    parser.add_argument("--seconds", type=float, default=0.3, help="length of a turn (%(default)s)")
    options = parser.parse_args()
    if min(options.rate, options.names, options.rounds, options.seconds) <= 0:
        parser.error("--rate, --names, --rounds and --seconds must be positive")
    for pattern in options.patterns:
        if not fnmatch.filter(CASES, pattern):
            parser.error(f"no case matches {pattern}")
    return options


def main() -> None:
    options = parse_options()
    names = [name for name in CASES if any(fnmatch.fnmatch(name, pattern) for pattern in options.patterns or ["*"])]
    all_zones = list(dict.fromkeys(CASES[name].zones for name in names))
    cores = sorted(os.sched_getaffinity(0))
    if len(cores) < 2:
        raise SystemExit("the client and the servers need a core each")
    os.sched_setaffinity(0, {cores[0]})
    # An exception unwinds the stack below, which stops the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="ordain-queries."))
        site = Site(stack, Path(folder), cores[-1])
        binaries = [("Ordain", os.environ["ORDAIN_BIN"]), *((Path(path).name, path) for path in options.beside)]
        servers = [site.start_ordain(name, binary, all_zones, options.names) for name, binary in binaries]
        servers += site.start_peers(servers[0], [origin for zones in all_zones for origin in zones.origins()])
        for server in servers:
            server.pin(site.core)
        loads = {
            "fixed": own_client(options.rate, options),
            "dnsperf": usual_tool(Path(folder, "queries"), options),
            "saturation": own_client(None, options),
        }
        for kind, load in loads.items():
            if options.only in (None, kind):
                print_table(servers, names, load, options.rounds)
        if options.only in (None, "transfer"):
            print_transfers(servers, all_zones, options.rounds)


main()
