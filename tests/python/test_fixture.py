"""The wheel's fixture and its controls, as a user's tests see them."""

import dns.message
import dns.query
import dns.rcode
import pytest
import requests
from ordain import Error, Server

pytest_plugins = ["pytester"]
ZONE = {"name": "example.org.", "email": "admin@example.org"}


def create_member(server):
    return server.api("POST", "/v2/tokens", {"name": "member"})


@pytest.fixture
def ordain_options():
    return {"nameservers": 2, "settings": {"central.quotas.zones": 2, "api.console": False}, "set_up": create_member}


def ask(server, name):
    host, port = server
    return dns.query.udp(dns.message.make_query(name, "SOA"), host, timeout=30, port=port).rcode()


@pytest.mark.parametrize("leave", [Server.clear_faults, Server.save_seed, Server.stop, Server.clear_requests])
def test_each_test_begins_with_the_seed(ordain, leave):
    assert ordain.requests() == []
    assert ordain.api("GET", f"/v2/tokens/{ordain.prepared['id']}")["name"] == "member"
    ordain.api("POST", "/v2/zones", ZONE)
    ordain.set_publishing("held")
    ordain.skip_time(1)
    leave(ordain)


def test_settings_apply(ordain):
    assert ordain.api("GET", "/v2/quotas")["zones"] == 2


@pytest.mark.parametrize("ordain_options", [{"settings": {"central.quotas.zones": 5}}])
def test_other_options_give_another_server(ordain):
    assert ordain.api("GET", "/v2/quotas")["zones"] == 5


@pytest.mark.parametrize("ordain_options", [{"settings": {"worker.xfr.allow_masters": ["127.0.0.0/8", "::1/128"]}}])
def test_setting_can_be_a_list(ordain):
    copy = {"name": "example.org.", "type": "SECONDARY", "masters": ["127.0.0.1:9"]}
    assert ordain.api("POST", "/v2/zones", copy)["masters"] == copy["masters"]


class TestOneNameForOtherFiles:
    @pytest.fixture(params=["a.example.", "b.example."])
    def ordain_options(self, request, tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        (tmp_path / "seed.zone").write_text(f"{request.param} 60 SOA ns1.example.org. admin.example.org. 1 60 60 60 60\n")
        return {"zone_files": ["seed.zone"]}

    def test_each_file_is_served(self, ordain, tmp_path):
        assert (tmp_path / "seed.zone").read_text().startswith(ordain.api("GET", "/v2/zones")["zones"][0]["name"])


def test_write_happens_despite_its_error(ordain):
    ordain.add_fault(None, "/v2/**", body_contains="example.org", project=ordain.project, status=504, carry_out=True)
    member = {"X-Auth-Token": ordain.prepared["token"]}
    assert requests.post(ordain.api_url + "/v2/zones", json=ZONE, headers=member, timeout=60).status_code == 504
    assert [request["project"] for request in ordain.requests()] == [ordain.project]
    assert len(ordain.api("GET", "/v2/zones")["zones"]) == 1


def test_name_servers_lag_fail_and_list_their_queries(ordain):
    ordain.set_nameserver(2, lag=0.2)
    ordain.api("POST", "/v2/zones", ZONE)
    ordain.wait_until_served()
    ordain.set_nameserver(1, behaviour="failing")
    assert [ask(server, "example.org.") for server in ordain.nameservers] == [dns.rcode.SERVFAIL, dns.rcode.NOERROR]
    assert [(query["name"], query["type"]) for query in ordain.queries(2)] == [("example.org.", "SOA")]
    ordain.clear_queries(2)
    assert ordain.queries(2) == []


@pytest.mark.parametrize("trouble", [lambda one: one.set_publishing("held"), lambda one: one.set_nameserver(2, lag=30)])
def test_earlier_changes_are_served_despite_later_trouble(ordain, trouble):
    ordain.api("POST", "/v2/zones", ZONE)
    trouble(ordain)
    assert ask(ordain.nameservers[1], "example.org.") == dns.rcode.NOERROR


def test_mistakes_are_named(ordain):
    with pytest.raises(Error, match="no such path"):
        ordain.add_fault("GET", "/zones", status=500)
    with pytest.raises(Error, match="no client has signed in"):
        ordain.end_sessions()
    with pytest.raises(Error, match="has not started"):
        Server(zone_files=["missing.zone"])
    with pytest.raises(AssertionError, match="has never fired"):
        Server(set_up=lambda server: server.add_fault("GET", "/v2/zones", status=500))


def test_unused_fault_fails_its_test_and_no_other(pytester):
    pytester.makepyfile("""
        def test_first(ordain):
            ordain.add_fault("GET", "/v2/zones", status=500)
            ordain.api("GET", "/v2/zones")

        def test_second(ordain):
            ordain.check_faults_used()

        def test_skipped(ordain):
            ordain.add_fault("GET", "/v2/zones", status=500)
            __import__("pytest").skip()
    """)
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(passed=2, errors=1, skipped=1)
    result.stdout.fnmatch_lines(["*GET /v2/zones has never fired*"])
