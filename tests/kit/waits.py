"""Repeats checks. A check passes unless it raises `Failure`."""

import time
from collections.abc import Callable, Iterator

from .base import Failure, require

TIMEOUT = 180


def attempts(seconds: float, pause: float) -> Iterator[None]:
    """Yields at once, and again after each pause, until an attempt ends after the time limit."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(pause)
        yield


def until(
    check: Callable[[], object],
    pause: float = 1,
    seconds: float = TIMEOUT,
    errors: tuple[type[Exception], ...] = (Failure,),
) -> None:
    """Repeats a check while it raises one of the errors. After the time limit, raises the last one."""
    for _ in attempts(seconds, pause):
        try:
            check()
        except errors as error:
            last = error
        else:
            return
    raise last


def wait_until(what: str, holds: Callable[[], object], seconds: float = 240) -> None:
    """Waits for a true value. An error ends the wait."""
    require(any(holds() for _ in attempts(seconds, 0.2)), f"waited {seconds:.0f} s until {what}")


def within(seconds: float, what: str, check: Callable[[], object]) -> None:
    """Repeats a check until it passes, for a behaviour that has a time limit."""
    start = time.monotonic()
    try:
        until(check, 0.5, seconds)
    except Failure as failure:
        raise Failure(f"not within {seconds} s: {what}: {failure}") from failure
    print(f"after {time.monotonic() - start:.0f} s, {what}")


def throughout(seconds: float, check: Callable[[], object], pause: float = 1) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        check()
        time.sleep(pause)


def holds_until(check: Callable[[], object], goal: Callable[[], object]) -> None:
    """Waits until `goal` passes, and requires that `check` never fails meanwhile."""
    for _ in attempts(TIMEOUT, 1):
        check()
        try:
            goal()
        except Failure as failure:
            last = failure
        else:
            check()
            return
    raise last
