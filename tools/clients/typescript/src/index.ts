export { Client } from "./client.js";
export { AnotherCluster, AssizeError, Closed, NotApplied, OutcomesGone, OutcomeUnknown, Refused, TimedOut } from "./errors.js";
export type { Ending, NotAppliedStatus } from "./errors.js";
export { Prepared } from "./prepared.js";
export type { PreparedJson } from "./prepared.js";
export { kind } from "./typed.js";
export type { AnswerOf, Kind, Name, ResponseOf, TypedEvent } from "./typed.js";
export type * from "./types.js";
