package assize;

/**
 * The name of an entity whose state has a generated type.
 *
 * @param <T> that type
 * @param entity the name as a text, such as {@code account:alice}
 */
public record Name<T>(Kind<T> kind, String entity) {
}
