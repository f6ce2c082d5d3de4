"""The result of one released test or documented command."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Outcome:
    # The test's path, or the command line.
    name: str
    has_passed: bool
    output: str
