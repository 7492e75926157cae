"""A member of a group that copies a topic in transactions, and prints each value that it has committed, until its standard input ends.

Arguments: BOOTSTRAP FROM TO SETTINGS, where SETTINGS has further properties as JSON. TO also names the group and the transactional id.
"""

import json
import os
import select
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer


def main(bootstrap: str, source: str, target: str, further: str) -> None:
    settings = {**json.loads(further), "bootstrap.servers": bootstrap}
    consumer = Consumer({**settings, "group.id": target, "group.instance.id": target, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    producer = Producer({**settings, "transactional.id": target})
    producer.init_transactions()
    consumer.subscribe([source])
    while not select.select([sys.stdin], [], [], 0)[0]:
        if not (records := consumer.consume(500, 0.1)):
            continue
        producer.begin_transaction()
        for record in records:
            if record.error():
                raise KafkaException(record.error())
            producer.produce(target, record.value(), partition=record.partition())
        # If the library has dropped the group's coordinator from its list of brokers, this call never returns, whatever its timeout is.
        restart = threading.Timer(5, os.execv, (sys.executable, [sys.executable, *sys.argv]))
        restart.start()
        producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
        restart.cancel()
        producer.commit_transaction()
        for record in records:
            print((record.value() or b"").decode(), flush=True)
    consumer.close()


main(*sys.argv[1:])
