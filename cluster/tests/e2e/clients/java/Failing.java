import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes to one topic that takes its records and to one that refuses them, and reads the first in a group, until its input ends.
 * Arguments: BOOTSTRAP GOOD_TOPIC BAD_TOPIC
 */
public final class Failing {
    private Failing() {}

    public static void main(String[] args) {
        Thread input = new Thread(() -> new java.util.Scanner(System.in).hasNext());
        input.setDaemon(true);
        input.start();
        Map<String, Object> writer = Map.of("bootstrap.servers", args[0], "client.id", "java-writer");
        Map<String, Object> reader = Map.of("bootstrap.servers", args[0], "client.id", "java-reader", "group.id", "java-group", "auto.commit.interval.ms", 100);
        try (var producer = new KafkaProducer<>(writer, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(reader, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            while (input.isAlive()) {
                producer.send(new ProducerRecord<>(args[1], "x"));
                producer.send(new ProducerRecord<>(args[2], "x"));
                consumer.poll(Duration.ofMillis(50));
            }
        }
    }
}
