"""The recipes for Designate's clients, against a server from `ordain init` behind nginx with TLS."""

import re
from pathlib import Path

import acme_site
import pages
from acme_site import PEBBLE_CERTIFICATE, ROOTS, set_api_keys
from host import Host
from https import SITE, TRUST
from kit import ROOT, Failure
from pages import HTTPS, OPENSTACK_CLIENTS, QUICKSTART, Place
from scenarios import PUBLIC, runs

TOOLS = ROOT / "target/openstack-tools"
CREATE = Place(OPENSTACK_CLIENTS, "Write clouds.yaml")
CLOUDS = Place(OPENSTACK_CLIENTS, "Write clouds.yaml", 2)
COMMAND = Place(OPENSTACK_CLIENTS, "The openstack command")
SDK = Place(OPENSTACK_CLIENTS, "openstacksdk")
ANSIBLE = Place(OPENSTACK_CLIENTS, "Ansible")
TOFU = Place(OPENSTACK_CLIENTS, "Terraform and OpenTofu")
ACME = Place(OPENSTACK_CLIENTS, "lego and acme.sh")
LIST_UNTIL_REFUSED = """
import openstack
from designateclient.v2.client import Client

client = Client(session=openstack.connect().session)
for _ in range(100):
    client.zones.list()
"""


def start_site(host: Host) -> None:
    acme_site.start(host)
    host.run("nginx")
    host.run(host.text(Place(HTTPS, "nginx")))
    Path("/etc/nginx/conf.d/ordain.conf").write_text(host.text(Place(HTTPS, "nginx", 2)))
    host.run(pages.span(HTTPS, "systemctl reload nginx"))
    host.run(f"cat {ROOTS} {PEBBLE_CERTIFICATE} >trusted.pem && export REQUESTS_CA_BUNDLE=$PWD/trusted.pem")
    # Until the proxy is trusted, the catalog would have an http:// URL.
    host.run(host.text(CREATE), "insecure_endpoint", wait=True)
    host.run(f"cat {host.work}/log", "ignoring the forwarding headers", wait=True)
    set_api_keys(host.text(TRUST[0]))
    host.run(host.text(TRUST[1]), "is valid")
    host.run(f"PATH={TOOLS}/python/bin:$PATH:{TOOLS}/tofu/bin")


def write_clouds(host: Host) -> str:
    """Returns the token."""
    host.run(host.text(CREATE))
    written = (host.home / "clouds.yaml").read_text()
    found = re.fullmatch(re.escape(host.text(CLOUDS)).replace("SECRET", r"(\S+)"), written)
    if not found:
        raise Failure(f"{CLOUDS} differs from the file:\n{written}")
    return found[1]


def use_python_clients(host: Host, at: str) -> None:
    with host.follow(COMMAND) as steps:
        steps.run("openstack zone create")
        steps.run("openstack recordset create")
    (host.home / "sdk.py").write_text(host.text(SDK))
    host.run("python sdk.py")
    (host.home / "play.yaml").write_text(host.text(ANSIBLE))
    host.run(f"{TOOLS}/ansible/bin/ansible-playbook play.yaml", "changed=1")
    host.run(f"{TOOLS}/ansible/bin/ansible-playbook play.yaml", "changed=0")
    for label, address in [("www", "192.0.2.1"), ("mail", "192.0.2.25"), ("app", "192.0.2.3")]:
        host.serves(f"{label}.example.org A", address, at=at)


