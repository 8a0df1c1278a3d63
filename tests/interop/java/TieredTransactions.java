// tests/interop/java/TieredTransactions.java: interleaved transactions, whose markers lie far from their records.

import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * usage: TieredTransactions SERVERS TOPIC MARK
 *
 * One transaction writes a record, stays open while twelve others end, and is aborted. Prints the
 * committed values in the order of the log. All other values begin with "aborted".
 */
public final class TieredTransactions {
    private static final String PADDING = "x".repeat(200);

    private static KafkaProducer<String, String> producer(String servers, String id) {
        Properties p = new Properties();
        p.put("bootstrap.servers", servers);
        p.put("transactional.id", id);
        p.put("key.serializer", "org.apache.kafka.common.serialization.StringSerializer");
        p.put("value.serializer", "org.apache.kafka.common.serialization.StringSerializer");
        p.put("retry.backoff.ms", "20");
        KafkaProducer<String, String> producer = new KafkaProducer<>(p);
        producer.initTransactions();
        return producer;
    }

    public static void main(String[] args) {
        String topic = args[1];
        try (var slow = producer(args[0], topic + "-slow"); var quick = producer(args[0], topic + "-quick")) {
            slow.beginTransaction();
            slow.send(new ProducerRecord<>(topic, 0, null, "aborted-late"));
            slow.flush();
            for (int i = 0; i < 12; i++) {
                boolean commits = i % 6 != 4;
                quick.beginTransaction();
                for (int j = 0; j < 3; j++) {
                    String value = (commits ? args[2] : "aborted") + "-" + i + "-" + j + PADDING;
                    quick.send(new ProducerRecord<>(topic, 0, null, value));
                    if (commits) System.out.println(value);
                }
                quick.flush();
                if (commits) quick.commitTransaction(); else quick.abortTransaction();
            }
            slow.abortTransaction();
        }
    }
}
