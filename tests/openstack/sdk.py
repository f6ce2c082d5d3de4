"""The `dns` proxy of openstacksdk, unmodified: every method of it is called, and what it makes of the answers is checked.

    sdk.py URL                  a server without authentication
    sdk.py URL KEYSTONE_URL     one that is in the catalogue of this Keystone, whose user `admin` logs in
"""

import sys
import time

import openstack
from openstack import exceptions
from openstack.dns.v2 import _proxy

# These need what this script does not start: a primary of other make, and a network service.
NEED_OTHERS = {
    "xfr_zone",
    "floating_ips",
    "get_floating_ip",
    "update_floating_ip",
    "unset_floating_ip",
}

url, *keystone = sys.argv[1:]
called = set()


def connect(project):
    """The `dns` proxy for an administrator who works in a project."""
    if keystone:
        return connect_with_password(project)
    conn = openstack.connect(
        load_yaml_config=False,
        load_envvars=False,
        auth_type="none",
        auth={"endpoint": url},
    )
    conn.dns.additional_headers = {"X-Auth-Project-ID": project, "X-Roles": "admin,member,reader"}
    return Noted(conn.dns, project)


def connect_with_password(name):
    login = {"auth_url": keystone[0], "username": "admin", "password": "secret", "user_domain_id": "default"}

    def within(**project):
        return openstack.connect(load_yaml_config=False, load_envvars=False, region_name="R1", auth=login | project)

    identity = within(project_name="admin", project_domain_id="default").identity
    project = identity.create_project(name=name, domain_id="default")
    identity.assign_project_role_to_user(project, identity.find_user("admin"), identity.find_role("admin"))
    return Noted(within(project_id=project.id).dns, project.id)


class Noted:
    """A proxy that remembers what of it was called."""

    def __init__(self, dns, project):
        self.dns = dns
        self.project = project

    def __getattr__(self, name):
        called.add(name)
        return getattr(self.dns, name)


