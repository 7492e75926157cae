"""A member of a group that prints the value of each record, until its standard input ends.

Arguments: BOOTSTRAP GROUP TOPIC PROTOCOL [SETTINGS], where SETTINGS has further properties as JSON.
"""

import json
import select
import sys

from confluent_kafka import Consumer, KafkaException


def main(bootstrap: str, group: str, topic: str, protocol: str, further: str = "{}") -> None:
    settings = {"auto.offset.reset": "earliest", **json.loads(further)}
    consumer = Consumer({**settings, "bootstrap.servers": bootstrap, "group.id": group, "group.protocol": protocol})
    consumer.subscribe([topic])
    while not select.select([sys.stdin], [], [], 0)[0]:
        record = consumer.poll(0.1)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        print((record.value() or b"").decode(), flush=True)
    consumer.close()


main(*sys.argv[1:])
