package assize;

import java.util.Objects;

/** An event that has no type of its own. */
record PlainEvent(String domain, Object json) implements Event {
    PlainEvent {
        Objects.requireNonNull(domain, "domain");
        Objects.requireNonNull(json, "json");
    }
}
