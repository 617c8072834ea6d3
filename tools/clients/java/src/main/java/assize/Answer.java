package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/** The cluster's decision: the domain applied the event or rejected it. A retry gets the same answer. */
public final class Answer implements Ending {
    private final JsonNode json;

    Answer(JsonNode json) {
        this.json = json;
    }

    /** Tells whether the event took effect, by this submission or by an earlier one with its key. */
    public boolean applied() {
        return "applied".equals(json.path("status").textValue());
    }

    /** Returns the number of the reason for a rejection. */
    public OptionalInt reason() {
        return Json.optionalInt(json.path("reason"));
    }

    /** Returns the name of that reason, such as {@code insufficient_funds}, if the domain names it. */
    public Optional<String> reasonName() {
        return Json.optionalText(json.path("reason_name"));
    }

    /** Returns the domain's response, or a null node. Read its whole numbers with {@link Json#bigInteger}. */
    public JsonNode response() {
        return Json.orNull(json.path("response"));
    }

    /** Returns the domain's response as a type of yours, or {@code null} if there is none. */
    public <T> T response(Class<T> type) {
        return Json.convert(response(), type);
    }

    /** Returns a response for each event of an applied transaction. Other answers have none. */
    public List<JsonNode> responses() {
        return Json.stream(json.path("responses")).toList();
    }

    /** Returns the index of the event that made a transaction fail. The reason and the response are that event's. */
    public OptionalInt failed() {
        return Json.optionalInt(json.path("failed"));
    }

    /** Returns the key as the outcomes show it: a hash in hexadecimal. */
    public String key() {
        return json.path("key").asText();
    }

    /** Returns the slot of the log that has the event. */
    public long slot() {
        return json.path("slot").asLong();
    }

    @Override
    public String toString() {
        return json.toString();
    }
}
