"""Sends a running Ordain the mix of API calls, queries and transfers from which a release's profile is taken.

    training.py ZONES < '{"api_url": URL, "dns_host": HOST, "dns_port": PORT, "token": TOKEN}'

The line is that of `ordain dev --ephemeral`. Without `dns_port`, only the API is used. The work grows with ZONES.
The compiler optimises for size whatever this leaves out, so the mix should have everything that users do often.
It shares no code or data with the benchmarks, which judge the result.
"""

import json
import random
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from http.client import HTTPConnection
from typing import Any, BinaryIO
from urllib.parse import urlsplit

CLIENTS = 12
TIMEOUT_SECONDS = 300
RECORDSETS_PER_ZONE = 24
QUERIES_PER_ZONE = 4000
# Queries that are sent before their answers are read. More could overflow a socket's buffer.
QUERY_WINDOW = 40
IMPORTED_NAMES = 3000
TRANSFERS = 30
TYPES = {"A": 1, "NS": 2, "CNAME": 5, "SOA": 6, "MX": 15, "TXT": 16, "AAAA": 28, "AXFR": 252}
WORDS = ["www", "mail", "api", "shop", "vpn", "cdn", "staging", "db", "git", "intranet"]


@dataclass
class Zone:
    name: str
    path: str
    project: str
    # The name, type and path of each recordset.
    recordsets: list[tuple[str, str, str]] = field(default_factory=list)


class Api:
    """One keep-alive connection. A request that fails ends the training."""

    def __init__(self, server: dict[str, Any]) -> None:
        self.connection = HTTPConnection(urlsplit(server["api_url"]).netloc, timeout=TIMEOUT_SECONDS)
        self.headers = {"Accept": "application/json", "User-Agent": "ordain-training"}
        if server.get("token"):
            self.headers["X-Auth-Token"] = server["token"]

    def call(self, method: str, path: str, body: object = None) -> Any:
        headers = dict(self.headers)
        text = None
        if isinstance(body, str):
            headers["Content-Type"] = "text/dns"
            text = body
        elif body is not None:
            headers["Content-Type"] = "application/json"
            text = json.dumps(body)
        self.connection.request(method, path, text and text.encode(), headers)
        response = self.connection.getresponse()
        answer = response.read()
        if response.status >= 300:
            sys.exit(f"{method} {path} got {response.status}: {answer.decode()}")
        return json.loads(answer) if answer else None

    def wait_for(self, path: str, status: str) -> Any:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (resource := self.call("GET", path))["status"] != status:
            if time.monotonic() > deadline:
                sys.exit(f"{path} did not become {status}: {resource}")
            time.sleep(0.05)
        return resource

    def create_zone(self, name: str) -> Zone:
        zone = self.call("POST", "/v2/zones", {"name": name, "email": f"hostmaster@{name[:-1]}"})
        return Zone(name, f"/v2/zones/{zone['id']}", zone["project_id"])


def random_recordset(zone: str, number: int) -> dict[str, Any]:
    octet = random.randrange(1, 250)
    choices = [
        ("A", [f"198.51.100.{octet}"]),
        ("A", [f"203.0.113.{octet + step}" for step in range(3)]),
        ("AAAA", [f"2001:db8::{octet:x}"]),
        ("CNAME", [f"edge{octet}.provider.test."]),
        ("MX", [f"10 mx1.{zone}", "20 backup.provider.test."]),
        ("TXT", [f'"verification={random.getrandbits(128):x}"']),
    ]
    kind, records = random.choices(choices, weights=[8, 2, 2, 2, 1, 2])[0]
    recordset: dict[str, Any] = {"name": f"{random.choice(WORDS)}{number}.{zone}", "type": kind, "records": records}
    if number % 3 == 0:
        recordset["ttl"] = 300
    return recordset


def add_recordsets(api: Api, zone: Zone, numbers: Iterable[int]) -> None:
    for number in numbers:
        created = api.call("POST", f"{zone.path}/recordsets", random_recordset(zone.name, number))
        zone.recordsets.append((created["name"], created["type"], f"{zone.path}/recordsets/{created['id']}"))


def edit(api: Api, zone: Zone) -> None:
    for _, _, path in random.sample(zone.recordsets, 4):
        api.call("PUT", path, {"ttl": random.randrange(60, 900)})
    for _ in range(3):
        api.call("DELETE", zone.recordsets.pop()[2])
    changes = [{"op": "create", **random_recordset(zone.name, -number)} for number in range(1, 9)]
    api.call("POST", f"{zone.path}/changesets", {"changes": changes})
    api.call("PATCH", zone.path, {"description": "Edited"})
    api.wait_for(zone.path, "ACTIVE")


def read(api: Api, zone: Zone) -> None:
    for _, _, path in zone.recordsets:
        api.call("GET", path)
        api.call("GET", zone.path)
    for name, kind, _ in zone.recordsets[:4]:
        api.call("GET", f"/v2/zones?name={zone.name}")
        api.call("GET", f"{zone.path}/recordsets?name={name}&type={kind}")
        api.call("GET", f"{zone.path}/recordsets")
    api.call("GET", "/v2/zones")
    api.call("GET", "/v2/recordsets?limit=50")