def use_opentofu(host: Host) -> None:
    # With -plugin-dir, no registry is contacted.
    provider = next(path for path in (TOOLS / "tofu").rglob("terraform-provider-openstack_v*") if path.is_file())
    folder = "plugins/registry.opentofu.org/terraform-provider-openstack/openstack/1.31.0/linux_amd64"
    host.run(f"mkdir -p {folder} && cp {provider} {folder}")
    recipe = host.text(TOFU)
    for address in ("192.0.2.4", "192.0.2.5"):
        (host.home / "main.tf").write_text(recipe.replace("192.0.2.4", address))
        host.run("tofu init -plugin-dir=plugins && tofu apply -auto-approve")
        host.serves("www.shop.example A", address, at=PUBLIC)
        host.run("tofu plan -detailed-exitcode")
    serial = host.run("openstack zone show shop.example. -f value -c serial").strip()
    for restore in ("undo shop.example --yes", f"rollback shop.example {serial}"):
        host.run(f"ordain record delete shop.example www A --url {SITE}")
        host.run(f"ordain zone {restore} --wait --url {SITE}")
        host.run("tofu plan -detailed-exitcode")
    ids = host.run("tofu show -json | jq -r '.values.root_module.resources[] | .address + \" \" + .values.id'")
    host.run("rm terraform.tfstate")
    for address_and_id in sorted(ids.splitlines(), reverse=True):
        host.run(f"tofu import {address_and_id}")
    host.run("tofu plan -detailed-exitcode")
    host.run("tofu destroy -auto-approve", "2 destroyed")
    host.serves("www.shop.example A", at=PUBLIC)


def use_lego(host: Host) -> None:
    """lego and Pebble have no resolver, so they query Ordain on the loopback address."""
    host.run(host.text(ACME))
    host.run("(umask 077; echo 'dns_multi_provider = designate' >lego.ini)")
    host.run(
        f"{TOOLS}/lego/bin/certbot certonly -a dns-multi --dns-multi-credentials lego.ini"
        " --dns-multi-nameservers 127.0.0.1:53 --dns-multi-propagation-seconds 5 -d '*.example.org'"
    )
    host.run("openssl x509 -noout -text -in /etc/letsencrypt/live/example.org/cert.pem", r"DNS:\*\.example\.org")
    host.serves("_acme-challenge.example.org TXT", at=PUBLIC)
    host.run("openstack recordset create example.org. ftp --type A --record 192.0.2.1", "No rule", status=1)


def check_refusals(host: Host, token: str) -> None:
    host.run("openstack zone list --all-projects", "permission to act on all projects", status=1)
    host.run("openstack recordset create example.org. bad --type A --record 192.0.2", "'192.0.2' is not", status=1)
    host.run(f"openstack token revoke {token}", "identity", status=1)
    password = f"env -u OS_CLOUD openstack --os-auth-url {SITE}/identity --os-username any --os-password {token}"
    password += " --os-user-domain-name Default --os-project-domain-name Default"
    host.run(f"{password} --os-project-name other zone list", "belongs to the project admin", status=1)
    host.run(f"{password} --os-project-name admin zone list", r"example\.org")


@runs(CREATE, CLOUDS, COMMAND, SDK, ANSIBLE, TOFU, ACME)
def designate_clients(host: Host) -> None:
    start_site(host)
    token = write_clouds(host)
    use_python_clients(host, PUBLIC)
    check_refusals(host, token)
    use_opentofu(host)
    use_lego(host)
    set_api_keys("rate_limit = 1\nrate_burst = 1\n")
    host.run("systemctl restart ordain")
    host.run(f"python -c '{LIST_UNTIL_REFUSED}'", r"designateclient\.exceptions.*rate limit", status=1)
    if token in (host.work / "log").read_text():
        raise Failure("the log has the token")


@runs(COMMAND, SDK, ANSIBLE)
def designate_clients_on_dev(host: Host) -> None:
    """The quick start's variables serve all three Python clients, and `dev` has the sign-in too."""
    host.run(f"cd && PATH={TOOLS}/python/bin:$PATH")
    host.start('"$ORDAIN_BIN" dev')
    host.run("curl -sSf http://127.0.0.1:9001/healthcheck", wait=True)
    commands = pages.block(Place(QUICKSTART, "Create a zone and a record", 3)).commands()
    host.run(next(command for command in commands if command.startswith("export OS_")))
    use_python_clients(host, "@127.0.0.1 -p 5354")
    url = pages.span(OPENSTACK_CLIENTS, "http://127.0.0.1")
    (host.home / "clouds.yaml").write_text(host.text(CLOUDS).replace(f"{SITE}/identity/v3", url))
    host.run("unset OS_AUTH_TYPE OS_ENDPOINT && openstack --os-cloud ordain zone list", r"example\.org")
