package assize;

import java.util.Objects;

/** Narrows a list of entities. A filter is immutable. */
public final class Filter {
    private static final Filter ALL = new Filter(null, null);

    final String kind;
    final String owner;

    private Filter(String kind, String owner) {
        this.kind = kind;
        this.owner = owner;
    }

    /** Returns the filter that keeps every entity. */
    public static Filter all() {
        return ALL;
    }

    /** Keeps only entities of this kind, such as {@code reservation}. */
    public Filter kind(String name) {
        return new Filter(Objects.requireNonNull(name, "name"), owner);
    }

    /** Keeps only what belongs to this entity, such as an item's reservations. */
    public Filter of(String entity) {
        return new Filter(kind, Objects.requireNonNull(entity, "entity"));
    }
}
