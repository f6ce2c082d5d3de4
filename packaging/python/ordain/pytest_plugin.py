"""The fixtures that pytest finds once the wheel is installed.

Invariant: every test begins with the state that its own options give, whichever tests ran before it.
"""

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from ordain.server import Server

HAS_PASSED = pytest.StashKey[bool]()


class _Worker:
    """Keeps a server for the next test that has the same options."""

    def __init__(self) -> None:
        self._server: Server | None = None
        self._options: dict[str, Any] = {}

    def server_with(self, options: dict[str, Any]) -> Server:
        if self._server is None or not self._server._can_return_to_start() or options != self._options:
            self.stop()
            self._server, self._options = Server(**options), dict(options)
        else:
            self._server.reset()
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
