"""One client on each host that writes, one for each host that queries DNS, and the checks of what they saw."""

import http.client
import itertools
import json
import math
import socket
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

from cluster.load import SIGNER_TYPES
from kit import Failure, require, until

from equal_hosts.site import ADDRESSES, THREE, Site

ZONE, SIGNED_ZONE = "example.org.", "example.net."
ADDRESS = "192.0.2.80"
# For the address of www.example.org.
QUERY = b"\0\1\0\0\0\1\0\0\0\0\0\0\3www\7example\3org\0\0\1\0\1"
WRITE_PAUSE = 1
QUERY_PAUSE = 0.1
# Longer than [transport] call_timeout, so that a write has a verdict unless its host is gone.
WRITE_TIMEOUT = 75
QUERY_TIMEOUT = 5
NO_ANSWER = 0

Record = tuple[str, str, str]


def answers(host: str) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as client, suppress(OSError):
        client.settimeout(QUERY_TIMEOUT)
        client.connect((ADDRESSES[host], 53))
        client.send(QUERY)
        return socket.inet_aton(ADDRESS) in client.recv(512)
    return False


def records_in(output: str) -> set[Record]:
    rows = (line.split(None, 4) for line in output.splitlines() if line and not line.startswith(";"))
    return {(name, kind, data) for name, _, _, kind, data in rows}


def dig(host: str, kind: str, names: Iterable[str]) -> set[Record]:
    command = ["dig", f"@{ADDRESSES[host]}", "+noall", "+answer", "+tcp", "+keepopen", "-f", "-"]
    queries = "".join(f"{name} {kind}\n" for name in names)
    return records_in(subprocess.run(command, input=queries, capture_output=True, text=True, check=False).stdout)


def require_served(hosts: Iterable[str], kind: str, names: Iterable[str], *values: str) -> None:
    """Requires that each name has exactly these values."""
    wanted = {(name, kind, value) for name in names for value in values}
    for host in hosts:
        served = dig(host, kind, names)
        missing, extra = sorted(wanted - served), sorted(served - wanted)
        require(served == wanted, f"{host} lacks {len(missing)} records, such as {missing[:3]}, and has {extra[:3]}")


