"""Does with librdkafka what java/Pauses.java does, with the same arguments and lines."""

import itertools
import sys
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer


def report(kind: str, error: KafkaError | None, message: Message) -> None:
    if error is None:
        print(kind, message.partition(), message.value().decode())


def main(topic: str, partitions: str, *pairs: str) -> None:
    settings = dict(pair.split("=", 1) for pair in pairs)
    producer = Producer(settings)
    consumer = Consumer(settings | {"group.id": topic})
    consumer.subscribe([topic])
    for number in itertools.count():
        for partition in range(int(partitions)):
            producer.produce(topic, str(number), partition=partition, on_delivery=lambda error, message: report("a", error, message))
        print("s 0", number)
        time.sleep(0.1)
        producer.poll(0)
        for message in consumer.consume(10000, 0):
            report("r", message.error(), message)
        sys.stdout.flush()


main(*sys.argv[1:])
