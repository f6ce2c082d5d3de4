"""The split layout with built-in name servers: three hosts run only mdns, and a fourth runs the other services."""

import base64
import json
import os

from equal_hosts import servers
from equal_hosts.clients import ADDRESS, ZONE
from equal_hosts.site import ADDRESSES, CONFIG, THREE, Site

CONTROL = "ns4"
POOLS = "/etc/ordain/pools.yaml"
UNIT = "/usr/lib/systemd/system/ordain.service"
MDNS_SETTINGS = {"mdns.listen": ["0.0.0.0:53"], "health.listen": ["127.0.0.1:9002"]}
CONTROL_SETTINGS = {
    "auth.strategy": "token",
    "api.listen": ["127.0.0.1:9001"],
    "central.managed_resource_email": "hostmaster@example.org",
    "central.quotas.zones": 100,
    "pools.file": POOLS,
    "worker.threshold_percentage": 50,
}


def configure(site: Site, host: str, settings: dict[str, object]) -> None:
    site.file(host, CONFIG).write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items()))


def write_pool(site: Site, host: str, name_servers: tuple[str, ...]) -> None:
    pool = {
        "name": "default",
        "ns_records": [{"hostname": f"{server}.{ZONE}"} for server in name_servers],
        "nameservers": [{"host": ADDRESSES[server]} for server in name_servers],
        "targets": [{"type": "native"}],
    }
    site.file(host, POOLS).write_text(json.dumps([pool]))


def new_secret() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def set_up(site: Site) -> None:
    """As in examples/split, no setting gives mdns a folder for its state."""
    shared = {
        "database.url": servers.start_database(site),
        "secrets.keys": [f"first:{new_secret()}"],
        "transport.kind": "amqp",
        "transport.amqp.urls": [servers.start_broker(site)],
    }
    site.install(CONTROL, *THREE)
    write_pool(site, CONTROL, THREE)
    roles = {CONTROL: ("api,central,worker,producer", CONTROL_SETTINGS)} | dict.fromkeys(THREE, ("mdns", MDNS_SETTINGS))
    for host, (services, settings) in roles.items():
        configure(site, host, shared | settings)
        site.edit((host,), UNIT, r"(?m)^ExecStart=.*", rf"\g<0> --services {services}")
        site.run(host, "systemctl start ordain")
    addresses = {"www": ADDRESS} | {host: ADDRESSES[host] for host in THREE}
    script = f"""
        ordain token create admin --project admin --roles admin >/etc/ordain/admin.token
        export ORDAIN_TOKEN=$(cat /etc/ordain/admin.token)
        ordain zone create {ZONE}
    """
    site.run(CONTROL, script + "".join(f"ordain record set {ZONE} {name} A {to}\n" for name, to in addresses.items()))
