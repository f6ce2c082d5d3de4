"""A reader's machine: private namespaces, a copy of the checkout, and one shell that keeps its state."""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pages
from kit import ROOT, Failure, attempts, install_systemctl, isolate, output_of
from pages import Place

TIMEOUT = 120
WHEELS = ROOT / "target/start-pages-wheels"


def copy_checkout(to: Path, binary: Path) -> None:
    """Copies the working tree as it would be after `cargo build`, without the data of earlier runs."""
    names = output_of("git", "-C", ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    for name in names.split("\0"):
        if (ROOT / name).is_file():
            (to / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, to / name)
    (to / "target/debug").mkdir(parents=True)
    (to / "target/debug/ordain").symlink_to(binary)


def node_folder() -> Path:
    """Where the caller's Node.js is. A host's PATH may lack that folder, or lead to an older Node.js."""
    return Path(output_of("node", "--print", "process.execPath").strip()).parent


class Host:
    def __init__(self, binary: Path, work: Path) -> None:
        isolate()
        self.work, self.home, self.checkout = work, work / "home", work / "checkout"
        self.followed: set[Place] = set()
        self.home.mkdir()
        copy_checkout(self.checkout, binary)
        install_systemctl()
        shutil.copy(ROOT / "tests/start_pages/cargo.sh", "/usr/local/sbin/cargo")
        environment = {
            "HOME": str(self.home),
            "PATH": f"/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:{self.home}/.cargo/bin",
            "LANG": "C.UTF-8",
            # For the two stand-ins.
            "UNIT_STATE": str(work),
            "ORDAIN_BIN": str(binary),
            "REAL_CARGO": output_of("sh", "-c", "rustup which cargo 2>/dev/null || command -v cargo").strip(),
            "CARGO_HOME": os.environ.get("CARGO_HOME", str(Path.home() / ".cargo")),
            # For scripts/package.
            "GIT_DIR": output_of("git", "-C", ROOT, "rev-parse", "--absolute-git-dir").strip(),
            "ORDAIN_DEB_COMPRESSION": "gzip",
            "DPKG_DEB_COMPRESSOR_LEVEL": "1",
            # The namespace has no network.
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(WHEELS),
        }
        self.shell = subprocess.Popen(
            ["bash"], cwd=self.checkout, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def attempt(self, command: str) -> tuple[int, str]:
        """Returns the exit code, and both output streams together."""
        script, output = self.work / "command", self.work / "output"
        script.write_text(command + "\n", encoding="utf-8")
        assert self.shell.stdin and self.shell.stdout
        self.shell.stdin.write(f"source {shlex.quote(str(script))} </dev/null &>{shlex.quote(str(output))}; echo $?\n")
        self.shell.stdin.flush()
        status = self.shell.stdout.readline()
        if not status:
            raise Failure(f"`{command}` ended the shell")
        return int(status), output.read_text(encoding="utf-8")

    def run(self, command: str, prints: str = "", *, status: int = 0, wait: bool = False) -> str:
        """Requires the exit code and a match of the pattern `prints`. With `wait`, repeats until both hold."""
        for _ in attempts(TIMEOUT if wait else 0, 0.1):
            code, output = self.attempt(command)
            if code == status and re.search(prints, output, re.MULTILINE):
                return output
        raise Failure(f"`{command}` should give {status} and /{prints}/, but gave {code} and:\n{output}")

    def start(self, command: str) -> None:
        """Leaves a server running, as in another terminal."""
        self.run(f"{{\n{command}\n}} &>>{shlex.quote(str(self.work / 'log'))} &")

    def serves(self, query: str, *records: str, at: str = "@127.0.0.1 -p 5354") -> None:
        """Waits until the name server has exactly these records."""
        lines = "".join(f"{re.escape(record)}\n" for record in sorted(records))
        self.run(f"dig {at} {query} +short | LC_ALL=C sort", rf"\A{lines}\Z", wait=True)

    def text(self, place: Place) -> str:
        self.followed.add(place)
        return pages.block(place).text

    @contextmanager
    def follow(self, place: Place) -> Iterator["Steps"]:
        """Fails unless the caller takes every command of the block."""
        steps = Steps(self, place)
        yield steps
        if steps.left:
            raise Failure(f"{place}: the test does not run `{steps.left[0]}`")
        self.followed.add(place)


class Steps:
    """The commands of a block, in order. A test names the start of each, and the page supplies the text."""

    def __init__(self, host: Host, place: Place) -> None:
        self.host, self.place = host, place
        self.left = pages.block(place).commands()

    def take(self, start: str) -> str:
        if not self.left or not self.left[0].startswith(start):
            raise Failure(f"{self.place}: expected `{start}…`, found {self.left[:1]}")
        print(f"$ {self.left[0]}", flush=True)
        return self.left.pop(0)

    def run(self, start: str, prints: str = "", *, wait: bool = False, fill: tuple[str, str] | None = None) -> str:
        """`fill` is a placeholder and the value that a reader would put there."""
        command = self.take(start)
        if fill:
            if fill[0] not in command:
                raise Failure(f"{self.place}: `{command}` has no {fill[0]}")
            command = command.replace(*fill)
        return self.host.run(command, prints, wait=wait)
