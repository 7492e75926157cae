import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes and reads a topic with default settings, first briefly and then for SECONDS. Prints how long each close takes.
 * It fails after an error, a lost connection, or a record that is missing or repeated.
 * Arguments: BOOTSTRAP TOPIC SECONDS
 */
public final class Defaults {
    private Defaults() {}

    public static void main(String[] args) throws Exception {
        run(args[0], args[1], 1);
        run(args[0], args[1], Integer.parseInt(args[2]));
        // A consumer outside of a group has no thread that could send its last push of metrics.
        var alone = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", args[0]), new StringDeserializer(), new StringDeserializer());
        for (int i = 0; i < 5; i++) {
            alone.listTopics();
        }
        System.out.printf("a consumer without a group closes in %.2f s%n", secondsToClose(alone));
    }

    private static void run(String bootstrap, String topic, int seconds) throws Exception {
        Map<String, Object> writer = Map.of("bootstrap.servers", bootstrap, "client.id", topic + "-writer");
        Map<String, Object> reader = Map.of("bootstrap.servers", bootstrap, "client.id", topic + "-reader", "group.id", topic, "auto.offset.reset", "earliest");
        var producer = new KafkaProducer<>(writer, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(reader, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        int sent = 0;
        int read = 0;
        Instant end = Instant.now().plusSeconds(seconds);
        while (Instant.now().isBefore(end) || read < sent) {
            if (Instant.now().isBefore(end)) {
                producer.send(new ProducerRecord<>(topic, "x")).get();
                sent++;
            }
            Thread.sleep(200);
            read += consumer.poll(Duration.ofMillis(50)).count();
        }
        double lost = closedConnections(producer.metrics()) + closedConnections(consumer.metrics());
        System.out.printf("%d records: the producer closes in %.2f s, the consumer in %.2f s%n",
                sent, secondsToClose(producer), secondsToClose(consumer));
        if (read != sent || lost > 0) {
            throw new IllegalStateException("read " + read + " of " + sent + " records, and lost " + lost + " connections");
        }
    }

    private static double closedConnections(Map<MetricName, ? extends Metric> metrics) {
        return (double) metrics.values().stream().filter(m -> m.metricName().name().equals("connection-close-total")).findAny().orElseThrow().metricValue();
    }

    private static double secondsToClose(AutoCloseable client) throws Exception {
        long begin = System.nanoTime();
        client.close();
        return (System.nanoTime() - begin) / 1e9;
    }
}
