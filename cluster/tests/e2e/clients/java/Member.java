import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

// A member of a group that prints the value of each record, until its standard input ends.
// Arguments: BOOTSTRAP GROUP TOPIC PROTOCOL [FILE], where FILE has further properties.
// PROTOCOL is classic, consumer or share.
public class Member {
    static volatile boolean ended;

    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        if (args.length > 4) {
            try (var file = Files.newBufferedReader(Path.of(args[4]))) {
                settings.load(file);
            }
        }
        settings.putAll(Map.of("bootstrap.servers", args[0], "group.id", args[1]));
        new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (java.io.IOException e) {
                e.printStackTrace();
            }
            ended = true;
        }).start();
        if (args[3].equals("share")) {
            try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(args[2]));
                while (!ended) {
                    consumer.poll(Duration.ofMillis(100)).forEach(r -> System.out.println(r.value()));
                }
            }
            return;
        }
        settings.put("group.protocol", args[3]);
        settings.putIfAbsent("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (!ended) {
                consumer.poll(Duration.ofMillis(100)).forEach(r -> System.out.println(r.value()));
            }
        }
    }
}
