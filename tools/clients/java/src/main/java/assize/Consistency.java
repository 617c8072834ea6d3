package assize;

/** How fresh a read is, and how sure. */
public enum Consistency {
    /** It sees every event that was answered before it. */
    LINEARIZABLE,
    /** It may lag, and needs no leader. */
    LOCAL,
    /** Several replicas compute it. */
    VERIFIED
}
