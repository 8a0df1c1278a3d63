// tests/interop/java/AvroConverter.java: Kafka Connect's records as Avro, in Confluent's wire format.
//
// Confluent's converter is not on Maven Central. Apicurio's AvroData makes the same schemas and values.
import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import io.apicurio.registry.utils.converter.avro.AvroDataConfig;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

public class AvroConverter implements Converter {
    private final AvroData data = new AvroData(new AvroDataConfig(Map.of()));
    private final ObjectMapper json = new ObjectMapper();
    private final HttpClient http = HttpClient.newHttpClient();
    private final Map<Schema, Integer> ids = new HashMap<>();
    private String registry;
    private String suffix;

    @Override
    public void configure(Map<String, ?> configs, boolean isKey) {
        registry = (String) configs.get("schema.registry.url");
        suffix = isKey ? "-key" : "-value";
        try {  // Confluent's ignore.default.for.nullables=true, for which Apicurio has no config
            java.lang.reflect.Field field = AvroData.class.getDeclaredField("ignoreDefaultForNullables");
            field.setAccessible(true);
            field.setBoolean(data, true);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    /** Each schema has its own subject, so that no migration is refused as incompatible. */
    private int register(String topic, org.apache.avro.Schema schema) throws IOException, InterruptedException {
        URI uri = URI.create(registry + "/subjects/" + topic + "-" + ids.size() + "-"
            + Integer.toHexString(schema.toString().hashCode()) + suffix + "/versions");
        String body = json.writeValueAsString(Map.of("schema", schema.toString()));
        HttpResponse<String> response = http.send(
            HttpRequest.newBuilder(uri).header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body)).build(),
            HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new IOException(response.body());
        return json.readTree(response.body()).get("id").asInt();
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) return null;
        try {
            org.apache.avro.Schema avro = data.fromConnectSchema(schema);
            if (!ids.containsKey(schema)) ids.put(schema, register(topic, avro));
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            bytes.write(0);
            new DataOutputStream(bytes).writeInt(ids.get(schema));
            new GenericDatumWriter<Object>(avro).write(
                data.fromConnectData(schema, value), EncoderFactory.get().directBinaryEncoder(bytes, null));
            return bytes.toByteArray();
        } catch (IOException | InterruptedException error) {
            throw new DataException(error);
        }
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        throw new UnsupportedOperationException("only sources use this converter");
    }
}
