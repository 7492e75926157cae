"""Checks the share consumer of librdkafka 2.15 or later, through its Python binding.

Arguments: BOOTSTRAP PREFIX. Each check has a topic and a group called PREFIX-CHECK, which
TestShareConsumersOfClients has prepared. Every check prints one line of JSON. The exit code is 1 if
a check fails.
"""

import json
import sys
import time
from collections.abc import Callable

from confluent_kafka import AcknowledgeType, KafkaException, Message, ShareConsumer

BOOTSTRAP, PREFIX = sys.argv[1:]

Deliveries = dict[int, list[int | None]]  # the delivery counts of each value


def each(values: int, count: int) -> Deliveries:
    return {value: [count] for value in range(values)}


def consumer(name: str, mode: str) -> ShareConsumer:
    c = ShareConsumer({"bootstrap.servers": BOOTSTRAP, "group.id": name, "share.acknowledgement.mode": mode, "fetch.wait.max.ms": 100})
    c.subscribe([name])
    return c


def poll(c: ShareConsumer) -> list[Message]:
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        records: list[Message] = c.poll(0.1).records()
        for r in records:
            if r.error():
                raise KafkaException(r.error())
        if records:
            return records
    raise AssertionError("no record came within 30 s")


def expect(name: str, want: Deliveries, answer: Callable[[Message], AcknowledgeType] | None = None) -> None:
    """Checks what a new consumer gets. Without answer, its acknowledgements are implicit."""
    got: Deliveries = {}
    refusals = []
    with consumer(name, "explicit" if answer else "implicit") as c:
        c.set_acknowledgement_commit_callback(lambda _, error: refusals.append(error))
        while sum(map(len, got.values())) < sum(map(len, want.values())):
            for r in poll(c):
                got.setdefault(int(r.value() or b""), []).append(r.delivery_count())
                if answer:
                    c.acknowledge(r, answer(r))
        refusals.extend(c.commit_sync(30).values())
    if any(error is not None for error in refusals):
        raise AssertionError(f"acknowledgements were refused: {refusals}")
    if got != want:
        raise AssertionError(f"got the deliveries {got}, want {want}")


def check_explicit(name: str) -> None:
    def answer(r: Message) -> AcknowledgeType:
        if r.value() == b"7" or (r.value() == b"3" and r.delivery_count() == 1):
            return AcknowledgeType.RELEASE
        return AcknowledgeType.REJECT if r.value() == b"5" else AcknowledgeType.ACCEPT

    expect(name, {**each(10, 1), 3: [1, 2], 7: [1, 2, 3]}, answer)


def check_close(name: str) -> None:
    with consumer(name, "explicit") as first:
        if len(poll(first)) != 10:
            raise AssertionError("the first consumer did not get 10 records")
    expect(name, each(10, 2))


def check(name: str, run: Callable[[str], None]) -> bool:
    start, problem = time.monotonic(), ""
    try:
        run(f"{PREFIX}-{name}")
    except (AssertionError, KafkaException) as e:
        problem = repr(e)
    print(json.dumps({"check": name, "ok": not problem, "ms": int(1000 * (time.monotonic() - start)), "detail": problem}), flush=True)
    return not problem


results = [
    check("implicit", lambda name: expect(name, each(999, 1))),
    check("explicit", check_explicit),
    check("close", check_close),
    check("transactions", lambda name: expect(name, each(10, 1))),
]
sys.exit(0 if all(results) else 1)
