"""Starts Ordain, Knot and NSD on 127.0.0.1, each with one thread for UDP, and reads their CPU time.

Knot and NSD get their zones from Ordain, so all three send the same records. None limits its rate of responses.
"""

import contextlib
import json
import os
import socket
import subprocess
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .cases import Zones

WAIT_SECONDS = 600

ORDAIN_CONFIG = """\
coordinator.state_path = "{folder}/coordinator"
database.url = "sqlite:{folder}/ordain.db"
api.listen = ["127.0.0.1:{api}"]
mdns.listen = ["127.0.0.1:{port}"]
mdns.allow_transfer = ["127.0.0.1/32"]
"""

KNOT_CONFIG = """\
server:
    listen: 127.0.0.1@{port}
    rundir: "{folder}"
    udp-workers: 1
    tcp-workers: 1
    background-workers: 1
database:
    storage: "{folder}"
log:
  - target: stderr
    any: warning
acl:
  - id: loopback
    address: 127.0.0.1
    action: transfer
zone:
"""
KNOT_ZONE = '  - domain: {origin}\n    file: "{file}"\n    acl: loopback\n'

NSD_CONFIG = """\
server:
    ip-address: 127.0.0.1@{port}
    username: ""
    chroot: ""
    database: ""
    pidfile: "{folder}/pid"
    xfrdfile: "{folder}/xfrd.state"
    xfrdir: "{folder}"
    zonelistfile: "{folder}/zone.list"
    server-count: 1
    minimal-responses: yes
    rrl-ratelimit: 0
    rrl-whitelist-ratelimit: 0
remote-control:
    control-enable: no
"""
NSD_ZONE = 'zone:\n    name: {origin}\n    zonefile: "{file}"\n    provide-xfr: 127.0.0.1 NOKEY\n'

PEERS = {"Knot": (["knotd"], KNOT_CONFIG, KNOT_ZONE), "NSD": (["nsd", "-d"], NSD_CONFIG, NSD_ZONE)}


@dataclass(frozen=True)
class Server:
    name: str
    port: int
    process: subprocess.Popen[bytes]
    log: Path

    def pin(self, core: int) -> None:
        """Moves every thread to one core. Knot binds its UDP thread to core 0, whatever it was started on."""
        for thread in threads(self.process.pid):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread.name), {core})

    def times(self) -> dict[Path, tuple[int, int]]:
        """The nanoseconds that each thread has run, and has waited for its core."""
        times = {}
        for thread in threads(self.process.pid):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                running, waiting, _ = (thread / "schedstat").read_text().split()
                times[thread] = (int(running), int(waiting))
        return times

    def wait_until(self, what: str, is_done: Callable[[], object]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS
        while not is_done():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"{self.name}: gave up waiting for {what}\n{self.log.read_text()[-4000:]}")
            time.sleep(0.2)

    def dig(self, *arguments: str) -> list[str]:
        """The records of the answer sections."""
        command = ["dig", "@127.0.0.1", "-p", str(self.port), "+noall", "+answer", "+onesoa", *arguments]
        lines = subprocess.run(command, capture_output=True, text=True, check=False).stdout.splitlines()
        return [line for line in lines if line and not line.startswith(";")]

    def wait_for_records(self, origins: list[str], kind: str) -> None:
        questions = [word for origin in origins for word in (origin, kind)]
        self.wait_until(f"{kind} records", lambda: {line.split()[0] for line in self.dig(*questions)} == set(origins))


def threads(pid: int) -> list[Path]:
    """The folders in /proc of the threads of a process and of its descendants. NSD answers from a grandchild."""
    found = []
    for thread in Path(f"/proc/{pid}/task").glob("*"):
        found.append(thread)
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            for child in (thread / "children").read_text().split():
                found += threads(int(child))
    return found


def free_port() -> int:
    with socket.socket() as tcp:
        tcp.bind(("127.0.0.1", 0))
        return int(tcp.getsockname()[1])


class Site:
    """Starts servers on one core, with their files below `folder`. They stop when `stack` closes."""

    def __init__(self, stack: contextlib.ExitStack, folder: Path, core: int) -> None:
        self.stack = stack
        self.folder = folder
        self.core = core

    def start(self, name: str, command: list[str], config: str, **values: int) -> Server:
        """Runs `command` with a file as its last argument, which is `config` with its placeholders filled in."""
        port = free_port()
        folder = self.folder / str(port)
        folder.mkdir()
        file = folder / "config.toml"
        file.write_text(config.format(folder=folder, port=port, **values))
        log = folder / "log"
        with log.open("w") as output:
            pinned = ["taskset", "--cpu-list", str(self.core), *command, str(file)]
            process = self.stack.enter_context(subprocess.Popen(pinned, stdout=output, stderr=output))
        self.stack.callback(process.terminate)
        return Server(name, port, process, log)

    def start_ordain(self, name: str, binary: str, all_zones: list[Zones], large: int) -> Server:
        api = free_port()
        server = self.start(name, [binary, "serve", "--config"], ORDAIN_CONFIG, api=api)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def call(method: str, path: str, body: str | None = None, kind: str = "application/json") -> Any:
            data = body.encode() if body else None
            request = urllib.request.Request(
                f"http://127.0.0.1:{api}{path}", data, {"Content-Type": kind}, method=method
            )
            with opener.open(request, timeout=WAIT_SECONDS) as response:
                return json.load(response)

        def is_ready() -> bool:
            with contextlib.suppress(OSError):
                call("GET", "/v2/zones")
                return True
            return False

        def is_settled() -> bool:
            return not call("GET", "/v2/zones?status=PENDING")["zones"]

        server.wait_until("the API", is_ready)
        call("PATCH", "/v2/quotas/noauth-project", json.dumps({"zones": -1, "zone_recordsets": -1, "zone_records": -1}))
        for zones in all_zones:
            for number in range(zones.count):
                call("POST", "/v2/zones/tasks/imports", zones.file(number, large), "text/dns")
            server.wait_for_records(zones.origins(), "SOA")
            if zones.denial:
                for zone in call("GET", f"/v2/zones?name={zones.label}*&limit={zones.count}")["zones"]:
                    call("PUT", f"/v2/zones/{zone['id']}/dnssec", json.dumps({"enabled": True, "denial": zones.denial}))
                server.wait_for_records(zones.origins(), "DNSKEY")
        server.wait_until("ACTIVE zones", is_settled)
        return server

    def start_peers(self, ordain: Server, origins: list[str]) -> list[Server]:
        """Starts Knot and NSD with copies of Ordain's zones."""
        files = {origin: self.folder / f"{origin}zone" for origin in origins}
        for origin, file in files.items():
            file.write_text("\n".join(ordain.dig("+time=60", origin, "AXFR")) + "\n")
        peers = []
        for name, (command, head, entry) in PEERS.items():
            entries = "".join(entry.format(origin=origin, file=file) for origin, file in files.items())
            peers.append(self.start(name, [*command, "-c"], head + entries))
            peers[-1].wait_for_records(origins, "SOA")
        return peers
