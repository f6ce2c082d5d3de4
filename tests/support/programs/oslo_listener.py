"""Listens for one notification with oslo.messaging, as a telemetry service does.

    oslo_listener.py TRANSPORT_URL NAME quorum|durable|transient [POOL]

NAME is both the exchange and the topic. Prints `listening`, and then the event's type. Exits with 1 if
oslo.messaging logs an error, or after three minutes.
"""

import logging
import os
import queue
import sys

import oslo_messaging  # type: ignore[import-not-found]
from oslo_config import cfg  # type: ignore[import-not-found]


class Endpoint:
    def __init__(self) -> None:
        self.events: queue.Queue[str] = queue.Queue()

    def info(self, _context: object, _publisher: str, event_type: str, *_rest: object) -> None:
        self.events.put(event_type)


class ExitOnError(logging.Handler):
    """The listener would retry some failures forever."""

    def emit(self, record: logging.LogRecord) -> None:
        print(self.format(record), file=sys.stderr, flush=True)
        os._exit(1)


def main() -> None:
    url, name, kind, *pool = sys.argv[1:]
    logging.getLogger().addHandler(ExitOnError(logging.ERROR))
    conf = cfg.ConfigOpts()
    conf([], default_config_files=[], default_config_dirs=[])
    # The first transport registers the options.
    oslo_messaging.get_notification_transport(conf, url=url)
    conf.set_override("rabbit_quorum_queue", kind == "quorum", group="oslo_messaging_rabbit")
    conf.set_override("amqp_durable_queues", kind == "durable", group="oslo_messaging_rabbit")
    transport = oslo_messaging.get_notification_transport(conf, url=url)
    endpoint, targets = Endpoint(), [oslo_messaging.Target(exchange=name, topic=name)]
    oslo_messaging.get_notification_listener(transport, targets, [endpoint], pool=next(iter(pool), None)).start()
    print("listening", flush=True)
    try:
        print(endpoint.events.get(timeout=180), flush=True)
    except queue.Empty:
        os._exit(1)
    # The listener's threads would keep the process alive.
    os._exit(0)


if __name__ == "__main__":
    main()
