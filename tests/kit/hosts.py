"""Hosts that are namespaces, and the bridge between them."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from .base import ROOT, Failure, require
from .commands import output_of
from .waits import TIMEOUT


def isolate() -> None:
    """Covers the system's folders with overlays, so that installations end with the namespace."""
    if os.getpid() != 1:
        raise Failure("not in a private PID namespace")
    output_of("ip", "link", "set", "lo", "up")
    output_of("mount", "-t", "tmpfs", "none", "/run")
    for name in ("etc", "usr", "var"):
        upper, scratch = Path(f"/run/overlays/{name}"), Path(f"/run/overlays/{name}.work")
        upper.mkdir(parents=True)
        scratch.mkdir()
        options = f"lowerdir=/{name},upperdir={upper},workdir={scratch}"
        output_of("mount", "-t", "overlay", "none", "-o", options, f"/{name}")
    if not Path("/lib").is_symlink():
        raise Failure("this test needs a merged /usr")


def install_systemctl(folder: str = "/usr/local/sbin") -> None:
    shutil.copy(ROOT / "tests/kit/systemctl.py", Path(folder, "systemctl"))


def resolve_only(addresses: dict[str, str]) -> None:
    """Replaces files in /etc, so that only these hosts resolve."""
    names = "".join(f"{address} {name}.example {name}\n" for name, address in addresses.items())
    for file, text in (("hosts", f"127.0.0.1 localhost\n{names}"), ("resolv.conf", "nameserver 127.0.0.9\n")):
        Path("/etc", file).unlink(missing_ok=True)
        Path("/etc", file).write_text(text)


class Network:
    """A bridge, and the hosts on it."""

    NAMESPACES: tuple[str, ...] = ("--net", "--mount", "--uts", "--ipc")

    def __init__(self) -> None:
        self.variables = {
            "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin",
            "LANG": "C.UTF-8",
            "HOME": "/var/tmp",
        }
        self.pids: dict[str, int] = {}
        output_of("ip", "link", "add", "name", "site", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        output_of("ip", "address", "add", "192.0.2.100/24", "dev", "site")
        output_of("ip", "route", "add", "198.51.100.0/24", "dev", "site")

    def attach(self, host: str, pid: int, address: str) -> None:
        """Makes a host of the namespaces of this process."""
        self.pids[host] = pid
        # A rebuilt host keeps its hardware address, so that no neighbour has an outdated one.
        hardware = "02:00:" + bytes(map(int, address.split("."))).hex(":")
        output_of("ip", "link", "add", "name", host, "type", "veth", "peer", "eth0", "netns", str(pid))
        self.connect(host)
        self.run(host, f"ip link set lo up; ip link set eth0 address {hardware} up; ip address add {address} dev eth0")
        self.run(host, "ip route add 192.0.2.0/24 dev eth0; ip route add 198.51.100.0/24 dev eth0")

    def connect(self, host: str) -> None:
        output_of("ip", "link", "set", "dev", host, "master", "site", "up")

    def disconnect(self, host: str) -> None:
        output_of("ip", "link", "set", "dev", host, "nomaster")

    def run(self, host: str, script: str, prints: str = "", **variables: str) -> str:
        """Requires that every command succeeds, and that the output matches `prints`."""
        enter = ["nsenter", "--target", str(self.pids[host]), *self.NAMESPACES]
        command = [*enter, "timeout", str(TIMEOUT), "bash", "-eo", "pipefail", "-c", script]
        environment = self.variables | variables
        done = subprocess.run(command, env=environment, input="", capture_output=True, text=True, check=False)
        passed = done.returncode == 0 and re.search(prints, done.stdout, re.MULTILINE)
        require(passed, f"{host}: `{script}` gave {done.returncode}, or not /{prints}/:\n{done.stdout}{done.stderr}")
        return done.stdout

    def file(self, host: str, path: str) -> Path:
        return Path(f"/proc/{self.pids[host]}/root{path}")

    def edit(self, hosts: tuple[str, ...], path: str, pattern: str, replacement: str) -> None:
        for host in hosts:
            text, count = re.subn(pattern, replacement, self.file(host, path).read_text())
            require(count, f"{path} on {host} has no /{pattern}/")
            self.file(host, path).write_text(text)
