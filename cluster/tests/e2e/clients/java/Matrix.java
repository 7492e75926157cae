import java.io.File;
import java.io.FileInputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;

/**
 * Matrix checks Kafka's Java client against a broker whose num.partitions is 3. It works with all
 * releases of the client since 0.9. The code that differs between releases is in the classes
 * Consume and Topics. There are several versions of these classes, and each release is compiled
 * with the newest that it supports.
 *
 * <p>Arguments: BOOTSTRAP CODECS ACKS RECORDS. CODECS and ACKS are lists, separated by commas.
 * RECORDS is the number of records for the check of consumer groups. Every check prints one line of
 * JSON. The exit code is 1 if a check fails.
 *
 * <p>With the arguments connect FILE..., it runs one check for each file. The check has the name of
 * the file. The file has the client's properties, among them bootstrap.servers.
 */
public final class Matrix {
    static final int PARTITIONS = 3;
    static String bootstrap;
    static Properties connection = new Properties();
    static int failed;

    /** Check throws an exception if it fails, and else returns a detail for its line of output. */
    interface Check {
        String run() throws Exception;
    }

    static void check(String name, Check c) {
        long start = System.nanoTime();
        String problem = null;
        String detail = "";
        try {
            detail = c.run();
        } catch (Throwable e) {
            failed++;
            problem = e.toString();
            for (Throwable t = e.getCause(); t != null; t = t.getCause()) {
                problem += ": " + t;
            }
            StackTraceElement[] at = e.getStackTrace();
            for (int i = 0; i < Math.min(6, at.length); i++) {
                problem += " @" + at[i];
            }
        }
        System.out.println("{\"check\":" + quote(name) + ",\"ok\":" + (problem == null) + ",\"ms\":"
                + (System.nanoTime() - start) / 1000000 + ",\"detail\":" + quote(problem == null ? detail : problem) + "}");
    }

    static String quote(String s) {
        StringBuilder b = new StringBuilder("\"");
        for (char c : s.toCharArray()) {
            if (c == '"' || c == '\\') {
                b.append('\\').append(c);
            } else {
                b.append(c < ' ' || c > '~' ? ' ' : c);
            }
        }
        return b.append('"').toString();
    }

    /** want fails the check if ok is false. The text says what is wrong then. */
    static void want(boolean ok, String problem) {
        if (!ok) {
            throw new AssertionError(problem);
        }
    }

    /** clientProperties returns the properties that all clients have. */
    static Properties clientProperties() {
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        p.put("metadata.max.age.ms", "500");
        for (String side : new String[] {"key", "value"}) {
            p.put(side + ".serializer", "org.apache.kafka.common.serialization.ByteArraySerializer");
            p.put(side + ".deserializer", "org.apache.kafka.common.serialization.ByteArrayDeserializer");
        }
        p.putAll(connection);
        return p;
    }

    static KafkaProducer<byte[], byte[]> producer(String codec, String acks) {
        Properties p = clientProperties();
        p.put("compression.type", codec);
        if (acks.equals("idempotent")) {
            p.put("enable.idempotence", "true");
            p.put("acks", "all");
        } else {
            p.put("acks", acks);
            p.put("max.in.flight.requests.per.connection", "1");
            if (Consume.HEADERS) { // releases with headers also have idempotent producers
                p.put("enable.idempotence", "false");
            }
        }
        p.put("linger.ms", "5");
        return new KafkaProducer<>(p);
    }

    static KafkaConsumer<byte[], byte[]> consumer(String group, String... more) {
        Properties p = clientProperties();
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("session.timeout.ms", "6000");
        p.put("heartbeat.interval.ms", "100");
        p.put("fetch.max.wait.ms", "50");
        if (group != null) {
            p.put("group.id", group);
        }
        for (int i = 0; i < more.length; i += 2) {
            p.put(more[i], more[i + 1]);
        }
        return new KafkaConsumer<>(p);
    }

    static byte[] bytes(String s) {
        return s.getBytes(StandardCharsets.UTF_8);
    }

    static byte[] key(int i) {
        return bytes("k" + i);
    }

