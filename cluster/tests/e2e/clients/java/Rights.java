import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Rights gets a token from a provider, and prints for each topic whether it may write there.
 * Arguments: BOOTSTRAP AUTHORITY_FILE TOKEN_URL CLIENT SECRET TOPIC...
 */
public final class Rights {
    public static void main(String[] args) throws InterruptedException, ExecutionException {
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", args[2]);
        String classes = "org.apache.kafka.common.security.oauthbearer.";
        Map<String, Object> properties = new HashMap<>(Map.of(
            "bootstrap.servers", args[0],
            "security.protocol", "SASL_SSL",
            "ssl.truststore.type", "PEM",
            "ssl.truststore.location", args[1],
            "sasl.mechanism", "OAUTHBEARER",
            "sasl.login.callback.handler.class", classes + "OAuthBearerLoginCallbackHandler",
            "sasl.jaas.config", classes + "OAuthBearerLoginModule required;",
            "sasl.oauthbearer.token.endpoint.url", args[2],
            "sasl.oauthbearer.client.credentials.client.id", args[3],
            "sasl.oauthbearer.client.credentials.client.secret", args[4]));
        // The default needs jose4j, on which the client's artifact does not depend.
        properties.put("sasl.oauthbearer.jwt.validator.class", classes + "ClientJwtValidator");
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
            for (String topic : Arrays.copyOfRange(args, 5, args.length)) {
                try {
                    producer.send(new ProducerRecord<>(topic, "from Java")).get();
                    System.out.println(topic + " allowed");
                } catch (ExecutionException e) {
                    if (!(e.getCause() instanceof TopicAuthorizationException)) {
                        throw e;
                    }
                    System.out.println(topic + " denied");
                }
            }
        }
    }
}
