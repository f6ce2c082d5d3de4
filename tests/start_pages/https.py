"""The recipes for HTTPS, and the client, the console and the `designate` driver behind each proxy."""

import json
import re
import uuid
from pathlib import Path

import acme_site
import client_commands
import pages
from acme_site import (
    DIRECTORY,
    LIVE,
    PEBBLE_CERTIFICATE,
    dns_answers,
    renew,
    set_api_keys,
)
from host import Host, node_folder
from kit import ROOT
from pages import HTTPS, PROXIES, Place
from scenarios import PUBLIC, runs

SITE = "https://dns.example.org"
# Where each proxy also listens with nothing but the directives that forward a prefix.
BARE = "http://dns.example.org:8080/dns"
BARE_NGINX = "server { listen 8080; location /dns/ { proxy_pass http://127.0.0.1:9001/; } }\n"
BARE_CADDY = ":8080 {\nhandle_path /dns/* {\nreverse_proxy 127.0.0.1:9001\n}\n}\n"
BARE_APACHE = "Listen 8080\n<VirtualHost *:8080>\nProxyPass /dns/ http://127.0.0.1:9001/\n</VirtualHost>\n"
BARE_HAPROXY = "listen bare\nbind :8080\nhttp-request replace-path ^/dns(/.*) \\1\nserver api 127.0.0.1:9001\n"
REFUSING_NGINX = """server {
    listen 8081;
    location /moved/ { return 301 https://dns.example.org/elsewhere; }
    location /locked/ { auth_basic staff; auth_basic_user_file /dev/null; }
    location /down/ { proxy_pass http://127.0.0.1:9; }
}
"""
TRUST = [Place(HTTPS, "Trust the proxy", number) for number in (1, 2)]
OWN_TLS = [Place(HTTPS, "Ordain's own TLS", number) for number in (1, 2, 3, 4)]
CHECK = Place(HTTPS, "Check the result")
# The API of another Ordain, whose only target is the one behind the proxy.
PRIMARY = "--url http://127.0.0.1:9101"


def start_behind_proxy(host: Host) -> None:
    acme_site.start(host)
    # The primary of `drive` is on this server's own address.
    acme_site.CONFIG.write_text(acme_site.CONFIG.read_text() + '\n[worker.xfr]\nallow_masters = ["192.0.2.53/32"]\n')
    set_api_keys(host.text(TRUST[0]))
    host.run(host.text(TRUST[1]), "is valid")


def start_primary(host: Host, endpoint: str) -> None:
    server, token = {"host": "192.0.2.53", "port": 53}, Path("/etc/ordain/admin.token").read_text().strip()
    options = {**server, "endpoint": endpoint, "auth_token": token}
    target = {"type": "designate", "masters": [{**server, "port": 5354}], "options": options}
    names = [{"hostname": "ns1.example.net.", "priority": 1}]
    pool = {"name": "default", "ns_records": names, "nameservers": [server], "targets": [target]}
    (host.home / "pools.yaml").write_text(json.dumps([pool]))
    host.start(
        "ORDAIN__POOLS__FILE=pools.yaml ORDAIN__MDNS__ALLOW_TRANSFER=192.0.2.53/32"
        " exec ordain dev --data-dir $(mktemp -d -p .) --api 127.0.0.1:9101 --dns 192.0.2.53:5354"
    )
    host.run("primary=$!")
    host.run("curl -sSf http://127.0.0.1:9101/healthcheck", wait=True)


def drive(host: Host, url: str, zone: str) -> None:
    start_primary(host, url)
    host.run(f"ordain zone create {zone} --wait --timeout 60 {PRIMARY}")
    host.run(f"ordain record set {zone} www A 192.0.2.7 --wait --timeout 60 {PRIMARY}")
    host.serves(f"www.{zone} A", "192.0.2.7", at=PUBLIC)
    host.run(f"ordain zone delete {zone} --yes --wait --timeout 60 {PRIMARY}")
    host.serves(f"www.{zone} A", at=PUBLIC)
    host.run("kill $primary && wait $primary")


