import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.processor.StateRestoreListener;

/**
 * Labels is an application of Kafka Streams, for the tests of streams groups. It has three topologies:
 *
 * <ul>
 *   <li>"count" repartitions the words of the topic "lines", joins each with its label in the table
 *       "labels", and writes each new count of a word with the right label to the topic "counts";
 *   <li>"behind" reads the table "labels" slowly, and has a second store that gets no record;
 *   <li>"read" has no state, and only reads the topic "lines".
 * </ul>
 *
 * <p>Arguments: TOPOLOGY FILE, where FILE has the properties. SIGTERM makes the program leave its
 * group and end. It prints "started TIME", "first record TIME" and "restored TOPIC RECORDS", with
 * times in milliseconds since 1970. With an endpoint it prints "hosted N" every second: the number of
 * partitions whose host it knows.
 */
public final class Labels {
    private Labels() {}

    public static void main(String[] args) throws IOException, InterruptedException {
        Properties properties = new Properties();
        properties.put("default.key.serde", Serdes.StringSerde.class.getName());
        properties.put("default.value.serde", Serdes.StringSerde.class.getName());
        properties.put("statestore.cache.max.bytes", "0"); // every count goes to the topic
        try (Reader file = Files.newBufferedReader(Path.of(args[1]))) {
            properties.load(file);
        }
        Topology topology = switch (args[0]) {
            case "count" -> count();
            case "behind" -> behind();
            default -> read();
        };
        KafkaStreams streams = new KafkaStreams(topology, properties);
        CountDownLatch failed = new CountDownLatch(1);
        streams.setStateListener((now, was) -> {
            System.out.println("state " + now + " " + System.currentTimeMillis());
            if (now == KafkaStreams.State.ERROR) {
                failed.countDown();
            }
        });
        streams.setGlobalStateRestoreListener(new Restored());
        CloseOptions leave = CloseOptions.timeout(Duration.ofSeconds(30))
            .withGroupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(leave)));
        System.out.println("started " + System.currentTimeMillis());
        streams.start();
        while (!failed.await(1, TimeUnit.SECONDS)) {
            if (properties.containsKey("application.server") && streams.state() == KafkaStreams.State.RUNNING) {
                System.out.println("hosted " + streams.metadataForAllStreamsClients().stream().mapToInt(host -> host.topicPartitions().size()).sum());
            }
        }
        System.exit(1);
    }

    private static Topology behind() {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>table("labels", Materialized.as("labels"))
            .toStream()
            .peek((word, label) -> LockSupport.parkNanos(Duration.ofMillis(50).toNanos()))
            .filter((word, label) -> false)
            .groupByKey()
            .count(Materialized.as("words"));
        Properties optimized = new Properties();
        optimized.put("topology.optimization", "all"); // the source topic is the table's changelog
        return builder.build(optimized);
    }

    private static Topology count() {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.split(" ")))
            .selectKey((key, word) -> word)
            .repartition(Repartitioned.as("by-word"))
            .join(builder.<String, String>table("labels", Materialized.as("labels")), (word, label) -> label)
            .filter((word, label) -> label.equals("label of " + word))
            .groupByKey()
            .count(Materialized.as("words"))
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");
        return builder.build();
    }

    private static Topology read() {
        StreamsBuilder builder = new StreamsBuilder();
        AtomicBoolean hasRecord = new AtomicBoolean();
        builder.<String, String>stream("lines").foreach((key, line) -> {
            if (!hasRecord.getAndSet(true)) {
                System.out.println("first record " + System.currentTimeMillis());
            }
        });
        return builder.build();
    }

    /** Restored prints how many records an active task had to read before it could run. */
    private static final class Restored implements StateRestoreListener {
        @Override
        public void onRestoreStart(TopicPartition from, String store, long start, long end) {}

        @Override
        public void onBatchRestored(TopicPartition from, String store, long end, long records) {}

        @Override
        public void onRestoreEnd(TopicPartition from, String store, long records) {
            System.out.println("restored " + from.topic() + " " + records);
        }
    }
}
