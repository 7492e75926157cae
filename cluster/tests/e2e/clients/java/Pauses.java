import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Pauses writes to each partition of a topic every 100 ms, and reads the topic in a group, until it is killed.
 *
 * <p>Arguments: TOPIC PARTITIONS NAME=VALUE..., which are the settings of both clients. It prints
 * "a PARTITION NUMBER" for an acknowledged record, and "r PARTITION NUMBER" for one that it has read.
 * It prints "s 0 NUMBER" when it has sent that number to all partitions.
 */
public final class Pauses {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.put("group.id", args[0]);
        for (int i = 2; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        new Thread(() -> read(settings, args[0])).start();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (long number = 0; ; number++) {
                String value = Long.toString(number);
                for (int partition = 0; partition < Integer.parseInt(args[1]); partition++) {
                    producer.send(new ProducerRecord<>(args[0], partition, null, value), (written, error) -> {
                        if (error == null) {
                            System.out.println("a " + written.partition() + " " + value);
                        }
                    });
                }
                System.out.println("s 0 " + value);
                Thread.sleep(100);
            }
        }
    }

    private static void read(Properties settings, String topic) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                    System.out.println("r " + record.partition() + " " + record.value());
                }
            }
        }
    }
}
