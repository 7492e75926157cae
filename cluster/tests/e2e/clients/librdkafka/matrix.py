"""Checks librdkafka, through its Python binding, against a broker whose num.partitions is 3.

Arguments: BOOTSTRAP RECORDS. RECORDS is the number of records for the check of consumer groups.
Every check prints one line of JSON. The exit code is 1 if a check fails.

With the arguments connect FILE..., it runs one check for each file. The check has the name of the
file. The file has the client's properties in JSON, among them bootstrap.servers. The value of
oauth_cb is a token.
"""

import json
import os
import sys
import threading
import time
import traceback

from confluent_kafka import OFFSET_BEGINNING, OFFSET_END, Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic, OffsetSpec, ResourceType

CONNECTION = {"bootstrap.servers": sys.argv[1]}
PARTITIONS = 3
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


def key(i):
    return b"k%d" % i


def value(topic, i):
    return b"%s-%d-" % (topic.encode(), i) + b"x" * (i % 97)


def headers(i):
    return [("n", key(i)), ("null", None)]


def producer(codec, acks):
    conf = {**CONNECTION, "compression.type": codec, "linger.ms": 5}
    if acks == "idempotent":
        conf["enable.idempotence"] = True
    else:
        conf["acks"] = acks
        conf["max.in.flight"] = 1
    return Producer(conf)


def consumer(group="assigned", **more):
    conf = {
        **CONNECTION, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
        "heartbeat.interval.ms": 100, "session.timeout.ms": 6000, "fetch.wait.max.ms": 50, "topic.metadata.refresh.interval.ms": 500,
        "allow.auto.create.topics": True, "topic.metadata.propagation.max.ms": 100,
    }
    conf.update({k if k == "on_commit" else k.replace("_", "."): v for k, v in more.items()})
    return Consumer(conf)


def send(p, topic, start, end, **more):
    problems = []

    def delivered(error, message):
        if error is not None:
            problems.append(error)

    for i in range(start, end):
        while True:
            try:
                p.produce(topic, key=key(i), value=value(topic, i), headers=headers(i), on_delivery=delivered, **more)
                break
            except BufferError:
                p.poll(0.05)
    want(p.flush(30) == 0, "some records got no response within 30 s")
    want(not problems, "%d records were not acknowledged, the first with %s" % (len(problems), problems[:1]))


class ReceivedRecords:
    """Checks that records are consumed once and unchanged, and in order within each partition."""

    def __init__(self, topic):
        self.topic, self.lock, self.received, self.last = topic, threading.Lock(), set(), {}

    def add(self, m):
        with self.lock:
            want(m.error() is None, "error %s" % m.error())
            i = int(m.key()[1:])
            where = "record %d at %d/%d" % (i, m.partition(), m.offset())
            want(m.value() == value(self.topic, i), "%s: %r" % (where, m.value()))
            want(m.headers() == headers(i), "%s: headers %r" % (where, m.headers()))
            want(i not in self.received, where + " was received again")
            want(self.last.get(m.partition(), -1) < i, where + " came after record %d" % self.last.get(m.partition(), -1))
            self.received.add(i)
            self.last[m.partition()] = i

    def count(self):
        with self.lock:
            return len(self.received)


def read(c, topic, n):
    """Consumes n records of a topic, and checks that there are no more."""
    seen = ReceivedRecords(topic)
    deadline = time.monotonic() + 30
    while seen.count() < n and time.monotonic() < deadline:
        for m in c.consume(500, 0.05):
            # The subscription may create its topic. Until the topic exists, there is this error.
            if m.error() is not None and m.error().code() == KafkaError.UNKNOWN_TOPIC_OR_PART:
                continue
            seen.add(m)
    for m in c.consume(1, 0.05):
        seen.add(m)
    want(seen.count() == n, "received %d records, want %d" % (seen.count(), n))


def poll_one(c):
    """Returns the next record."""
    deadline = time.monotonic() + 20
    while time.monotonic() < deadline:
        m = c.poll(0.1)
        if m is not None:
            want(m.error() is None, "error %s" % m.error())
            return m
    raise AssertionError("no record within 20 s")


ADMIN = None  # global, since its calls fail once it is garbage-collected


def admin():
    return ADMIN


