"""The two kinds of rows, and how each is run and judged."""

import re
import signal
import threading
import time
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from clusters import Cluster
from kit import Failure, attempt, attempts
from readers import EXIT_CODES, READERS, Entry, doctor, log_of, status
from sites import DEFAULT_HEARTBEAT, Pair, Site

# Two minutes by default. A failure lasts at least this long, so that late blame of another part shows.
LIMIT_HEARTBEATS = 12
# The longest threshold, and the two reads that the log and the metric need.
QUIET_HEARTBEATS = 9
# Seconds for a busy machine, and for the timeouts that a shorter heartbeat interval does not shorten.
SLACK = 40


@dataclass(frozen=True)
class Remedy:
    """What `ordain status` has printed. A row may take only the steps that are in it."""

    text: str

    @staticmethod
    def of(found: Iterable[Entry]) -> "Remedy":
        return Remedy("\n".join(f"{one.problem}; {one.fix}" for one in found))

    def says(self, words: str) -> None:
        if words not in self.text:
            raise Failure(f"the remedy does not say {words!r}: {self.text}")

    def command(self, start: str) -> str:
        self.says(f"`{start}")
        return start + self.text.partition(f"`{start}")[2].partition("`")[0]


# Breaks something, yields, and follows the remedy that it is sent. What follows a second yield cleans up.
Steps = Generator[None, Remedy, None]


def apply_as_told(site: Pair | Cluster, name: str, fix: Remedy) -> None:
    """Reloads a process, applies its pool file or restarts it, whichever the remedy says."""
    if "`systemctl reload" in fix.text:
        site.send(name, signal.SIGHUP)
    elif "`ordain pool update`" in fix.text:
        site.admin("ordain pool update", name)
    else:
        fix.says("`systemctl restart")
        site.restart(name)


def limit(site: Site) -> float:
    return LIMIT_HEARTBEATS * site.heartbeat + (SLACK if site.heartbeat < DEFAULT_HEARTBEAT else 0)


def pause(site: Site) -> None:
    time.sleep(min(2 * site.heartbeat, 3))


def listed(found: Iterable[Entry]) -> str:
    return "; ".join(map(str, found)) or "nothing"


def next_remedy(site: Site, words: str) -> Remedy:
    """Waits until `ordain status` says this, for a repair in which one remedy leads to another."""
    for _ in attempts(limit(site), 1):
        if words in (fix := Remedy.of(status(site))).text:
            break
    fix.says(words)
    return fix


def expect_no_dns(site: Site, on: str = "") -> None:
    """On a host whose Ordain has ended, `ordain status` must not wait for missed heartbeats."""
    done = attempt("ordain status", site.env(on))
    if done.returncode != EXIT_CODES["CRITICAL"] or "answers no DNS" not in done.stdout.partition("\n")[0]:
        raise Failure(f"status on the stopped host gave {done.returncode}: {done.stdout}{done.stderr}")


def await_ok(site: Site, readers: dict[str, Callable[[Site], list[Entry]]] = READERS) -> None:
    def complaints(names: Iterable[str]) -> str:
        with ThreadPoolExecutor() as pool:
            shown = pool.map(lambda name: (name, readers[name](site)), names)
            return ", ".join(f"{name}: {listed(found)}" for name, found in shown if found)

    # The commands cost the most, so they run only once the other readers are OK.
    for _ in attempts(limit(site), 1):
        if not (left := complaints(("log", "api")) or complaints(readers)):
            return
    raise Failure(f"not OK after {limit(site):.0f} s: {left}")


def expect_to_stay_ok(site: Site) -> None:
    """For a remedy that could cause another problem, which is reported only after its threshold."""
    end = time.monotonic() + QUIET_HEARTBEATS * site.heartbeat
    while time.monotonic() < end:
        if found := status(site):
            raise Failure(f"the remedy has led to {listed(found)}")
        pause(site)


def begin(site: Site) -> None:
    """Waits until every reader is OK, and forgets what the logs have raised so far."""
    site.watched = site.MAIN
    if isinstance(site, Cluster):
        # A Raft check from just before the last remedy shows only with the next heartbeat, even after a moment of OK.
        time.sleep(2 * site.heartbeat)
    await_ok(site)
    for name in site.processes:
        log_of(site, name).raised.clear()


@dataclass
class Outcome:
    # The first error of each kind.
    errors: dict[str, str] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)

    def blames(self, reader: str, found: Iterable[Entry], when: str = "") -> None:
        for one in found:
            self.errors.setdefault(f"{reader} {one.check}", f"{reader} wrongly shows{when}: {one}")


