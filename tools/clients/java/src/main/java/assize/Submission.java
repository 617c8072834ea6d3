package assize;

/** What a client can submit: an {@link Event} or a {@link Transaction}, bare, with a key, or prepared. */
public sealed interface Submission permits Action, Keyed, Prepared {
}
