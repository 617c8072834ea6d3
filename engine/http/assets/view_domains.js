// A tile for each domain: how many events a second it applies and refuses, its version, its faults and its fuel.

import { attribute, make, render, text } from "./dom.js";
import { count, NONE, rate } from "./format.js";

/** Over how long rates are told. */
const WITHIN_MS = 5000;

/** The row of tiles, given its element. */
export class Domains {
  constructor(row) {
    this.row = row;
    this.tiles = [];
  }

  update(model, { chosen, status }) {
    const domains = status?.domains ?? [];
    render(this.row, domains.map(({ name }) => name).join(), () => this.#build(domains));
    domains.forEach(({ name, version, module, faults, mean_fuel, most_fuel }, at) => {
      const per = (counter) => rate(model.rate(chosen, `domain ${name} ${counter}`, WITHIN_MS));
      const { applied, note, failed, code, fuel } = this.tiles[at];
      text(applied, per("applied"));
      text(note, `${per("rejected")} rejected/s, version ${version ?? NONE}`);
      text(failed, `${count(faults)} ${faults === 1 ? "fault" : "faults"} since the start`);
      attribute(failed, "data-tone", faults > 0 ? "bad" : null);
      text(code, module ? `module ${module.hash.slice(0, 8)} (${module.runtime})` : "compiled in");
      text(fuel, module ? `fuel ${count(mean_fuel)}, at most ${count(most_fuel)}` : "");
    });
  }

  #build(domains) {
    this.tiles = domains.map(({ name }) => {
      const [applied, note] = [make("b", {}, NONE), make("p", { class: "note" }, NONE)];
      const heading = make("h3", {}, name);
      const element = make("div", { class: "tile", "data-domain": name }, heading, make("p", {}, applied, " ", make("small", {}, "applied/s")), note);
      const failed = make("p", { class: "note" });
      const code = make("p", { class: "note" });
      const fuel = make("p", { class: "note", title: "What an event has used under this version: the mean, and the most" });
      element.append(failed, code, fuel);
      return { element, applied, note, failed, code, fuel };
    });
    return this.tiles.map(({ element }) => element);
  }
}
