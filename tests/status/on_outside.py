"""What the rows do to an outside secondary: an NSD that the pool names in `also_notifies`."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterable

from clusters import Hosts
from kit import run
from on_pair import serves
from rows import Steps
from sites import TIMEOUT, ZONE, Pair

PORT = 5310
# The key, and the lines of its value.
ALSO_NOTIFIES = r"(?m)^  also_notifies:.*\n(  [- ] .*\n)*"


class Secondary:
    def __init__(self, site: Pair | Hosts) -> None:
        self.site, self.folder = site, site.work / "nsd"
        if isinstance(site, Pair):
            self.address, self.masters, self.port = "203.0.113.54", [site.FIRST], "53"
            run(f"ip address replace {self.address} dev lo")
        else:
            self.address = "127.0.0.9"
            self.masters, self.port = ["127.0.0.1", "127.0.0.2", "127.0.0.3"], site.ports["dns"]
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, notifiers: Iterable[str]) -> None:
        """Accepts NOTIFY only from these addresses."""
        files = "".join(f"  {key}: {self.folder}/{key}\n" for key in ("pidfile", "zonelistfile", "xfrdfile"))
        config = f'server:\n  ip-address: {self.address}@{PORT}\n  username: ""\n  database: ""\n  verbosity: 2\n{files}'
        config += f"  xfrdir: {self.folder}\nremote-control:\n  control-enable: no\nzone:\n  name: {ZONE}\n"
        config += "".join(f"  request-xfr: {address}@{self.port} NOKEY\n" for address in self.masters)
        config += "".join(f"  allow-notify: {address} NOKEY\n" for address in notifiers)
        (self.folder / "nsd.conf").write_text(config)
        self.process = self.site.spawn(f"nsd -d -c {self.folder}/nsd.conf", self.site.work / "nsd.log")
        serves(f"{self.address} -p {PORT}", f"{ZONE} NS", "ns1")

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait(TIMEOUT)

    def set_notified(self, *, is_notified: bool) -> None:
        servers = json.dumps([{"host": self.address, "port": PORT}] if is_notified else [])
        self.site.change_pool(lambda text: re.sub(ALSO_NOTIFIES, "", text) + f"  also_notifies: {servers}\n")

    def expect_to_follow(self) -> None:
        """Only NOTIFY can bring a change in time, because the zone's refresh takes about an hour."""
        self.site.change("--wait")
        serves(f"{self.address} -p {PORT}", f"www.{ZONE}", f"203.0.113.{self.site.changes}")


def refuses_notify(site: Pair | Hosts) -> Steps:
    """It refuses only the first host. The others send from their own addresses, which the system would not choose."""
    secondary = Secondary(site)
    secondary.start(secondary.masters[1:])
    secondary.set_notified(is_notified=True)
    site.change("--wait")
    fix = yield
    fix.says("allow NOTIFY from this host's address")
    secondary.stop()
    secondary.start(secondary.masters)
    yield
    secondary.expect_to_follow()
    secondary.set_notified(is_notified=False)
    secondary.stop()


def dead(site: Pair | Hosts) -> Steps:
    secondary = Secondary(site)
    secondary.start(secondary.masters)
    secondary.set_notified(is_notified=True)
    secondary.expect_to_follow()
    secondary.stop()
    site.change("--wait")
    fix = yield
    fix.says("remove it from `also_notifies`")
    secondary.set_notified(is_notified=False)
