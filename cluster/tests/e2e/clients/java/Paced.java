import java.io.BufferedOutputStream;
import java.io.PrintStream;
import java.util.Arrays;
import java.util.Properties;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Paced writes some records of 1,000 random bytes at a fixed interval, until it is killed.
 *
 * <p>Arguments: TOPIC RECORDS MILLISECONDS KEYS NAME=VALUE..., where KEYS is true for random keys. For each
 * acknowledged record it prints the microseconds since the record was due.
 */
public final class Paced {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        for (int i = 4; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        var out = new PrintStream(new BufferedOutputStream(System.out, 512));
        var random = new SplittableRandom();
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(args[0]);
            for (long tick = System.nanoTime(); ; tick += Long.parseLong(args[2]) * 1_000_000) {
                long due = tick;
                TimeUnit.NANOSECONDS.sleep(due - System.nanoTime());
                for (int i = Integer.parseInt(args[1]); i > 0; i--) {
                    byte[] value = new byte[1000];
                    random.nextBytes(value);
                    byte[] key = args[3].equals("true") ? Arrays.copyOf(value, 8) : null;
                    producer.send(new ProducerRecord<>(args[0], key, value), (written, error) -> {
                        if (error == null) {
                            out.println((System.nanoTime() - due) / 1000);
                        }
                    });
                }
            }
        }
    }
}
