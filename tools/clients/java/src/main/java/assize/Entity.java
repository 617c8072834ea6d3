package assize;

import com.fasterxml.jackson.databind.JsonNode;

/**
 * An entity and its state.
 *
 * @param name the name that its domain gives it, such as {@code account:alice}
 * @param state a null node if the entity is gone, or if its state has no form in JSON
 */
public record Entity(String name, JsonNode state) {
    /** Returns the state as a type of yours, or {@code null} if there is none. */
    public <T> T state(Class<T> type) {
        return Json.convert(state, type);
    }

    static Entity from(JsonNode json) {
        return new Entity(json.path("entity").asText(), Json.orNull(json.path("state")));
    }
}
