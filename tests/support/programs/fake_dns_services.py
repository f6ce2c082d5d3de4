"""Fakes of the zone APIs of Designate (with Keystone), Infoblox, Akamai Edge DNS and NS1, on one TLS port.

Usage: fake_dns_services.py PORT FOLDER, where FOLDER holds cert.pem and key.pem. They accept the credentials of the
manual's examples. Tests read the state with GET /test/state, replace parts of it with POST /test/state, and add a
primary zone with PUT /test/SERVICE/NAME.
"""

import base64
import hashlib
import hmac
import ipaddress
import json
import ssl
import sys
import threading
import time
import uuid
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit

SECRET = "replace-this-secret"
# The first tokens or session cookies expire after a few requests.
SHORT_SESSIONS, SHORT_SESSION_REQUESTS = 4, 2

lock = threading.Lock()
state = {"zones": {}, "deletions": 0, "pending_restart": False, "view": [], "networkview": []}
state |= {"knows_remove_subzones": True, "restart_status": 200, "rate_limit": None, "refused": 0, "delay": 0}
zones = state["zones"]
sessions = {}
jobs = {}
signatures = set()


def new_session():
    token = uuid.uuid4().hex
    sessions[token] = SHORT_SESSION_REQUESTS if len(sessions) < SHORT_SESSIONS else sys.maxsize
    return token


def use_session(token):
    sessions[token] = sessions.get(token, 0) - 1
    return sessions[token] >= 0


def delete(name):
    state["deletions"] += 1
    del zones[name]


def keystone(request):
    auth = request.body["auth"]
    user = auth["identity"]["password"]["user"]
    if (user["name"], user["password"], auth["scope"]["project"]["name"]) != ("ordain", SECRET, "dns"):
        return 401, {}
    request.extra["X-Subject-Token"] = new_session()
    base = f"https://{request.headers['Host']}"
    endpoints = [
        {"interface": "public", "region_id": "RegionOne", "url": f"{base}/elsewhere"},
        {"interface": "public", "region_id": "RegionTwo", "url": f"{base}/dns/"},
    ]
    times = {"issued_at": "2026-01-01T00:00:00.000000Z", "expires_at": "2099-01-01T00:00:00.000000Z"}
    catalog = [{"type": "dns", "endpoints": endpoints}]
    return 201, {"token": {"user": {"id": "u"}, "project": {"id": "p"}, "catalog": catalog, **times}}


def designate(request, rest):
    if not use_session(request.headers["X-Auth-Token"]):
        return 401, {}
    if request.command == "GET":
        name = request.query["name"].lower()
        return 200, {"zones": [zones[name]] if name in zones else []}
    if rest.endswith("/tasks/xfr"):
        next(zone for zone in zones.values() if rest.startswith(f"/{zone['id']}/"))["transfer_requested"] = True
        return 202, {}
    if request.command == "POST":
        name = request.body["name"].lower()
        if name in zones:
            return 409, {"message": "Duplicate Zone"}
        zones[name] = {"id": str(uuid.uuid4()), "action": "CREATE", **request.body}
        return 202, zones[name]
    name = next(name for name, zone in zones.items() if f"/{zone['id']}" == rest)
    if request.command == "PATCH":
        zones[name].update(request.body)
    else:
        delete(name)
    return 202, {}


def infoblox_zone_name(zone):
    if zone["zone_format"] == "FORWARD":
        return zone["fqdn"] + "."
    network = ipaddress.ip_network(zone["fqdn"])
    count = 2 + network.prefixlen // {"IPV4": 8, "IPV6": 4}[zone["zone_format"]]
    labels = network.network_address.reverse_pointer.split(".")[-count:]
    return ".".join([zone["prefix"], *labels] if "prefix" in zone else labels) + "."


def infoblox_subzones(parent, view):
    return [name for name, zone in zones.items() if name.endswith("." + parent) and zone["view"] == view]


