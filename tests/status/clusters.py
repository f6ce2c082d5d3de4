"""The two layouts of scripts/cluster, with Ordain's own tokens."""

import json
import os
import re
import shlex
import shutil
import signal
import tomllib
from abc import abstractmethod
from collections.abc import Callable
from pathlib import Path

from kit import ROOT, flatten, run, wait_until
from sites import ZONE, Process, Settings, Site, edit

SERVICES_PER_HOST = 5


def write_config(file: Path, settings: Settings) -> None:
    file.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items() if value is not None))


class Cluster(Site):
    """A row for this class runs on both layouts."""

    # The namespace is private, so the table can name fixed ports.
    FIRST_PORT = 20000

    @abstractmethod
    def create(self) -> None:
        """Calls `up`, and fills `processes`."""

    def up(self) -> None:
        os.environ.update(
            ORDAIN_BIN="/usr/bin/ordain", ORDAIN_CLUSTER_DIR=str(self.work), ORDAIN_CLUSTER_PORT=str(self.FIRST_PORT)
        )
        self.script("up", "--layout", self.NAME)
        self.ports = dict(line.split("=") for line in (self.work / "ports").read_text().split())

    def set_up(self) -> None:
        self.create()
        own = {"auth.strategy": "token", "producer.inbox_trim.interval": self.one_heartbeat()}
        own |= {"worker.xfr.allow_masters": ["127.0.0.1"]}
        for name in self.processes:
            self.configure(name, self.common_settings() | own)
        self.token = self.admin("ordain token create rows --project admin --roles admin").strip()
        centrals = self.running("central")
        if callers := self.processes.keys() - centrals:
            self.stop(*callers)
        self.stop(*centrals)
        self.start(*self.processes)
        self.await_api()
        self.client(f"ordain zone create {ZONE} --wait")

    def await_api(self) -> None:
        """Several requests in a row reach every api that HAProxy has in use."""
        wait_until("the API serves", lambda: all(self.request("GET", "/v2/zones")[0] == 200 for _ in range(4)))

    def sql(self, statement: str) -> str:
        return run(f"psql -qAtX -v ON_ERROR_STOP=1 -h 127.0.0.1 -p {self.ports['postgres']} -U ordain", stdin=statement)

    def script(self, *words: str) -> str:
        return run(shlex.join([str(ROOT / "scripts/cluster"), *words]))

    def stop(self, *names: str, how: str = "stop") -> None:
        self.script(how, *names)
        for name in self.processes.keys() & names:
            self.processes[name].mark_end()

    def kill(self, *names: str) -> None:
        self.stop(*names, how="kill")

    def settings(self, name: str) -> Settings:
        return dict(flatten(tomllib.loads(self.processes[name].config.read_text())))

    def configure(self, name: str, settings: Settings) -> Settings:
        """Returns the settings that undo the change."""
        before = self.settings(name)
        write_config(self.processes[name].config, before | settings)
        return {key: before.get(key) for key in settings}

    def start(self, *names: str) -> None:
        self.script("start", *names)
        for name in names:
            if name in self.processes:
                self.await_health(name)

    def start_unhealthy(self, *names: str) -> None:
        """Waits only for the first heartbeats, so that the readers do not see the restart itself."""
        newest = self.sql("SELECT max(created_at) FROM service_statuses")
        self.script("start", *names)
        expected = sum(1 if self.processes[name].service else SERVICES_PER_HOST for name in names)
        query = f"SELECT count(*) FROM service_statuses WHERE created_at > {newest}"
        wait_until(f"{names} send heartbeats", lambda: int(self.sql(query)) >= expected)

    def restart(self, *names: str) -> None:
        self.stop(*names)
        self.start(*names)

    def send(self, name: str, number: signal.Signals) -> None:
        os.kill(int((self.work / f"{name}.pid").read_text()), number)


class Split(Cluster):
    """Separate services, with RabbitMQ and BIND, as in examples/split. Each process has a host name of its own,
    and each central a pool file."""

    NAME = "split"
    MAIN = "central1"
    BROKER_TLS_PORT = 20100

    def create(self) -> None:
        work = self.work
        tls = work / "rabbitmq/tls"
        tls.mkdir(parents=True)
        shutil.copy(self.ca, tls)
        self.certificate(tls / "cert.pem", tls / "key.pem")
        (tls / "port").write_text(str(self.BROKER_TLS_PORT))
        self.up()
        api = f"http://127.0.0.1:{self.ports['haproxy']}"
        for config in sorted(work.glob("*.toml")):
            name = config.stem
            health = self.ports.get(f"{name}_health") or self.ports[name]
            self.processes[name] = Process(config, work / f"{name}.log", f"127.0.0.1:{health}", api, name[:-1])
        # The workers get copies of the rndc keys, so that a row can change one side.
        for bind in ("bind1", "bind2"):
            shutil.copy(work / bind / "rndc.key", work / f"{bind}.key")
        pools = re.sub(r"(bind\d)/rndc\.key", r"\1.key", (work / "pools.yaml").read_text())
        for name in self.running("central"):
            (work / f"{name}.yaml").write_text(pools)
            self.configure(name, {"pools.file": str(work / f"{name}.yaml")})

    def set_up(self) -> None:
        super().set_up()
        for name in ("ns1", "ns2"):
            self.client(f"ordain record set {ZONE} {name} A 127.0.0.1 --wait")

    def edit_pool(self, old: str, new: str, but: str = "") -> None:
        """Changes the pool file and reloads it, on one central after the other."""
        before = self.admin("ordain pool generate")
        for name in self.running("central"):
            if name != but:
                edit(Path(self.settings(name)["pools.file"]), old, new)
                self.send(name, signal.SIGHUP)
        wait_until("the pool has changed", lambda: self.admin("ordain pool generate") != before)


class Hosts(Cluster):
    """The three equal hosts of `ordain init --cluster`, without a broker. The database alone keeps their pool."""

    NAME = "hosts"
    MAIN = "ns1"

    def create(self) -> None:
        self.up()
        for name in ("ns1", "ns2", "ns3"):
            health = f"127.0.0.1:{self.ports[f'{name}_health']}"
            api = f"http://127.0.0.1:{self.ports[name]}"
            self.processes[name] = Process(self.work / name / "ordain.toml", self.work / f"{name}.log", health, api)

    def change_pool(self, change: Callable[[str], str]) -> None:
        file = self.work / "edited.yaml"
        self.admin(f"ordain pool generate --file {file}")
        file.write_text(change(file.read_text()))
        self.admin(f"ordain pool update --file {file}")
