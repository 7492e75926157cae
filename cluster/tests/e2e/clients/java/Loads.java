import java.io.BufferedInputStream;
import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs the loads of the benchmarks, with clients at their defaults. One process runs all loads, so
 * that the clients are equally warm for each broker. A line on the standard input begins a load:
 *
 * <pre>SEEDS TOPIC PRODUCERS RECORDS_PER_SECOND ACKS keyed|plain CONSUMED_TOPIC VALUES_FILE</pre>
 *
 * The file has values of 1 KiB, one after the other, which the producers share out and repeat.
 * A rate of 0 means as fast as possible, and the topic - means no consumer. The next line ends the
 * load. Meanwhile the program prints "PRODUCED_BYTES CONSUMED_BYTES MICROSECONDS..." every 50 ms,
 * with the totals and the new latencies, and at the end "stopped". It exits at the first error.
 */
public final class Loads {
    private static final int VALUE_BYTES = 1024;
    /** At higher rates, only a sample of the latencies is printed. */
    private static final int MAX_LATENCIES_PER_SECOND = 2000;

    private final String seeds, topic, acks, consumedTopic;
    private final int producers, rate;
    private final boolean isKeyed;
    private final List<byte[]> values = new ArrayList<>();
    private final LongAdder produced = new LongAdder(), consumed = new LongAdder();
    private final ConcurrentLinkedQueue<Long> latencies = new ConcurrentLinkedQueue<>();
    private volatile boolean isStopping;

    private Loads(String[] words) throws IOException {
        seeds = words[0];
        topic = words[1];
        producers = Integer.parseInt(words[2]);
        rate = Integer.parseInt(words[3]);
        acks = words[4];
        isKeyed = words[5].equals("keyed");
        consumedTopic = words[6];
        try (var file = new BufferedInputStream(new FileInputStream(words[7]))) {
            while (file.available() > 0) {
                values.add(file.readNBytes(VALUE_BYTES));
            }
        }
    }

    public static void main(String[] args) throws IOException, InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            var load = new Loads(line.split(" ", 8));
            List<Thread> threads = load.start();
            in.readLine();
            load.isStopping = true;
            for (Thread thread : threads) {
                thread.join();
            }
            System.out.println("stopped");
        }
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private List<Thread> start() {
        var threads = new ArrayList<>(List.of(new Thread(this::report)));
        for (int i = 0; i < producers; i++) {
            List<byte[]> share = values.subList(i * values.size() / producers, (i + 1) * values.size() / producers);
            threads.add(new Thread(() -> produce(share)));
        }
        if (!consumedTopic.equals("-")) {
            threads.add(new Thread(this::consume));
        }
        threads.forEach(Thread::start);
        return threads;
    }

    /** With a rate, a latency begins when the record is due, even if send blocks. */
    private void produce(List<byte[]> share) {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", seeds, "acks", acks), new ByteArraySerializer(), new ByteArraySerializer());
        producer.partitionsFor(topic);
        int sampled = rate == 0 ? 64 : Math.max(1, rate / MAX_LATENCIES_PER_SECOND);
        long began = System.nanoTime();
        for (long i = 0; !isStopping; i++) {
            long due = rate == 0 ? System.nanoTime() : began + i * 1_000_000_000L * producers / rate;
            long early = due - System.nanoTime();
            if (early > 0) {
                LockSupport.parkNanos(Math.max(early, 1_000_000)); // shorter pauses would mostly cost CPU time
            }
            boolean isSampled = i % sampled == 0;
            byte[] key = isKeyed ? Integer.toString(ThreadLocalRandom.current().nextInt()).getBytes(StandardCharsets.UTF_8) : null;
            producer.send(new ProducerRecord<>(topic, key, share.get((int) (i % share.size()))), (where, error) -> {
                if (isStopping) {
                    return;
                } else if (error != null) {
                    fail(error);
                }
                produced.add(VALUE_BYTES);
                if (isSampled) {
                    latencies.add((System.nanoTime() - due) / 1000);
                }
            });
        }
        producer.close(Duration.ZERO);
    }

    private void consume() {
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", seeds), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            List<TopicPartition> all = consumer.partitionsFor(consumedTopic).stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList();
            consumer.assign(all);
            if (!consumedTopic.equals(topic)) {
                consumer.seekToBeginning(all);
            }
            while (!isStopping) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> consumed.add(record.serializedValueSize()));
            }
        }
    }

    private void report() {
        while (!isStopping) {
            LockSupport.parkNanos(50_000_000);
            var line = new StringBuilder().append(produced.sum()).append(' ').append(consumed.sum());
            for (Long latency = latencies.poll(); latency != null; latency = latencies.poll()) {
                line.append(' ').append(latency);
            }
            System.out.println(line);
        }
    }
}
