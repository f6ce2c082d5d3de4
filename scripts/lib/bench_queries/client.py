"""The load generator.

It must cost less than the servers, or it could not saturate them. So it hands the kernel a burst of queries in one call
(UDP segmentation offload), which a server receives as separate datagrams. It polls for responses, so that no server
pays for waking it.

Invariant: at most WINDOW queries are unanswered. They fit into a default socket buffer, so any loss is a fault.
"""

import itertools
import socket
import time
from dataclasses import dataclass

# Ordain treats 127.0.0.1 as a worker, and checks its SOA queries against the database.
PUBLIC_ADDRESS = "127.0.0.2"
# From <linux/udp.h>.
UDP_SEGMENT = 103
BURST = 32
WINDOW = 128
LAST_RESPONSE_SECONDS = 2


@dataclass(frozen=True)
class Load:
    sent: int
    answered: int
    # The distinct values of the responses' flags and first three counts.
    headers: set[bytes]


def bursts(queries: list[bytes]) -> list[bytes]:
    return [b"".join(queries[at : at + BURST]) for at in range(0, len(queries), BURST)]


def offer(port: int, messages: list[bytes], query_size: int, rate: int | None, seconds: float) -> Load:
    """Sends queries or bursts of them: `rate` a second at even intervals, or else all that the window allows."""
    per_message = len(messages[0]) // query_size
    interval = 1 / rate if rate else 0
    sent = answered = 0
    headers: set[bytes] = set()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.bind((PUBLIC_ADDRESS, 0))
        udp.connect(("127.0.0.1", port))
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        udp.setsockopt(socket.IPPROTO_UDP, UDP_SEGMENT, query_size)
        udp.setblocking(False)
        upcoming = itertools.cycle(messages)
        due = time.perf_counter()
        end = due + seconds
        while (now := time.perf_counter()) < end + (LAST_RESPONSE_SECONDS if answered < sent else 0):
            if due <= now < end and sent - answered + per_message <= WINDOW:
                udp.send(next(upcoming))
                sent += per_message
                # A client that has fallen behind does not catch up, because a burst costs a server less.
                due = max(due, now - interval) + interval
                continue
            try:
                for _ in range(min(per_message, sent - answered)):
                    headers.add(udp.recv(10)[2:])
                    answered += 1
            except BlockingIOError:
                pass
    return Load(sent, answered, headers)