    static byte[] value(String topic, int i) {
        byte[] start = bytes(topic + "-" + i + "-");
        byte[] v = Arrays.copyOf(start, start.length + i % 97);
        Arrays.fill(v, start.length, v.length, (byte) 'x');
        return v;
    }

    /**
     * send produces the records with the numbers from up to to-1, and waits for all responses. If
     * acked is true, the responses must have offsets: with acks=0 there are none.
     */
    static void send(KafkaProducer<byte[], byte[]> p, String topic, int from, int to, boolean acked) throws Exception {
        AtomicReference<Exception> problem = new AtomicReference<>();
        List<Future<RecordMetadata>> last = new ArrayList<>();
        long time = System.currentTimeMillis();
        for (int i = from; i < to; i++) {
            ProducerRecord<byte[], byte[]> r = Consume.record(topic, key(i), value(topic, i), i);
            Future<RecordMetadata> f = p.send(r, (m, e) -> {
                if (e != null) {
                    problem.compareAndSet(null, e);
                }
            });
            if (i >= to - 100) {
                last.add(f);
            }
        }
        p.flush();
        if (problem.get() != null) {
            throw problem.get();
        }
        for (Future<RecordMetadata> f : last) {
            RecordMetadata m = f.get();
            want(!acked || m.offset() >= 0, "the response to an acknowledged record has offset " + m.offset());
        }
    }

    /**
     * ReceivedRecords checks that the records of a topic are consumed once and unchanged, and in
     * order within each partition.
     */
    static final class ReceivedRecords {
        final String topic;
        final AtomicIntegerArray counts; // by record number: how often the record was received
        final Map<Integer, Integer> last = new HashMap<>(); // by partition: number of the last record
        final Map<Integer, Long> offsets = new HashMap<>(); // by partition: offset of the last record
        int count; // number of received records

        ReceivedRecords(String topic, int n) {
            this.topic = topic;
            this.counts = new AtomicIntegerArray(n);
        }

        synchronized void add(ConsumerRecord<byte[], byte[]> r) {
            int i = Integer.parseInt(new String(r.key(), StandardCharsets.UTF_8).substring(1));
            want(Arrays.equals(r.value(), value(topic, i)), "value of record " + i + " is " + new String(r.value(), StandardCharsets.UTF_8));
            Consume.checkHeaders(r, i);
            want(counts.incrementAndGet(i) == 1, "record " + i + " was received again, at " + r.partition() + "/" + r.offset());
            Integer before = last.put(r.partition(), i);
            want(before == null || before < i, "record " + i + " came after " + before + " in partition " + r.partition());
            Long offset = offsets.put(r.partition(), r.offset());
            want(offset == null || offset < r.offset(), "offset " + r.offset() + " came after " + offset + " in partition " + r.partition());
            count++;
        }

        synchronized int count() {
            return count;
        }
    }

    static List<TopicPartition> partitions(String topic) {
        List<TopicPartition> list = new ArrayList<>();
        for (int i = 0; i < PARTITIONS; i++) {
            list.add(new TopicPartition(topic, i));
        }
        return list;
    }

