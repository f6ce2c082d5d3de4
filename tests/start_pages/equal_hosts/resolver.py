"""A validating Unbound, which shows what the users of the cluster's zones get.

It runs in the scenario's own network namespace, which has no route beyond the site.
"""

import socket
import struct
import subprocess
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from kit import require, until

from equal_hosts.clients import dig
from equal_hosts.site import ADDRESSES, THREE, Site

LISTEN = ("127.0.0.1", 5335)
RESOLVER_TIMEOUT, RESOLVER_ATTEMPTS = 2, 10
HOST_TIMEOUT = 3
RECURSION_DESIRED, AUTHENTIC_DATA = 0x100, 0x20
RCODES = {0: "NOERROR", 2: "SERVFAIL", 3: "NXDOMAIN", 5: "REFUSED"}
SERVFAIL, NXDOMAIN, SILENCE = "SERVFAIL", "NXDOMAIN", "no answer"
VALIDATED = ", validated"
SETTINGS = f"""server:
    interface: {LISTEN[0]}@{LISTEN[1]}
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    do-ip6: no
    val-log-level: 2
    log-servfail: yes
    trust-anchor-signaling: no
    local-zone: "test." nodefault
    # By default, Unbound forgives signatures that are off by up to a day.
    val-sig-skew-min: 0
    val-sig-skew-max: 0
"""


def ask(server: tuple[str, int], name: str, timeout: float) -> str:
    """Returns the name's address, or else the response code. `VALIDATED` follows if the AD bit is set."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    query = struct.pack("!6H", 1, RECURSION_DESIRED | AUTHENTIC_DATA, 1, 0, 0, 0) + labels + b"\0\1\0\1"
    with socket.socket(type=socket.SOCK_DGRAM) as client, suppress(OSError):
        client.settimeout(timeout)
        client.connect(server)
        client.send(query)
        response = client.recv(512)
        _, flags, _, answers = struct.unpack_from("!4H", response)
        # The first answer follows the question: a pointer to the name, ten bytes of fixed fields, and the address.
        found = socket.inet_ntoa(response[len(query) + 12 :][:4]) if answers else RCODES.get(flags & 15, str(flags & 15))
        return found + (VALIDATED if flags & AUTHENTIC_DATA else "")
    return SILENCE


def ask_resolver(name: str) -> str:
    """Repeats only after silence. Unbound drops a reply that takes two seconds, as one can beside a stopped host."""
    results = (ask(LISTEN, name, RESOLVER_TIMEOUT) for _ in range(RESOLVER_ATTEMPTS))
    return next((result for result in results if result != SILENCE), SILENCE)


def ask_host(host: str, name: str) -> str:
    return ask((ADDRESSES[host], 53), name, HOST_TIMEOUT)


class Resolver:
    def __init__(self, site: Site, zones: Iterable[str], signed: Iterable[str] = ()) -> None:
        self.config, self.log = site.logs / "unbound.conf", site.logs / "unbound.log"
        self.zones, self.signed = tuple(zones), tuple(signed)
        self.hosts: tuple[str, ...] = THREE
        # The names that must resolve, with their addresses.
        self.names: dict[str, str] = {}
        # Names that a host may still deny, but only with a valid proof.
        self.pending: dict[str, str] = {}
        self.anchors: list[str] = []
        until(self.read_anchors)

    def read_anchors(self) -> None:
        keys = {(zone, key) for zone, _, key in dig("ns1", "DNSKEY", self.signed) if key.startswith("257 ")}
        require({zone for zone, _ in keys} == set(self.signed), f"not every zone has a key-signing key: {keys}")
        self.anchors = [f"{zone} DNSKEY {key}" for zone, key in keys]

    @contextmanager
    def running(self, hosts: tuple[str, ...]) -> Iterator[None]:
        """A new process remembers no answer, and no name server's failure."""
        anchors = "".join(f'    trust-anchor: "{anchor}"\n' for anchor in self.anchors)
        servers = "".join(f"    stub-addr: {ADDRESSES[host]}\n" for host in hosts)
        # The stub for the root replaces the built-in addresses of the root servers.
        stubs = "".join(f'stub-zone:\n    name: "{zone}"\n{servers}' for zone in (".", *self.zones))
        self.config.write_text(SETTINGS + anchors + stubs)
        with self.log.open("w") as log:
            unbound = subprocess.Popen(["/usr/sbin/unbound", "-d", "-c", self.config], stdout=log, stderr=log)
        try:
            until(lambda: require("start of service" in self.log.read_text(), self.log.read_text()), 0.02)
            yield
        finally:
            unbound.kill()
            unbound.wait()

    def require_resolved(self, hosts: tuple[str, ...]) -> None:
        wanted = {name: [address] for name, address in self.names.items()}
        wanted |= {name: [address, NXDOMAIN] for name, address in self.pending.items()}
        wanted |= {f"absent.{zone}": [NXDOMAIN] for zone in self.zones}
        with self.running(hosts):
            for name, results in wanted.items():
                mark = VALIDATED if name.partition(".")[2] in self.signed else ""
                found = ask_resolver(name)
                require(
                    found in [result + mark for result in results],
                    f"at {time.strftime('%T')}, Unbound with {hosts} gives {found} for {name}, not {results[0]}{mark}:\n"
                    + self.log.read_text(),
                )

    def judge(self, *, unfit: tuple[str, ...] = ()) -> None:
        """Requires that every name resolves. An unfit host may fail, but must give no wrong answer.

        Unbound picks name servers at random, and hides a failure behind the next one. So it also gets each alone.
        """
        self.require_resolved(self.hosts)
        for host in self.hosts:
            if host not in unfit:
                self.require_resolved((host,))
                continue
            for name, address in self.names.items():
                found = ask_host(host, name)
                require(found in (address, SERVFAIL, SILENCE), f"{host} gives {found} for {name}, not {address}")
                if found == SILENCE:
                    # Each further name could cost another timeout.
                    break