@dataclass(frozen=True)
class Broken:
    name: str
    site: type[Site]
    steps: Callable[[Any], Steps]
    check: str
    level: str
    # A pattern that the text of every entry must match.
    part: str
    # A pattern that the text of one entry must match.
    cause: str = ""
    # Further checks that may name the same part.
    also: tuple[str, ...] = ()
    # By reader, a check under which it may name the part instead, such as that of a probe of `doctor`.
    instead: dict[str, str] = field(default_factory=dict)
    # The readers that cannot exist during this failure, with the reason.
    absent: dict[str, str] = field(default_factory=dict)
    # The service for whose first process `doctor` runs, if not for the watched one.
    doctor_on: str = ""
    # By check, a pattern for a true effect of the failure, which any reader may show beside it.
    effects: dict[str, str] = field(default_factory=dict)
    # A pattern for a true effect of the failure, which only a probe of `doctor` can see.
    probed_effect: str = ""
    # A pattern for a true part of the failure, which a reader may show until it names the whole.
    at_first: str = ""
    # A pattern for a true problem that the log may raise between the remedy and OK.
    during_repair: str = ""
    # True if `ordain status` must end up with exactly one problem.
    is_single: bool = False
    # The heartbeat intervals for which Ordain takes the failure for a rolling change. They extend the time limit.
    tolerated: int = 0

    def is_right(self, reader: str, one: Entry) -> bool:
        if one.check in self.effects:
            return not one.problem or bool(re.search(self.effects[one.check], one.problem))
        if one.problem and not re.search(self.part, one.problem):
            return False
        if one.check == self.check:
            return one.level in ("", self.level)
        if reader == "doctor" and self.probed_effect and re.search(self.probed_effect, one.problem):
            return True
        return one.check in (*self.also, self.instead.get(reader))

    def is_named(self, reader: str, found: list[Entry]) -> bool:
        main = [one for one in found if one.check in (self.check, self.instead.get(reader))]
        return any(self.is_right(reader, one) and (not one.problem or re.search(self.cause, one.problem)) for one in main)

    def run(self, site: Site, outcome: Outcome) -> None:
        doctor_on = site.running(self.doctor_on)[0] if self.doctor_on else ""
        readers = READERS | {"doctor": partial(doctor, on=doctor_on)}
        allowed = limit(site) + self.tolerated * site.heartbeat
        steps = self.steps(site)
        next(steps)
        broken_at = time.monotonic()
        seconds: dict[str, float] = {}

        def watch(reader: str) -> list[Entry]:
            while True:
                found, elapsed = readers[reader](site), time.monotonic() - broken_at
                if self.at_first and reader not in seconds:
                    found = [one for one in found if not re.search(self.at_first, one.problem)]
                outcome.blames(reader, (one for one in found if not self.is_right(reader, one)), f" after {elapsed:.0f} s")
                if self.is_named(reader, found) and (reader in seconds or elapsed <= allowed):
                    seconds.setdefault(reader, elapsed)
                    if elapsed >= LIMIT_HEARTBEATS * site.heartbeat:
                        return found
                    if reader in ("url", "doctor"):
                        # These cost the most, so they are asked only once more.
                        time.sleep(LIMIT_HEARTBEATS * site.heartbeat - elapsed)
                        continue
                elif elapsed > allowed:
                    outcome.errors[reader] = f"{reader} has not named it in time, and shows {listed(found)}"
                    return found
                elif reader in seconds and not found:
                    outcome.errors[reader] = f"{reader} is OK again after {elapsed:.0f} s, without a remedy"
                pause(site)

        present = [reader for reader in readers if reader not in self.absent]
        with ThreadPoolExecutor(len(present)) as pool:
            shown = dict(zip(present, pool.map(watch, present), strict=True))
        outcome.notes.append(", ".join(f"{reader} {seconds[reader]:.0f} s" for reader in present if reader in seconds))
        if self.is_single and len(shown["status"]) != 1:
            outcome.errors["count"] = f"status should show one problem, and shows {listed(shown['status'])}"

        raised_before = len(log_of(site).raised)
        with suppress(StopIteration):
            steps.send(Remedy.of(shown["status"]))
        repaired_at = time.monotonic()
        await_ok(site, readers)
        outcome.notes.append(f"OK {time.monotonic() - repaired_at:.0f} s after the remedy")
        for number, one in enumerate(log_of(site).raised):
            is_of_repair = number >= raised_before and self.during_repair and re.search(self.during_repair, one.problem)
            if not is_of_repair and not self.is_right("log", one):
                outcome.blames("log", [one])
        next(steps, None)


@dataclass(frozen=True)
class Harmless:
    name: str
    site: type[Site]
    operation: Callable[[Any], None]
    # A pattern for a true effect of the operation, which only a probe of `doctor` can see.
    probed_effect: str = ""

    def is_probed(self, reader: str, one: Entry) -> bool:
        return reader == "doctor" and bool(self.probed_effect and re.search(self.probed_effect, one.problem))

    def run(self, site: Site, outcome: Outcome) -> None:
        is_over = threading.Event()

        def watch() -> int:
            rounds = 0
            while not is_over.is_set():
                with site.unwatched:
                    for name, read in READERS.items():
                        outcome.blames(name, (one for one in read(site) if not self.is_probed(name, one)))
                rounds += 1
                is_over.wait(1)
            return rounds

        with ThreadPoolExecutor(1) as pool:
            rounds = pool.submit(watch)
            try:
                self.operation(site)
                time.sleep(QUIET_HEARTBEATS * site.heartbeat)
            finally:
                is_over.set()
        outcome.notes.append(f"every reader was asked {rounds.result()} times")
        for name in site.processes:
            outcome.blames(f"the log of {name}", log_of(site, name).raised)


Row = Broken | Harmless
