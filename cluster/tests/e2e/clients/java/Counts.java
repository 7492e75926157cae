import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Counts counts how often each value occurs in the topic "lines", and writes the counts to the
 * topic "counts". Kafka Streams needs a repartition topic and a changelog topic for this.
 *
 * <p>Arguments: SERVERS STATE-DIRECTORY.
 */
class Counts {
  public static void main(String[] args) throws Exception {
    Properties p = new Properties();
    p.put("application.id", "counts");
    p.put("bootstrap.servers", args[0]);
    p.put("state.dir", args[1]);
    p.put("replication.factor", "3");
    p.put("commit.interval.ms", "500");
    p.put("statestore.cache.max.bytes", "0");
    p.put("default.key.serde", Serdes.StringSerde.class.getName());
    p.put("default.value.serde", Serdes.StringSerde.class.getName());
    StreamsBuilder b = new StreamsBuilder();
    b.<String, String>stream("lines")
        .groupBy((key, value) -> value, Grouped.as("by-value"))
        .count(Materialized.as("counted"))
        .toStream()
        .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
    CountDownLatch ended = new CountDownLatch(1);
    try (KafkaStreams streams = new KafkaStreams(b.build(), p)) {
      streams.setStateListener((now, was) -> {
        System.err.println("state " + now);
        if (now == KafkaStreams.State.ERROR) ended.countDown();
      });
      streams.start();
      ended.await(); // the test kills the process, unless Streams fails before
    }
  }
}
