"""The fixtures that pytest finds once the wheel is installed.

Invariant: every test begins with the state that its own options give, whichever tests ran before it.
"""

import contextlib
import copy
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

from ordain.server import Error, Server

HAS_PASSED = pytest.StashKey[bool]()


def _inputs(options: dict[str, Any]) -> object:
    """Return a copy of all that decides a server's first state, because a test can change a file or a shared dict."""
    files = options.get("zone_files", ())
    # An iterator can be read only once, and equals no other.
    paths = map(Path, files) if isinstance(files, list | tuple) else ()
    contents = [(path.resolve(), path.is_file() and path.read_bytes()) for path in paths]
    return {**options, "settings": copy.deepcopy(dict(options.get("settings") or {}))}, contents


class _Worker:
    """Keeps a server for the next test that has the same options."""

    def __init__(self) -> None:
        self._server: Server | None = None
        self._inputs: object = None

    def server_with(self, options: dict[str, Any]) -> Server:
        inputs = _inputs(options)
        if self._server is not None and self._server._can_return_to_start() and inputs == self._inputs:
            # Another process may take a port during the reset.
            with contextlib.suppress(Error):
                self._server.reset()
                return self._server
        self.stop()
        self._server, self._inputs = Server(**options), inputs
        return self._server

    def stop(self) -> None:
        server, self._server = self._server, None
        if server is not None:
            server.stop()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.when == "call":
        item.stash[HAS_PASSED] = report.passed
    return report


@pytest.fixture(scope="session")
def _ordain_worker() -> Iterator[_Worker]:
    worker = _Worker()
    yield worker
    worker.stop()


@pytest.fixture
def ordain_options() -> dict[str, Any]:
    """The arguments of `ordain.Server`. Override it for zone files, name servers, settings or a set-up."""
    return {}


@pytest.fixture
def ordain(_ordain_worker: _Worker, ordain_options: dict[str, Any], request: pytest.FixtureRequest) -> Iterator[Server]:
    """A running Ordain server in its initial state. A fault that has fired too few times is an error."""
    server = _ordain_worker.server_with(ordain_options)
    yield server
    if request.node.stash.get(HAS_PASSED, False) and server.is_running():
        server.check_faults_used()
