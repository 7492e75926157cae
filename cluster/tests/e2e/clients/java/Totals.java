import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.ReadOnlyKeyValueStore;

/**
 * Totals adds up the amounts of accounts, and keeps the totals in a persistent store of Kafka
 * Streams. Each record of the topic "amounts" has the account as its key, and as its value
 * "SEQUENCE AMOUNT", or "SEQUENCE close" to remove the account.
 *
 * <p>Streams processes records at least once. A record whose sequence number is not higher than the
 * last one of its account is ignored, so that the totals are exact.
 *
 * <p>Arguments: SERVERS STATE-DIRECTORY HOST PORT. GET / on this address returns a line "ACCOUNT
 * SEQUENCE TOTAL" for each account, or status 503 while the store cannot be read. SIGTERM ends the
 * program.
 */
public final class Totals {
    public static void main(String[] args) throws Exception {
        Properties p = new Properties();
        p.put("application.id", "totals");
        p.put("bootstrap.servers", args[0]);
        p.put("state.dir", args[1]);
        p.put("processing.guarantee", "at_least_once");
        p.put("replication.factor", "3");
        p.put("num.stream.threads", "2");
        p.put("commit.interval.ms", "500");
        // Streams does not leave its group when it is closed. Its next start waits for this time.
        p.put("session.timeout.ms", "10000");
        p.put("statestore.cache.max.bytes", "0"); // every update of the store goes to its changelog
        p.put("default.key.serde", Serdes.StringSerde.class.getName());
        p.put("default.value.serde", Serdes.StringSerde.class.getName());
        StreamsBuilder b = new StreamsBuilder();
        b.<String, String>stream("amounts")
            .groupByKey()
            .aggregate(() -> "0 0", (account, value, total) -> add(total, value),
                Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("totals").withLoggingEnabled(Map.of(
                    "segment.bytes", "1048576",
                    "segment.ms", "1000",
                    "min.cleanable.dirty.ratio", "0.01",
                    "delete.retention.ms", "1000")));
        KafkaStreams streams = new KafkaStreams(b.build(), p);
        CountDownLatch failed = new CountDownLatch(1);
        streams.setStateListener((now, was) -> {
            System.err.println("state " + now);
            if (now == KafkaStreams.State.ERROR) {
                failed.countDown();
            }
        });
        streams.setGlobalStateRestoreListener(new Restored());
        serve(streams, new InetSocketAddress(args[2], Integer.parseInt(args[3])));
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        failed.await();
        System.exit(1);
    }

    /** Returns the new "SEQUENCE TOTAL" of an account, or null to remove the account. */
    static String add(String total, String value) {
        String[] was = total.split(" ");
        String[] add = value.split(" ");
        if (Long.parseLong(add[0]) <= Long.parseLong(was[0])) {
            return total;
        }
        if (add[1].equals("close")) {
            return null;
        }
        return add[0] + " " + (Long.parseLong(was[1]) + Long.parseLong(add[1]));
    }

    static void serve(KafkaStreams streams, InetSocketAddress address) throws java.io.IOException {
        HttpServer server = HttpServer.create(address, 0);
        server.createContext("/", exchange -> {
            StringBuilder text = new StringBuilder();
            int status = 200;
            try {
                ReadOnlyKeyValueStore<String, String> store =
                    streams.store(StoreQueryParameters.fromNameAndType("totals", QueryableStoreTypes.keyValueStore()));
                try (KeyValueIterator<String, String> all = store.all()) {
                    while (all.hasNext()) {
                        KeyValue<String, String> account = all.next();
                        text.append(account.key).append(' ').append(account.value).append('\n');
                    }
                }
            } catch (InvalidStateStoreException e) {
                status = 503;
                text.append(e);
            }
            byte[] body = text.toString().getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(status, 0); // 0: a body of any length
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
    }

    /** Restored reports how many records of a changelog were read. */
    static final class Restored implements StateRestoreListener {
        @Override
        public void onRestoreStart(TopicPartition from, String store, long start, long end) {}

        @Override
        public void onBatchRestored(TopicPartition from, String store, long end, long records) {}

        @Override
        public void onRestoreEnd(TopicPartition from, String store, long records) {
            System.err.println("restored " + from.partition() + " " + records);
        }
    }
}
