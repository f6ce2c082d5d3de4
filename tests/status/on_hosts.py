"""What the rows do only to equal hosts."""

import shutil
from pathlib import Path

from clusters import Hosts
from kit import Failure, run
from rows import Remedy, Steps, expect_no_dns


def all_killed(site: Hosts) -> Steps:
    site.kill(*site.processes)
    expect_no_dns(site)
    fix = yield
    fix.says("`systemctl restart ordain`")
    site.start(*site.processes)


def rebuild(site: Hosts, fix: Remedy) -> None:
    """There is no systemd for `--start`. Its documented equivalent is to repeat the command after the start."""
    fix.says("`ordain init --join FILE --start`")
    process = site.processes["ns3"]
    folder = process.config.parent
    shutil.rmtree(folder)
    (folder / "data").mkdir(parents=True)
    file = site.work / "cluster.join"
    site.admin(f"ordain cluster join-file {file}")
    join = (
        f"ordain init --join {file} --as ns3.example.org --config {process.config} --data-dir {folder}/data"
        f" --dns 127.0.0.3:{site.ports['dns']} --api 127.0.0.1:{site.ports['ns3']} --health {process.health}"
    )
    run(join)
    site.start("ns3")
    run(join)
    file.unlink()


def lost(site: Hosts) -> Steps:
    site.kill("ns3")
    site.change("--wait")
    fix = yield
    fix.says("`ordain cluster join-file FILE`")
    rebuild(site, fix)


def stopped(site: Hosts) -> Steps:
    site.stop("ns3")
    expect_no_dns(site, "ns3")
    fix = yield
    fix.says("start ns3")
    site.start("ns3")


def member_gone(site: Hosts) -> Steps:
    site.stop("ns3")
    site.admin("ordain service clean")
    fix = yield
    rebuild(site, fix)


def below_threshold(site: Hosts) -> Steps:
    """The change becomes ACTIVE without the third server, whose problem must still end."""
    before = site.configure("ns3", {"mdns.listen": ["127.0.0.3:5354"]})
    site.restart("ns3")
    site.change("--wait")
    fix = yield
    fix.says("start or repair it")
    site.configure("ns3", before)
    site.restart("ns3")
    site.admin(fix.command("ordain pool recheck"))


def copy_unwritable(site: Hosts) -> Steps:
    """A folder in the file's place stops root too."""
    copy = Path(site.settings("ns3")["coordinator.state_path"], "zones.db")
    site.stop("ns3")
    copy.unlink()
    copy.mkdir()
    site.start("ns3")
    fix = yield
    fix.says("Ordain resumes by itself")
    copy.rmdir()


def update_pool(site: Hosts) -> None:
    site.change_pool(lambda text: text.replace("priority: 3", "priority: 4"))
    if "priority: 4" not in (pool := site.admin("ordain pool generate", "ns3")):
        raise Failure(f"the pool has not changed: {pool}")
