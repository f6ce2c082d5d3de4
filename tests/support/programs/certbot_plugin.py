"""Runs one step of certbot's dns-rfc2136 authenticator, without an ACME server.

Usage: certbot_plugin.py CREDENTIALS_FILE perform|cleanup RECORD_NAME TOKEN
"""

import argparse
import importlib
import sys

credentials, action, name, token = sys.argv[1:]
plugin = importlib.import_module("certbot_dns_rfc2136._internal.dns_rfc2136")
authenticator = plugin.Authenticator(argparse.Namespace(dns_rfc2136_credentials=credentials), "dns-rfc2136")
authenticator._setup_credentials()
step = authenticator._perform if action == "perform" else authenticator._cleanup
step(name.removeprefix("_acme-challenge."), name, token)