def results(futures):
    """Waits for the responses to an admin request, and returns them by name."""
    return {k: f.result(20) for k, f in futures.items()}


def want_refused(future, code):
    """Checks that a request fails with this error code."""
    try:
        future.result(20)
    except KafkaException as e:
        want(e.args[0].code() == code, "the request failed with %s, want error code %s" % (e, code))
        return
    raise AssertionError("the request succeeded, want error code %s" % code)


def topics():
    a = admin()
    results(a.create_topics([NewTopic("made", 5, 1, config={"retention.ms": "3600000"}), NewTopic("gone", 1, 1)]))
    want_refused(a.create_topics([NewTopic("made", 5, 1)])["made"], KafkaError.TOPIC_ALREADY_EXISTS)
    described = a.list_topics("made", 10).topics["made"]
    want(len(described.partitions) == 5 and all(p.leader >= 0 for p in described.partitions.values()), "got partitions %s, want 5 with leaders" % described.partitions)
    r = ConfigResource(ResourceType.TOPIC, "made")
    want(a.describe_configs([r])[r].result(20)["retention.ms"].value == "3600000", "retention.ms is not the value with which the topic was created")
    change = ConfigResource(ResourceType.TOPIC, "made", incremental_configs=[ConfigEntry("max.message.bytes", "5000", incremental_operation=AlterConfigOpType.SET)])
    results(a.incremental_alter_configs([change]))
    want(a.describe_configs([r])[r].result(20)["max.message.bytes"].value == "5000", "max.message.bytes was not changed")
    results(a.create_partitions([NewPartitions("made", 7)]))
    want(len(a.list_topics("made", 10).topics["made"].partitions) == 7, "the topic does not have 7 partitions after two were added")
    results(a.delete_topics(["gone"]))
    want("gone" not in a.list_topics(timeout=10).topics, "the deleted topic still exists")
    want(len(a.describe_cluster().result(20).nodes) == 1, "the cluster does not have exactly one node")
    return ""


def produce_and_read(codec, acks, n):
    topic = codec + "-" + acks
    send(producer(codec, acks), topic, 0, n)
    c = consumer()
    c.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(PARTITIONS)])
    read(c, topic, n)
    c.close()
    return "%d records" % n


class Member(threading.Thread):
    """
    A consumer of a group, in its own thread. It commits the received records before it polls again.
    While a cooperative rebalance waits for the new assignment, the coordinator accepts no commits,
    as in Kafka. Then the member commits later: after another poll, or when a partition is revoked.
    """

    def __init__(self, group, seen, strategy):
        super().__init__(daemon=True)
        self.pending = False
        self.seen, self.stop, self.assigned, self.problem, self.strategy, self.group = seen, False, 0, None, strategy, group
        self.start()

    def run(self):
        def assigned(_, list):
            self.assigned += len(list)

        def revoked(c, list):
            commit(c)
            self.assigned -= len(list)

        def lost(_, list):
            self.assigned -= len(list)

        def commit(c):
            if not self.pending:
                return
            try:
                c.commit(asynchronous=False)
                self.pending = False
            except KafkaException as e:
                if e.args[0].code() != KafkaError.REBALANCE_IN_PROGRESS:
                    raise

        try:
            c = consumer(self.group, partition_assignment_strategy=self.strategy)
            c.subscribe([self.seen.topic], on_assign=assigned, on_revoke=revoked, on_lost=lost)
            while not self.stop:
                # During a rebalance, consume also calls the functions above: before the first
                # record that it returns, or after the last one, and never between two of them.
                batch = c.consume(1000, 0.02)
                for m in batch:
                    self.seen.add(m)
                self.pending = self.pending or bool(batch)
                commit(c)
            c.close()
        except BaseException:
            self.problem = traceback.format_exc()

    def leave(self):
        self.stop = True
        self.join(30)
        want(not self.is_alive(), "a member does not leave")
        want(self.problem is None, self.problem)


def wait(what, members, holds):
    """Waits until holds() is true. The errors describe the condition with the text what. Fails if a member has a problem."""
    deadline = time.monotonic() + 40
    while not holds():
        for m in members:
            want(m.problem is None, "a member failed while the check waited until %s: %s" % (what, m.problem))
        want(time.monotonic() < deadline, "timed out after 40 s, waiting until %s; the members have %s partitions" % (what, [m.assigned for m in members]))
        time.sleep(0.002)


