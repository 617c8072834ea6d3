package assize;

import java.util.List;

/** Events that take effect in their order, all or none. They may be of any domains, and they share one key. */
public record Transaction(List<Event> events) implements Action {
    public Transaction {
        events = List.copyOf(events);
    }

    /** Makes a transaction of these events. */
    public static Transaction of(Event... events) {
        return new Transaction(List.of(events));
    }
}
