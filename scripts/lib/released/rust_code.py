"""Compiles a release's examples and the Rust blocks of its manual against today's library, and runs their tests."""

import re
import shutil
import subprocess
import tomllib
from pathlib import Path

from .build import Build
from .commands import FENCED_BLOCK, manual_pages

CRATE_ROOT = Path(__file__).with_name("program.rs")
UPGRADE_STEPS = Path(__file__).with_name("upgrade-steps.patch")
TIME_LIMIT_SECONDS = 600


def lines_of(code: str) -> set[str]:
    return {line.strip() for line in code.splitlines()}


def other_blocks(source: Path) -> str:
    """A module for each Rust block of the manual that is in none of the crate root's files."""
    files = [lines_of((source / path).read_text()) for path in re.findall(r'path = "(.+)"', CRATE_ROOT.read_text())]
    blocks = [
        block
        for page in manual_pages(source)
        for language, block in FENCED_BLOCK.findall(page)
        if language == "rust" and not any(lines_of(block) <= file for file in files)
    ]
    return "".join(f"mod block_{number} {{\n{block}}}\n" for number, block in enumerate(blocks))


def compiles_and_passes(source: Path, build: Build) -> bool:
    """Adds the crate root `program.rs` to the release's folder. The compiler and the tests print their own failures."""
    root = shutil.copy(CRATE_ROOT, source)
    (source / "other_blocks.rs").write_text(other_blocks(source))
    if UPGRADE_STEPS.exists():
        subprocess.run(["patch", "--strip=1", "--fuzz=0", "--batch", "--input", UPGRADE_STEPS], cwd=source, check=True)
    program = source / "program"
    edition = tomllib.loads((source / "Cargo.toml").read_text())["workspace"]["package"]["edition"]
    command = ["rustc", "--test", root, "-o", program, "--edition", edition, "--cap-lints", "allow"]
    command += ["-C", "debuginfo=0", "-C", "strip=symbols", *build.rustc_arguments]
    if subprocess.run(command, check=False).returncode != 0:
        return False
    tests = subprocess.run(
        [program], cwd=source, env=build.environment(), stdin=subprocess.DEVNULL, timeout=TIME_LIMIT_SECONDS, check=False
    )
    return tests.returncode == 0
