"""A client that writes through the load balancer, a client that queries DNS, and the checks of what they saw."""

import http.client
import json
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from kit import TIMEOUT, Failure, output_of, require, until

from cluster.hosts import ADDRESSES, Hosts

RETRY_TIME = 5
WRITE_PAUSE = 0.5
QUERY_PAUSE = 0.1
# For the address of ns1.example.net.
QUERY = b"\0\1\0\0\0\1\0\0\0\0\0\0\3ns1\7example\3net\0\0\1\0\1"
SIGNER_TYPES = ("RRSIG", "NSEC", "NSEC3", "NSEC3PARAM", "DNSKEY", "CDS", "CDNSKEY")


def answers(server: str) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as client, suppress(OSError):
        client.settimeout(2)
        client.connect((ADDRESSES[server], 53))
        client.send(QUERY)
        return socket.inet_aton(ADDRESSES["ns1"]) in client.recv(512)
    return False


def dig(server: str, *query: str) -> str:
    return output_of("dig", f"@{ADDRESSES[server]}", *query)


class Load:
    def __init__(self, hosts: Hosts) -> None:
        self.token = hosts.variables["ORDAIN_TOKEN"]
        self.tls = ssl.create_default_context(cafile="/etc/ssl/certs/ca-certificates.crt")
        self.stop = threading.Event()
        self.retry_time = RETRY_TIME
        self.rebooting = ""
        self.steps = self.writes = self.refusals = self.slowest = 0
        # What the API has acknowledged.
        self.zones = {"example.net.": self.path_of("example.net.")}
        self.deleted: set[str] = set()
        self.records: set[tuple[str, ...]] = set()
        self.create_zone("example.org.")

    def send(self, method: str, path: str, body: object = None) -> tuple[int, str]:
        connection = http.client.HTTPSConnection("dns-api.example", timeout=75, context=self.tls)
        headers = {"X-Auth-Token": self.token, "Content-Type": "application/json"}
        try:
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 503, repr(error)
        finally:
            connection.close()

    def call(self, method: str, path: str, body: object = None) -> dict:
        """Fails if an attempt is refused that began after the time for retries."""
        first, is_retry = time.monotonic(), False
        while True:
            waited = time.monotonic() - first
            status, text = self.send(method, path, body)
            # An attempt without an answer may have been carried out. The comparison shows whether that is so.
            if status < 300 or (is_retry and (method, status) in (("POST", 409), ("DELETE", 400), ("DELETE", 404))):
                self.writes += method != "GET"
                self.slowest = max(self.slowest, time.monotonic() - first)
                return json.loads(text)
            self.refusals += 1
            require(status > 500 and waited < self.retry_time, f"{method} {path} after {waited:.1f} s: {status} {text}")
            is_retry = True
            time.sleep(WRITE_PAUSE)

    def path_of(self, zone: str) -> str:
        return "/v2/zones/" + self.call("GET", f"/v2/zones?name={zone}")["zones"][0]["id"]

    def create_zone(self, name: str) -> None:
        self.call("POST", "/v2/zones", {"name": name, "email": "admin@example.org"})
        self.zones[name] = self.path_of(name)

    def delete_zone(self, name: str) -> None:
        self.call("DELETE", self.zones.pop(name))
        self.deleted.add(name)

    def write(self) -> None:
        """Adds records to a signed and an unsigned zone, and sometimes replaces a third zone."""
        while not self.stop.wait(WRITE_PAUSE):
            self.steps += 1
            zone = ("example.net.", "example.org.")[self.steps % 2]
            name = f"host{self.steps}.{zone}"
            self.call("POST", f"{self.zones[zone]}/recordsets", {"name": name, "type": "A", "records": ["192.0.2.80"]})
            self.records.add((name, "A", "192.0.2.80"))
            if self.steps % 20 == 0:
                self.create_zone(f"zone{self.steps}.test.")
                if (previous := f"zone{self.steps - 20}.test.") in self.zones:
                    self.delete_zone(previous)

    def query(self) -> None:
        while not self.stop.wait(QUERY_PAUSE):
            for server in ("ns1", "ns2"):
                require(server == self.rebooting or answers(server) or server == self.rebooting, f"{server} is silent")

    @contextmanager
    def running(self) -> Iterator[None]:
        self.stop.clear()
        self.retry_time = RETRY_TIME
        self.writes = self.refusals = self.slowest = 0
        with ThreadPoolExecutor() as pool:
            self.clients = [pool.submit(self.write), pool.submit(self.query)]
            try:
                self.await_writes()
                yield
                self.await_writes()
            finally:
                self.stop.set()
        for client in self.clients:
            client.result()

    def allow_refusals(self) -> None:
        self.retry_time = 3 * TIMEOUT

    def await_writes(self, count: int = 3) -> None:
        wanted = self.writes + count
        while self.writes < wanted:
            for client in self.clients:
                if client.done():
                    raise Failure(f"the load has failed: {client.exception()}")
            time.sleep(QUERY_PAUSE)

    def await_propagation(self, *servers: str) -> None:
        """Waits until a change that is yet to be made has reached the servers."""
        name = f"host{self.steps // 2 * 2 + 2}.example.net."
        self.await_writes()
        until(lambda: [require(dig(server, name, "+short"), f"{server} lacks {name}") for server in servers])

    def stored(self, zone: str) -> set[tuple[str, ...]]:
        found, marker = set(), ""
        while page := self.call("GET", f"{self.zones[zone]}/recordsets?limit=1000{marker}")["recordsets"]:
            found |= {(one["name"], one["type"], data) for one in page for data in one["records"]}
            marker = f"&marker={page[-1]['id']}"
        return found

    def compare(self, *servers: str) -> None:
        """Requires that the API has what it acknowledged, and waits until the servers have the same."""
        lost = self.records - self.stored("example.net.") - self.stored("example.org.")
        require(not lost, f"acknowledged and lost: {lost}")

        def compare_once() -> None:
            listed = {zone["name"]: zone["status"] for zone in self.call("GET", "/v2/zones?limit=1000")["zones"]}
            require(listed == dict.fromkeys(self.zones, "ACTIVE"), f"the API has {listed}, not {list(self.zones)}")
            stored = set().union(*(self.stored(zone) for zone in self.zones))
            transfers = [word for zone in (*self.zones, *self.deleted) for word in (zone, "AXFR")]
            for server in servers:
                lines = dig(server, "+noall", "+answer", *transfers).splitlines()
                rows = [line.split(None, 4) for line in lines if not line.startswith(";")]
                served = {(name, kind, data) for name, _, _, kind, data in rows if kind not in SIGNER_TYPES}
                require(served == stored, f"{server} and the API differ in {sorted(served ^ stored)[:10]}")

        until(compare_once)

    def summary(self) -> str:
        return f"{self.writes} writes, {self.refusals} retries, the slowest request took {self.slowest:.1f} s"