    /** readAll consumes n records, and checks that there are no more. */
    static void readAll(KafkaConsumer<byte[], byte[]> c, ReceivedRecords received, int n) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
        while (received.count() < n && System.nanoTime() < deadline) {
            for (ConsumerRecord<byte[], byte[]> r : Consume.poll(c, 100)) {
                received.add(r);
            }
        }
        for (ConsumerRecord<byte[], byte[]> r : Consume.poll(c, 20)) {
            received.add(r);
        }
        want(received.count() == n, "received " + received.count() + " records, want " + n);
    }

    /** pollOne polls until a record comes, and returns it. */
    static ConsumerRecord<byte[], byte[]> pollOne(KafkaConsumer<byte[], byte[]> c) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (System.nanoTime() < deadline) {
            for (ConsumerRecord<byte[], byte[]> r : Consume.poll(c, 100)) {
                return r;
            }
        }
        throw new AssertionError("no record within 20 s");
    }

    static String produceAndRead(String codec, String acks, int n) throws Exception {
        String topic = codec + "-" + acks;
        try (KafkaProducer<byte[], byte[]> p = producer(codec, acks)) {
            send(p, topic, 0, n, !acks.equals("0"));
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(null)) {
            c.assign(partitions(topic));
            Consume.seekToBeginning(c, partitions(topic));
            readAll(c, new ReceivedRecords(topic, n), n);
        }
        return n + " records";
    }

    /**
     * Member is a consumer of a group, in its own thread. After each poll, it commits the offsets
     * of the received records before it polls again.
     */
    static final class Member extends Thread implements ConsumerRebalanceListener {
        final ReceivedRecords received;
        final String group;
        final AtomicReference<Throwable> problem;
        volatile boolean stop;
        volatile int assigned;
        volatile int rebalances;

        Member(String group, ReceivedRecords received, AtomicReference<Throwable> problem) {
            this.group = group;
            this.received = received;
            this.problem = problem;
            start();
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> list) {
            assigned = 0;
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> list) {
            assigned = list.size();
            rebalances++;
        }

        @Override
        public void run() {
            try (KafkaConsumer<byte[], byte[]> c = consumer(group)) {
                c.subscribe(Arrays.asList(received.topic), this);
                while (!stop) {
                    boolean any = false;
                    for (ConsumerRecord<byte[], byte[]> r : Consume.poll(c, 20)) {
                        received.add(r);
                        any = true;
                    }
                    if (any) {
                        c.commitSync();
                    }
                }
            } catch (Throwable e) {
                problem.compareAndSet(null, e);
            }
        }

        void leave() throws Exception {
            stop = true;
            join();
        }
    }

    interface Condition {
        boolean holds();
    }

    /**
     * await waits until a condition holds, which the parameter what describes. It fails if a member
     * has a problem.
     */
    static void await(AtomicReference<Throwable> problem, String what, Condition c) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(40);
        while (!c.holds()) {
            if (problem.get() != null) {
                throw new Exception("a member failed while the check waited until " + what, problem.get());
            }
            want(System.nanoTime() < deadline, "timed out after 40 s, waiting until " + what);
            Thread.sleep(2);
        }
    }

    static String group(String codec, String acks, int n) throws Exception {
        String topic = "big";
        ReceivedRecords received = new ReceivedRecords(topic, n);
        AtomicReference<Throwable> problem = new AtomicReference<>();
        try (KafkaProducer<byte[], byte[]> p = producer(codec, acks)) {
            p.partitionsFor(topic);
            Member a = new Member("g", received, problem);
            Member b = new Member("g", received, problem);
            await(problem, "both members have partitions", () -> a.assigned + b.assigned == PARTITIONS && a.assigned > 0 && b.assigned > 0);
            send(p, topic, 0, n / 3, true);
            await(problem, "the first third of the records is read", () -> received.count() >= n / 3);
            b.leave();
            await(problem, "the remaining member has all partitions", () -> a.assigned == PARTITIONS);
            send(p, topic, n / 3, n / 2, true);
            await(problem, "the first half of the records is read", () -> received.count() >= n / 2);
            Member c = new Member("g", received, problem);
            send(p, topic, n / 2, n, true);
            await(problem, "the new member has partitions", () -> a.assigned + c.assigned == PARTITIONS && a.assigned > 0 && c.assigned > 0);
            await(problem, "all records are read", () -> received.count() >= n);
            a.leave();
            c.leave();
        }
        if (problem.get() != null) {
            throw new Exception("a member failed", problem.get());
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer("g")) {
            long sum = 0;
            for (TopicPartition p : partitions(topic)) {
                OffsetAndMetadata o = Consume.committed(c, p);
                sum += o == null ? 0 : o.offset();
            }
            want(sum == n, "the committed offsets have the sum " + sum + ", want " + n);
        }
        return n + " records";
    }

    static String regex() throws Exception {
        try (KafkaProducer<byte[], byte[]> p = producer("none", "1"); KafkaConsumer<byte[], byte[]> c = consumer("regex")) {
            send(p, "re-1", 0, 10, true);
            send(p, "other-re", 0, 10, true);
            c.subscribe(Pattern.compile("re-.*"), new ConsumerRebalanceListener() {
                @Override
                public void onPartitionsRevoked(Collection<TopicPartition> list) {}

                @Override
                public void onPartitionsAssigned(Collection<TopicPartition> list) {}
            });
            readAll(c, new ReceivedRecords("re-1", 10), 10);
            c.commitSync();
            send(p, "re-2", 0, 10, true);
            readAll(c, new ReceivedRecords("re-2", 10), 10);
            Set<String> topics = new HashSet<>();
            for (TopicPartition t : c.assignment()) {
                topics.add(t.topic());
            }
            want(topics.equals(new HashSet<>(Arrays.asList("re-1", "re-2"))), "the consumer has partitions of " + topics + ", want those of re-1 and re-2");
        }
        return "also a topic that was created later";
    }

    static String seek() throws Exception {
        String topic = "seek";
        TopicPartition p0 = new TopicPartition(topic, 0);
        try (KafkaProducer<byte[], byte[]> p = producer("gzip", "all")) {
            for (int i = 0; i < 1000; i++) {
                Consume.sendAt(p, p0, key(i), value(topic, i), i, 1600000000000L + 1000L * i);
                if (i % 50 == 49) {
                    p.flush();
                }
            }
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(null)) {
            List<TopicPartition> list = Collections.singletonList(p0);
            c.assign(list);
            c.seek(p0, 517);
            want(pollOne(c).offset() == 517, "the first record after a seek to 517 has another offset");
            Consume.seekToEnd(c, list);
            want(c.position(p0) == 1000, "the end offset is " + c.position(p0) + ", want 1000");
            Consume.seekToBeginning(c, list);
            want(c.position(p0) == 0, "the start offset is " + c.position(p0) + ", want 0");
            want(pollOne(c).offset() == 0, "the first record after a seek to the beginning does not have offset 0");
            if (Consume.TIMESTAMPS) {
                want(Consume.offsetForTime(c, p0, 1600000000000L + 333000) == 333, "the time of record 333 gives another offset");
                want(Consume.offsetForTime(c, p0, 1600000000000L + 333001) == 334, "a time after record 333 does not give offset 334");
                want(Consume.offsetForTime(c, p0, 1600000000000L) == 0, "the time of the first record does not give offset 0");
                want(Consume.offsetForTime(c, p0, 1700000000000L) == -1, "a time after the last record gives an offset, want none");
                c.seek(p0, 0);
                ConsumerRecord<byte[], byte[]> r = pollOne(c);
                Consume.checkTimestamp(r, 1600000000000L);
            }
        }
        return Consume.TIMESTAMPS ? "offset, start, end, timestamp" : "offset, start, end; no timestamps in this release";
    }

    static String pause() throws Exception {
        String topic = "pause";
        try (KafkaProducer<byte[], byte[]> p = producer("none", "1"); KafkaConsumer<byte[], byte[]> c = consumer(null)) {
            send(p, topic, 0, 300, true);
            List<TopicPartition> all = partitions(topic);
            c.assign(all);
            Consume.seekToBeginning(c, all);
            Consume.pause(c, all);
            for (int i = 0; i < 5; i++) {
                want(Consume.poll(c, 40).isEmpty(), "got a record while the partitions were paused");
            }
            Consume.resume(c, all);
            readAll(c, new ReceivedRecords(topic, 300), 300);
        }
        return "";
    }

    static String commits(String topic) throws Exception {
        TopicPartition p0 = new TopicPartition(topic, 0);
        List<TopicPartition> list = Collections.singletonList(p0);
        try (KafkaProducer<byte[], byte[]> p = producer("none", "1")) {
            for (int i = 0; i < 100; i++) {
                Consume.sendAt(p, p0, key(i), value(topic, i), i, System.currentTimeMillis());
            }
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(topic)) {
            c.assign(list);
            want(Consume.committed(c, p0) == null, "the group has a committed offset before its first commit");
            c.commitSync(Collections.singletonMap(p0, new OffsetAndMetadata(10, "note")));
            OffsetAndMetadata o = Consume.committed(c, p0);
            want(o.offset() == 10 && o.metadata().equals("note"), "the committed offset is " + o + ", want 10 with the metadata note");
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(topic)) {
            c.assign(list);
            want(pollOne(c).offset() == 10, "after a synchronous commit of offset 10, the next consumer starts at another offset");
            CountDownLatch done = new CountDownLatch(1);
            AtomicReference<Exception> problem = new AtomicReference<>();
            c.commitAsync(Collections.singletonMap(p0, new OffsetAndMetadata(20)), (m, e) -> {
                problem.set(e);
                done.countDown();
            });
            for (int i = 0; i < 200 && done.getCount() > 0; i++) {
                Consume.poll(c, 20);
            }
            want(done.getCount() == 0, "an asynchronous commit got no response");
            want(problem.get() == null, "an asynchronous commit failed: " + problem.get());
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(topic)) {
            c.assign(list);
            want(pollOne(c).offset() == 20, "after an asynchronous commit of offset 20, the next consumer starts at another offset");
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(topic + "-auto", "enable.auto.commit", "true", "auto.commit.interval.ms", "50")) {
            c.subscribe(Arrays.asList(topic));
            readAll(c, new ReceivedRecords(topic, 100), 100);
        }
        try (KafkaConsumer<byte[], byte[]> c = consumer(topic + "-auto")) {
            want(Consume.committed(c, p0) != null && Consume.committed(c, p0).offset() == 100, "the automatically committed offset is " + Consume.committed(c, p0) + ", want 100");
            c.subscribe(Arrays.asList(topic));
            for (int i = 0; i < 10; i++) {
                want(Consume.poll(c, 50).isEmpty(), "got a record, although all were committed");
            }
        }
        return "sync, async, automatic, restart";
    }

    static String listTopics() {
        try (KafkaConsumer<byte[], byte[]> c = consumer(null)) {
            Map<String, List<PartitionInfo>> topics = c.listTopics();
            want(topics.containsKey("big") && topics.get("big").size() == PARTITIONS, "the topics are " + topics.keySet() + ", want big among them, with " + PARTITIONS + " partitions");
            for (PartitionInfo p : topics.get("big")) {
                want(p.leader() != null && p.replicas().length == 1 && p.inSyncReplicas().length == 1, "got " + p + ", want a leader and one replica, which is in sync");
            }
            return topics.size() + " topics";
        }
    }

    static String connect(String name, String file) throws Exception {
        connection = new Properties();
        try (FileInputStream in = new FileInputStream(file)) {
            connection.load(in);
        }
        bootstrap = connection.getProperty("bootstrap.servers");
        try (KafkaConsumer<byte[], byte[]> c = consumer(null)) {
            c.listTopics(); // fails at once if the client is refused, while a producer retries for each record
        }
        return commits(name);
    }

    public static void main(String[] args) {
        if (args[0].equals("connect")) {
            for (String file : Arrays.asList(args).subList(1, args.length)) {
                String name = new File(file).getName();
                check(name, () -> connect(name, file));
            }
            System.exit(failed == 0 ? 0 : 1);
        }
        bootstrap = args[0];
        String[] codecs = args[1].split(",");
        String[] acks = args[2].split(",");
        int records = Integer.parseInt(args[3]);
        Topics.checks();
        for (String codec : codecs) {
            for (String a : acks) {
                check("produce " + codec + " acks=" + a + ", assign", () -> produceAndRead(codec, a, 2000));
            }
        }
        check("group: two members, one leaves, one joins", () -> group(codecs[codecs.length - 1], acks[acks.length - 1], records));
        check("list topics", Matrix::listTopics);
        check("regular expression", Matrix::regex);
        check("seek", Matrix::seek);
        check("pause and resume", Matrix::pause);
        check("commit and restart", () -> commits("commits"));
        System.exit(failed == 0 ? 0 : 1);
    }
}
