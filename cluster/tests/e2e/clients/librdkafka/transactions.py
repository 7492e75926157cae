"""Checks the transactions of librdkafka, through its Python binding.

Arguments: BOOTSTRAP TOPIC. The topic is empty, and has one partition. Every check prints one line
of JSON. The exit code is 1 if a check fails.
"""

import json
import sys
import time
import traceback

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

BOOTSTRAP, TOPIC = sys.argv[1], sys.argv[2]
failed = 0


def check(name, run):
    global failed
    start = time.monotonic()
    try:
        ok, detail = True, run() or ""
    except BaseException:
        failed += 1
        ok, detail = False, " | ".join(traceback.format_exc().strip().splitlines()[-5:])
    print(json.dumps({"check": name, "ok": ok, "ms": int(1000 * (time.monotonic() - start)), "detail": detail}), flush=True)


def want(ok, problem):
    """Fails the check if ok is false. The text says what is wrong then."""
    if not ok:
        raise AssertionError(problem)


def producer():
    p = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": "producer of " + TOPIC})
    p.init_transactions(30)
    return p


def consumer(isolation):
    return Consumer({
        "bootstrap.servers": BOOTSTRAP, "group.id": "group of " + TOPIC, "isolation.level": isolation, "enable.auto.commit": False,
        "auto.offset.reset": "earliest", "enable.partition.eof": True, "fetch.wait.max.ms": 50,
    })


def send(p, *values):
    """Waits until the records are acknowledged."""
    for v in values:
        p.produce(TOPIC, v.encode())
    want(p.flush(30) == 0, "some records got no response within 30 s")


def read(isolation):
    """Returns the records of the whole topic."""
    got = []
    c = consumer(isolation)
    c.assign([TopicPartition(TOPIC, 0, 0)])
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        m = c.poll(0.1)
        if m is None:
            continue
        if m.error() is not None and m.error().code() == KafkaError._PARTITION_EOF:
            break
        want(m.error() is None, "error %s" % m.error())
        got.append(m.value().decode())
    c.close()
    return got


def expect(isolation, wanted):
    """Checks the records of the topic.

    It reads again for some seconds if they are others: a commit returns a moment before consumers
    get the records.
    """
    got = read(isolation)
    deadline = time.monotonic() + 5
    while got != wanted.split() and time.monotonic() < deadline:
        got = read(isolation)
    want(got == wanted.split(), "%s gets %s, want %s" % (isolation, got, wanted.split()))
    return "%d records" % len(got)


def commit():
    p = producer()
    p.begin_transaction()
    send(p, "one", "two")
    expect("read_committed", "")
    p.commit_transaction(30)
    p.begin_transaction()
    send(p, "three")
    p.commit_transaction(30)
    return expect("read_committed", "one two three")


def abort():
    p = producer()
    p.begin_transaction()
    send(p, "aborted")
    p.abort_transaction(30)
    p.begin_transaction()
    send(p, "four")
    p.commit_transaction(30)
    return expect("read_committed", "one two three four")


def fence():
    zombie = producer()
    zombie.begin_transaction()
    send(zombie, "zombie")
    successor = producer()
    refusal = None
    try:
        zombie.produce(TOPIC, b"late")
        zombie.commit_transaction(30)
    except KafkaException as e:
        refusal = e.args[0]
    want(refusal is not None, "the old producer has committed, want it fenced")
    want(refusal.fatal() and refusal.code() in (KafkaError._FENCED, KafkaError.PRODUCER_FENCED), "the old producer got %s, want that it is fenced" % refusal)
    successor.begin_transaction()
    send(successor, "five")
    successor.commit_transaction(30)
    return expect("read_committed", "one two three four five")


def committed(c):
    return c.committed([TopicPartition(TOPIC, 0)], 30)[0].offset


def offsets():
    p, c = producer(), consumer("read_committed")
    c.subscribe([TOPIC])
    deadline = time.monotonic() + 30
    while not c.assignment() and time.monotonic() < deadline:
        c.poll(0.1)
    p.begin_transaction()
    p.send_offsets_to_transaction([TopicPartition(TOPIC, 0, 3)], c.consumer_group_metadata(), 30)
    p.abort_transaction(30)
    want(committed(c) < 0, "after the abort, the group has the offset %d" % committed(c))
    p.begin_transaction()
    p.send_offsets_to_transaction([TopicPartition(TOPIC, 0, 3)], c.consumer_group_metadata(), 30)
    p.commit_transaction(30)
    want(committed(c) == 3, "after the commit, the group has the offset %d, want 3" % committed(c))
    c.close()


check("commit", commit)
check("abort", abort)
check("fence", fence)
check("uncommitted", lambda: expect("read_uncommitted", "one two three aborted four zombie five"))
check("offsets", offsets)
sys.exit(1 if failed else 0)
