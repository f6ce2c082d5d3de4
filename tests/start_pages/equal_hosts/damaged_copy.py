"""The scenario in which a local copy is damaged. It may cost answers, but must cause no wrong one."""

import itertools
import re
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager

from cluster.load import SIGNER_TYPES
from kit import holds_until, require, throughout, until

from equal_hosts import split_layout
from equal_hosts.clients import ADDRESS, ZONE, require_served
from equal_hosts.local_copy import (
    COPY,
    FOLDER,
    VICTIM,
    WWW,
    await_ok,
    require_dns_health,
    set_up,
    start_from_copy,
    step,
    watch_start,
)
from equal_hosts.responses import Request, Response, send
from equal_hosts.sample_zones import (
    IMPORTED,
    NSEC_ZONE,
    SampleZones,
    await_copies,
)
from equal_hosts.servers import sql
from equal_hosts.service import await_end, kill, start, status, stop
from equal_hosts.site import HOME, SERVICE_PID, THREE, Site

OTHER_DEPLOYMENT = "ns5"
KILLS = 6


def alone(site: Site, host: str = VICTIM) -> AbstractContextManager[None]:
    """A host answers from its copy only while it reaches no newer host."""
    return site.cut(host, "db1", *(other for other in THREE if other != host))


def kill_while_writing(zones: SampleZones) -> None:
    """Changes arrive in order, so each version of the zone has the first few of them, and valid signatures."""
    site, done, written = zones.site, threading.Event(), []
    path = f"/v2/zones/{zones.id_of(NSEC_ZONE)}/recordsets"

    def write() -> None:
        for number in itertools.takewhile(lambda _: not done.wait(0.3), itertools.count()):
            zones.post(path, {"name": f"write{number}.{NSEC_ZONE}", "type": "A", "records": [ADDRESS]})
            written.append(number)

    def served() -> int:
        response = send(VICTIM, Request(NSEC_ZONE, "AXFR", zones.pool_key))
        records = "".join(f"{record.partition(' ')[2]}\n" for record in response.records)
        site.file(VICTIM, f"{HOME}/transfer").write_text(records)
        site.run(VICTIM, f"dnssec-verify -z -o {NSEC_ZONE} {HOME}/transfer")
        numbers = sorted(map(int, re.findall(r"(?m)^write(\d+)\.\S+ \d+ IN A ", records)))
        require(numbers == list(range(len(numbers))), f"no version of the zone had these changes: {numbers}")
        return len(numbers)

    # SQLite writes to a second file first.
    kill_at_next_write = f"""
        pid={SERVICE_PID}
        touch {HOME}/now
        until [[ {COPY} -nt {HOME}/now || -s {COPY}-journal ]]; do :; done
        kill -KILL $pid
    """
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            for _ in range(KILLS):
                least = served()
                await_copies(site, (VICTIM,))
                site.run(VICTIM, kill_at_next_write)
                await_end(site, VICTIM)
                with alone(site):
                    watch_start(site, VICTIM, WWW, ADDRESS)
                    found = served()
                    require(found >= least, f"the copy has {found} changes, after it had {least}")
                stop(site, VICTIM)
                site.run(VICTIM, "systemctl start ordain")
        finally:
            done.set()
    writer.result()
    zones.resolver.names[f"write{written[-1]}.{NSEC_ZONE}"] = ADDRESS
    zones.remember()


def import_into_other_deployment(zones: SampleZones, database: str) -> None:
    """Leaves a stopped server whose copy has zones of the same names, with another address."""
    site, host = zones.site, OTHER_DEPLOYMENT
    files = " ".join(f"zones/{zone}zone" for zone in (ZONE, *IMPORTED))
    with site.cut("ns1", "db1"):
        site.run("ns1", f"cd; ordain db export-copy zones; tar -cf zones.tar {files}")
    sql(site, "db1", "CREATE DATABASE ordain_restored OWNER ordain ENCODING 'UTF8' TEMPLATE template0")
    site.install(host)
    site.copy("ns1", f"{HOME}/zones.tar", host)
    own = {
        "auth.strategy": "none",
        "database.url": database.replace("/ordain?", "/ordain_restored?"),
        "secrets.keys": [f"other:{split_layout.new_secret()}"],
        "coordinator.state_path": FOLDER,
        "mdns.allow_transfer": ["192.0.2.0/24"],
    }
    split_layout.configure(site, host, split_layout.CONTROL_SETTINGS | split_layout.MDNS_SETTINGS | own)
    split_layout.write_pool(site, host, (host,))
    site.run(host, "systemctl start ordain; cd; tar -xf zones.tar; ordain zone import zones/*.zone --wait")

    def own_records(zone: str, response: Response) -> set[str]:
        """An import replaces the SOA record and the zone's name servers, and does not sign."""
        generated = rf"ANSWER (\S+ \d+ IN ({'|'.join(SIGNER_TYPES)})|{re.escape(zone)} \d+ IN (SOA|NS)) "
        return {record for record in response.records if not re.match(generated, record)}

    for zone in (ZONE, *IMPORTED):
        original = own_records(zone, zones.wanted[Request(zone, "AXFR", zones.pool_key)])
        imported = own_records(zone, send(host, Request(zone, "AXFR")))
        require(imported == original, f"the export of {zone} differs in {sorted(imported ^ original)[:5]}")
    site.run(host, f"ordain record set {ZONE} www A 192.0.2.66 --wait")
    await_copies(site, (host,))
    stop(site, host)


