"""The released tests and commands that are expected to fail, from tests/released_exceptions.toml."""

import tomllib
from dataclasses import dataclass

from .outcome import Outcome
from .releases import ROOT, all_releases

TABLE = "tests/released_exceptions.toml"


@dataclass(frozen=True)
class ExpectedFailure:
    releases: list[str]
    name: str
    fails_with: str
    reason: str


def load() -> list[ExpectedFailure]:
    entries = [ExpectedFailure(**entry) for entry in tomllib.loads((ROOT / TABLE).read_text())["exception"]]
    versions = {release.version for release in all_releases()}
    for entry in entries:
        if not entry.releases or not versions.issuperset(entry.releases):
            raise SystemExit(f"{TABLE}: {entry.name} must name releases of tests/releases.txt")
        if not entry.fails_with or not entry.reason:
            raise SystemExit(f"{TABLE}: {entry.name} must say how it fails, and why")
    return entries


def problems(version: str, outcomes: list[Outcome], exceptions: list[ExpectedFailure]) -> list[str]:
    """The failures that no exception explains, and the exceptions that explain no failure."""
    expected = {entry.name: entry for entry in exceptions if version in entry.releases}
    found = []
    for outcome in outcomes:
        entry = expected.get(outcome.name)
        if outcome.has_passed:
            if entry is not None:
                found.append(f"{outcome.name} passes. Remove its exception from {TABLE}.")
        elif entry is None:
            found.append(f"{outcome.name} fails:\n{outcome.output}")
        elif entry.fails_with not in outcome.output:
            found.append(f"{outcome.name} fails, but not with {entry.fails_with!r}:\n{outcome.output}")
    for name in sorted(expected.keys() - {outcome.name for outcome in outcomes}):
        found.append(f"{name} was not run. Remove its exception from {TABLE}.")
    return found
