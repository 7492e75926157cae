import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Workers runs members of a group at their defaults. Package cluster/kraftgotest/workers has its arguments and lines. */
public final class Workers {
    private Workers() {}

    static volatile boolean isRunning = true;

    public static void main(String[] args) {
        for (int i = 0; i < Integer.parseInt(args[4]); i++) {
            long work = Long.parseLong(args[i == 0 ? 6 : 5]);
            Thread member = new Thread(() -> run(args, work));
            member.setUncaughtExceptionHandler((thread, e) -> {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
            });
            member.start();
            Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(member)));
        }
    }

    static void stop(Thread member) {
        isRunning = false;
        try {
            member.join();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    static void run(String[] args, long work) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", args[0], "group.id", args[2]));
        StringDeserializer text = new StringDeserializer();
        if (args[3].equals("consumer")) {
            settings.put("auto.offset.reset", "earliest");
            var consumer = new KafkaConsumer<>(settings, text, text);
            consumer.subscribe(List.of(args[1]));
            while (isRunning) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> process(r, work));
                flush();
            }
            consumer.close();
            return;
        }
        boolean isExplicit = args[3].equals("failing");
        if (isExplicit) {
            settings.put("share.acknowledgement.mode", "explicit");
        }
        var consumer = new KafkaShareConsumer<>(settings, text, text);
        consumer.subscribe(List.of(args[1]));
        while (isRunning) {
            try {
                for (var r : consumer.poll(Duration.ofSeconds(1))) {
                    boolean fails = isExplicit && "failing".equals(r.key());
                    if (!fails) {
                        process(r, work);
                    }
                    if (isExplicit) {
                        consumer.acknowledge(r, fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    }
                }
            } catch (RetriableException e) {
                e.printStackTrace();
            }
            flush();
        }
        consumer.commitSync(); // a close would release the last poll
        consumer.close();
    }

    static final StringBuilder lines = new StringBuilder();

    static void process(ConsumerRecord<String, String> r, long work) {
        long begin = now();
        try {
            if (work > 0) {
                Thread.sleep("long".equals(r.key()) ? 20_000 : work);
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
        synchronized (lines) {
            lines.append(r.key()).append(' ').append(r.offset()).append(' ').append(begin).append(' ').append(now()).append('\n');
        }
        if (work > 0) {
            flush();
        }
    }

    static void flush() {
        synchronized (lines) {
            System.out.print(lines);
            System.out.flush();
            lines.setLength(0);
        }
    }

    static long now() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }
}
