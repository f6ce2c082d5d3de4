"""A resolver on loopback that denies every name after a delay, as the root does for a top-level domain that it lacks."""

import socket
import struct
import threading

# The round trip to a resolver that has to ask other servers.
DELAY_SECONDS = 0.02
# The response is recursive and says NXDOMAIN. It has the question, and the root's SOA record.
FLAGS_AND_COUNTS = struct.pack("!5H", 0x8183, 1, 0, 1, 0)
ROOT_SOA = struct.pack("!BHHIH2B5I", 0, 6, 1, 60, 22, 0, 0, 1, 60, 60, 60, 60)


def start() -> int:
    """Serves until the process ends, and returns the port."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 0))

    def serve() -> None:
        while True:
            query, client = server.recvfrom(4096)
            question = query[12 : query.index(0, 12) + 5]
            response = query[:2] + FLAGS_AND_COUNTS + question + ROOT_SOA
            threading.Timer(DELAY_SECONDS, server.sendto, (response, client)).start()

    threading.Thread(target=serve, daemon=True).start()
    return int(server.getsockname()[1])