def import_zone(api: Api, name: str) -> Zone:
    lines = [f"{name} 7200 SOA ns1.provider.test. hostmaster.{name} 7 7200 900 604800 300"]
    zone = Zone(name, "", "")
    for number in range(IMPORTED_NAMES):
        recordset = random_recordset(name, number)
        lines += [f"{recordset['name']} 600 {recordset['type']} {record}" for record in recordset["records"]]
        zone.recordsets.append((recordset["name"], recordset["type"], ""))
    task = api.call("POST", "/v2/zones/tasks/imports", "\n".join(lines) + "\n")
    task = api.wait_for(f"/v2/zones/tasks/imports/{task['id']}", "COMPLETE")
    zone.path = f"/v2/zones/{task['zone_id']}"
    api.wait_for(zone.path, "ACTIVE")
    return zone


def read_all_pages(api: Api, zone: Zone) -> None:
    link = f"{zone.path}/recordsets?limit=80"
    while link:
        link = api.call("GET", link[link.index("/v2/") :])["links"].get("next")


def question(name: str, kind: str, edns_flags: int | None = None) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    message = struct.pack(">6H", random.getrandbits(16), 0, 1, 0, 0, edns_flags is not None)
    message += labels + struct.pack(">2H", TYPES[kind], 1)
    if edns_flags is not None:
        message += struct.pack(">BHHIH", 0, 41, 1232, edns_flags, 0)
    return message


def random_question(zone: Zone) -> bytes:
    name, kind, _ = random.choice(zone.recordsets)
    choices = [(name, kind), (name, "AAAA"), (f"missing{name}", "A"), (zone.name, "SOA"), (zone.name, "NS")]
    name, kind = random.choices(choices, weights=[12, 2, 3, 2, 1])[0]
    return question(name, kind, random.choice([None, 0, 0x8000]))


def query(address: tuple[str, int], zone: Zone) -> None:
    questions = [random_question(zone) for _ in range(10 * QUERY_WINDOW)]
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(TIMEOUT_SECONDS)
        client.connect(address)
        for _ in range(QUERIES_PER_ZONE // QUERY_WINDOW):
            for message in random.sample(questions, QUERY_WINDOW):
                client.send(message)
            for _ in range(QUERY_WINDOW):
                if client.recv(4096)[3] & 15 not in (0, 3):
                    sys.exit(f"A query for {zone.name} failed.")


def read_message(stream: BinaryIO) -> bytes:
    (length,) = struct.unpack(">H", stream.read(2))
    return stream.read(length)


def transfer(address: tuple[str, int], zone: Zone) -> None:
    message = question(zone.name, "AXFR")
    with socket.create_connection(address, TIMEOUT_SECONDS) as client, client.makefile("rb") as stream:
        client.sendall(struct.pack(">H", len(message)) + message)
        # The server closes the connection after its last message, so no record needs to be parsed.
        client.shutdown(socket.SHUT_WR)
        if read_message(stream)[3] & 15 != 0:
            sys.exit(f"The transfer of {zone.name} was refused.")
        stream.read()


def train(server: dict[str, Any], count: int) -> None:
    def in_parallel(items: list[Any], work: Callable[[Api, Any], object]) -> None:
        def client(first: int) -> None:
            api = Api(server)
            for item in items[first::CLIENTS]:
                work(api, item)

        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(client, range(CLIENTS)))

    api = Api(server)
    busy = api.create_zone("busy.test.")
    api.call("PATCH", f"/v2/quotas/{busy.project}", {"zones": -1, "zone_recordsets": -1, "zone_records": -1})
    zones: list[Zone] = []
    names = [f"{random.choice(WORDS)}-customer{number}.test." for number in range(8 * count)]
    in_parallel(names, lambda api, name: zones.append(api.create_zone(name)))
    parked = zones[count:]
    del zones[count:]
    in_parallel(zones, lambda api, zone: add_recordsets(api, zone, range(RECORDSETS_PER_ZONE)))
    in_parallel(list(range(10 * count)), lambda api, number: add_recordsets(api, busy, [number]))
    in_parallel(zones, edit)
    in_parallel(zones, read)

    api = Api(server)
    large = import_zone(api, "large.test.")
    signed = import_zone(api, "signed.test.")
    api.call("PUT", f"{signed.path}/dnssec", {"enabled": True})
    add_recordsets(api, signed, range(IMPORTED_NAMES, IMPORTED_NAMES + RECORDSETS_PER_ZONE))
    api.wait_for(signed.path, "ACTIVE")
    in_parallel([large] * (count // 10), read_all_pages)

    if "dns_port" in server:
        address = (server["dns_host"], server["dns_port"])
        for zone in zones + [large, signed] * (count // 2):
            query(address, zone)
        api = Api(server)
        for number in range(TRANSFERS):
            # After a change, the transfer is not served from the cache.
            add_recordsets(api, large, [IMPORTED_NAMES + number])
            api.wait_for(large.path, "ACTIVE")
            for zone in [large, signed, random.choice(zones)]:
                transfer(address, zone)
    in_parallel(parked[:count], lambda api, zone: api.call("DELETE", zone.path))


if __name__ == "__main__":
    train(json.loads(sys.stdin.readline()), int(sys.argv[1]))
