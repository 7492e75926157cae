import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * Words counts the words in the lines of the topic "lines" exactly once, in a persistent store of
 * Kafka Streams. It writes each new count of a word to the topic "counts", as text.
 *
 * <p>Arguments: SERVERS STATE-DIRECTORY [FILE], where FILE has further properties. SIGTERM ends the
 * program.
 */
public final class Words {
    public static void main(String[] args) throws Exception {
        Properties p = new Properties();
        if (args.length > 2) {
            try (var file = Files.newBufferedReader(Path.of(args[2]))) {
                p.load(file);
            }
        }
        p.put("application.id", "words");
        p.put("bootstrap.servers", args[0]);
        p.put("state.dir", args[1]);
        p.put("processing.guarantee", "exactly_once_v2");
        p.put("replication.factor", "3");
        p.put("commit.interval.ms", "100");
        p.put("num.standby.replicas", "1");
        // Another instance continues the work of one that was killed after this time.
        p.put("session.timeout.ms", "10000");
        p.put("statestore.cache.max.bytes", "0"); // every count goes to the topic
        p.put("default.key.serde", Serdes.StringSerde.class.getName());
        p.put("default.value.serde", Serdes.StringSerde.class.getName());
        StreamsBuilder b = new StreamsBuilder();
        b.<String, String>stream("lines")
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.as("by-word"))
            .count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("words"))
            .toStream()
            .mapValues(String::valueOf)
            .to("counts", Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(b.build(), p);
        CountDownLatch failed = new CountDownLatch(1);
        streams.setStateListener((now, was) -> {
            System.err.println("state " + now);
            if (now == KafkaStreams.State.ERROR) {
                failed.countDown();
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(20))));
        streams.start();
        failed.await();
        System.exit(1);
    }
}