def use(host: Host, url: str) -> None:
    """Runs the client's commands, the console's smoke test and the driver through a proxy."""
    print(f"through {url}", flush=True)
    host.run(f"export ORDAIN_URL={url} && curl -sSf {url}/", '"versions"', wait=True)
    zone = f"{uuid.uuid4().hex[:8]}.example"
    client_commands.run_all(host, zone)
    host.run(f"ORDAIN_CONSOLE_PROXY={url} {node_folder()}/node {ROOT}/tests/console/smoke.js")
    host.run("ordain zone delete example.org --yes --wait")
    drive(host, url, f"copied-{zone}")


def use_recipe(host: Host, url: str) -> None:
    """A recipe also gives Ordain the client's URL and address, whatever headers the client sends."""
    use(host, url)
    claims = {"For": "198.51.100.1", "Host": "other.example", "Proto": "http", "Port": "81", "Prefix": "/other"}
    curl = "curl -sSfL " + " ".join(f"-H 'X-Forwarded-{name}: {value}'" for name, value in claims.items())
    host.run(f"{curl} {url}", re.escape(f'"{url}/v2"'))
    host.run(f'{curl} -H "X-Auth-Token: $ORDAIN_TOKEN" {url}/identity/v3/auth/tokens', re.escape(f'"url":"{url}"'))
    host.run("near=$(ordain token create near --networks 192.0.2.53/32)")
    host.run(f'{curl} -H "X-Auth-Token: $near" {url}/v2/zones && ordain token revoke near')


def check_errors(host: Host) -> None:
    refusing = "http://dns.example.org:8081"
    for path, answer in [
        ("moved", "301 Moved Permanently to https://dns.example.org/elsewhere"),
        ("locked", "401 Unauthorized; the proxy demands"),
        ("down", "502 Bad Gateway"),
        ("absent", "404 Not Found"),
    ]:
        message = rf"a proxy \(nginx.*\) answered GET {refusing}/{path}/v2/zones with {answer}"
        host.run(f"ordain zone list --url {refusing}/{path}", message, status=1)
    host.run(f"ordain status --url {refusing}/down", "a proxy.* 502 ", status=2)
    host.run("(cat example.com.zone; yes '; a comment' | head -n 100000) >large.example.zone")
    host.run(f"ordain zone import large.example.zone --url {BARE}", "a proxy.* 413 .*limit", status=1)
    host.run(f"ordain zone import large.example.zone --url {SITE}/dns", "imported")
    start_primary(host, f"{refusing}/moved")
    host.run(f"ordain zone create moved.example {PRIMARY}")
    host.run(f"cat {host.work}/log", "a proxy.* 301 .*/elsewhere", wait=True)


@runs(*TRUST, Place(HTTPS, "nginx"), Place(HTTPS, "nginx", 2), CHECK)
def nginx(host: Host) -> None:
    def configure(text: str) -> None:
        Path("/etc/nginx/conf.d/ordain.conf").write_text(text)
        host.run(pages.span(HTTPS, "systemctl reload nginx"))

    start_behind_proxy(host)
    client_commands.check_all_are_listed(host)
    host.run("nginx")
    site = host.text(Place(HTTPS, "nginx", 2))
    with dns_answers():
        host.run(host.text(Place(HTTPS, "nginx")))
        configure(site)
        renew(host, 443)
    host.run(host.text(CHECK), r"example\.com")
    use_recipe(host, SITE)
    site = site.replace("location /", pages.span(PROXIES, "location /"))
    site = site.replace('X-Forwarded-Prefix ""', pages.span(PROXIES, "X-Forwarded-Prefix /"))
    configure(site + BARE_NGINX + REFUSING_NGINX)
    use(host, BARE)
    use_recipe(host, f"{SITE}/dns")
    check_errors(host)


