"""Publishes events through oslo.messaging's notifier, to quorum queues.

    oslo_notifier.py TRANSPORT_URL TOPIC < EVENTS

Each input line is a JSON object with `exchange`, `driver`, `event_type` and `payload`, and optionally
`compression`.
"""

import functools
import json
import logging
import sys

import oslo_messaging  # type: ignore[import-not-found]
from oslo_config import cfg  # type: ignore[import-not-found]


@functools.cache
def notifier(exchange: str, driver: str, compression: str | None) -> oslo_messaging.Notifier:
    conf = cfg.ConfigOpts()
    conf([], default_config_files=[], default_config_dirs=[])
    # The first transport registers the options.
    oslo_messaging.get_notification_transport(conf, url=sys.argv[1])
    conf.set_override("rabbit_quorum_queue", True, group="oslo_messaging_rabbit")
    conf.set_override("kombu_compression", compression, group="oslo_messaging_rabbit")
    conf.set_override("control_exchange", exchange)
    transport = oslo_messaging.get_notification_transport(conf, url=sys.argv[1])
    return oslo_messaging.Notifier(transport, "test.host", driver=driver, topics=[sys.argv[2]])


class ExitOnError(logging.Handler):
    """The notifier logs a failure to publish, and does not raise it."""

    def emit(self, record: logging.LogRecord) -> None:
        raise SystemExit(self.format(record))


def main() -> None:
    logging.getLogger().addHandler(ExitOnError(logging.ERROR))
    for line in sys.stdin:
        event = json.loads(line)
        publisher = notifier(event["exchange"], event["driver"], event.get("compression"))
        publisher.info({}, event["event_type"], event["payload"])


if __name__ == "__main__":
    main()
