"""One zone of each kind that a local copy must hold, and the responses that every host must give for them."""

import json
import time
from collections.abc import Iterator

from kit import require, until

from equal_hosts.clients import ADDRESS, SIGNED_ZONE, ZONE, Clients
from equal_hosts.resolver import SERVFAIL, Resolver
from equal_hosts.responses import Request, Responses, record, require_responses, send
from equal_hosts.servers import SECONDARY_ZONES, Master
from equal_hosts.service import health
from equal_hosts.site import ADDRESSES, HOME, THREE, Site
from equal_hosts.split_layout import new_secret

NSEC_ZONE, NSEC3_ZONE, CHILD_ZONE, LARGE_ZONE = "nsec.test.", "nsec3.test.", "child.plain.test.", "large.test."
PLAIN_ZONE, DOOMED_ZONE, LATE_ZONE, PRIVATE_ZONE = "plain.test.", "doomed.test.", "late.test.", "private.test."
SECONDARY_ZONE = SECONDARY_ZONES[0]
IMPORTED = (NSEC_ZONE, NSEC3_ZONE, PLAIN_ZONE, CHILD_ZONE, LARGE_ZONE, DOOMED_ZONE)
DENIAL = {NSEC_ZONE: "--denial nsec", NSEC3_ZONE: "--denial nsec3"}
DEFAULT_POOL, PRIVATE_POOL = "794ccc2c-d751-44fe-b57f-8894c9f5c842", "00000000-0000-4000-8000-000000000001"
# Central needs this for a zone in the private pool.
SCHEDULER = "ORDAIN__CENTRAL__SCHEDULER_FILTERS=pool_id_attribute,in_doubt_default_pool"
# A new key waits for the longest TTL before its CDS records appear, and no response may change during a scenario.
RECORDS = f"""$TTL 600
@ SOA ns1.{ZONE} admin 1 3600 600 1209600 60
@ NS ns1.{ZONE}
@ 7200 MX 10 www
www A {ADDRESS}
www 77 AAAA 2001:db8::80
alias CNAME www
*.wild TXT "a wildcard" "with \\"quotes\\" and \\255"
_sip._tcp SRV 1 2 5060 www
sub NS ns.sub
ns.sub A 192.0.2.81
"""
QUESTIONS = (
    ("", "SOA"),
    ("", "MX"),
    ("www.", "AAAA"),
    ("alias.", "A"),
    ("any.wild.", "TXT"),
    ("_tcp.", "A"),
    ("below.sub.", "A"),
    ("absent.", "A"),
)
COPY_AGE = "ordain_local_copy_age_seconds"


def zone_file(zone: str) -> str:
    """A signed zone takes over half of the smallest cache, and the large zone does not fit into it."""
    count = {LARGE_ZONE: 200, NSEC_ZONE: 50, NSEC3_ZONE: 50}.get(zone, 0)
    return RECORDS + "".join(f'text{number} TXT {"x" * 250} {"y" * 250}\n' for number in range(count))


def metric(site: Site, host: str, name: str) -> float:
    _, text = health(site, host, "/metrics")
    values = [line.split()[-1] for line in text.splitlines() if line.startswith((f"{name} ", f"{name}{{"))]
    require(len(values) == 1, f"{host} has {len(values)} values of {name}")
    return float(values[0])


def await_copies(site: Site, hosts: tuple[str, ...] = THREE) -> None:
    """Waits until these hosts' copies have all changes up to now."""
    start = time.monotonic()

    def check(host: str) -> None:
        elapsed = time.monotonic() - start
        age = metric(site, host, COPY_AGE)
        # The age may be rounded down.
        require(age + 1 < elapsed, f"after {elapsed:.0f} s, the copy of {host} is {age} s old")

    for host in hosts:
        until(lambda host=host: check(host), 0.5)


