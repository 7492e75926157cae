"""Prints the keys of a topic's first records, which it reads from the start with their checksums checked.

Arguments: BOOTSTRAP TOPIC COUNT
"""

import sys

from confluent_kafka import Consumer, KafkaException


def main(bootstrap: str, topic: str, count: str) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "keys", "enable.auto.commit": False, "auto.offset.reset": "earliest", "check.crcs": True, "fetch.queue.backoff.ms": 10})
    consumer.subscribe([topic])
    left = int(count)
    while left > 0:
        for record in consumer.consume(min(left, 1000), 1):
            if record.error():
                raise KafkaException(record.error())
            print((record.key() or b"").decode())
            left -= 1
    consumer.close()


main(*sys.argv[1:])
