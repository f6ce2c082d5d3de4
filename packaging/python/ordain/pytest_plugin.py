"""The fixtures that pytest finds once the wheel is installed."""

from collections.abc import Iterator
from typing import Any

import pytest

from ordain.server import Server


@pytest.fixture(scope="session")
def ordain_options() -> dict[str, Any]:
    """The arguments of `ordain.Server`. Override it in conftest.py, for zone files, name servers or settings."""
    return {}


@pytest.fixture(scope="session")
def ordain_server(ordain_options: dict[str, Any]) -> Iterator[Server]:
    """The server of this worker. A session's fixture can set it up, and then call `save_seed`."""
    with Server(**ordain_options) as server:
        yield server


@pytest.fixture
def ordain(ordain_server: Server) -> Iterator[Server]:
    """A running Ordain server, which is reset after the test. A fault that has fired too few times is an error."""
    ordain_server.clear_requests()
    yield ordain_server
    try:
        ordain_server.check_faults_used()
    finally:
        ordain_server.reset()
