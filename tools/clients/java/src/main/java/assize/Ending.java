package assize;

/** How a submission ended: with an answer, certainly without effect, or unknown. */
public sealed interface Ending permits Answer, NotAppliedException, OutcomeUnknownException {
    /** Returns the answer, or throws this ending if it is one of the other two. */
    default Answer orThrow() {
        if (this instanceof Answer answer) {
            return answer;
        }
        throw (AssizeException) this;
    }
}