class SampleZones:
    def __init__(self, site: Site, admin: str = "ns1", expire: int = 86400) -> None:
        """`admin` is a host with an API, and `expire` the secondary zone's timer."""
        self.site, self.admin, self.clients = site, admin, Clients(site, admin)
        self.wanted: Responses = {}
        self.changes = 0
        for zone in IMPORTED:
            self.import_zone(zone)
        Master(site, expire)
        self.command(f"zone create {SECONDARY_ZONE} --master {ADDRESSES['master']} --wait")
        self.pool_key = self.create_key("pool", "POOL", DEFAULT_POOL)[1]
        self.zone_key = self.create_key("zone", "ZONE", self.id_of(NSEC_ZONE))[1]
        self.private_key = self.create_private_zone()
        self.resolver = Resolver(site, (ZONE, SIGNED_ZONE, SECONDARY_ZONE, *IMPORTED), (SIGNED_ZONE, *DENIAL))
        self.resolver.names = {f"www.{zone}": ADDRESS for zone in (ZONE, *IMPORTED)}
        self.change()
        self.require_meaningful()

    def command(self, arguments: str) -> str:
        return self.clients.command(self.admin, arguments)

    def post(self, path: str, body: object) -> str:
        """Returns the id of the new resource."""
        code, text = self.clients.send(self.admin, "POST", path, body)
        require(code in (201, 202), f"POST {path}: {code} {text}")
        return json.loads(text)["id"]

    def id_of(self, zone: str) -> str:
        return self.clients.get(self.admin, f"/v2/zones?name={zone}")["zones"][0]["id"]

    def import_zone(self, zone: str) -> None:
        self.site.file(self.admin, f"{HOME}/{zone}zone").write_text(zone_file(zone))
        self.command(f"zone import {HOME}/{zone}zone {DENIAL.get(zone, '')} --wait")

    def create_key(self, name: str, scope: str, resource: str) -> tuple[str, str]:
        """Returns the key's id, and the key as dig takes it."""
        secret = new_secret()
        key = {"name": name, "algorithm": "hmac-sha256", "secret": secret, "scope": scope, "resource_id": resource}
        return self.post("/v2/tsigkeys", key), f"hmac-sha256:{name}:{secret}"

    def create_private_zone(self) -> str:
        """Returns the key without which no request sees the zone."""
        pool = {
            "name": "private",
            "id": PRIVATE_POOL,
            "ns_records": [{"hostname": f"ns1.{ZONE}"}],
            "targets": [{"type": "fake"}],
        }

        def apply(**more: object) -> None:
            self.site.file(self.admin, f"{HOME}/private.yaml").write_text(json.dumps([pool | more]))
            self.site.run(self.admin, f"ordain pool update --file {HOME}/private.yaml")

        apply()
        key_id, key = self.create_key("private", "POOL", PRIVATE_POOL)
        apply(nameservers=[{"host": ADDRESSES["ns1"], "tsigkey_id": key_id}])
        self.post("/v2/zones", {"name": PRIVATE_ZONE, "email": "a@example.org", "attributes": {"pool_id": PRIVATE_POOL}})
        self.command(f"record set {PRIVATE_ZONE} www A {ADDRESS} --wait")
        return key

    def requests(self) -> Iterator[Request]:
        for zone in (NSEC_ZONE, NSEC3_ZONE, PLAIN_ZONE):
            yield from (Request(label + zone, kind) for label, kind in QUESTIONS)
        for zone in (ZONE, SIGNED_ZONE, SECONDARY_ZONE, LATE_ZONE, PRIVATE_ZONE, *IMPORTED):
            yield Request(f"www.{zone}", "A")
            yield Request(zone, "AXFR", self.pool_key)
        yield Request(NSEC_ZONE, "DNSKEY")
        yield Request(CHILD_ZONE, "DS")
        yield Request(f"www.{PRIVATE_ZONE}", "A", self.private_key)
        yield Request(PRIVATE_ZONE, "AXFR", self.private_key)
        yield Request(NSEC_ZONE, "AXFR", self.zone_key)
        yield Request(PLAIN_ZONE, "AXFR")

    def require_meaningful(self) -> None:
        """Equal responses would prove nothing if they were all refusals, or if the keys had no effect."""
        refused = {request for request, response in self.wanted.items() if response.code == "REFUSED"}
        expected = {Request(PLAIN_ZONE, "AXFR")}
        for zone in (LATE_ZONE, PRIVATE_ZONE):
            expected |= {Request(f"www.{zone}", "A"), Request(zone, "AXFR", self.pool_key)}
        require(refused == expected, f"refused or served by mistake: {refused ^ expected}")

    def remember(self, hosts: tuple[str, ...] = THREE) -> None:
        """Waits until these hosts agree and their copies are current. Their responses are the wanted ones from now on."""

        def check() -> None:
            self.wanted = record(hosts[0], self.requests())
            codes = {response.code for response in self.wanted.values()}
            require(codes == {"NOERROR", "NXDOMAIN", "REFUSED"}, f"{hosts[0]} responds with {codes}")
            self.compare(*hosts[1:])
            for host in hosts:
                self.resolver.require_resolved((host,))

        until(check)
        await_copies(self.site, hosts)

    def change(self, hosts: tuple[str, ...] = THREE) -> str:
        """Adds a name to three zones, and waits until these hosts have them. Returns the first name."""
        self.changes += 1
        names = [f"change{self.changes}.{zone}" for zone in (SIGNED_ZONE, NSEC3_ZONE, PLAIN_ZONE)]
        for name in names:
            until(lambda name=name: self.command(f"record set {name.partition('.')[2]} {name} A {ADDRESS} --wait"))
            self.resolver.names[name] = ADDRESS
        self.remember(hosts)
        return names[0]

    def compare(self, *hosts: str) -> None:
        for host in hosts:
            require_responses(host, self.wanted)
            # Only the database knows whether an update key of this name opens the zone.
            code = send(host, Request(PLAIN_ZONE, "AXFR", self.zone_key)).code
            require(code in ("REFUSED", SERVFAIL), f"{host} gives {code} for a transfer with another zone's key")

    def require_nothing_wrong(self, host: str) -> None:
        require_responses(host, self.wanted, may_fail=True)

    def judge(self, *hosts: str) -> None:
        """These hosts must give the wanted responses, and Unbound must resolve every zone with each of them."""
        self.compare(*hosts)
        for host in hosts:
            self.resolver.require_resolved((host,))
