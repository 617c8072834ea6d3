package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.function.Function;

/**
 * A kind of entity, as {@code assizectl generate} writes it.
 *
 * @param <T> the type of its states
 * @param reader makes the typed state of a plain one, such as that of a change
 */
public record Kind<T>(String domain, String name, Function<JsonNode, T> reader) {
}
