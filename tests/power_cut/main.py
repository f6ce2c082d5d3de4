#!/usr/bin/env python3
"""Cuts the power under a server on SQLite while clients write, and starts it again on what had been synced.

    tests/power_cut/main.py ORDAIN

Needs a C compiler and a dynamically linked binary, but no privilege. disk.py says which writes a cut drops. The power
fails during the first start, after the first acknowledged change, under load, and in and after WAL checkpoints.
After each cut:
- the database passes SQLite's checks of integrity and foreign keys, and the server starts;
- no zone's serial is lower than one that DNS had served;
- the API lists every acknowledged change, and no request is half applied;
- DNS comes to serve exactly what the API lists.

A control ends the run: on a disk that ignores syncs, the same checks must find acknowledged changes lost.

ORDAIN_TEST_SEED chooses the requests, the syncs during which the power fails, and the torn blocks. It does not fix the
order of threads, so a failure may need several runs to repeat.
"""

import http.client
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from random import Random

from clients import LOST, SHARED_ZONE, Client, Stored, create_zone, records_of, zones_of
from disk import Disk, Moment
from server import TIMEOUT, Failure, Server

DEFAULT_SEED = "1"
CLIENTS = 12
DATABASE = "ordain.db"
# The last sync hangs for this long before the server dies. Whatever does not wait for it has time to show.
LAST_SYNC_SECONDS = 0.3
# The longest wait for a moment. A debug build on a busy machine is slow to reach a checkpoint.
LOAD_SECONDS = 60


class Host:
    """A machine that begins with an empty disk, and its clients."""

    def __init__(self, binary: Path, work: Path, random: Random) -> None:
        self._binary = binary
        self._work = work
        self._random = random
        self._root = Path(tempfile.mkdtemp(dir=work))
        # The server creates both folders.
        self._data = self._root / "lib" / "ordain"
        self._clients = [Client(f"c{number}", Random(random.random())) for number in range(CLIENTS)]
        # The highest serial that DNS has served, by zone.
        self._serials: dict[str, int] = {}

    @contextmanager
    def running(self, moment: Moment | None = None, is_torn: bool = False) -> Iterator[Server]:
        """Starts the server. Afterwards only what was synced is left."""
        with closing(Disk(self._root, self._work / "disk")) as disk:
            disk.moment = moment
            server = Server(self._binary, self._work / "report_syncs.so", disk, self._data, self._work / "log")
            try:
                if server.wait_until_ready() and moment is None:
                    self._check(server)
                yield server
            finally:
                server.kill()
            disk.drop_unsynced(Random(self._random.random()) if is_torn else None)
        self._check_integrity()

    def share_a_zone(self, server: Server) -> None:
        path = create_zone(server, SHARED_ZONE)
        key = server.request("POST", f"{path}/update_keys", {"name": "clients.example."})
        for client in self._clients:
            client.key = key
        self._compare(Stored.read(server))

    def write_until(self, server: Server, moment: Moment) -> int:
        """Writes until the power fails at `moment`, counted from the first acknowledgement. Returns their number."""
        is_dying = threading.Event()

        def repeat(step: Callable[[], None]) -> None:
            try:
                while not is_dying.is_set():
                    step()
            except (OSError, http.client.HTTPException):
                if not is_dying.is_set():
                    raise

        def acknowledgements() -> int:
            return sum(client.acknowledgements for client in self._clients)

        before = acknowledgements()
        steps = [partial(client.write, server) for client in self._clients] + [partial(self._watch, server)] * 2
        with ThreadPoolExecutor(len(steps)) as pool:
            tasks = [pool.submit(repeat, step) for step in steps]

            def has_failed() -> bool:
                return any(task.done() for task in tasks)

            try:
                wait_until(lambda: acknowledgements() > before or has_failed(), "a change is acknowledged")
                server.disk.moment = moment
                wait_until(lambda: server.disk.has_stopped.is_set() or has_failed(), f"{moment} comes", LOAD_SECONDS)
                time.sleep(LAST_SYNC_SECONDS)
            finally:
                is_dying.set()
                server.kill()
        for task in tasks:
            task.result()
        return acknowledgements() - before

    def _watch(self, server: Server) -> None:
        """Records the serials that DNS serves."""
        zones = [zone for client in self._clients for zone in zones_of(client.acknowledged)]
        for zone in [SHARED_ZONE, *zones]:
            serial = server.serial(zone)
            if serial is not None:
                self._serials[zone] = max(serial, self._serials.get(zone, 0))
        time.sleep(0.02)

    def _check_integrity(self) -> None:
        if not (self._data / DATABASE).exists():
            return
        # The check uses a copy, so that the server has to recover the WAL itself.
        with tempfile.TemporaryDirectory(dir=self._work) as copy:
            shutil.copytree(self._data, copy, dirs_exist_ok=True)
            with closing(sqlite3.connect(Path(copy, DATABASE))) as database:
                found = database.execute("PRAGMA integrity_check").fetchall()
                found += database.execute("PRAGMA foreign_key_check").fetchall()
        if found != [("ok",)]:
            raise Failure(f"the database is damaged: {found}")

    def _check(self, server: Server) -> None:
        deleted = {zone for client in self._clients for zone in client.deleted}
        # The serials come first, because the server raises them as it publishes the pending changes.
        serials = {zone: server.serial(zone) for zone in self._serials if zone not in deleted}
        stored = Stored.read(server)
        self._compare(stored)
        for zone, serial in serials.items():
            if serial is None or serial < self._serials[zone]:
                raise Failure(f"the serial of {zone} went back from {self._serials[zone]} to {serial}")
        for zone in sorted(deleted.union(zones_of(stored.state))):
            records = records_of(stored.state, zone) if zone in stored.state else None
            wait_until(partial(serves, server, zone, records), f"DNS serves {zone} as the API lists it")

    def _compare(self, stored: Stored) -> None:
        problems = [problem for client in self._clients if (problem := client.compare(stored))]
        if problems:
            raise Failure("\n".join(problems))


