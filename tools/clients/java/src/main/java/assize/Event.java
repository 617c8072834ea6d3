package assize;

/** An event of a domain. Make one from plain values, or implement this interface in a type of your own. */
public non-sealed interface Event extends Action {
    /** Returns the domain's name. */
    String domain();

    /** Returns the event as a value that Jackson can write, such as a map, a record or a {@code JsonNode}. */
    Object json();

    /** Makes an event from a value that Jackson can write. Use {@code BigInteger} for numbers beyond {@code long}. */
    static Event of(String domain, Object json) {
        return new PlainEvent(domain, json);
    }

    /**
     * Makes an event from JSON text. Numbers stay exact.
     *
     * @throws IllegalArgumentException if the text is not JSON
     */
    static Event parse(String domain, String json) {
        return of(domain, Json.parse(json));
    }
}
