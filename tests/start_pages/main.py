#!/usr/bin/env python3
"""Runs the code blocks of the manual's start pages as they are written.

  tests/start_pages/main.py                     only checks that every block has a test, and the Rust version
  tests/start_pages/main.py BINARY              also runs the scenarios that need only the binary; needs root
  tests/start_pages/main.py BINARY SCENARIO…    runs the named ones instead

Each scenario has its own network, mount and PID namespaces, so the machine does not change and no process stays.
BINARY stands in for what cargo would compile, and tests/kit/systemctl.py for systemd.
The scenarios `downloaded_…` take the files of scripts/release from the folder $ORDAIN_TEST_RELEASE_FILES.

The pages are the README and those that pages.py lists. The gate fails for a block that has no test, and if the
README, the manual or the Containerfile names another Rust version than `Cargo.toml`. Most `ordain` commands
inside sentences and tables are only parsed, by adding `--help`.

The scenario `moving_from_bind` follows that guide with 30 zones on two BIND servers, while a validating Unbound
asks for them. `beside_bind` makes the mistakes that the guide avoids. Outside a network namespace, a test must
give `ordain init` a `--resolver` on loopback.
"""

import re
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import api_clients  # noqa: F401 (registers scenarios)
import https  # noqa: F401 (registers scenarios)
import openstack_clients  # noqa: F401 (registers scenarios)
import pages
from elsewhere import ELSEWHERE, problem_with
from host import WHEELS, Host
from kit import ROOT, Failure, isolated, output_of
from scenarios import SCENARIOS

SCENARIO_TIMEOUT = 900
# scripts/test and tests/release/files.sh name these.
ON_REQUEST = ("cluster", "cluster_of_hosts", "downloaded_package", "downloaded_tarball")
ON_REQUEST += ("nginx", "caddy", "apache", "haproxy", "own_tls", "api_guide", "generated_clients")
ON_REQUEST += ("designate_clients", "designate_clients_on_dev")


def check_coverage() -> None:
    # A mermaid block is a picture, and has no commands to run.
    blocks = [block for page in pages.PAGES for block in pages.blocks(page) if block.info != "mermaid"]
    here = {place for _, places in SCENARIOS.values() for place in places}
    problems = [problem for block in blocks if block.place not in here and (problem := problem_with(block))]
    problems += [f"{place} does not exist" for place in (here | set(ELSEWHERE)) - {block.place for block in blocks}]
    if problems:
        raise Failure("\n".join(problems))
    print(f"{len(blocks)} blocks: {len(here)} in scenarios, {len(ELSEWHERE)} in other tests", flush=True)


def check_rust_version() -> None:
    """These files must name the Rust of Cargo.toml."""

    def named_in(name: str) -> set[str]:
        return set(re.findall(r'(?:Rust\s+|rust:|rust-version = ")(\d+(?:\.\d+)+)', (ROOT / name).read_text("utf-8")))

    oldest = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["package"]["rust-version"]
    for name in (pages.README, pages.INSTALL, pages.INSTALL_REFERENCE, "Containerfile", "raft/bench/Cargo.toml"):
        if (found := named_in(name)) != {oldest}:
            raise Failure(f"{name} must name Rust {oldest}, as Cargo.toml does, and no other; it names {sorted(found)}")


def download_wheels() -> None:
    """Fetches what the quick start installs with pip, once for each list of packages."""
    block = pages.block(pages.Place(pages.QUICKSTART, "Create a zone and a record", 3))
    packages = block.commands()[0].partition("pip install ")[2]
    complete = WHEELS / "complete"
    if not complete.exists() or complete.read_text() != packages:
        with tempfile.TemporaryDirectory() as venv:
            output_of("python3", "-m", "venv", venv)
            output_of(f"{venv}/bin/pip", "wheel", "--quiet", "--wheel-dir", WHEELS, *packages.split())
        complete.write_text(packages)


def passes(name: str, binary: Path) -> bool:
    print(f"--- {name}", flush=True)
    with tempfile.TemporaryDirectory() as work:
        # The service's user must reach the files.
        Path(work).chmod(0o755)
        command = isolated(SCENARIO_TIMEOUT, sys.executable, __file__, "--isolated", name, str(binary), work)
        start = time.monotonic()
        status = subprocess.run(command, check=False)
        print(f"{name}: exit code {status.returncode} after {time.monotonic() - start:.0f} s", flush=True)
        log = Path(work, "log")
        if status.returncode and log.exists():
            print("The server's log ends:", *log.read_text().splitlines()[-20:], sep="\n", flush=True)
    return status.returncode == 0


def run_isolated(name: str, binary: Path, work: Path) -> None:
    scenario, places = SCENARIOS[name]
    host = Host(binary, work)
    scenario(host)
    if skipped := places - host.followed:
        raise Failure("\n".join(f"{place}: {name} did not run it" for place in skipped))


def main() -> None:
    match sys.argv[1:]:
        case []:
            check_coverage()
            check_rust_version()
        case ["--isolated", name, binary, work]:
            run_isolated(name, Path(binary), Path(work))
        case [binary, *names] if Path(binary).is_file() and set(names) <= set(SCENARIOS):
            check_coverage()
            names = names or [name for name in SCENARIOS if name not in ON_REQUEST]
            subprocess.run([ROOT / "scripts/lib/install.sh"], check=True)
            subprocess.run([ROOT / "scripts/lib/install.sh", "dpkg-shlibdeps"], check=True)
            if "quickstart" in names:
                download_wheels()
            if failed := [name for name in names if not passes(name, Path(binary).resolve())]:
                raise Failure(", ".join(failed))
        case _:
            print(__doc__, f"Scenarios: {', '.join(SCENARIOS)}", sep="\n", file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"FAILED: {failure}")