def serves(server: Server, zone: str, records: dict[str, str] | None) -> bool:
    return server.transfer(zone) == records


def wait_until(condition: Callable[[], bool], what: str, seconds: float = TIMEOUT) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting until {what}")
        time.sleep(0.01)


def report(when: str, server: Server, is_torn: bool, changes: int) -> None:
    kind = "torn" if is_torn else "clean"
    print(f"{kind} cut {when}, {server.disk.activity}, after {changes} changes", flush=True)


def cut_first_starts(new_host: Callable[[], Host], random: Random) -> None:
    with new_host().running() as server:
        syncs = server.disk.syncs
    for later in sorted(random.sample(range(syncs), 5)):
        host = new_host()
        is_torn = random.random() < 0.5
        with host.running(Moment(later=later), is_torn) as server:
            pass
        report("during the first start", server, is_torn, 0)
        with host.running() as server:
            create_zone(server, SHARED_ZONE)


def cut_under_load(host: Host, random: Random) -> None:
    with host.running() as server:
        changes = host.write_until(server, Moment())
    report("after the first change", server, False, changes)
    with host.running() as server:
        host.share_a_zone(server)
    cuts = [("under load", Moment(later=random.randrange(5, 40)), number % 2 == 1) for number in range(4)]
    # A checkpoint ends with the only sync of the database file. The next commit begins to overwrite the WAL.
    cuts += [("in a checkpoint", Moment(DATABASE), is_torn) for is_torn in (False, True)]
    cuts += [("after a checkpoint", Moment(DATABASE, random.randint(1, 3)), is_torn) for is_torn in (False, True)]
    random.shuffle(cuts)
    for when, moment, is_torn in cuts:
        with host.running(is_torn=is_torn) as server:
            changes = host.write_until(server, moment)
        report(when, server, is_torn, changes)


def expect_loss_without_syncs(host: Host) -> None:
    # This start also checks the last cut before the control.
    with host.running() as server:
        server.disk.ignores_syncs = True
        changes = host.write_until(server, Moment(later=10))
    report("of a disk that ignores syncs", server, False, changes)
    try:
        with host.running():
            pass
    except Failure as failure:
        if LOST not in str(failure):
            raise
        print(f"as it must, the control finds losses of {str(failure).count(LOST)} clients")
    else:
        raise Failure("the control lost nothing, so this test cannot detect a missing sync")


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    seed = os.environ.get("ORDAIN_TEST_SEED") or DEFAULT_SEED
    print(f"ORDAIN_TEST_SEED={seed}", flush=True)
    random = Random(seed)
    # An exception stops the server and removes the files.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="ordain-power-") as folder:
        work = Path(folder).resolve()
        source = Path(__file__).with_name("report_syncs.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", work / "report_syncs.so", source], check=True)
        new_host = partial(Host, Path(sys.argv[1]).resolve(), work, random)
        try:
            cut_first_starts(new_host, random)
            host = new_host()
            cut_under_load(host, random)
            expect_loss_without_syncs(host)
        except (Failure, sqlite3.DatabaseError) as failure:
            print("The end of the server's log:", *(work / "log").read_text().splitlines()[-20:], sep="\n")
            print(f"FAILED with ORDAIN_TEST_SEED={seed}: {failure}")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
