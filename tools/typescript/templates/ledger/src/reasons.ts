// Every reason for a rejection. The engine adds `exists` for a retry, and `not_found`.

/** A reason's place is its number, so append new ones. */
export const reasons = [
    "same_account",
    "other_currency",
    // The debit account would pass its limit: it lacks the money.
    "exceeds_limit",
    // A sum of an account or of a currency would need more than 128 bits.
    "overflow",
    // A transfer with this id was declined.
    "failed_before",
    // The transfer to post or void has never reserved anything.
    "not_pending",
    "exceeds_pending",
    "expired",
    "not_expired",
    // The id belongs to another account or transfer. A retry of the same one hears `exists`.
    "exists_with_other_fields",
    // An earlier event of the same chain or transaction has this id.
    "repeated_id",
    // An earlier event has booked this leg of the chain, but not all the others.
    "partly_booked",
    "debit_not_found",
    "credit_not_found",
    // The ids of one transfer lie in different sets of books.
    "other_books",
    // The credit account would pass its limit.
    "credit_exceeds_limit",
    "debit_closed",
    "credit_closed",
    "already_closed",
    "not_closed",
    // The account has a balance, or something is pending.
    "not_empty",
    // To a post this says that it is a retry.
    "already_posted",
    // With another amount or another reference.
    "posted_otherwise",
    "already_voided",
    // The transfer to reverse has posted nothing: it is pending, or has ended otherwise.
    "not_posted",
    "exceeds_posted",
    // An amount of 0 would use up the transfer's one reversal.
    "nothing_to_reverse",
    "already_reversed",
    "date_in_future",
    // One of the accounts has a later line, or was opened later.
    "date_out_of_order",
    // One of the accounts has a line without a date of the caller's, so its past is closed.
    "account_is_live",
    "period_locked",
    // A reservation with a date of the caller's cannot expire by itself. Import its end, too.
    "dated_timeout",
    // The period ends before it begins.
    "empty_period",
] as const;

/**
 * Whether a transfer that was refused so can never succeed under its id.
 *
 * Only the state of its accounts has stopped it. Its caller has told a customer "declined", so a copy that arrives
 * after the next deposit must not pay. Every other refusal is a mistake that the caller can mend under the same id.
 */
export function usesUpId(reason: string): boolean {
    return ["exceeds_limit", "credit_exceeds_limit", "debit_closed", "credit_closed", "overflow"].includes(reason);
}
