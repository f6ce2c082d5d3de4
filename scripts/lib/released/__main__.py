"""Checks the previous release's Rust code and documented commands, and prints what has broken."""

import shutil
import sys
from pathlib import Path

from . import commands, rust_code
from .build import Build, build_today
from .releases import previous_release


def commands_are_accepted(source: Path, build: Build) -> bool:
    documented = commands.documented_commands(source)
    refusals = [refusal for command in documented if (refusal := commands.refusal_of(command, build))]
    for refusal in refusals:
        print(f"FAILED: {refusal}")
    print(f"{len(documented)} documented commands, {len(refusals)} refused")
    return bool(documented) and not refusals


def main() -> int:
    release, build = previous_release(), build_today()
    source = build.target_folder / "released" / release.version
    release.extract(source)
    results = [rust_code.compiles_and_passes(source, build), commands_are_accepted(source, build)]
    if not all(results):
        print(f"FAILED: something in the manual of release {release.version} no longer works. Its files are in {source}.")
        return 1
    shutil.rmtree(source)
    return 0


if __name__ == "__main__":
    sys.exit(main())
