"""Checks each release in turn, and prints what has broken."""

import argparse
import shutil
import sys

from . import commands, exceptions, rust_tests
from .build import Build, build_today
from .releases import Release, all_releases


def check(release: Release, build: Build, expected: list[exceptions.ExpectedFailure]) -> list[str]:
    """Returns the release's problems. If there are any, its source and test program stay, for a closer look."""
    source = build.target_folder / "released" / release.version
    release.extract(source)
    try:
        program = rust_tests.compile_tests(source, build)
    except rust_tests.CompileError as error:
        return [f"its tests do not compile:\n{error}"]

    tests = rust_tests.run_tests(program, rust_tests.list_tests(program), build)
    documented = [commands.check_command(command, build) for command in commands.documented_commands(source)]
    if not tests or not documented:
        return [f"found {len(tests)} tests and {len(documented)} documented commands. Has its layout changed?"]

    outcomes = tests + documented
    failed = sum(not outcome.has_passed for outcome in outcomes)
    print(f"Release {release.version}: {len(tests)} tests and {len(documented)} documented commands, {failed} failed")
    problems = exceptions.problems(release.version, outcomes, expected)
    if problems:
        print(f"To repeat a test, run '{program} --exact NAME' in that folder.")
    else:
        shutil.rmtree(source)
    return problems


def main() -> int:
    releases = {release.version: release for release in all_releases()}
    parser = argparse.ArgumentParser(prog="scripts/check-released")
    parser.add_argument("versions", nargs="*", metavar="VERSION", help="the releases to check; by default all")
    versions = parser.parse_args().versions or list(releases)
    for version in versions:
        if version not in releases:
            parser.error(f"there is no release {version}")

    expected = exceptions.load()
    build = build_today()
    count = 0
    for version in versions:
        for problem in check(releases[version], build, expected):
            print(f"\nFAILED in release {version}: {problem}")
            count += 1
    print(f"Problems that {exceptions.TABLE} does not explain: {count}")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
