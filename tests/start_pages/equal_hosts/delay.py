"""A slow link between one host and the rest of the site. It needs no netem, which some kernels lack.

The host moves to a bridge of its own. Threads pass each frame between two TAP devices, one on each bridge, and end
with the scenario.
"""

import fcntl
import os
import struct
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from queue import SimpleQueue

from kit import output_of

from equal_hosts.site import Site

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x2, 0x1000
MAX_FRAME = 65536
FAR_BRIDGE, NEAR_END, FAR_END = "far", "near-end", "far-end"

# Each frame with the time at which it is due.
Frames = SimpleQueue[tuple[float, bytes]]


def open_tap(name: str, bridge: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    output_of("ip", "link", "set", "dev", name, "master", bridge, "up")
    return device


def receive(device: int, frames: Frames, delay: float) -> None:
    while frame := os.read(device, MAX_FRAME):
        frames.put((time.monotonic() + delay, frame))


def deliver(device: int, frames: Frames) -> None:
    while True:
        due, frame = frames.get()
        time.sleep(max(0, due - time.monotonic()))
        os.write(device, frame)


class SlowLink:
    def __init__(self, site: Site, host: str, round_trip: float) -> None:
        self.site = site
        output_of("ip", "link", "add", "name", FAR_BRIDGE, "up", "type", "bridge")
        output_of("ip", "link", "set", "dev", host, "master", FAR_BRIDGE)
        near, far = open_tap(NEAR_END, "site"), open_tap(FAR_END, FAR_BRIDGE)
        for source, destination in ((near, far), (far, near)):
            frames: Frames = SimpleQueue()
            threading.Thread(target=receive, args=(source, frames, round_trip / 2), daemon=True).start()
            threading.Thread(target=deliver, args=(destination, frames), daemon=True).start()

    @contextmanager
    def cut(self) -> Iterator[None]:
        self.site.disconnect(NEAR_END)
        yield
        self.site.connect(NEAR_END)
