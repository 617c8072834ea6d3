package assize;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;

/** Which part of an index {@link Client#scan} gives. Each method returns a new one. */
public final class Scan {
    final Map<String, Object> members;

    private Scan(Map<String, Object> members) {
        this.members = members;
    }

    /** Returns the part of an index that has these values in the fields of its {@code equal}. */
    public static Scan of(String index, Object... equal) {
        return new Scan(Map.of("index", index, "equal", Arrays.asList(equal.clone())));
    }

    /** Names the kind of entity, if several have an index of that name. */
    public Scan kind(String kind) {
        return with("kind", kind);
    }

    /** Leaves only entities whose first fields of {@code order} lie above these. */
    public Scan after(Object... values) {
        return with("after", Arrays.asList(values.clone()));
    }

    /** Leaves only entities whose first fields of {@code order} do not lie above these. */
    public Scan until(Object... values) {
        return with("until", Arrays.asList(values.clone()));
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
}
