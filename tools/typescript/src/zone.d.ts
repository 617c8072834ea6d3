// The type of each `@assize/rules/zones/NAME`. `../node/zones.ts` writes their code in the build.
import type { Zone } from "./calendar.js";

declare const zone: Zone;
export default zone;
