import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.state.*;

/** The inventory's `adjust` in Kafka Streams, exactly once. Arguments: brokers, and the commit interval in ms. */
final class StreamsStock extends ContextualFixedKeyProcessor<String, String, String> {
    private KeyValueStore<String, Long> stock;

    public static void main(String[] arguments) {
        String name = "streams" + arguments[1];
        var builder = new StreamsBuilder();
        var store = Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("stock"), Serdes.String(), Serdes.Long());
        builder.addStateStore(store.withCachingEnabled());
        builder.stream(name + "-in", Consumed.with(Serdes.String(), Serdes.String()))
            .processValues(StreamsStock::new, "stock")
            .to(name + "-out", Produced.with(Serdes.String(), Serdes.String()));
        new KafkaStreams(builder.build(), new StreamsConfig(Map.of(
            "application.id", name, "bootstrap.servers", arguments[0], "state.dir", name, "poll.ms", 10,
            "processing.guarantee", "exactly_once_v2", "commit.interval.ms", arguments[1],
            "producer.compression.type", "lz4", "producer.batch.size", 131072, "producer.retry.backoff.ms", 5))).start();
    }

    @Override
    public void process(FixedKeyRecord<String, String> record) {
        stock = stock == null ? context().getStateStore("stock") : stock;
        Long before = stock.get(record.key());
        long after = (before == null ? 0 : before) + Books.parse(record.value()).at("/adjust/delta").asLong();
        if (after >= 0) {
            stock.put(record.key(), after);
        }
        var source = context().recordMetadata().orElseThrow();
        String result = after < 0 ? "\"rejected\"" : "\"applied\",\"response\":{\"quantities\":[" + after + "]}";
        context().forward(record.withValue(
            "{\"status\":" + result + ",\"source\":{\"partition\":" + source.partition() + ",\"offset\":" + source.offset() + "}}"));
    }
}
