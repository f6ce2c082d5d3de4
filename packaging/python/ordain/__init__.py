"""A private Ordain server for tests. With pytest, use the fixture `ordain`."""

from ordain.server import Error, Server

__all__ = ["Error", "Server"]
