"""Runs members of a group at their defaults. Package cluster/kraftgotest/workers has the arguments and the lines."""

import os
import signal
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, Consumer, Message, ShareConsumer

BOOTSTRAP, TOPIC, GROUP, MODE = sys.argv[1:5]
MEMBERS, WORK_MS, FIRST_WORK_MS = map(int, sys.argv[5:])
SETTINGS = {"bootstrap.servers": BOOTSTRAP, "group.id": GROUP}

output = threading.Lock()
stopping = threading.Event()


def process(records: list[Message], work_ms: int) -> None:
    lines = []
    for r in records:
        if r.error():
            print(r.error(), file=sys.stderr)
            continue
        begin = time.time_ns() // 1000
        if work_ms > 0:
            time.sleep(20 if r.key() == b"long" else work_ms / 1000)
        lines.append(f"{(r.key() or b'').decode()} {r.offset()} {begin} {time.time_ns() // 1000}\n")
    with output:
        sys.stdout.write("".join(lines))
        sys.stdout.flush()


def consume(work_ms: int) -> None:
    c = Consumer({**SETTINGS, "auto.offset.reset": "earliest"})
    c.subscribe([TOPIC])
    while not stopping.is_set():
        process(c.consume(1 if work_ms > 0 else 500, 1), work_ms)
    c.close()


def share(work_ms: int) -> None:
    is_explicit = MODE == "failing"
    c = ShareConsumer({**SETTINGS, "share.acknowledgement.mode": "explicit" if is_explicit else "implicit"})
    c.subscribe([TOPIC])
    while not stopping.is_set():
        records: list[Message] = c.poll(1).records()
        process([r for r in records if not (is_explicit and r.key() == b"failing")], work_ms)
        for r in records if is_explicit else []:
            c.acknowledge(r, AcknowledgeType.RELEASE if r.key() == b"failing" else AcknowledgeType.ACCEPT)
    c.commit_sync()  # a close would release the last poll
    c.close()


def abort(failure: threading.ExceptHookArgs) -> None:
    print(repr(failure.exc_value), file=sys.stderr, flush=True)
    os._exit(1)


threading.excepthook = abort
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
for i in range(MEMBERS):
    threading.Thread(target=consume if MODE == "consumer" else share, args=[WORK_MS if i else FIRST_WORK_MS]).start()
stopping.wait()
