"""The first process of a host. It gives the host its own disk, and the host ends with it."""

import signal
import socket
import sys
from pathlib import Path

from kit import install_systemctl, isolate, output_of, resolve_only

from equal_hosts.site import ADDRESSES


def main(name: str, logs: str) -> None:
    isolate()
    socket.sethostname(name)
    output_of("mount", "--bind", logs, "/var/log")
    for folder in ("/dev/shm", "/var/tmp"):
        output_of("mount", "-t", "tmpfs", "none", folder)
    resolve_only(ADDRESSES)
    # A package may restart its service, and need not index manual pages.
    for file in ("/usr/sbin/policy-rc.d", "/var/lib/man-db/auto-update"):
        Path(file).unlink(missing_ok=True)
    # The PATH of a package's scripts lacks /usr/local.
    install_systemctl("/usr/bin")
    # Reaps the servers that have stopped.
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    print("ready", flush=True)
    signal.pause()


if __name__ == "__main__":
    main(*sys.argv[1:])
