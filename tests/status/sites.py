"""What all deployments under test share, and the smallest. Each needs private network, mount and PID namespaces."""

import json
import os
import shlex
import shutil
import signal
import ssl
import subprocess
import threading
import urllib.error
import urllib.request
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from kit import ROOT, Failure, attempt, install_systemctl, isolate, run, wait_until

DEFAULT_HEARTBEAT = 10.0
TIMEOUT = 240
ZONE = "example.org"
ENDED = "the process has ended"
# Configuration keys with their sections, such as `node.host`. None removes a key.
Settings = dict[str, Any]


def fetch(request: urllib.request.Request | str, context: ssl.SSLContext | None = None) -> tuple[int, str]:
    """Returns the status and the body. The status is 0 if there is no response."""
    try:
        with urllib.request.urlopen(request, timeout=45, context=context) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def edit(file: Path, old: str, new: str) -> None:
    text = file.read_text()
    if old not in text:
        raise Failure(f"{file} lacks {old!r}")
    file.write_text(text.replace(old, new))


@dataclass
class Process:
    """One `ordain serve`."""

    config: Path
    log: Path
    health: str
    api: str
    # Empty for all services.
    service: str = ""
    env: dict[str, str] = field(default_factory=dict)

    def mark_end(self) -> None:
        """Notes in the log that the process has ended, as systemd does in the journal."""
        with self.log.open("a") as log:
            print(json.dumps({"message": ENDED}), file=log)


