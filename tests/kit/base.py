"""What every test needs: the checkout's root, failures, and the keys of a configuration."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]


class Failure(Exception):
    """A check has failed."""


def require(holds: object, problem: str) -> None:
    if not holds:
        raise Failure(problem)


def flatten(table: dict[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the settings of a TOML table, with keys such as `node.host`."""
    for key, value in table.items():
        if isinstance(value, dict):
            yield from flatten(value, f"{prefix}{key}.")
        else:
            yield prefix + key, value
