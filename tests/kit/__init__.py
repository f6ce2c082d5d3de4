"""What the script tests share: hosts, commands, waits, and a stand-in for systemctl.

A script adds the folder `tests` to its search path before it imports this package.
"""

# ruff: noqa: F401 (the imports are the package's interface)
from .base import ROOT, Failure, flatten, require
from .commands import attempt, isolated, output_of, run
from .hosts import Network, install_systemctl, isolate, resolve_only
from .waits import TIMEOUT, attempts, holds_until, throughout, until, wait_until, within
