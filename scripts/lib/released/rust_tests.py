"""Compiles a release's tests against today's library, and runs them.

The release's files stay unchanged. One new file, the crate root, joins the chosen modules into one program, so that a
release costs one link.
"""

import contextlib
import os
import signal
import subprocess
import tempfile
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .build import Build
from .outcome import Outcome

# The modules to run, by folder. Each release runs those that it has.
MODULES = {
    "examples": ["cluster", "custom_backend", "sink_handler", "world"],
    # Release 0.1.0 has a program for each file.
    "tests": ["command_line", "dev", "lifecycle", "secondary", "tokens"],
    "tests/compat": ["constructors", "wrapping_backend"],
    "tests/in_process": [
        "lifecycle",
        "manual",
        "secondary",
        "shared_world",
        "sink",
        "user_crate",
        "world",
        "world_checks",
        "world_cluster",
        "world_time",
    ],
    "tests/standalone": [
        "api_tokens",
        "backup",
        "client",
        "command_line",
        "default_file",
        "dev",
        "ephemeral",
        "make_primary",
        "precedence",
        "restore",
        "tokens",
    ],
}
# After release 0.6.0, these two folders are modules of the program `servers`.
MODULES |= {f"tests/servers/{name}": MODULES[f"tests/{name}"] for name in ("compat", "standalone")}

# A test is left out if its path has one of these modules. They need a server, or a machine that is otherwise idle.
SKIPPED_MODULES = {"latency", "postgres", "slow"}

TIME_LIMIT_SECONDS = 600


class CompileError(Exception):
    """The tests of a release no longer compile. The message is rustc's."""


def modules_in(source: Path, folder: str) -> list[str]:
    """The chosen modules that the release has in a folder."""
    path = source / folder
    return [name for name in MODULES[folder] if (path / f"{name}.rs").exists() or (path / name / "mod.rs").exists()]


def crate_root(source: Path) -> str:
    """The text of a crate root in the release's folder `tests`."""
    lines = ["mod support;"]
    for folder in MODULES:
        modules = modules_in(source, folder)
        if folder == "tests":
            # These were crate roots. With a path, their own `mod support;` finds the same folder as before.
            lines += [f'#[path = "{name}.rs"] mod {name};' for name in modules]
        elif modules:
            parent = Path(folder).name
            lines.append(f'#[path = "../{folder}"] mod {parent} {{')
            lines += [f"    pub(crate) mod {name};" for name in modules]
            lines.append("}")
            # The modules of a test program refer to each other as `crate::NAME`.
            lines.append(f"use {parent}::*;")
    return "\n".join(lines) + "\n"


def compile_tests(source: Path, build: Build) -> Path:
    """Returns the test program, which is in the release's folder."""
    root = source / "tests/released.rs"
    root.write_text(crate_root(source))
    program = source / "released-tests"
    edition = tomllib.loads((source / "Cargo.toml").read_text())["workspace"]["package"]["edition"]
    command = ["rustc", "--test", str(root), "-o", str(program), "--edition", edition, "--cap-lints", "allow"]
    command += ["-C", "debuginfo=0", "-C", "strip=symbols", *build.rustc_arguments]
    result = subprocess.run(command, env=environment(source, build), capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise CompileError(result.stderr)
    return program


def environment(source: Path, build: Build) -> dict[str, str]:
    return build.environment() | {"CARGO_MANIFEST_DIR": str(source)}


def list_tests(program: Path) -> list[str]:
    def listed(*options: str) -> list[str]:
        output = subprocess.check_output([program, "--list", "--format", "terse", *options], text=True)
        return [line.removesuffix(": test") for line in output.splitlines()]

    ignored = listed("--ignored")
    return [name for name in listed() if name not in ignored and SKIPPED_MODULES.isdisjoint(name.split("::"))]


def run_tests(program: Path, names: list[str], build: Build) -> list[Outcome]:
    """Runs each test in a process of its own, as nextest did for the release."""
    with ThreadPoolExecutor(max_workers=2 * len(os.sched_getaffinity(0))) as pool:
        return list(pool.map(lambda name: run_test(program, name, build), names))


def run_test(program: Path, name: str, build: Build) -> Outcome:
    source = program.parent
    # The output goes to a file, because a server that outlives its test would keep a pipe open.
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        process = subprocess.Popen(
            [program, "--exact", name],
            cwd=source,
            env=environment(source, build),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
        note = ""
        try:
            process.wait(TIME_LIMIT_SECONDS)
        except subprocess.TimeoutExpired:
            note = f"\nThe test was killed after {TIME_LIMIT_SECONDS} seconds."
        # This also stops the servers that the test has left behind.
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        has_passed = process.wait() == 0
        log.seek(0)
        return Outcome(name, has_passed, log.read() + note)
