// A tile for each task of assize-kafka, beside whichever replica it runs.

import { make, render } from "./dom.js";
import { count, rate } from "./format.js";

/**
 * @typedef {{name: string, rate: number, lag: number, bad: number, stopped: boolean, last_error: string | null}} Task
 * @typedef {{replica: number, reached: boolean, status: {kafka?: {silent: boolean, tasks: Task[]}} | null}} Replica
 */

/**
 * Fills the row, and hides its section in a cluster without Kafka.
 * @param {HTMLElement} row
 * @param {Replica[]} replicas
 */
export function showKafka(row, replicas) {
  const reports = replicas.flatMap(({ replica, reached, status }) => (reached && status?.kafka ? [{ replica, ...status.kafka }] : []));
  row.closest("section")?.toggleAttribute("hidden", reports.length === 0);
  render(row, JSON.stringify(reports), () =>
    reports.flatMap(({ replica, silent, tasks }) =>
      silent ? [tile(`replica ${replica}`, true, "silent", ["assize-kafka does not report"])] : tasks.map((task) => ofTask(replica, task)),
    ),
  );
}

/**
 * @param {number} replica
 * @param {Task} task
 */
function ofTask(replica, task) {
  const note = `lag ${count(task.lag)}, ${count(task.bad)} bad, replica ${replica}`;
  return tile(task.name, task.stopped, task.stopped ? "stopped" : `${rate(task.rate)}/s`, task.last_error ? [note, task.last_error] : [note]);
}

/**
 * @param {string} title
 * @param {boolean} wrong
 * @param {string} figure
 * @param {string[]} notes
 */
function tile(title, wrong, figure, notes) {
  const lines = notes.map((note) => make("p", { class: "note" }, note));
  return make("div", { class: "tile", "data-tone": wrong ? "grave" : "" }, make("h3", {}, title), make("p", {}, make("b", {}, figure)), ...lines);
}
