// tests/interop/java/ShareReader.java: a KafkaShareConsumer at its defaults, until it is killed.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Usage: ShareReader BOOTSTRAP GROUP TOPIC. Prints partition, offset and value. Any exception ends it. */
public final class ShareReader {
    public static void main(String[] args) {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1]);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.print(record.partition() + " " + record.offset() + " " + record.value() + "\n");
                }
            }
        }
    }

    private ShareReader() {}
}
