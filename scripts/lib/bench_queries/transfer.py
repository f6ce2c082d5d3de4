"""Times an AXFR. Its client reads only the messages' headers, because `dig` takes far longer than any of the servers."""

import socket
import struct
import time

from .servers import WAIT_SECONDS, Server

AXFR = 252


def seconds(server: Server, origin: str, records: int) -> float:
    """The time until the zone's `records`, and the closing SOA record, have arrived."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in origin.split("."))
    query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!2H", AXFR, 1)
    with socket.create_connection(("127.0.0.1", server.port), WAIT_SECONDS) as tcp, tcp.makefile("rb", 1 << 20) as stream:
        begun, missing = time.perf_counter(), records + 1
        tcp.sendall(struct.pack("!H", len(query)) + query)
        while missing > 0:
            message = stream.read(int.from_bytes(stream.read(2)))
            answers = int.from_bytes(message[6:8])
            if not answers:
                raise SystemExit(f"{server.name}: the transfer of {origin} lacks {missing} records")
            missing -= answers
        return time.perf_counter() - begun