def until(what, condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"never: {what}"
        time.sleep(0.1)


def refused(error, call):
    try:
        call()
    except error:
        return
    raise AssertionError(f"{call} was accepted")


def made(create, get, path, attrs):
    """What `create` makes. SDKs of 2026 do not get so far as to send it for some resources; then it is sent by hand."""
    try:
        return create(attrs or {})
    except KeyError:
        sent = one.dns.post(path, json=attrs)
        assert sent.status_code in (201, 202), sent.text
        return get(sent.json()["id"])


one = connect("one")
two = connect("two")

# Zones
zone = one.create_zone(name="example.org.", email="a@example.org", ttl=600, description="first", type="PRIMARY")
assert (zone.name, zone.ttl, zone.type, zone.status) == ("example.org.", 600, "PRIMARY", "PENDING"), zone
zone = one.wait_for_status(zone, "ACTIVE", failures=["ERROR"], interval=0.2, wait=120)
assert one.get_zone(zone.id).serial and one.get_zone(zone).pool_id
assert one.find_zone("example.org.").id == zone.id and one.find_zone(zone.id).name == "example.org."
assert one.find_zone("absent.example.") is None
refused(exceptions.NotFoundException, lambda: one.find_zone("absent.example.", ignore_missing=False))
refused(exceptions.ConflictException, lambda: one.create_zone(name="example.org.", email="a@example.org"))
changed = one.update_zone(zone, email="b@example.org", description="second", ttl=700)
assert (changed.email, changed.description, changed.ttl, changed.action) == ("b@example.org", "second", 700, "UPDATE")
for number in range(5):
    one.create_zone(name=f"z{number}.example.", email="a@example.org")
names = [z.name for z in one.zones(limit=2)]
assert sorted(names) == ["example.org."] + [f"z{number}.example." for number in range(5)], names
assert sorted(z.name for z in one.zones(name="z*.example.", limit=2)) == [f"z{number}.example." for number in range(5)]
assert [z.hostname for z in one.zone_nameservers(zone)]

# Recordsets
www = one.create_recordset(zone, name="www.example.org.", type="A", records=["192.0.2.1"], ttl=60)
assert (www.name, www.type, www.records, www.ttl, www.zone_name) == (
    "www.example.org.", "A", ["192.0.2.1"], 60, "example.org.",
), www
assert one.get_recordset(www, zone).id == www.id
assert one.find_recordset(zone, "www.example.org.").id == www.id
assert one.find_recordset(zone, www.id).id == www.id
assert one.find_recordset(zone, "absent.example.org.") is None
www = one.update_recordset(www, records=["192.0.2.2"], description="moved")
assert (www.records, www.description) == (["192.0.2.2"], "moved")
www = one.wait_for_status(www, "ACTIVE", failures=["ERROR"], interval=0.2, wait=120)
assert {r.type for r in one.recordsets(zone)} == {"SOA", "NS", "A"}
assert [r.name for r in one.recordsets(zone, type="A")] == ["www.example.org."]
one.delete_recordset(www)
refused(exceptions.NotFoundException, lambda: one.get_recordset(www.id, zone))

# Shares
share = one.create_zone_share(zone, target_project_id=two.project)
assert (share.target_project_id, share.project_id, share.zone_id) == (two.project, one.project, zone.id), share
assert [s.id for s in one.zone_shares(zone)] == [share.id]
assert one.get_zone_share(zone, share.id).id == share.id
assert one.find_zone_share(zone, share.id).id == share.id
assert two.get_zone(zone.id).is_shared
one.delete_zone_share(zone, share)
refused(exceptions.NotFoundException, lambda: two.get_zone(zone.id))

# Transfers
offer = made(
    lambda attrs: one.create_zone_transfer_request(zone, **attrs),
    one.get_zone_transfer_request,
    f"/zones/{zone.id}/tasks/transfer_requests",
    {"target_project_id": two.project, "description": "take it"},
)
assert offer.status == "ACTIVE" and len(offer.key) == 8, offer
# The SDK changes it by PUT, which Designate refuses, too.
refused(exceptions.HttpException, lambda: one.update_zone_transfer_request(offer, description="please"))
assert one.dns.patch(f"/zones/tasks/transfer_requests/{offer.id}", json={"description": "please"}).status_code == 200
assert one.get_zone_transfer_request(offer.id).description == "please"
assert [o.id for o in one.zone_transfer_requests()] == [offer.id]
accept = two.create_zone_transfer_accept(key=one.get_zone_transfer_request(offer.id).key, zone_transfer_request_id=offer.id)
assert (accept.status, accept.zone_id) == ("COMPLETE", zone.id), accept
assert two.get_zone_transfer_accept(accept.id).zone_id == zone.id
assert accept.id in [a.id for a in two.zone_transfer_accepts()]
assert two.get_zone(zone.id).project_id == two.project
one.delete_zone_transfer_request(offer)
refused(exceptions.NotFoundException, lambda: one.get_zone_transfer_request(offer.id))

# Imports and exports
zonefile = (
    "$ORIGIN import.example.\n@ 3600 IN SOA ns1.import.example. a.import.example. 1 3600 600 86400 3600\n"
    "@ 3600 IN NS ns1.import.example.\nwww 60 IN A 192.0.2.3\n"
)
task = one.create_zone_import(content=zonefile)
until("the import is over", lambda: one.get_zone_import(task.id).status != "PENDING")
if one.get_zone_import(task.id).status == "ERROR":
    # SDKs of 2026 send no file.
    one.delete_zone_import(task)
    sent = one.dns.post("/zones/tasks/imports", data=zonefile, headers={"Content-Type": "text/dns"})
    assert sent.status_code == 202, sent.text
    task = one.get_zone_import(sent.json()["id"])
until("the import is done", lambda: one.get_zone_import(task.id).status == "COMPLETE")
imported = one.get_zone_import(task.id).zone_id
assert one.get_zone(imported).name == "import.example."
assert [t.id for t in one.zone_imports()] == [task.id]
one.delete_zone_import(task)
refused(exceptions.NotFoundException, lambda: one.get_zone_import(task.id))
# The SDK cannot send the order.
refused(KeyError, lambda: one.create_zone_export(imported))
sent = one.dns.post(f"/zones/{imported}/tasks/export")
assert sent.status_code == 202, sent.text
export = sent.json()["id"]
path = f"/zones/tasks/exports/{export}"
until("the export is done", lambda: one.dns.get(path).json()["status"] == "COMPLETE")
text = one.dns.get(path + "/export", headers={"Accept": "text/dns"}).text
assert "www.import.example. 60 IN A" in text, text
assert [t["id"] for t in one.dns.get("/zones/tasks/exports").json()["exports"]] == [export]
assert one.get_zone_export(export).status == "COMPLETE"
assert one.get_zone_export_text(export) == text
assert [t.id for t in one.zone_exports()] == [export]
one.delete_zone_export(export, ignore_missing=False)
refused(exceptions.NotFoundException, lambda: one.get_zone_export(export))

# What admins keep
entry = one.create_blacklist(pattern="^bad\\.example\\.$", description="bad")
assert one.get_blacklist(entry.id).pattern == "^bad\\.example\\.$"
assert one.update_blacklist(entry, description="worse").description == "worse"
assert [b.id for b in one.blacklists()] == [entry.id]
one.delete_blacklist(entry)
refused(exceptions.NotFoundException, lambda: one.get_blacklist(entry.id))
pool = one.get_zone(imported).pool_id
key = one.create_tsigkey(name="key", algorithm="hmac-sha256", secret="c2VjcmV0", scope="POOL", resource_id=pool)
assert one.get_tsigkey(key.id).algorithm == "hmac-sha256" and one.find_tsigkey("key").id == key.id
assert [k.name for k in one.tsigkeys(scope="POOL")] == ["key"]
one.delete_tsigkey(key)
assert one.find_tsigkey("key") is None
quota = one.update_quota(two.project, zones=7)
assert quota.zones == 7, quota
assert two.get_quota(two.project).zones == 7
one.delete_quota(two.project)
assert two.get_quota(two.project).zones != 7
assert [q.recordset_records for q in one.quotas()]
assert [limits.max_zones for limits in one.limits()]
statuses = list(one.service_statuses())
assert {s.service_name for s in statuses} >= {"api", "central", "worker"}, statuses
assert one.get_service_status(statuses[0].id).service_name == statuses[0].service_name

# A zone goes
going = one.get_zone(imported)
one.delete_zone(imported)
one.wait_for_delete(going, interval=0.2, wait=120)

two.abandon_zone(zone)
refused(exceptions.NotFoundException, lambda: two.get_zone(zone.id))

# Last, since it decides which zones may be: the list of top-level domains
tld = one.create_tld(name="example", description="for examples")
assert one.get_tld(tld.id).name == "example" and one.find_tld("example").id == tld.id
assert one.update_tld(tld, description="none better").description == "none better"
assert [t.name for t in one.tlds()] == ["example"]
one.delete_tld(tld)
assert one.find_tld("example") is None

offered = {name for name in vars(_proxy.Proxy) if not name.startswith("_") and callable(getattr(_proxy.Proxy, name))}
missed = offered - called - NEED_OTHERS
assert not missed, f"not called: {sorted(missed)}"
print(f"{len(called)} methods work")