def require_warning(site: Site, host: str) -> None:
    _, printed = status(site, host)
    is_reported = re.search(rf"(?m)\AWARNING[\s\S]*^  local copy: .*{host}", printed)
    require(is_reported, f"no warning about the copy of {host}:\n{printed}")


def start_with_unusable_copy(zones: SampleZones) -> None:
    """The host must give no wrong answer, and must have a new copy once it has reached the database."""
    site = zones.site
    with site.cut(VICTIM, "db1"):
        start(site, VICTIM)
        throughout(10, lambda: zones.require_nothing_wrong(VICTIM))
        require_dns_health(site, VICTIM, 503)
    holds_until(lambda: zones.require_nothing_wrong(VICTIM), lambda: zones.compare(VICTIM))
    until(lambda: require_warning(site, VICTIM))
    await_copies(site, (VICTIM,))
    kill(site, VICTIM)
    with alone(site):
        start_from_copy(zones, VICTIM)
        stop(site, VICTIM)


def run_with_read_only_copy(zones: SampleZones, host: str) -> None:
    """The file can be neither written nor replaced. That must cost only the copy."""
    site, name = zones.site, f"unwritten.{NSEC_ZONE}"
    stop(site, host)
    site.run(host, f"mount --bind --read-only {COPY} {COPY}; systemctl start ordain")
    zones.compare(host)
    zones.command(f"record set {NSEC_ZONE} {name} A {ADDRESS} --wait")
    until(lambda: require_served([host], "A", [name], ADDRESS))
    until(lambda: require_warning(site, host))
    require_dns_health(site, host, 200)


def run_with_read_only_disk(zones: SampleZones, host: str) -> None:
    """Raft cannot start there, so the start does not end. As the last host, it must answer from its copy."""
    site = zones.site
    stop(site, host)
    site.run(host, f"mount --bind --read-only {FOLDER} {FOLDER}; setsid --fork systemctl start ordain &>/dev/null")
    with alone(site, host):
        until(lambda: require_served([host], "A", [f"unwritten.{NSEC_ZONE}"], ADDRESS))
        until(lambda: require_dns_health(site, host, 200))
    # The status names the disk once the host has reached the database again.
    until(lambda: site.run(host, "ordain status || true", "Read-only file system"))


def damaged_copy(site: Site) -> None:
    database = set_up(site)
    zones = SampleZones(site)
    step(f"{VICTIM} is killed while it writes its copy")
    kill_while_writing(zones)
    step("another deployment imports the copy")
    import_into_other_deployment(zones, database)
    await_ok(zones)

    step("the copy is truncated")
    stop(site, VICTIM)
    site.run(VICTIM, f"rm -f {COPY}-*; truncate --size=$(($(stat --format=%s {COPY}) / 2)) {COPY}")
    start_with_unusable_copy(zones)

    step("the copy is from another deployment")
    site.run(VICTIM, f"rm {COPY}*")
    for file in site.file(OTHER_DEPLOYMENT, FOLDER).glob("zones.db*"):
        shutil.copy(file, site.file(VICTIM, FOLDER))
    site.run(VICTIM, f"chown ordain: {COPY}*")
    start_with_unusable_copy(zones)

    step("the copy is read-only")
    site.run(VICTIM, "systemctl start ordain")
    run_with_read_only_copy(zones, "ns2")

    step("the whole disk is read-only")
    run_with_read_only_disk(zones, "ns1")


SCENARIOS = {"damaged_copy": damaged_copy}
