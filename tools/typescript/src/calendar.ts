// Between the engine's times and `Date`, in UTC and in a named zone (Z34).

const NANOSECONDS_PER_MILLISECOND = 1_000_000n;
const DAY_MS = 86_400_000;

/** The same moment, cut to whole milliseconds. */
export function dateOf(time: bigint): Date {
    return new Date(Number(time / NANOSECONDS_PER_MILLISECOND));
}

/** The time of a `Date`, or of what `Date.UTC` returns. */
export function timeOf(date: Date | number): bigint {
    if (Number.isNaN(Number(date))) {
        throw new RangeError("this date is invalid, so it has no time");
    }
    return BigInt(Number(date)) * NANOSECONDS_PER_MILLISECOND;
}

/** From this millisecond on, a zone's clocks are so many milliseconds ahead of UTC. */
export type Change = [from: number, ahead: number];

/** The build knows the changes of these years. */
export const YEARS = { from: 1970, before: 2100 };

export class Zone {
    constructor(private readonly changes: readonly Change[]) {}

    /** What the zone's clocks show at this time, as the fields of a `Date`. */
    clockAt(time: bigint): Date {
        const moment = dateOf(time).getTime();
        return new Date(moment + this.aheadAt(moment));
    }

    /** When they show the fields of this date. Of two such times it is the first. A skipped 02:30 becomes 03:30. */
    timeAt(clock: Date | number): bigint {
        const shown = dateOf(timeOf(clock)).getTime();
        const before = this.aheadAt(shown - DAY_MS);
        const after = this.aheadAt(shown + DAY_MS);
        const fitting = [before, after].find((ahead) => this.aheadAt(shown - ahead) === ahead);
        return timeOf(shown - (fitting ?? before));
    }

    private aheadAt(moment: number): number {
        // A search by halves, since each step costs fuel.
        let low = 0;
        let high = this.changes.length;
        while (high - low > 1) {
            const middle = (low + high) >> 1;
            if ((this.changes[middle]?.[0] ?? Infinity) <= moment) {
                low = middle;
            } else {
                high = middle;
            }
        }
        const [from = Infinity, ahead = 0] = this.changes[low] ?? [];
        if (moment < from || moment >= Date.UTC(YEARS.before, 0)) {
            throw new RangeError(`a zone is known from ${YEARS.from} to ${YEARS.before - 1}`);
        }
        return ahead;
    }
}
