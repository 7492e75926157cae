"""Writes and reads a topic with default settings, first briefly and then for SECONDS. Prints how long each close takes.

It fails after an error, a lost connection, or a record that is missing or repeated.

Arguments: BOOTSTRAP TOPIC SECONDS
"""

import sys
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer, libversion


def run(bootstrap: str, topic: str, seconds: float) -> None:
    errors: list[KafkaError] = []

    def on_delivery(error: KafkaError | None, _: Message) -> None:
        if error:
            errors.append(error)

    producer = Producer({"bootstrap.servers": bootstrap, "client.id": f"{topic}-writer", "error_cb": errors.append})
    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "client.id": f"{topic}-reader", "error_cb": errors.append, "group.id": topic, "auto.offset.reset": "earliest"}
    )
    consumer.subscribe([topic])
    sent = 0
    read: list[int] = []
    end = time.monotonic() + seconds
    while not errors and (time.monotonic() < end or len(read) < sent):
        if time.monotonic() < end:
            producer.produce(topic, str(sent).encode(), on_delivery=on_delivery)
            sent += 1
        producer.poll(0)
        read += [int(m.value() or b"") for m in consumer.consume(100, 0.2)]

    begin = time.monotonic()
    producer.flush()
    del producer  # the last push of metrics is a part of the destructor
    middle = time.monotonic()
    consumer.close()
    del consumer
    print(f"{libversion()[0]}, {sent} records: the producer closes in {middle - begin:.2f} s, the consumer in {time.monotonic() - middle:.2f} s")
    if errors or sorted(read) != list(range(sent)):
        sys.exit(f"read {len(read)} of {sent} records, with the errors {errors}")


for duration in 1, int(sys.argv[3]):
    run(sys.argv[1], sys.argv[2], duration)
