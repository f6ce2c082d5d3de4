"""One server with its database on 127.0.0.1, and the interfaces by which users reach it."""

import contextlib
import json
import os
import random
import resource
import socket
import subprocess
import time
from collections.abc import Callable
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from .estate import Estate

WAIT_SECONDS = 900
CONFIG = """\
coordinator.state_path = "{folder}/state"
database.url = "{database}"
api = {{ listen = ["127.0.0.1:{api}"], drain_delay = "0s", powerdns = true }}
auth.strategy = "none"
mdns = {{ listen = ["127.0.0.1:{dns}"], allow_transfer = ["127.0.0.1/32"] }}
log.level = "warn"
central.quotas = {{ zones = -1, zone_recordsets = -1, zone_records = -1, recordset_records = -1, api_export_size = -1 }}
"""


def free_port() -> int:
    """A port below the ephemeral range, so that no client takes it between two starts."""
    for port in random.sample(range(10000, 30000), 100):
        with contextlib.suppress(OSError), socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
            return port
    raise SystemExit("no free port")


def cpu_seconds(pid: int) -> float:
    """The CPU time of a process and its descendants, including those that have ended."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()[11:15]
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + sum(cpu_seconds(int(child)) for child in children)
    return 0


class Site:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, binary: str, database: str, estate: Estate) -> None:
        self.folder, self.binary, self.estate = folder, binary, estate
        self.api_port, self.dns_port = free_port(), free_port()
        self.postgres: subprocess.Popen[bytes] | None = None
        self.database_url = f"sqlite:{folder}/ordain.db"
        if database == "postgres":
            port = free_port()
            command = ["scripts/lib/postgres.sh", str(port), "fsync=on", "synchronous_commit=on"]
            self.postgres = stack.enter_context(
                subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            )
            if not (self.postgres.stdout and self.postgres.stdout.readline().startswith(b"ready")):
                raise SystemExit("PostgreSQL does not start")
            self.database_url = f"postgresql://ordain@127.0.0.1:{port}/postgres?sslmode=disable"
        self.config = folder / "ordain.toml"
        self.connection = HTTPConnection("127.0.0.1", self.api_port, timeout=WAIT_SECONDS)
        self.server: subprocess.Popen[bytes] | None = None
        self.paths: dict[str, str] = {}
        self.keys: dict[str, str] = {}
        self.counter = 0
        stack.callback(self.stop)

    def start(self, settings: str = "") -> None:
        values = {"folder": self.folder, "database": self.database_url, "api": self.api_port, "dns": self.dns_port}
        self.config.write_text(CONFIG.format(**values) + settings)
        with (self.folder / "log").open("a") as log:
            self.server = subprocess.Popen([self.binary, "serve", "--config", self.config], stderr=log)

        def is_ready() -> bool:
            self.connection.close()
            with contextlib.suppress(ConnectionError):
                self.connection.request("GET", "/v2/zones?limit=1")
                return self.connection.getresponse().status == 200
            return False

        self.until("the API", is_ready)
        self.connection.close()

    def stop(self) -> None:
        if self.server:
            self.server.terminate()
            self.server.wait(WAIT_SECONDS)
        self.server = None

    def cpu_seconds(self) -> float:
        """Of the server, its database, and the commands that have ended."""
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        running = [process.pid for process in (self.server, self.postgres) if process]
        return usage.ru_utime + usage.ru_stime + sum(map(cpu_seconds, running))

    def until(self, what: str, is_done: Callable[[], object]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS
        while not is_done():
            if not self.server or self.server.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"gave up waiting for {what}\n{(self.folder / 'log').read_text()[-4000:]}")
            time.sleep(0.005)

    def settle(self) -> None:
        # The server may have closed the connection while a command ran.
        self.connection.close()
        self.until("ACTIVE zones", lambda: not self.call("GET", "/v2/zones?status=PENDING&limit=1")["zones"])

    def analyse(self) -> None:
        """Gives PostgreSQL the statistics that autovacuum would have gathered within minutes."""
        if self.postgres:
            self.run("psql", "--quiet", "--command", "ANALYZE", self.database_url)

    def new_label(self) -> str:
        self.counter += 1
        return f"new{self.counter}"

    def call(self, method: str, path: str, body: object = None) -> Any:
        data = None if body is None else json.dumps(body)
        self.connection.request(method, path, data, {"Content-Type": "application/json", "X-API-Key": "unchecked"})
        response = self.connection.getresponse()
        content = response.read()
        if response.status >= 300:
            raise SystemExit(f"{method} {path}: {response.status} {content[:1000].decode(errors='replace')}")
        return json.loads(content or "null")

    def last_page(self, path: str) -> Any:
        """Reads all pages of a list."""
        page = self.call("GET", path)
        while link := page["links"].get("next"):
            page = self.call("GET", link[link.index("/v2/") :])
        return page

    def path(self, zone: str) -> str:
        if zone not in self.paths:
            self.paths[zone] = "/v2/zones/" + self.call("GET", f"/v2/zones?name={zone}")["zones"][0]["id"]
        return self.paths[zone]

    def run(self, *command: str, text: str = "", accepted: tuple[int, ...] = (0,)) -> str:
        variables = {**os.environ, "ORDAIN_URL": f"http://127.0.0.1:{self.api_port}"}
        done = subprocess.run(
            command, input=text, env=variables, capture_output=True, text=True, timeout=WAIT_SECONDS, check=False
        )
        if done.returncode not in accepted:
            raise SystemExit(f"{' '.join(command[:6])}: {done.stdout[-1000:]}{done.stderr[-1000:]}")
        return done.stdout

    def client(self, words: str, *more: str, text: str = "") -> str:
        return self.run(self.binary, *words.split(), *more, text=text)

    def operator(self, words: str) -> str:
        """A command on the server's host. Warnings, such as that of a missing backup, are no failure."""
        return self.run(self.binary, *words.split(), "--config", str(self.config), accepted=(0, 1))

    def dig(self, *words: str) -> str:
        answer = self.run("dig", "@127.0.0.1", "-p", str(self.dns_port), "+noall", "+answer", "+time=60", *words)
        if "\tIN\t" not in answer and " IN " not in answer:
            raise SystemExit(f"dig {' '.join(words[:4])}: no answer\n{answer[:1000]}")
        return answer

    def update(self, zone: str, record: str) -> None:
        """Adds a record by RFC 2136."""
        if zone not in self.keys:
            key = self.call("POST", f"{self.path(zone)}/update_keys", {"name": f"key.{zone}"})
            self.keys[zone] = f"{key['algorithm']}:{key['name']}:{key['secret']}"
        commands = f"server 127.0.0.1 {self.dns_port}\nzone {zone}\nupdate add {record}\nsend\n"
        self.run("nsupdate", "-v", "-y", self.keys[zone], text=commands)
