"""Serves Designate's API on 127.0.0.1: designate_api.py PORT.

Designate's own launcher needs eventlet. OS_DESIGNATE_CONFIG_DIR names the directory of designate.conf and api-paste.ini.
"""

import importlib
import sys
from wsgiref.simple_server import make_server

from oslo_service import backend

# Importing Designate fixes the backend, so this must come first.
backend.init_backend(backend.BackendType.THREADING)
application = importlib.import_module("designate.wsgi.api").application
make_server("127.0.0.1", int(sys.argv[1]), application).serve_forever()
