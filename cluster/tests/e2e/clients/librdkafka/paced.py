"""Does with librdkafka what java/Paced.java does, with the same arguments and lines."""

import functools
import itertools
import os
import sys
import time

from confluent_kafka import KafkaError, Message, Producer

QUEUE_LIMIT = 90_000  # at 100,000 records, produce() fails where the other libraries wait


def report(lines: list[str], due: float, error: KafkaError | None, _: Message) -> None:
    if error is None:
        lines.append(f"{int((time.monotonic() - due) * 1e6)}\n")


def main(topic: str, records: str, milliseconds: str, keys: str, *pairs: str) -> None:
    producer = Producer(dict(pair.split("=", 1) for pair in pairs))
    producer.list_topics(topic)
    lines: list[str] = []
    for due in itertools.count(time.monotonic(), int(milliseconds) / 1000):
        time.sleep(max(0, due - time.monotonic()))
        on_delivery = functools.partial(report, lines, due)
        for _ in range(int(records)):
            value = os.urandom(1000)
            producer.produce(topic, value, value[:8] if keys == "true" else None, on_delivery=on_delivery)
        producer.poll(0)
        while len(producer) > QUEUE_LIMIT:
            producer.poll(0.01)
        sys.stdout.write("".join(lines))
        sys.stdout.flush()
        lines.clear()


main(*sys.argv[1:])