def infoblox(request, rest):
    cookie = request.headers.get("Cookie", "").removeprefix("ibapauth=")
    if request.headers["Authorization"] == "Basic " + base64.b64encode(f"ordain:{SECRET}".encode()).decode():
        request.extra["Set-Cookie"] = f"ibapauth={new_session()}; httponly; Path=/; secure"
    elif not use_session(cookie):
        return 401, {}
    kind, _, reference = rest.partition("/")
    body, query = request.body, request.query
    if kind == "grid":
        if query.get("_function") == "restartservices":
            state["pending_restart"] &= state["restart_status"] != 200
            return state["restart_status"], {}
        return 200, [{"_ref": "grid/b25l:Infoblox"}]
    if kind in ("view", "networkview"):
        if request.command == "POST":
            state[kind].append(body)
            return 201, f"{kind}/x"
        if kind == "view":
            return 200, [view for view in state[kind] if view["name"] == query["name"]]
        return 200, [view for view in state[kind] if view["extattrs"]["TenantID"]["value"] == query["*TenantID"]]
    if request.command == "GET":
        fields = ["_ref", *query["_return_fields"].split(",")]
        if "parent" in query:
            found = [zones[name] for name in infoblox_subzones(query["parent"] + ".", query["view"])]
        else:
            found = [zone for zone in zones.values() if zone["fqdn"] == query["fqdn"]]
        found = [zone for zone in found if zone["_ref"].startswith(kind + "/")]
        return 200, [{field: zone[field] for field in fields if field in zone} for zone in found]
    state["pending_restart"] = True
    if request.command == "POST":
        name = infoblox_zone_name(body)
        if name in zones or body["view"] not in ["default", *(view["name"] for view in state["view"])]:
            return 400, {"text": "The zone exists, or its view does not"}
        reference = f"zone_auth/{uuid.uuid4().hex}:{body['fqdn']}/{body['view']}"
        zones[name] = {"_ref": reference, "primary_type": "External", **body}
        return 201, reference
    name = next(name for name, zone in zones.items() if zone["_ref"] == f"zone_auth/{reference}")
    if request.command == "PUT":
        zones[name].update(body)
    elif "remove_subzones" in query and not state["knows_remove_subzones"]:
        return 400, {"text": "Unknown argument/field: 'remove_subzones'"}
    else:
        if query.get("remove_subzones") != "false":
            for child in infoblox_subzones(name, zones[name]["view"]):
                delete(child)
        delete(name)
    return 200, rest


def has_edgegrid_signature(request):
    def sign(key, text):
        return base64.b64encode(hmac.digest(key.encode(), text.encode(), "sha256")).decode()

    header, _, signature = request.headers["Authorization"].partition("signature=")
    fields = dict(part.split("=") for part in header.removeprefix("EG1-HMAC-SHA256 ").split(";") if part)
    digest = base64.b64encode(hashlib.sha256(request.raw).digest()).decode() if request.command == "POST" else ""
    signed = "\t".join([request.command, "https", request.headers["Host"], request.path, "", digest, header])
    tokens = (fields["client_token"], fields["access_token"])
    return tokens == ("client-token", "access-token") and signature == sign(sign(SECRET, fields["timestamp"]), signed)


def akamai(request, rest):
    if not has_edgegrid_signature(request):
        return 401, {"detail": "The signature does not match"}
    if rest == "/delete-requests":
        if "bypassSafetyChecks" in request.query:
            return 403, {"detail": "The account may not bypass safety checks"}
        job = uuid.uuid4().hex
        jobs[job] = {"name": request.body["zones"][0] + ".", "polled": False}
        return 201, {"requestId": job}
    if rest.startswith("/delete-requests/"):
        request_id = rest.rpartition("/")[2]
        job = jobs[request_id]
        complete, job["polled"] = job["polled"], True
        if complete:
            delete(job["name"])
        return 200, {"requestId": request_id, "isComplete": complete, "failureCount": 0}
    if request.command == "POST":
        name = request.body["zone"] + "."
        if request.query != {"contractId": "C-1", "gid": "7"} or name in zones:
            return 409, {"detail": "Wrong contract, or the zone exists"}
        zones[name] = request.body
        return 201, request.body
    name = rest[1:] + "."
    if name not in zones:
        return 404, {"detail": "Not found"}
    if request.command == "PUT":
        zones[name] = request.body
    return 200, zones[name]


