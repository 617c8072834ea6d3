package assize;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.cfg.JsonNodeFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.NullNode;
import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * Reads the cluster's JSON exactly. Above 2^53 - 1 the cluster writes a whole number as text.
 *
 * <p>The client maps the members of your types to snake case: {@code unitPrice} is {@code unit_price}.
 */
public final class Json {
    static final ObjectMapper MAPPER = JsonMapper.builder()
        .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
        .enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS, DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
        .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, DeserializationFeature.ACCEPT_FLOAT_AS_INT)
        .disable(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES)
        .build();
    static final ObjectReader READER = MAPPER.readerFor(JsonNode.class);

    private Json() {
    }

    /**
     * Reads a whole number, whether the cluster wrote it as a number or as text.
     *
     * @throws NumberFormatException if the node is neither
     */
    public static BigInteger bigInteger(JsonNode node) {
        return node.isIntegralNumber() ? node.bigIntegerValue() : new BigInteger(node.asText());
    }

    /**
     * Converts a node to a type of yours, and ignores members that the type lacks.
     *
     * @throws IllegalArgumentException if the node does not fit, for example if a number overflows its field
     */
    public static <T> T convert(JsonNode node, Class<T> type) {
        try {
            return MAPPER.treeToValue(node, type);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException("the JSON does not fit " + type.getName() + ": " + e.getOriginalMessage(), e);
        }
    }

    /** Returns the elements of an array. Jackson has such a method only from 2.19 on. */
    public static Stream<JsonNode> stream(JsonNode array) {
        return StreamSupport.stream(array.spliterator(), false);
    }

    static JsonNode parse(String text) {
        try {
            return READER.readValue(text);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException("the text is not JSON: " + e.getOriginalMessage(), e);
        }
    }

    static byte[] bytes(Object value) {
        try {
            return MAPPER.writeValueAsBytes(value);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException("the value has no form in JSON: " + e.getOriginalMessage(), e);
        }
    }

    /** Writes a JSON string. Most keys and domains need no escapes, and Jackson would set up a generator for each. */
    static void writeText(String text, ByteArrayOutputStream out) {
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c < ' ' || c > '~' || c == '"' || c == '\\') {
                out.writeBytes(bytes(text));
                return;
            }
        }
        out.write('"');
        out.writeBytes(text.getBytes(StandardCharsets.US_ASCII));
        out.write('"');
    }

    static JsonNode orNull(JsonNode node) {
        return node.isMissingNode() ? NullNode.getInstance() : node;
    }

    static Optional<String> optionalText(JsonNode node) {
        return node.isValueNode() && !node.isNull() ? Optional.of(node.asText()) : Optional.empty();
    }

    static OptionalInt optionalInt(JsonNode node) {
        return node.isInt() ? OptionalInt.of(node.intValue()) : OptionalInt.empty();
    }
}
