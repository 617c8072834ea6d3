package assize;

/** An event or a transaction without a key. The client draws a new key each time you submit it. */
public sealed interface Action extends Submission permits Event, Transaction {
    /** Adds an idempotency key. While the cluster knows the key, a second submission gets the first answer. */
    default Keyed withKey(String key) {
        return new Keyed(this, key);
    }
}