class Site(ABC):
    NAME: str
    # The process whose configuration, metric and log the readers use, unless a row names another.
    MAIN: str

    def __init__(self, binary: Path, work: Path, heartbeat: float) -> None:
        isolate()
        os.environ.clear()
        os.environ.update(PATH="/usr/local/sbin:/usr/sbin:/usr/bin", LANG="C.UTF-8", HOME=str(work))
        Path("/usr/bin/ordain").touch()
        run(f"mount --bind {binary} /usr/bin/ordain")
        (work / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        run(f"mount --bind {work}/resolv.conf /etc/resolv.conf")
        self.work, self.heartbeat, self.watched = work, heartbeat, self.MAIN
        self.processes: dict[str, Process] = {}
        self.token, self.changes = "", 0
        # The readers are not asked while a row holds this. The log still shows what was raised meanwhile.
        self.unwatched = threading.Lock()
        self.ca = work / "ca.pem"
        self.certificate(self.ca, work / "ca.key", is_authority=True)
        self.tls = ssl.create_default_context(cafile=self.ca)
        self.set_up()

    @abstractmethod
    def set_up(self) -> None: ...

    def common_settings(self) -> Settings:
        """Shortens the timers that the thresholds must outlast, in proportion to the heartbeat interval."""
        defaults = {
            "heartbeat.interval": DEFAULT_HEARTBEAT,
            "worker.poll_backoff_max": 5,
            "worker.target_retry_max": 15,
            "worker.xfr.min_interval": 5,
        }
        scale = self.heartbeat / DEFAULT_HEARTBEAT
        timers = {key: seconds * scale for key, seconds in defaults.items()}
        # A worker first reports a server's problem after 5 s, whatever the settings.
        timers["worker.propagation_timeout"] = 5 + 55 * scale
        return {key: f"{seconds * 1000:.0f}ms" for key, seconds in timers.items()} | {"log.format": "json"}

    def one_heartbeat(self) -> str:
        return f"{self.heartbeat * 1000:.0f}ms"

    def certificate(self, cert: Path, key: Path, days_left: int = 200, *, is_authority: bool = False) -> None:
        """Writes a certificate with a life of 300 days, and its key."""
        names = "DNS:localhost,IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3,IP:198.51.100.53"
        leaf = f"-CA {self.ca} -CAkey {self.work}/ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName={names}"
        run(
            f"faketime -f -{300 - days_left}d openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
            f" -days 300 -subj /CN={cert.stem} -out {cert} -keyout {key} {'' if is_authority else leaf}"
        )
        shutil.chown(key, group=key.parent.group())
        key.chmod(0o640)

    def running(self, service: str) -> list[str]:
        """The processes that have this service."""
        return [name for name, process in self.processes.items() if process.service in ("", service)]

    def env(self, name: str = "") -> dict[str, str]:
        """The variables of a shell on the host of this process."""
        process = self.processes[name or self.watched]
        return process.env | {"ORDAIN_CONFIG": str(process.config)}

    def client_env(self, token: str = "") -> dict[str, str]:
        api = self.processes[self.watched].api
        return {"ORDAIN_URL": api, "ORDAIN_TOKEN": token or self.token, "ORDAIN_CA_FILE": str(self.ca)}

    def admin(self, command: str, on: str = "", stdin: str = "") -> str:
        return run(command, self.env(on), stdin)

    def client(self, command: str, token: str = "") -> str:
        return run(command, self.client_env(token))

    def request(self, method: str, path: str, body: object = None) -> tuple[int, str]:
        headers = {"X-Auth-Token": self.token, "Content-Type": "application/json"}
        url, data = self.processes[self.watched].api + path, None if body is None else json.dumps(body).encode()
        return fetch(urllib.request.Request(url, data, headers, method=method), self.tls)

    def call(self, method: str, path: str, body: object = None) -> Any:
        status, text = self.request(method, path, body)
        if not 200 <= status < 300:
            raise Failure(f"{method} {path} gave {status}: {text}")
        return json.loads(text or "null")

    def change(self, options: str = "") -> None:
        self.changes += 1
        self.client(f"ordain record set {ZONE} www A 203.0.113.{self.changes} {options}")

    def await_health(self, name: str, status: int = 200) -> None:
        url = f"http://{self.processes[name].health}/healthcheck"
        wait_until(f"the health check of {name} gives {status}", lambda: fetch(url)[0] == status)

    def spawn(self, command: str, log: Path, env: dict[str, str] | None = None) -> subprocess.Popen[bytes]:
        with log.open("ab") as file:
            variables = os.environ | (env or {})
            return subprocess.Popen(shlex.split(command), env=variables, stdin=subprocess.DEVNULL, stdout=file, stderr=file)


class Pair(Site):
    """The two servers of `ordain init`. The first has the package's layout, and a small disk of its own."""

    NAME = "pair"
    MAIN = "ns1"
    FIRST, SECOND, THIRD = "192.0.2.53", "198.51.100.53", "203.0.113.53"
    ETC, DATA = Path("/etc/ordain"), Path("/var/lib/ordain")
    POOLS = ETC / "pools.yaml"

    def set_up(self) -> None:
        self.children: dict[str, subprocess.Popen[bytes]] = {}
        run(f"ip address add {self.FIRST} dev lo")
        os.environ["UNIT_STATE"] = str(self.work)
        install_systemctl()
        shutil.copy(ROOT / "packaging/systemd/ordain.service", "/lib/systemd/system")
        if attempt("id ordain").returncode:
            run("useradd --system --user-group ordain")
        for folder, owner in ((self.ETC, "root"), (self.DATA, "ordain")):
            run(f"mount --mkdir -t tmpfs -o size=200m,mode=750,uid={owner},gid=ordain none {folder}")
        self.certificate(self.ETC / "api.pem", self.ETC / "api.key")
        run(f"ordain init --ns ns1.{ZONE}={self.FIRST} --tls-cert {self.ETC}/api.pem --tls-key {self.ETC}/api.key")
        self.token = (self.ETC / "admin.token").read_text().strip()
        self.add("ns1", Process(self.ETC / "ordain.toml", self.work / "log", "127.0.0.1:9002", "https://127.0.0.1:9001"))
        self.configure("ns1", {"worker.xfr.allow_masters": "127.0.0.1"})
        self.start("ns1")
        self.client(f"ordain zone create {ZONE} --wait")
        self.admin("ordain pool add-server", stdin=self.new_server("ns2", self.SECOND))

    def add(self, name: str, process: Process) -> None:
        self.processes[name] = process
        # The site has no parent zones to ask.
        self.configure(name, self.common_settings() | {"node.host": name, "delegation.check_interval": "0s"})

    def new_server(self, name: str, address: str) -> str:
        """Sets up and starts a further server without any data. Returns its join code."""
        run(f"ip address replace {address} dev lo")
        # A further server accepts a NOTIFY only from the first one's address.
        run(f"ip route replace local {address} dev lo src {self.FIRST} table local")
        folder = self.work / name
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        process = Process(folder / "ordain.toml", self.work / f"{name}.log", f"{address}:9002", f"https://{address}:9001")
        run(
            f"ordain init --secondary-of {self.FIRST} --ns {name}.{ZONE}={address} --config {process.config}"
            f" --data-dir {folder} --health {process.health}"
        )
        self.add(name, process)
        self.start(name)
        return (folder / "join-code").read_text()

    def remove_third(self) -> None:
        """Its address must go too, or `ordain status` would take it for one of the first server."""
        self.stop("ns3")
        run(f"ip address delete {self.THIRD}/32 dev lo")

    def configure(self, name: str, settings: Settings) -> None:
        """Uses variables, so that the file stays as `ordain init` wrote it."""
        env = self.processes[name].env
        for key, value in settings.items():
            variable = "ORDAIN__" + key.upper().replace(".", "__")
            if value is None:
                del env[variable]
            else:
                env[variable] = str(value)
        if name == self.MAIN:
            (self.ETC / "environment").write_text("".join(f"{key}={value}\n" for key, value in env.items()))

    def start(self, name: str, health: int = 200) -> None:
        if name != self.MAIN:
            self.children[name] = self.spawn("ordain serve", self.processes[name].log, self.env(name))
        elif health == 200:
            run("systemctl start ordain")
        else:
            # The command does not return for a process that refuses to serve.
            self.spawn("systemctl start ordain", self.work / "systemctl.log")
        self.await_health(name, health)
        if health != 200:
            wait_until("the API listens", lambda: fetch(self.processes[name].api, self.tls)[0])

    def send(self, name: str, number: signal.Signals) -> int:
        pid = int((self.work / "pid").read_text()) if name == self.MAIN else self.children[name].pid
        os.kill(pid, number)
        return pid

    def stop(self, name: str, number: signal.Signals = signal.SIGTERM) -> None:
        threads = Path(f"/proc/{self.send(name, number)}/task")
        # The main thread stays as a zombie until its exit code is collected.
        wait_until(f"{name} has ended", lambda: len(list(threads.glob("*"))) <= 1)
        self.processes[name].mark_end()

    def restart(self, name: str, settings: Settings | None = None, health: int = 200) -> None:
        self.stop(name)
        self.configure(name, settings or {})
        self.start(name, health)

    def change_pool(self, change: Callable[[str], str]) -> None:
        before = self.admin("ordain pool generate")
        self.POOLS.write_text(change(self.POOLS.read_text()))
        self.send(self.MAIN, signal.SIGHUP)
        wait_until("the pool has changed", lambda: self.admin("ordain pool generate") != before)
