import { LocalDate } from "@js-joda/core";
import { addMonths, differenceInBusinessDays, endOfMonth, formatISO, parseISO } from "date-fns";
import dayjs from "dayjs";

import { Draws, type Probes } from "./draws.js";

export default {
    calendars: {
        count: 40,
        run(seed) {
            const draws = new Draws(seed);
            const day = `${2020 + draws.below(9)}-0${1 + draws.below(9)}-${28 + draws.below(4)}`;
            const months = draws.below(30);
            return [
                () => formatISO(addMonths(parseISO(day), months)),
                () => differenceInBusinessDays(endOfMonth(addMonths(day, months)), day),
                () => dayjs(day).add(months, "month").endOf("week").format("ddd D MMM YYYY HH:mm Z"),
                () => LocalDate.parse(day).plusMonths(months).toString(),
            ];
        },
    },
} satisfies Probes;
