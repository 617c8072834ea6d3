package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * What the cluster published about one event.
 *
 * @param cursor resumes a stream after this outcome
 * @param json the whole outcome, with members such as {@code transaction} and {@code by}
 */
public record Outcome(Cursor cursor, JsonNode json) {
    /** Returns how the event ended, such as {@code applied} or {@code rejected}. */
    public String status() {
        return json.path("status").asText();
    }

    /** Tells whether the event took effect here. That is false for a duplicate. */
    public boolean applied() {
        return "applied".equals(status());
    }

    /** Returns the key as the engine has it: a hash in hexadecimal. */
    public String key() {
        return json.path("key").asText();
    }

    /** Returns the stream time of the event's slot. */
    public Instant time() {
        return Instant.parse(json.path("time").asText());
    }

    /** Returns the event's domain, unless the cluster could not read the event. */
    public Optional<String> domain() {
        return Json.optionalText(json.path("domain"));
    }

    /** Returns the kind of the event, such as {@code release}. */
    public Optional<String> kind() {
        return Json.optionalText(json.path("kind"));
    }

    /** Tells whether a timer sent the event. */
    public boolean timer() {
        return json.path("timer").asBoolean();
    }

    /** Returns the number of the reason for a rejection. */
    public OptionalInt reason() {
        return Json.optionalInt(json.path("reason"));
    }

    /** Returns the name of that reason, if the domain names it. */
    public Optional<String> reasonName() {
        return Json.optionalText(json.path("reason_name"));
    }

    /** Returns the domain's response, or a null node. */
    public JsonNode response() {
        return Json.orNull(json.path("response"));
    }

    /** Returns the changed entities, also of a rejected event. The cluster needs {@code [outcomes] changes = true}. */
    public List<Entity> changes() {
        return Json.stream(json.path("changes")).map(Entity::from).toList();
    }
}
