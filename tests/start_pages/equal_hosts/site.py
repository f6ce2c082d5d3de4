"""Hosts with their own disks and processes, the faults of their network, and the guides' blocks on them."""

import ctypes
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import TypeVar

import pages
from kit import ROOT, Network, output_of, require
from pages import Place

THREE = ("ns1", "ns2", "ns3")
FIVE = (*THREE, "ns4", "ns5")
ADDRESSES = {
    **{host: f"192.0.2.{host[-1]}" for host in FIVE},
    "master": "192.0.2.20",
    "db1": "192.0.2.31",
    "db2": "192.0.2.32",
    "db3": "192.0.2.33",
    "mq1": "192.0.2.41",
    "bind": "192.0.2.61",
    "knot": "192.0.2.62",
    "nsd": "192.0.2.63",
    "edge4": "198.51.100.4",
    "edge5": "198.51.100.5",
}
PRIVATE_ADDRESSES = {host: f"198.51.100.{host[-1]}" for host in THREE}
HOME = "/var/tmp"
CONFIG = "/etc/ordain/ordain.toml"
SERVICE_PID = "$(cat /var/log/pid)"
UNUSED_HARDWARE_ADDRESS = "02:00:00:00:00:ff"
LIBC = ctypes.CDLL(None)

Result = TypeVar("Result")


def others(host: str) -> tuple[str, ...]:
    return tuple(other for other in THREE if other != host)


class Site(Network):
    NAMESPACES = (*Network.NAMESPACES, "--pid")

    def __init__(self, packages: Path, logs: Path) -> None:
        super().__init__()
        output_of("ip", "link", "set", "lo", "up")
        self.packages, self.logs = packages, logs
        self.followed: set[Place] = set()
        self.certificates = logs / "certificates"
        self.certificates.mkdir()

    def boot(self, host: str) -> None:
        """Starts a host with an empty disk. The host has a certificate, and trusts those of the others."""
        (self.logs / host).mkdir(exist_ok=True)
        (self.logs / host / "pid").unlink(missing_ok=True)
        unshare = ["unshare", *self.NAMESPACES, "--fork", "--kill-child", "--mount-proc"]
        command = [*unshare, sys.executable, "-Bm", "equal_hosts.boot", host, self.logs / host]
        variables = os.environ | {"PYTHONPATH": str(ROOT / "tests")}
        parent = subprocess.Popen(command, cwd=ROOT / "tests/start_pages", env=variables, stdout=subprocess.PIPE)
        require(parent.stdout.readline(), f"cannot create {host}")
        self.attach(host, int(output_of("pgrep", "--parent", str(parent.pid))), ADDRESSES[host])
        script = f"""
            cd "$FOLDER"
            sh "$EXAMPLE/database/make-certificate.sh" {host}.example {ADDRESSES[host]}
            install -m 644 {host}.example/host.* /etc/ssl
            install -m 644 ca.pem /etc/ssl/certs/ca-certificates.crt
            rm -r {host}.example
        """
        self.run(host, script, FOLDER=str(self.certificates), EXAMPLE=str(ROOT / "examples/split"))

    def destroy(self, host: str) -> None:
        """Ends a host and its disk, without a word to its peers."""
        output_of("ip", "link", "delete", host)
        os.kill(self.pids.pop(host), signal.SIGTERM)

    def download(self, host: str, release: str) -> None:
        shutil.copy(next((self.packages / release).glob("*.deb")), self.file(host, HOME))

    def install(self, *hosts: str, release: str = "current") -> None:
        for host in hosts:
            self.boot(host)
            self.download(host, release)
            self.run(host, "cd; mkdir -p /run/systemd/system; dpkg --install *.deb; rm *.deb")

    def text(self, page: str, heading: str, number: int = 1) -> str:
        place = Place(page, heading, number)
        self.followed.add(place)
        return pages.block(place).text

    def enter(self, host: str, commands: str, *answers: str, prints: str = "", **variables: str) -> str:
        """Runs commands in root's home folder, and answers their prompts."""
        typed = shlex.quote("\n".join(answers))
        return self.run(host, f"cd\n{{\n{commands}\n}} <<<{typed}", prints, **variables)

    def follow(self, host: str, page: str, heading: str, number: int = 1, prints: str = "", **variables: str) -> str:
        return self.enter(host, self.text(page, heading, number), prints=prints, **variables)

    def copy(self, source: str, path: str, destination: str) -> None:
        shutil.copy(self.file(source, path), self.file(destination, HOME))

    def signal(self, host: str, name: str) -> None:
        self.run(host, f"kill -{name} {SERVICE_PID}")

    def add_private_address(self, host: str) -> None:
        address = PRIVATE_ADDRESSES[host]
        self.run(host, f"ip address add {address} dev eth0; ip route replace 198.51.100.0/24 dev eth0 src {address}")

    @contextmanager
    def cut(self, host: str, *peers: str, addresses: dict[str, str] = ADDRESSES) -> Iterator[None]:
        """Silently drops all packets between the host and these peers, at these addresses."""
        directions = [(host, peer) for peer in peers] + [(peer, host) for peer in peers]
        for sender, receiver in directions:
            self.run(sender, f"ip neighbour replace {addresses[receiver]} dev eth0 lladdr {UNUSED_HARDWARE_ADDRESS}")
        yield
        for sender, receiver in directions:
            if sender in self.pids:
                self.run(sender, f"ip neighbour delete {addresses[receiver]} dev eth0")

    def socket_on(self, host: str) -> socket.socket:
        """Returns a TCP socket in the host's network, where the API listens on loopback."""
        return self.in_network_of(host, socket.socket)

    def in_network_of(self, host: str, function: Callable[[], Result]) -> Result:
        def call() -> Result:
            if not (pid := self.pids.get(host)):
                raise OSError(f"{host} does not exist")
            with Path(f"/proc/{pid}/ns/net").open("rb") as namespace:
                require(LIBC.setns(namespace.fileno(), 0) == 0, f"cannot enter the network of {host}")
            return function()

        # Only this thread changes its namespace.
        with ThreadPoolExecutor(1) as thread:
            return thread.submit(call).result()
