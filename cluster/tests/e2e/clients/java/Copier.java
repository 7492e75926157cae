import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

// A member of a group that copies a topic in transactions, and prints each value that it has committed, until its standard input ends.
// Arguments: BOOTSTRAP FROM TO FILE, where FILE has further properties. TO also names the group and the transactional id.
public class Copier {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        try (var file = Files.newBufferedReader(Path.of(args[3]))) {
            settings.load(file);
        }
        settings.putAll(Map.of("bootstrap.servers", args[0], "group.id", args[2], "transactional.id", args[2], "enable.auto.commit", "false", "auto.offset.reset", "earliest"));
        new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (java.io.IOException e) {
                e.printStackTrace();
            }
            System.exit(0);
        }).start();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(args[1]));
            while (true) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                records.forEach(r -> producer.send(new ProducerRecord<>(args[2], r.partition(), null, r.value())));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
                records.forEach(r -> System.out.println(r.value()));
            }
        }
    }
}
