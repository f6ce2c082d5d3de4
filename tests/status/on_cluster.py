"""What the rows do to both layouts of a cluster, apart from Raft."""

import base64
import os
import time

from clusters import Cluster, write_config
from kit import Failure, run, wait_until
from on_pair import SECONDARY, create_secondary, stop_master
from rows import QUIET_HEARTBEATS, Steps, next_remedy
from sites import TIMEOUT, edit, fetch


def new_secret() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def database_dead(site: Cluster) -> Steps:
    site.stop("postgres")
    fix = yield
    fix.says("start or repair the database")
    site.start("postgres")


def expect_held_back(port: str) -> None:
    """Asks without a token from the moment that the api listens."""

    def is_held_back() -> bool:
        code, text = fetch(f"http://127.0.0.1:{port}/v2/zones")
        if code == 200:
            raise Failure(f"the api serves without a token: {text}")
        return code == 503 and "held_back" in text

    wait_until("the api refuses to serve", is_held_back)


def stray_process(site: Cluster) -> Steps:
    """A further host runs all services with central's settings, and so without Raft and without [auth]."""
    master = create_secondary(site, round(3 * site.heartbeat))
    left_out = ("auth.", "coordinator.", "health.")
    settings = {key: value for key, value in site.settings(site.MAIN).items() if not key.startswith(left_out)}
    own = {"node.host": "stray", "api.listen": ["127.0.0.1:9001"], "mdns.listen": ["127.0.0.1:5354"]}
    write_config(site.work / "stray.toml", settings | own)
    of_unit = {"STATE_DIRECTORY": str(site.work / "stray.state")}
    stray = site.spawn(f"ordain serve --config {site.work}/stray.toml", site.work / "stray.log", of_unit)
    expect_held_back("9001")
    fix = yield
    expect_held_back("9001")
    producers = [site.processes[name].log for name in site.running("producer")]
    wait_until("the stray has fenced a producer", lambda: any("fenced" in log.read_text() for log in producers))
    fix.says("stop a process that was started by mistake")
    stray.terminate()
    stray.wait(TIMEOUT)
    # Without a broker, the stray counts as a single server, which is not expected back.
    if settings["transport.kind"] == "amqp":
        site.admin(next_remedy(site, "ordain service clean").command("ordain service clean"))
    yield
    # The master sends no NOTIFY to Ordain, so only periodic work finds the change.
    edit(site.work / "master/zone", "admin 1 ", "admin 77 ")
    run(f"rndc -c {site.work}/master/rndc.conf reload {SECONDARY}")
    path = f"/v2/zones?name={SECONDARY}."
    wait_until("the secondary zone is refreshed", lambda: site.call("GET", path)["zones"][0]["serial"] == 77)
    site.client(f"ordain zone delete {SECONDARY} --wait")
    stop_master(master)


def task_failing(site: Cluster) -> Steps:
    site.sql(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'rows must stay'; END $$;"
        "CREATE TRIGGER refuse BEFORE DELETE ON inbox EXECUTE FUNCTION refuse();"
    )
    fix = yield
    fix.says("remove that cause")
    site.sql("DROP FUNCTION refuse CASCADE")


def auth_missing(site: Cluster) -> Steps:
    name = site.running("api")[-1]
    before = site.configure(name, {"auth.strategy": None})
    site.script("restart", name)
    expect_held_back(site.ports[name])
    site.await_api()
    fix = yield
    expect_held_back(site.ports[name])
    fix.says("[auth] strategy")
    site.configure(name, before)
    site.restart(name)


def auth_none(site: Cluster) -> Steps:
    name = site.running("api")[-1]
    before = site.configure(name, {"auth.strategy": "none"})
    site.restart(name)
    fix = yield
    fix.says("[auth] strategy")
    site.configure(name, before)
    site.restart(name)


def quota_differs(site: Cluster) -> Steps:
    name = site.running("central")[-1]
    before = site.configure(name, {"central.quotas.zones": 77})
    site.restart(name)
    fix = yield
    fix.says("the same value")
    site.configure(name, before)
    site.restart(name)


def restart_watched_by_another(site: Cluster, name: str) -> None:
    with site.unwatched:
        site.watched = next(other for other in site.running("central") if other != name)
    site.restart(name)


def rolling_restart(site: Cluster) -> None:
    for name in site.processes:
        restart_watched_by_another(site, name)
    site.change("--wait")


def rolling_change(site: Cluster) -> None:
    for name in site.running("central"):
        site.configure(name, {"central.quotas.zone_records": 5000})
        restart_watched_by_another(site, name)
        if name == site.MAIN:
            # The operator tries the first host out, for longer than any other failure may last unreported.
            time.sleep(QUIET_HEARTBEATS * site.heartbeat)
