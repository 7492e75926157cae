"""Writes to one topic that takes its records and to one that refuses them, and reads the first in a group, until its input ends.

Arguments: BOOTSTRAP GOOD_TOPIC BAD_TOPIC
"""

import select
import sys

from confluent_kafka import Consumer, Producer


def main(bootstrap: str, good: str, bad: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "client.id": "c-writer"})
    consumer = Consumer({"bootstrap.servers": bootstrap, "client.id": "c-reader", "group.id": "c-group", "auto.commit.interval.ms": 100})
    consumer.subscribe([good])
    while not select.select([sys.stdin], [], [], 0.05)[0]:
        for topic in good, bad:
            producer.produce(topic, b"x")
        producer.poll(0)
        consumer.consume(100, 0)
    consumer.close()
    producer.flush(5)


main(*sys.argv[1:])