class Clients:
    """All use one token, which belongs to no host. No write and no query is repeated."""

    def __init__(self, site: Site, first: str = "ns1") -> None:
        self.site = site
        self.token = site.run(first, "ordain token create clients --project admin --roles admin").strip()
        self.stop = threading.Event()
        self.threads: list[Future] = []
        self.numbers = itertools.count()
        self.acknowledged: list[str] = []
        self.accepted: Counter[str] = Counter()
        self.refused: Counter[str] = Counter()
        # The writes that a host without an excuse has refused.
        self.refusals: list[str] = []
        self.slowest = 0.0
        self.excused_until: dict[str, float] = {}
        self.command(first, f"zone create {SIGNED_ZONE} --email admin@example.org --wait")
        self.command(first, f"zone dnssec enable {SIGNED_ZONE} --wait")
        self.paths = {zone["name"]: f"/v2/zones/{zone['id']}" for zone in self.get(first, "/v2/zones")["zones"]}

    def command(self, host: str, arguments: str) -> str:
        return self.site.run(host, f"ordain {arguments}", ORDAIN_TOKEN=self.token)

    def send(self, host: str, method: str, path: str, body: object = None) -> tuple[int, str]:
        headers = {"X-Auth-Token": self.token, "Content-Type": "application/json"}
        try:
            with closing(http.client.HTTPConnection("127.0.0.1", 9001)) as connection:
                connection.sock = self.site.socket_on(host)
                connection.sock.settimeout(WRITE_TIMEOUT)
                connection.sock.connect((connection.host, connection.port))
                connection.request(method, path, body and json.dumps(body), headers)
                response = connection.getresponse()
                return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return NO_ANSWER, repr(error)

    def get(self, host: str, path: str) -> dict:
        status, text = self.send(host, "GET", path)
        require(status == 200, f"{host}: GET {path}: {status} {text}")
        return json.loads(text)

    def require_health(self, host: str, wanted: int) -> None:
        status, text = self.send(host, "GET", "/healthcheck")
        require(status == wanted, f"{host}: /healthcheck should give {wanted}, but gave {status} {text}")

    def excuse(self, *hosts: str) -> None:
        """Lets these hosts fail, until `expect` is called."""
        self.excused_until |= dict.fromkeys(hosts, math.inf)

    def expect(self, host: str) -> None:
        """Waits until the host serves, and requires that of it from then on."""
        until(lambda: require(answers(host), f"{host} does not answer DNS"))
        self.await_writes(host)
        self.excused_until[host] = time.monotonic()

    def expect_answers(self, host: str) -> None:
        """The same for a host that can take no write."""
        until(lambda: require(answers(host), f"{host} does not answer DNS"))
        self.excused_until[host] = time.monotonic()

    @contextmanager
    def without(self, host: str) -> Iterator[None]:
        self.excuse(host)
        yield
        self.expect(host)

    def is_excused(self, host: str, since: float) -> bool:
        return since < self.excused_until.get(host, 0)

    def write(self, host: str) -> dict | None:
        """Returns the new recordset, unless the host is unavailable."""
        number, start = next(self.numbers), time.monotonic()
        zone = (ZONE, SIGNED_ZONE)[number % 2]
        recordset = {"name": f"write{number}-{host}.{zone}", "type": "A", "records": [ADDRESS]}
        status, text = self.send(host, "POST", f"{self.paths[zone]}/recordsets", recordset)
        outcome = f"{host} at {time.strftime('%T')}: {status} {text}"
        require(status in (202, 503, 504, NO_ANSWER), f"a write to {outcome}")
        if not self.is_excused(host, start):
            self.slowest = max(self.slowest, time.monotonic() - start)
            if status != 202:
                self.refusals.append(outcome)
        if status != 202:
            self.refused[host] += 1
            return None
        self.acknowledged.append(recordset["name"])
        self.accepted[host] += 1
        return json.loads(text)

    def keep_writing(self, host: str) -> None:
        while not self.stop.wait(WRITE_PAUSE):
            self.write(host)

    def keep_querying(self, host: str) -> None:
        while not self.stop.wait(QUERY_PAUSE):
            start = time.monotonic()
            require(answers(host) or self.is_excused(host, start), f"{host} failed a query at {time.strftime('%T')}")

    @contextmanager
    def running(
        self, hosts: tuple[str, ...] = THREE, *, may_refuse: bool = False, also_queried: tuple[str, ...] = ()
    ) -> Iterator[None]:
        """Requires that hosts without an excuse answer every query, and take every write unless `may_refuse`."""
        self.stop.clear()
        self.refusals.clear()
        self.slowest = 0
        before = len(self.acknowledged)
        with ThreadPoolExecutor(2 * len(hosts) + len(also_queried)) as pool:
            loops = (self.keep_writing, self.keep_querying)
            self.threads = [pool.submit(loop, host) for loop in loops for host in hosts]
            self.threads += [pool.submit(self.keep_querying, server) for server in also_queried]
            try:
                yield
            finally:
                self.stop.set()
        for thread in self.threads:
            thread.result()
        print(
            f"{len(self.acknowledged) - before} writes acknowledged; hosts in service refused {len(self.refusals)},",
            f"and their slowest took {self.slowest:.1f} s",
        )
        require(may_refuse or not self.refusals, f"refused: {self.refusals[:5]}")

    def await_growth(self, counts: Counter[str], hosts: tuple[str, ...], count: int, problem: str) -> None:
        before = counts.copy()

        def check() -> None:
            behind = [host for host in hosts if counts[host] < before[host] + count]
            require(not behind or any(thread.done() for thread in self.threads), f"{behind}: {problem}")

        until(check, QUERY_PAUSE)
        for thread in self.threads:
            if thread.done():
                raise Failure(f"a client has failed: {thread.exception()}")

    def await_writes(self, *hosts: str, count: int = 3) -> None:
        self.await_growth(self.accepted, hosts, count, "no write is accepted")

    @contextmanager
    def taking_every_write(self, *hosts: str) -> Iterator[None]:
        """Requires that these hosts refuse no further write, until the block and five more writes have ended."""
        # An earlier write may still be waiting for its refusal.
        self.await_writes(*hosts, count=1)
        before = self.refused.copy()
        yield
        self.await_writes(*hosts, count=5)
        require(all(self.refused[host] == before[host] for host in hosts), f"still refused: {self.refusals[-5:]}")

    def await_refusals(self, host: str, count: int) -> None:
        self.await_growth(self.refused, (host,), count, "no write is refused")

    def time_until_active(self, host: str, serving: tuple[str, ...], one_may_lag_after: float = math.inf) -> float:
        """Counts from the first attempt of a write. Once the change is ACTIVE, these hosts must serve it."""
        start = time.monotonic()
        created = {}

        def create() -> None:
            created.update(self.write(host) or {})
            require(created, f"{host} accepts no write")

        def check() -> None:
            status = self.get(host, f"/v2/zones/{created['zone_id']}/recordsets/{created['id']}")["status"]
            require(status == "ACTIVE", f"{created['name']} is {status}")

        until(create, WRITE_PAUSE)
        until(check, QUERY_PAUSE)
        elapsed = time.monotonic() - start
        lagging = [server for server in serving if not dig(server, "A", [created["name"]])]
        allowed = 1 if elapsed >= one_may_lag_after else 0
        require(len(lagging) <= allowed, f"{created['name']} is ACTIVE after {elapsed:.1f} s, but not on {lagging}")
        return elapsed

    def stored(self, host: str, zone: str) -> set[Record]:
        found, marker = set(), ""
        while page := self.get(host, f"{self.paths[zone]}/recordsets?limit=1000{marker}")["recordsets"]:
            found |= {(one["name"], one["type"], data) for one in page for data in one["records"]}
            marker = f"&marker={page[-1]['id']}"
        return found

    def compare(self, hosts: tuple[str, ...] = THREE) -> None:
        """Waits until each host has every acknowledged write, and serves what its API lists."""

        def check(host: str) -> None:
            zones = self.get(host, "/v2/zones?limit=1000")["zones"]
            unfinished = {zone["name"]: zone["status"] for zone in zones if zone["status"] != "ACTIVE"}
            require(not unfinished, f"not ACTIVE: {unfinished}")
            stored = self.stored(host, ZONE) | self.stored(host, SIGNED_ZONE)
            lost = set(self.acknowledged) - {name for name, _, _ in stored}
            require(not lost, f"acknowledged and lost: {sorted(lost)}")
            require_served([host], "A", self.acknowledged, ADDRESS)
            transfers = self.site.run(host, f"dig @{ADDRESSES[host]} +noall +answer {ZONE} AXFR {SIGNED_ZONE} AXFR")
            served = {record for record in records_in(transfers) if record[1] not in SIGNER_TYPES}
            require(served == stored, f"{host} and its API differ in {sorted(served ^ stored)[:10]}")

        for host in hosts:
            until(lambda host=host: check(host))
            script = f"dig @{ADDRESSES[host]} {SIGNED_ZONE} AXFR | dnssec-verify -z -o {SIGNED_ZONE} /dev/stdin"
            self.site.run(host, script)