def group(strategy, n):
    topic = name = "group-" + strategy
    results(admin().create_topics([NewTopic(topic, 4, 1)]))
    p, seen = producer("lz4", "idempotent"), ReceivedRecords(topic)
    a = Member(name, seen, strategy)
    # The second member joins only when the first one has read records from every partition, because
    # of a flaw in librdkafka 2.16, which also shows with Kafka's brokers. If a partition is revoked
    # while a member still asks for the partition's start offset, its records are read again half a
    # second later, even if another member has the partition by then.
    send(p, topic, 0, 100)
    wait("the first records are read", [a], lambda: seen.count() == 100)
    want(len(seen.last) == 4, "there are records only in partitions %s, want them in all 4" % list(seen.last))
    b = Member(name, seen, strategy)
    wait("both members have partitions", [a, b], lambda: a.assigned == 2 and b.assigned == 2)
    send(p, topic, 100, n // 3)
    wait("the first third of the records is read", [a, b], lambda: seen.count() >= n // 3)
    b.leave()
    wait("the remaining member has all partitions", [a], lambda: a.assigned == 4)
    send(p, topic, n // 3, n // 2)
    wait("the first half of the records is read", [a], lambda: seen.count() >= n // 2)
    c = Member(name, seen, strategy)
    send(p, topic, n // 2, n)
    wait("the new member has partitions", [a, c], lambda: a.assigned == 2 and c.assigned == 2)
    wait("all records are read", [a, c], lambda: seen.count() >= n)
    described = admin().describe_consumer_groups([name])[name].result(20)
    want(len(described.members) == 2 and described.partition_assignor == strategy, "the group has members %s and assignor %s, want 2 members and %s" % (described.members, described.partition_assignor, strategy))
    a.leave()
    c.leave()
    asked = ConsumerGroupTopicPartitions(name)
    committed = admin().list_consumer_group_offsets([asked])[name].result(20).topic_partitions
    want(sum(t.offset for t in committed) == n, "the committed offsets are %s, want the sum %d" % (committed, n))
    results(admin().delete_consumer_groups([name]))
    return "%d records" % n


def regex():
    p = producer("none", "1")
    send(p, "re-1", 0, 10)
    send(p, "other-re", 0, 10)
    c = consumer("regex")
    c.subscribe(["^re-.*"])
    read(c, "re-1", 10)
    c.commit(asynchronous=False)
    send(p, "re-2", 0, 10)
    read(c, "re-2", 10)
    want({t.topic for t in c.assignment()} == {"re-1", "re-2"}, "the consumer has partitions %s, want those of re-1 and re-2" % c.assignment())
    c.close()
    return "also a topic that was created later"


def seek():
    topic = "seek"
    results(admin().create_topics([NewTopic(topic, 1, 1)]))
    p = producer("zstd", "all")
    for i in range(1000):
        p.produce(topic, key=key(i), value=value(topic, i), headers=headers(i), partition=0, timestamp=1600000000000 + 1000 * i)
        if i % 50 == 49:
            p.flush(20)
    c = consumer()
    c.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    m = poll_one(c)
    want(m.offset() == 0 and m.timestamp()[1] == 1600000000000, "the first record has offset %d and timestamp %s, want 0 and 1600000000000" % (m.offset(), m.timestamp()))
    c.seek(TopicPartition(topic, 0, 517))
    want(poll_one(c).offset() == 517, "the first record after a seek to 517 has another offset")
    want(c.get_watermark_offsets(TopicPartition(topic, 0), 10) == (0, 1000), "the start and end offsets are not 0 and 1000")
    offset_by_time = {1600000333000: 333, 1600000333001: 334, 1600000000000: 0, 1700000000000: OFFSET_END}
    for at, offset in offset_by_time.items():
        found = c.offsets_for_times([TopicPartition(topic, 0, at)], 10)[0].offset
        want(found == offset, "the offset for time %d is %d, want %d" % (at, found, offset))
    c.assign([TopicPartition(topic, 0, OFFSET_END)])
    want(c.poll(0.3) is None, "got a record at the end offset")
    c.assign([TopicPartition(topic, 0, 0)])
    poll_one(c)
    c.pause([TopicPartition(topic, 0)])
    want(not c.consume(1, 0.3), "got a record while the partition was paused")
    c.resume([TopicPartition(topic, 0)])
    poll_one(c)
    c.close()
    t = TopicPartition(topic, 0, 100)
    want(list(admin().delete_records([t]).values())[0].result(20).low_watermark == 100, "after the deletion of the records below offset 100, the low watermark is not 100")
    t = TopicPartition(topic, 0)
    for spec, offset in ((OffsetSpec.earliest(), 100), (OffsetSpec.latest(), 1000), (OffsetSpec.max_timestamp(), 999)):
        found = admin().list_offsets({t: spec})[t].result(20).offset
        want(found == offset, "offset %d, want %d" % (found, offset))
    return "offset, start, end, timestamp, pause, delete records"


def commits(topic):
    results(admin().create_topics([NewTopic(topic, 1, 1)]))
    send(producer("none", "1"), topic, 0, 100)
    c = consumer(topic)
    c.subscribe([topic])
    m = poll_one(c)
    c.commit(m, asynchronous=False)
    c.close()
    c = consumer(topic)
    c.subscribe([topic])
    want(poll_one(c).offset() == 1, "after a synchronous commit of offset 1, the next consumer starts at another offset")
    c.close()
    done = []
    c = consumer(topic, on_commit=lambda error, list: done.append(error))
    c.subscribe([topic])
    m = poll_one(c)
    c.commit(offsets=[TopicPartition(topic, 0, 20, "note")], asynchronous=True)
    deadline = time.monotonic() + 20
    while not done and time.monotonic() < deadline:
        c.poll(0.05)
    want(done == [None], "the result of an asynchronous commit is %s, want one response without an error" % done)
    t = c.committed([TopicPartition(topic, 0)], 10)[0]
    want(t.offset == 20 and t.metadata == "note", "the committed offset is %s, want 20 with the metadata note" % t)
    c.close()
    c = consumer(topic, enable_auto_commit=True, auto_commit_interval_ms=50)
    c.subscribe([topic])
    m = poll_one(c)
    want(m.offset() == 20, "after an asynchronous commit of offset 20, the next consumer starts at %d" % m.offset())
    while m.offset() < 99:
        m = poll_one(c)
    c.close()
    c = consumer(topic)
    t = c.committed([TopicPartition(topic, 0)], 10)[0]
    want(t.offset == 100, "the automatically committed offset is %s, want 100" % t)
    c.close()
    return "sync, async, automatic, restart"


def connect(name, file):
    """Checks a client with the properties of a file. Reports what librdkafka logs when it cannot connect."""
    global CONNECTION, ADMIN
    with open(file) as f:
        CONNECTION = json.load(f)
    token = CONNECTION.get("oauth_cb")
    if token is not None:
        CONNECTION["oauth_cb"] = lambda _: (token, time.time() + 3600)
    problems = []
    CONNECTION["error_cb"] = lambda e: problems.append(str(e))
    ADMIN = AdminClient(CONNECTION)
    deadline = time.monotonic() + 20
    while True:
        try:
            ADMIN.list_topics(timeout=0.5)
            break
        except KafkaException as e:
            ADMIN.poll(0)  # calls error_cb; librdkafka would try again until the deadline
            want(not problems and time.monotonic() < deadline, "%s: %s" % (e, problems))
    return commits(name)


if sys.argv[1] == "connect":
    for file in sys.argv[2:]:
        check(os.path.basename(file), lambda: connect(os.path.basename(file), file))
    sys.exit(1 if failed else 0)

ADMIN, RECORDS = AdminClient(CONNECTION), int(sys.argv[2])
check("create, describe, configure, delete topics", topics)
for codec in ("none", "gzip", "snappy", "zstd", "lz4"):
    for acks in ("0", "1", "all", "idempotent"):
        check("produce %s acks=%s, assign" % (codec, acks), lambda: produce_and_read(codec, acks, 2000))
for strategy in ("range", "cooperative-sticky"):
    check("group %s: two members, one leaves, one joins" % strategy, lambda: group(strategy, RECORDS))
check("regular expression", regex)
check("seek", seek)
check("commit and restart", lambda: commits("commits"))
sys.exit(1 if failed else 0)