@runs(*TRUST, Place(HTTPS, "Caddy"), Place(PROXIES, "Caddy"), CHECK)
def caddy(host: Host) -> None:
    def configure(text: str) -> None:
        only_pebble = f"{{\ncert_issuer acme {{\ndir {DIRECTORY}\ntrusted_roots {PEBBLE_CERTIFICATE}\n}}\n}}\n"
        Path("/etc/caddy/Caddyfile").write_text(only_pebble + text)
        host.run(pages.span(HTTPS, "systemctl reload caddy"), wait=True)

    start_behind_proxy(host)
    host.start("caddy run")
    configure(host.text(Place(HTTPS, "Caddy")))
    host.run(host.text(CHECK), r"example\.com", wait=True)
    use_recipe(host, SITE)
    configure(host.text(Place(PROXIES, "Caddy")) + BARE_CADDY)
    use(host, BARE)
    use_recipe(host, f"{SITE}/dns")
    host.run(f"ordain zone list --url {SITE}", r"a proxy \(Caddy\).* 200 OK; check the URL's path", status=1)


@runs(Place(PROXIES, "Apache"))
def apache(host: Host) -> None:
    start_behind_proxy(host)
    host.run("certbot certonly --standalone -d dns.example.org")
    Path("/etc/apache2/sites-enabled/ordain.conf").write_text(host.text(Place(PROXIES, "Apache")) + BARE_APACHE)
    host.run(pages.span(PROXIES, "a2enmod"))
    host.run("mkdir -p /run/lock && apache2ctl start")
    use(host, BARE)
    use_recipe(host, f"{SITE}/dns")


@runs(Place(PROXIES, "HAProxy"))
def haproxy(host: Host) -> None:
    start_behind_proxy(host)
    host.run("certbot certonly --standalone -d dns.example.org")
    host.run(f"cat {LIVE}/fullchain.pem {LIVE}/privkey.pem >/etc/haproxy/dns.example.org.pem")
    config = Path("/etc/haproxy/haproxy.cfg")
    config.write_text(config.read_text() + host.text(Place(PROXIES, "HAProxy")) + BARE_HAPROXY)
    host.run(f"mkdir /run/haproxy && haproxy -n 100 -f {config}")
    use(host, BARE)
    use_recipe(host, f"{SITE}/dns")


@runs(*OWN_TLS, CHECK)
def own_tls(host: Host) -> None:
    acme_site.start(host)
    hook, certbot, keys, restart = (host.text(place) for place in OWN_TLS)
    with dns_answers():
        Path(pages.span(HTTPS, "/usr/local/sbin/")).write_text(hook)
        # A certificate that is not yet due must get the hook too.
        host.run("certbot certonly --standalone -d dns.example.org")
        host.run(certbot)
        set_api_keys(f'tls_cert_file = "{LIVE}/fullchain.pem"\ntls_key_file = "{LIVE}/privkey.pem"\n')
        host.run(restart, f"(?s)runs as ordain.*{LIVE}.*Permission denied", status=2)
        set_api_keys(keys)
        for name in ("ordain.toml", "pools.yaml", "api-key.pem"):
            host.run(f"chmod 600 /etc/ordain/{name} && {restart}", f"{name}.*Permission denied", status=2)
            host.run(f"chmod 640 /etc/ordain/{name}")
        host.run(f"install -m 600 {acme_site.CONFIG} draft.toml")
        host.run("ordain config check --config draft.toml", "1 warning")
    host.run(restart, "is valid")
    with dns_answers():
        renew(host, 9001)
    host.run(host.text(CHECK).replace(SITE, f"{SITE}:9001"), r"example\.com")
    host.run("env -u SSL_CERT_FILE ordain zone list", r"example\.com")
    host.run("ordain token create tools --clouds-yaml", "needs --url", status=1)
    host.run(f"ordain token create tools --clouds-yaml --url {SITE}:9001", f"{SITE}:9001/identity/v3")
    advice = "set ORDAIN_URL or --url to https://"
    host.run("setpriv --reuid nobody --regid nogroup --clear-groups ordain zone list", advice, status=1)
    host.run("ordain zone list --url http://127.0.0.1:9001", advice, status=1)
