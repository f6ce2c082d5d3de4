"""The guide for authors of API clients, and the clients that it generates."""

import json
import re

from host import Host, node_folder
from kit import ROOT, Failure
from pages import API_CLIENTS, Place
from scenarios import PUBLIC, runs, start_with_tls

GENERATORS = ROOT / "target/generators"
PROGRAMS = ROOT / "tests/support/programs"
AUTHENTICATE = Place(API_CLIENTS, "Authenticate")
CREATE = Place(API_CLIENTS, "Create a zone and a recordset")
WAIT = Place(API_CLIENTS, "Wait for ACTIVE")
PAGE = Place(API_CLIENTS, "Read all pages")
CHANGE = Place(API_CLIENTS, "Change several records atomically")
RETRY = Place(API_CLIENTS, "Retry safely")
GENERATE = Place(API_CLIENTS, "Generate a client")
USE = Place(API_CLIENTS, "Generate a client", 2)


def authenticate(host: Host) -> None:
    token = start_with_tls(host)
    host.run("export CURL_CA_BUNDLE=$ORDAIN_CA_FILE SSL_CERT_FILE=$ORDAIN_CA_FILE")
    host.run(host.text(AUTHENTICATE).replace("…", token), '"member"')


@runs(AUTHENTICATE, CREATE, WAIT, PAGE, CHANGE, RETRY)
def api_guide(host: Host) -> None:
    authenticate(host)
    host.run(host.text(CREATE), '"status": ?"PENDING"')
    host.run(host.text(WAIT), r"\AACTIVE$")
    host.run(f"dig {PUBLIC} www.example.org CNAME +short", r"^example\.net\.$")
    listed = sorted(host.run(host.text(PAGE)).splitlines())
    if listed != ["example.org. NS", "example.org. SOA", "www.example.org. CNAME"]:
        raise Failure(f"the pages have {listed}")
    host.run(host.text(CHANGE), '"deleted".*"created"')
    host.serves("www.example.org A", "192.0.2.1", at=PUBLIC)
    with_old_serial = host.text(CHANGE).partition("\n")[2]
    host.run(with_old_serial, "serial_mismatch", status=22)
    host.run(host.text(RETRY), '"created"')
    # The retry must outlast a restart.
    host.run("systemctl stop ordain; (sleep 1 && systemctl start ordain &)")
    host.run(host.text(RETRY), '"unchanged"')
    # A second paste shows the API's errors, and still finds the zone.
    host.run(host.text(CREATE), "duplicate_zone", status=22)
    host.run(host.text(WAIT), r"\AACTIVE$")
    host.run("zone=$zone/missing")
    host.run(host.text(PAGE), "the list is incomplete", status=1)


@runs(AUTHENTICATE, GENERATE, USE)
def generated_clients(host: Host) -> None:
    authenticate(host)
    host.run(f"PATH={GENERATORS}/bin:{node_folder()}:$PATH")
    host.run(f"ln -s {GENERATORS}/node_modules . && export npm_config_offline=true")
    with host.follow(GENERATE) as steps:
        steps.run("curl")
        output = steps.run("openapi-python-client")
        steps.run("npx openapi-typescript")
    if len(re.findall("^(?:WARNING|Unable)", output, re.MULTILINE)) != output.count("content type text/dns"):
        raise Failure(f"the generator has other warnings than the guide says:\n{output}")

    document = json.loads((host.home / "openapi.json").read_text())
    models = host.run("python -c 'from ordain_client import models; print(*models.__all__)'").split()
    # The generator appends an underscore to a name that Python has, such as Warning.
    if made_up := {name.removesuffix("_") for name in models} - set(document["components"]["schemas"]):
        raise Failure(f"the generator had to make up {sorted(made_up)}")
    operations = sum(len(methods) for methods in document["paths"].values())
    host.run("ls ordain_client/api/*/[a-z]*.py | wc -l", f"^{operations}$")
    print(f"{operations} operations and {len(models)} models, all named by the document", flush=True)

    (host.home / "guide.py").write_text(host.text(USE))
    host.run(f"cp {PROGRAMS}/generated_client.* . && python generated_client.py", r"^example\.com\. PENDING$")
    host.run("npx tsc --strict --noEmit generated_client.ts")
