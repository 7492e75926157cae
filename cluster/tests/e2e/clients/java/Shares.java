import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Shares checks the share consumer of Kafka's Java client.
 *
 * <p>Arguments: BOOTSTRAP PREFIX. Each check has a topic and a group called PREFIX-CHECK, which
 * TestShareConsumersOfClients has prepared. Every check prints one line of JSON. The exit code is 1
 * if a check fails.
 */
public final class Shares {
    static final Map<String, Object> EXPLICIT = Map.of("share.acknowledgement.mode", "explicit");
    static final List<Exception> refusals = new CopyOnWriteArrayList<>();
    static String bootstrap;
    static String name;
    static boolean failed;

    public static void main(String[] args) {
        bootstrap = args[0];
        check(args[1], "implicit", () -> expect(Map.of(), each(999, 1), Integer.MAX_VALUE, null));
        check(args[1], "explicit", () -> {
            Map<Integer, List<Integer>> want = each(10, 1);
            want.putAll(Map.of(3, List.of(1, 2), 7, List.of(1, 2, 3)));
            expect(EXPLICIT, want, 10, r -> switch (r.value()) {
                case "3" -> count(r) == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
                case "5" -> AcknowledgeType.REJECT;
                case "7" -> AcknowledgeType.RELEASE;
                default -> AcknowledgeType.ACCEPT;
            });
        });
        check(args[1], "close", () -> {
            try (var first = consumer(EXPLICIT)) {
                want(poll(first).count() == 10, "the first consumer did not get 10 records");
            }
            expect(Map.of(), each(10, 2), 10, null);
        });
        check(args[1], "transactions", () -> expect(Map.of(), each(10, 1), 10, null));
        check(args[1], "renew", () -> {
            // The client returns a renewed record again, as the same delivery.
            Map<Integer, List<Integer>> want = each(10, 1);
            want.replaceAll((value, counts) -> List.of(1, 1, 1));
            Map<String, Integer> polls = new HashMap<>();
            expect(EXPLICIT, want, 10, r -> polls.merge(r.value(), 1, Integer::sum) < 3 ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT);
        });
        check(args[1], "limit", () -> expect(Map.of("share.acquire.mode", "record_limit", "max.poll.records", 3), each(10, 1), 3, null));
        System.exit(failed ? 1 : 0);
    }

    static void check(String prefix, String check, Runnable run) {
        name = prefix + "-" + check;
        refusals.clear();
        long start = System.nanoTime();
        String problem = "";
        try {
            run.run();
        } catch (RuntimeException | AssertionError e) {
            e.printStackTrace();
            failed = true;
            problem = e.toString().replaceAll("[^ -~]|[\"\\\\]", " ");
        }
        System.out.printf("{\"check\":\"%s\",\"ok\":%b,\"ms\":%d,\"detail\":\"%s\"}%n", check, problem.isEmpty(), (System.nanoTime() - start) / 1000000, problem);
    }

    static void want(boolean ok, String problem) {
        if (!ok) {
            throw new AssertionError(problem);
        }
    }

    /** each returns one delivery with the given count for each value below values. */
    static Map<Integer, List<Integer>> each(int values, int count) {
        Map<Integer, List<Integer>> deliveries = new TreeMap<>();
        for (int value = 0; value < values; value++) {
            deliveries.put(value, List.of(count));
        }
        return deliveries;
    }

    static int count(ConsumerRecord<String, String> r) {
        return r.deliveryCount().orElseThrow();
    }

    static KafkaShareConsumer<String, String> consumer(Map<String, Object> further) {
        Map<String, Object> settings = new HashMap<>(further);
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", name, "fetch.max.wait.ms", 100));
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.setAcknowledgementCommitCallback((offsets, e) -> Optional.ofNullable(e).ifPresent(refusals::add));
        consumer.subscribe(List.of(name));
        return consumer;
    }

    static ConsumerRecords<String, String> poll(KafkaShareConsumer<String, String> consumer) {
        for (long end = System.currentTimeMillis() + 30000; System.currentTimeMillis() < end; ) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (!records.isEmpty()) {
                return records;
            }
        }
        throw new AssertionError("no record came within 30 s");
    }

    /**
     * expect checks the delivery counts with which a new consumer gets each value. A poll may return
     * at most limit records. The parameter answer is null if the acknowledgements are implicit.
     */
    static void expect(Map<String, Object> settings, Map<Integer, List<Integer>> want, int limit, Function<ConsumerRecord<String, String>, AcknowledgeType> answer) {
        Map<Integer, List<Integer>> got = new TreeMap<>();
        try (var consumer = consumer(settings)) {
            for (int left = want.values().stream().mapToInt(List::size).sum(); left > 0; ) {
                var records = poll(consumer);
                want(records.count() <= limit, "a poll has " + records.count() + " records, want at most " + limit);
                left -= records.count();
                for (var r : records) {
                    got.computeIfAbsent(Integer.valueOf(r.value()), value -> new ArrayList<>()).add(count(r));
                    if (answer != null) {
                        consumer.acknowledge(r, answer.apply(r));
                    }
                }
            }
            consumer.commitSync().values().forEach(e -> e.ifPresent(refusals::add));
        }
        want(refusals.isEmpty(), "acknowledgements were refused: " + refusals);
        want(got.equals(want), "got the deliveries " + got + ", want " + want);
    }
}
