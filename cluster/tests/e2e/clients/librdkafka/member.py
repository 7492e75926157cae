"""A member of a group that prints the value of each record, until its standard input ends.

Arguments: BOOTSTRAP GROUP TOPIC PROTOCOL [SETTINGS], where SETTINGS has further properties as JSON.
PROTOCOL is classic, consumer or share.
"""

import json
import select
import sys

from confluent_kafka import Consumer, KafkaException, Message, ShareConsumer


def has_ended() -> bool:
    return bool(select.select([sys.stdin], [], [], 0)[0])


def process(record: Message) -> None:
    if record.error():
        raise KafkaException(record.error())
    print((record.value() or b"").decode(), flush=True)


def main(bootstrap: str, group: str, topic: str, protocol: str, further: str = "{}") -> None:
    settings = {**json.loads(further), "bootstrap.servers": bootstrap, "group.id": group}
    if protocol == "share":
        with ShareConsumer(settings) as sharer:
            sharer.subscribe([topic])
            while not has_ended():
                for shared in sharer.poll(0.1).records():
                    process(shared)
        return
    consumer = Consumer({"auto.offset.reset": "earliest", **settings, "group.protocol": protocol})
    consumer.subscribe([topic])
    while not has_ended():
        if (record := consumer.poll(0.1)) is not None:
            process(record)
    consumer.close()


main(*sys.argv[1:])
