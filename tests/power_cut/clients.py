"""Clients that write, and know what the server must have afterwards.

A client changes only names with its own label, in its own zones and in one zone that all share. It sends one request
at a time, and never writes a text twice. So after a power cut its names must be exactly as last acknowledged, or as
its one unanswered request leaves them.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

from server import Server

SHARED_ZONE = "shared.example."
# In a `State`, the value of a zone's name.
ZONE = "zone"
NAMES_PER_ZONE = 40
MAX_OWN_ZONES = 2
LOST = "an acknowledged change is lost"

# The zones and the text of each TXT recordset, by name.
State = dict[str, str]


@dataclass
class Stored:
    """What the API lists."""

    state: State = field(default_factory=dict)
    # The path of each zone, by name.
    paths: dict[str, str] = field(default_factory=dict)

    @classmethod
    def read(cls, server: Server) -> "Stored":
        stored = cls()
        for zone in server.listed("/v2/zones"):
            path = f"/v2/zones/{zone['id']}"
            stored.state[zone["name"]] = ZONE
            stored.paths[zone["name"]] = path
            for recordset in server.listed(f"{path}/recordsets"):
                if recordset["type"] == "TXT":
                    stored.state[recordset["name"]] = " ".join(recordset["records"]).strip('"')
        return stored


def zones_of(state: State) -> list[str]:
    return sorted(name for name, value in state.items() if value == ZONE)


def records_of(state: State, zone: str) -> State:
    return {name: text for name, text in state.items() if name.endswith(f".{zone}")}


def create_zone(server: Server, name: str) -> str:
    """Returns the zone's path."""
    zone = server.request("POST", "/v2/zones", {"name": name, "email": "hostmaster@example.org"})
    return f"/v2/zones/{zone['id']}"


class Client:
    def __init__(self, label: str, random: Random) -> None:
        self.label = label
        self.acknowledged: State = {}
        self.acknowledgements = 0
        # The zones that the client has asked to delete.
        self.deleted: set[str] = set()
        # The update key of the shared zone, once that zone exists.
        self.key: dict[str, str] | None = None
        self._random = random
        self._requested: State = {}
        self._paths: dict[str, str] = {}
        self._requests = 0

    def write(self, server: Server) -> None:
        """Makes one change."""
        self._requests += 1
        self._requested = dict(self.acknowledged)
        self._choose()(server)
        self.acknowledged = self._requested
        self.acknowledgements += 1

    def compare(self, stored: Stored) -> str | None:
        """Returns how the client's names are wrong, if they are. Otherwise the client goes on from `stored`."""
        found = {name: value for name, value in stored.state.items() if self.label in name.split(".")}
        if found in (self.acknowledged, self._requested):
            self.acknowledged = found
            self._requested = found
            self._paths = dict(stored.paths)
            return None
        for name in sorted(found | self.acknowledged):
            if found.get(name) not in (self.acknowledged.get(name), self._requested.get(name)):
                return f"{LOST}: {name} is {found.get(name)}, not {self.acknowledged.get(name)}"
        return f"a request of {self.label} is half applied"

    def _choose(self) -> Callable[[Server], None]:
        own_zones = len(zones_of(self.acknowledged))
        if own_zones == 0:
            return self._create_zone
        changes = [self._write_recordset, self._delete_recordset, self._apply_change_set, self._apply_change_set]
        changes.append(self._create_zone if own_zones < MAX_OWN_ZONES else self._delete_zone)
        if self.key:
            changes.append(self._send_update)
        return self._random.choice(changes)

    def _zone(self) -> str:
        return self._random.choice(zones_of(self.acknowledged) + ([SHARED_ZONE] if self.key else []))

    def _new_texts(self, zone: str, count: int) -> State:
        numbers = self._random.sample(range(NAMES_PER_ZONE), count)
        return {f"r{number}.{self.label}.{zone}": f"request-{self._requests}" for number in numbers}

    def _create_zone(self, server: Server) -> None:
        zone = f"z{self._requests}.{self.label}.example."
        self._requested[zone] = ZONE
        self._paths[zone] = create_zone(server, zone)

    def _delete_zone(self, server: Server) -> None:
        zone = self._random.choice(zones_of(self.acknowledged))
        self.deleted.add(zone)
        for name in [zone, *records_of(self.acknowledged, zone)]:
            del self._requested[name]
        server.request("DELETE", self._paths[zone])

    def _write_recordset(self, server: Server) -> None:
        zone = self._zone()
        [(name, text)] = self._new_texts(zone, 1).items()
        self._requested[name] = text
        records = {"records": [f'"{text}"']}
        if name in self.acknowledged:
            server.request("PUT", self._recordset_path(server, zone, name), records)
        else:
            server.request("POST", f"{self._paths[zone]}/recordsets", {"name": name, "type": "TXT"} | records)

    def _delete_recordset(self, server: Server) -> None:
        zone = self._zone()
        names = sorted(records_of(self.acknowledged, zone))
        if not names:
            self._write_recordset(server)
            return
        name = self._random.choice(names)
        del self._requested[name]
        server.request("DELETE", self._recordset_path(server, zone, name))

    def _recordset_path(self, server: Server, zone: str, name: str) -> str:
        recordsets = f"{self._paths[zone]}/recordsets"
        found = server.request("GET", f"{recordsets}?name={name}")["recordsets"]
        return next(f"{recordsets}/{one['id']}" for one in found if one["action"] != "DELETE")

    def _apply_change_set(self, server: Server) -> None:
        zone = self._zone()
        changes: list[dict[str, object]] = []
        for name, text in self._new_texts(zone, self._random.randint(2, NAMES_PER_ZONE)).items():
            if name in self.acknowledged and self._random.random() < 0.3:
                del self._requested[name]
                changes.append({"op": "delete", "name": name, "type": "TXT"})
            else:
                self._requested[name] = text
                changes.append({"op": "upsert", "name": name, "type": "TXT", "records": [f'"{text}"']})
        server.request("POST", f"{self._paths[zone]}/changesets", {"changes": changes})

    def _send_update(self, server: Server) -> None:
        assert self.key
        texts = self._new_texts(SHARED_ZONE, 3)
        self._requested |= texts
        server.update(SHARED_ZONE, self.key, texts)
