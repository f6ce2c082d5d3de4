"""The pods' network and the cluster's DNS. Neither has a way out of the test's namespace."""

import itertools
import socket
import struct
import threading

from kit import output_of

NODE = "10.244.0.1"
RESOLVER = "10.96.0.10"
DOMAIN = "dns.svc.cluster.local"
RESOLV_CONF = f"nameserver {RESOLVER}\nsearch {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n"

HEADER_LENGTH = 12
RECURSIVE_RESPONSE = 0x8180
NXDOMAIN = 3
TYPE_A = CLASS_IN = 1
POINTER_TO_QUESTION = 0xC000 + HEADER_LENGTH


class Network:
    def __init__(self) -> None:
        self.records: dict[str, str] = {}
        self.numbers = itertools.count(2)
        output_of("ip", "link", "set", "lo", "up")
        # Without an address of its own, a bridge borrows that of a port, which may go away.
        output_of("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        output_of("ip", "address", "add", f"{NODE}/24", "dev", "pods")
        output_of("ip", "address", "add", f"{RESOLVER}/32", "dev", "pods")
        self.resolver = socket.socket(type=socket.SOCK_DGRAM)
        self.resolver.bind((RESOLVER, 53))
        threading.Thread(target=self.serve_names, daemon=True).start()

    def attach(self, name: str) -> str:
        """Creates a network namespace, and returns its address. No address is used twice."""
        address = f"10.244.0.{next(self.numbers)}"
        output_of("ip", "netns", "add", name)
        output_of("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        output_of("ip", "link", "set", name, "master", "pods", "up")
        output_of("ip", "-n", name, "address", "add", f"{address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            output_of("ip", "-n", name, "link", "set", device, "up")
        output_of("ip", "-n", name, "route", "add", RESOLVER, "via", NODE)
        return address

    def detach(self, name: str) -> None:
        output_of("ip", "link", "delete", name)
        output_of("ip", "netns", "delete", name)

    def serve_names(self) -> None:
        while True:
            query, client = self.resolver.recvfrom(4096)
            self.resolver.sendto(self.response_to(query), client)

    def response_to(self, query: bytes) -> bytes:
        labels, at = [], HEADER_LENGTH
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode().lower())
            at += 1 + length
        (record_type,) = struct.unpack_from("!H", query, at + 1)
        question = query[HEADER_LENGTH : at + 5]
        address = self.records.get(".".join(labels))
        answer = b""
        if address and record_type == TYPE_A:
            answer = struct.pack("!HHHIH4s", POINTER_TO_QUESTION, TYPE_A, CLASS_IN, 30, 4, socket.inet_aton(address))
        flags = RECURSIVE_RESPONSE | (0 if address else NXDOMAIN)
        return query[:2] + struct.pack("!5H", flags, 1, 1 if answer else 0, 0, 0) + question + answer
