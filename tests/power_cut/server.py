"""`ordain dev` on a `Disk`, and the requests that the test sends to its API and its name server."""

import base64
import hmac
import http.client
import json
import os
import re
import socket
import struct
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from disk import Disk

TIMEOUT = 20
SOA, TXT, TSIG, AXFR = 6, 16, 250, 252
IN, ANY = 1, 255
UPDATE_OPCODE = 5 << 11
SETTINGS = {
    "ORDAIN__CENTRAL__QUOTAS__ZONES": "-1",
    "ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDSETS": "-1",
    "ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDS": "-1",
}


class Failure(Exception):
    """The server did not do what the test requires."""


class Server:
    def __init__(self, binary: Path, library: Path, disk: Disk, data: Path, log: Path) -> None:
        self.disk = disk
        self._log = log
        self._api_port = 0
        self._dns_port = 0
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("ORDAIN")}
        environment = inherited | SETTINGS | {"LD_PRELOAD": str(library), "POWER_CUT_DISK": str(disk.address)}
        command = [binary, "dev", "--data-dir", data, "--api", "127.0.0.1:0", "--dns", "127.0.0.1:0"]
        with log.open("wb") as output:
            self._process = subprocess.Popen(command, env=environment, stdout=output, stderr=output)

    def wait_until_ready(self) -> bool:
        """Returns false if the disk stops first."""
        deadline = time.monotonic() + TIMEOUT
        while not self.disk.has_stopped.wait(0.005):
            ready = re.search(r"is ready: API http://[\d.]+:(\d+), DNS [\d.]+:(\d+) ", self._log.read_text())
            if ready:
                self._api_port, self._dns_port = map(int, ready.groups())
                return True
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise Failure("the server does not start")
        return False

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def request(self, method: str, path: str, body: object = None) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", self._api_port, timeout=TIMEOUT)
        try:
            content = None if body is None else json.dumps(body).encode()
            connection.request(method, path, content, {"Content-Type": "application/json"})
            response = connection.getresponse()
            answer = response.read()
        finally:
            connection.close()
        if response.status >= 300:
            raise Failure(f"{method} {path} got {response.status}: {answer.decode()}")
        return json.loads(answer)

    def listed(self, path: str) -> Iterator[Any]:
        """The items of a collection, except those that are being deleted."""
        query = "limit=max"
        while query:
            page = self.request("GET", f"{path}?{query}")
            yield from (item for item in page[path.rpartition("/")[2]] if item["action"] != "DELETE")
            query = page["links"].get("next", "").partition("?")[2]

    def serial(self, zone: str) -> int | None:
        """The serial that DNS serves, if it serves the zone."""
        answers = _answers(next(self._exchange(_message(zone, SOA))))
        return next((int.from_bytes(data[-20:-16]) for _, kind, data in answers if kind == SOA), None)

    def transfer(self, zone: str) -> dict[str, str] | None:
        """The text of each TXT record by name, if DNS serves the zone."""
        records: list[tuple[str, int, bytes]] = []
        messages = self._exchange(_message(zone, AXFR))
        while len(records) < 2 or records[-1][1] != SOA:
            message = next(messages)
            if _rcode(message):
                return None
            records += _answers(message)
        return {name: data[1:].decode() for name, kind, data in records if kind == TXT}

    def update(self, zone: str, key: dict[str, str], texts: dict[str, str]) -> None:
        """Replaces TXT records with one signed update (RFC 2136, RFC 8945)."""
        records = []
        for name, text in texts.items():
            records += [_record(name, TXT, ANY, 0, b""), _record(name, TXT, IN, 300, _counted(text))]
        unsigned = _message(zone, SOA, UPDATE_OPCODE, records)
        algorithm_and_time = _name("hmac-sha256.") + int(time.time()).to_bytes(6) + struct.pack("!H", 300)
        variables = _name(key["name"]) + struct.pack("!HI", ANY, 0) + algorithm_and_time + bytes(4)
        mac = hmac.digest(base64.b64decode(key["secret"]), unsigned + variables, "sha256")
        signature = _record(key["name"], TSIG, ANY, 0, algorithm_and_time + len(mac).to_bytes(2) + mac + bytes(6))
        rcode = _rcode(next(self._exchange(_message(zone, SOA, UPDATE_OPCODE, records, signature))))
        if rcode:
            raise Failure(f"an update of {zone} got the response code {rcode}")

    def _exchange(self, message: bytes) -> Iterator[bytes]:
        with socket.create_connection(("127.0.0.1", self._dns_port), TIMEOUT) as connection:
            connection.sendall(len(message).to_bytes(2) + message)
            stream = connection.makefile("rb")
            while True:
                length = int.from_bytes(stream.read(2))
                answer = stream.read(length)
                if length == 0 or len(answer) < length:
                    raise ConnectionError("the name server closed the connection")
                yield answer


def _counted(text: str) -> bytes:
    return bytes([len(text)]) + text.encode()


def _name(name: str) -> bytes:
    return b"".join(_counted(label) for label in name.split("."))


def _record(name: str, kind: int, record_class: int, ttl: int, data: bytes) -> bytes:
    return _name(name) + struct.pack("!HHIH", kind, record_class, ttl, len(data)) + data


def _message(name: str, kind: int, flags: int = 0, updates: Sequence[bytes] = (), signature: bytes = b"") -> bytes:
    header = struct.pack("!6H", 0, flags, 1, 0, len(updates), 1 if signature else 0)
    return header + _name(name) + struct.pack("!HH", kind, IN) + b"".join(updates) + signature


def _rcode(message: bytes) -> int:
    return message[3] & 0xF


def _read_name(message: bytes, at: int) -> tuple[str, int]:
    """Returns the name and the position after it."""
    length = message[at]
    if length == 0:
        return "", at + 1
    if length >= 0xC0:
        return _read_name(message, int.from_bytes(message[at : at + 2]) & 0x3FFF)[0], at + 2
    rest, end = _read_name(message, at + 1 + length)
    return f"{message[at + 1 : at + 1 + length].decode()}.{rest}", end


def _answers(message: bytes) -> Iterator[tuple[str, int, bytes]]:
    """The name, type and data of each record in the answer section."""
    questions, answers = struct.unpack_from("!HH", message, 4)
    at = 12
    for _ in range(questions):
        at = _read_name(message, at)[1] + 4
    for _ in range(answers):
        name, at = _read_name(message, at)
        kind, _, _, length = struct.unpack_from("!HHIH", message, at)
        at += 10 + length
        yield name, kind, message[at - length : at]