def ns1(request, rest):
    if request.headers["X-NSONE-Key"] != SECRET:
        return 401, {"message": "Unauthorized"}
    name = rest + "."
    if request.command == "PUT":
        if name in zones:
            return 400, {"message": "zone already exists"}
        zones[name] = request.body
    elif name not in zones:
        return 404, {"message": "zone not found"}
    elif request.command == "POST":
        zones[name].update(request.body)
    elif request.command == "DELETE":
        delete(name)
    return 200, zones.get(name, {})


def refusal(request):
    """Rejects a repeated EdgeGrid signature, and applies a token bucket that announces itself as the test chose."""
    signature = request.headers.get("Authorization", "")
    if signature.startswith("EG1-") and signature in signatures:
        return 401, {"detail": "The nonce was used before"}
    signatures.add(signature)
    limit, now = state["rate_limit"], time.monotonic()
    if not limit:
        return None
    burst, per_second = limit["burst"], limit["per_second"]
    tokens = min(burst, limit.get("tokens", burst) + (now - limit.get("at", now)) * per_second)
    is_served = tokens >= 1
    limit.update(tokens=tokens - is_served, at=now)
    if limit["headers"] == "bucket":
        values = {"Limit": burst, "Period": burst // per_second, "Remaining": int(limit["tokens"])}
        request.extra |= {f"X-Ratelimit-{name}": str(value) for name, value in values.items()}
    if is_served:
        return None
    if limit["headers"] == "retry-after":
        request.extra["Retry-After"] = str(burst // per_second)
    if limit["headers"] == "next":
        next_token = datetime.now(UTC) + timedelta(seconds=(1.1 - tokens) / per_second)
        request.extra["X-RateLimit-Next"] = next_token.isoformat()
    state["refused"] += 1
    return 429, {"message": "Rate limit exceeded"}


def test_control(request, rest):
    if request.command == "POST":
        zones.update(request.body.pop("zones", {}))
        state.update(request.body)
    if request.command == "PUT":
        service, name = rest.split("/")
        zones[name] = {
            "designate": {"id": "primary", "name": name, "type": "PRIMARY", "action": "NONE", "masters": []},
            "infoblox": {"_ref": "zone_auth/primary", "fqdn": name[:-1], "view": "default", "primary_type": "Grid"},
            "akamai_v2": {"zone": name[:-1], "type": "PRIMARY"},
            "ns1": {"zone": name[:-1], "secondary": None},
        }[service]
    return 200, state


ROUTES = {
    "/identity/v3/auth/tokens": lambda request, _: keystone(request),
    "/dns/v2/zones": designate,
    "/wapi/v2.12/": infoblox,
    "/config-dns/v2/zones": akamai,
    "/v1/zones/": ns1,
    "/test/": test_control,
}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        url = urlsplit(self.path)
        self.raw = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.body, self.query, self.extra = json.loads(self.raw or "null"), dict(parse_qsl(url.query)), {}
        prefix = next(prefix for prefix in ROUTES if url.path.startswith(prefix))
        is_api = prefix != "/test/"
        time.sleep(state["delay"] if is_api else 0)
        with lock:
            status, body = is_api and refusal(self) or ROUTES[prefix](self, unquote(url.path.removeprefix(prefix)))
            content = json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Content-Length": str(len(content)), **self.extra}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(f"{sys.argv[2]}/cert.pem", f"{sys.argv[2]}/key.pem")
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
