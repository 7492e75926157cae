import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;

/**
 * Transactions checks the transactions of Kafka's Java client, from release 2.5 on.
 *
 * <p>Arguments: BOOTSTRAP TOPIC. The topic is empty, and has one partition. Every check prints one
 * line of JSON. The exit code is 1 if a check fails.
 */
public final class Transactions {
    static String topic;

    public static void main(String[] args) {
        Matrix.bootstrap = args[0];
        topic = args[1];
        Matrix.check("commit", () -> {
            try (KafkaProducer<byte[], byte[]> p = producer()) {
                p.initTransactions();
                p.beginTransaction();
                send(p, "one", "two");
                expect("read_committed", "");
                p.commitTransaction();
                p.beginTransaction();
                send(p, "three");
                p.commitTransaction();
            }
            return expect("read_committed", "one two three");
        });
        Matrix.check("abort", () -> {
            try (KafkaProducer<byte[], byte[]> p = producer()) {
                p.initTransactions();
                p.beginTransaction();
                send(p, "aborted");
                p.abortTransaction();
                p.beginTransaction();
                send(p, "four");
                p.commitTransaction();
            }
            return expect("read_committed", "one two three four");
        });
        Matrix.check("fence", () -> {
            try (KafkaProducer<byte[], byte[]> zombie = producer(); KafkaProducer<byte[], byte[]> successor = producer()) {
                zombie.initTransactions();
                zombie.beginTransaction();
                send(zombie, "zombie");
                successor.initTransactions();
                String refusal = "";
                try {
                    zombie.send(record("late"));
                    zombie.commitTransaction();
                } catch (ProducerFencedException | InvalidProducerEpochException e) {
                    refusal = e.getClass().getSimpleName();
                }
                Matrix.want(!refusal.isEmpty(), "the old producer has committed, want it fenced");
                successor.beginTransaction();
                send(successor, "five");
                successor.commitTransaction();
                return refusal + ", " + expect("read_committed", "one two three four five");
            }
        });
        Matrix.check("uncommitted", () -> expect("read_uncommitted", "one two three aborted four zombie five"));
        Matrix.check("offsets", () -> {
            TopicPartition partition = new TopicPartition(topic, 0);
            Map<TopicPartition, OffsetAndMetadata> offsets = Collections.singletonMap(partition, new OffsetAndMetadata(3));
            try (KafkaProducer<byte[], byte[]> p = producer(); KafkaConsumer<byte[], byte[]> c = consumer("read_committed")) {
                c.subscribe(Collections.singleton(topic));
                for (long end = System.currentTimeMillis() + 30000; c.assignment().isEmpty() && System.currentTimeMillis() < end; ) {
                    c.poll(Duration.ofMillis(100));
                }
                p.initTransactions();
                p.beginTransaction();
                p.sendOffsetsToTransaction(offsets, c.groupMetadata());
                p.abortTransaction();
                OffsetAndMetadata aborted = c.committed(Collections.singleton(partition)).get(partition);
                Matrix.want(aborted == null, "after the abort, the group has the offset " + aborted);
                p.beginTransaction();
                p.sendOffsetsToTransaction(offsets, c.groupMetadata());
                p.commitTransaction();
                OffsetAndMetadata committed = c.committed(Collections.singleton(partition)).get(partition);
                Matrix.want(committed != null && committed.offset() == 3, "after the commit, the group has the offset " + committed + ", want 3");
            }
            return "";
        });
        System.exit(Matrix.failed > 0 ? 1 : 0);
    }

    static KafkaProducer<byte[], byte[]> producer() {
        Properties p = Matrix.clientProperties();
        p.put("transactional.id", "producer of " + topic);
        return new KafkaProducer<>(p);
    }

    static KafkaConsumer<byte[], byte[]> consumer(String isolation) {
        Properties p = Matrix.clientProperties();
        p.put("group.id", "group of " + topic);
        p.put("enable.auto.commit", "false");
        p.put("auto.offset.reset", "earliest");
        p.put("isolation.level", isolation);
        return new KafkaConsumer<>(p);
    }

    static ProducerRecord<byte[], byte[]> record(String value) {
        return new ProducerRecord<>(topic, value.getBytes(StandardCharsets.UTF_8));
    }

    /** send waits until each record is acknowledged. */
    static void send(KafkaProducer<byte[], byte[]> p, String... values) throws Exception {
        for (String value : values) {
            p.send(record(value)).get();
        }
    }

    /**
     * expect reads the whole topic, and checks its records. It reads again for some seconds if they
     * are others: a commit returns a moment before consumers get the records.
     */
    static String expect(String isolation, String want) {
        List<String> wanted = want.isEmpty() ? Collections.<String>emptyList() : Arrays.asList(want.split(" "));
        List<String> got = read(isolation);
        for (long until = System.currentTimeMillis() + 5000; !got.equals(wanted) && System.currentTimeMillis() < until; ) {
            got = read(isolation);
        }
        Matrix.want(got.equals(wanted), isolation + " gets " + got + ", want " + wanted);
        return got.size() + " records";
    }

    static List<String> read(String isolation) {
        List<String> got = new ArrayList<>();
        try (KafkaConsumer<byte[], byte[]> c = consumer(isolation)) {
            TopicPartition partition = new TopicPartition(topic, 0);
            c.assign(Collections.singleton(partition));
            c.seekToBeginning(Collections.singleton(partition));
            long end = c.endOffsets(Collections.singleton(partition)).get(partition); // for this isolation level
            for (long until = System.currentTimeMillis() + 30000; c.position(partition) < end && System.currentTimeMillis() < until; ) {
                for (ConsumerRecord<byte[], byte[]> r : c.poll(Duration.ofMillis(100))) {
                    got.add(new String(r.value(), StandardCharsets.UTF_8));
                }
            }
        }
        return got;
    }
}
