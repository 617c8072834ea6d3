package assize;

import java.time.Instant;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.time.temporal.TemporalAccessor;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Which part of an index {@link Client#scan} gives. Each method returns a new one.
 *
 * <p>A time may be an {@link Instant}. As a bound, a {@link LocalDate} stands for the end of that day in UTC.
 */
public final class Scan {
    final Map<String, Object> members;

    private Scan(Map<String, Object> members) {
        this.members = members;
    }

    /** Returns the part of an index that has these values in the fields of its {@code equal}. */
    public static Scan of(String index, Object... equal) {
        return new Scan(Map.of("index", index, "equal", listOf(equal)));
    }

    /** Names the kind of entity, if several have an index of that name. */
    public Scan kind(String kind) {
        return with("kind", kind);
    }

    /** Leaves only entities whose first fields of {@code order} lie above these. */
    public Scan after(Object... values) {
        return with("after", listOf(values));
    }

    /** Leaves only entities whose first fields of {@code order} do not lie above these. */
    public Scan until(Object... values) {
        return with("until", listOf(values));
    }

    /** Puts the last one first. */
    public Scan reverse() {
        return with("reverse", true);
    }

    /** Leaves so many at most. */
    public Scan limit(int entities) {
        return with("limit", entities);
    }

    Scan with(String name, Object value) {
        var all = new HashMap<>(members);
        all.put(name, value);
        return new Scan(all);
    }

    private static List<Object> listOf(Object[] values) {
        return Arrays.stream(values).map(Scan::plain).toList();
    }

    /** Jackson writes the types of {@code java.time} only with a further module. */
    private static Object plain(Object value) {
        if (value instanceof ZonedDateTime || value instanceof OffsetDateTime) {
            return Instant.from((TemporalAccessor) value).toString();
        }
        return value instanceof Instant || value instanceof LocalDate ? value.toString() : value;
    }
}
