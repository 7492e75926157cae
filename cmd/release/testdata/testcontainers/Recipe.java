import com.github.dockerjava.api.command.InspectContainerResponse;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.images.builder.Transferable;

// Runs the recipe of the manual, which a test puts in place of the marker, and writes a record.
public class Recipe {
    public static void main(String[] arguments) throws Exception {
        // RECIPE
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrapServers), new StringSerializer(), new StringSerializer())) {
            System.out.println("written to " + producer.send(new ProducerRecord<>("orders", "first order")).get());
        } finally {
            kafka.stop();
        }
    }
}
