package assize;

import java.util.Objects;

/** An event or a transaction with the caller's idempotency key. */
public record Keyed(Action action, String key) implements Submission {
    public Keyed {
        Objects.requireNonNull(action, "action");
        Objects.requireNonNull(key, "key");
    }
}
