// A line chart of one figure, with the events marked. The pointer or the arrow keys pick a sample.

import { h, svg } from "./dom.js";
import { capitalized, clock } from "./format.js";
import { FIGURES, metrics, toneOf } from "./metrics.js";

const TICK_MINUTES = { 5: 1, 15: 5, 60: 15 };
/** The time of the picked sample. All charts share it. */
let picked = null;

/** The next round number, in the unit in which it is shown. */
function ceiling(value, base) {
  const unit = base ? base ** Math.floor(Math.log(value) / Math.log(base)) : 1;
  const magnitude = unit * 10 ** Math.floor(Math.log10(value / unit));
  return Math.min(magnitude * [1, 2, 3, 4, 6, 8, 10].find((step) => step * magnitude >= value), base ? unit * base : Infinity);
}

/** Splits the samples where one is missing, so that the line has a gap there. */
function runsOf(samples, name) {
  const runs = [];
  samples.forEach((sample, index) => {
    const before = samples[index - 1];
    if (sample[name] === null) return;
    if (!before || before[name] === null || sample.at - before.at > 3 * metrics.intervalMs) runs.push([]);
    runs.at(-1).push(sample);
  });
  return runs;
}

export const eventText = (event) => capitalized(event.kind) + (event.subject ? `: ${event.subject}` : "");

/** `redraw` is called when another sample has been picked. */
export function chart(name, minutes, redraw) {
  const { title, format, least, base } = FIGURES[name];
  const start = metrics.now - minutes * 60_000;
  const samples = metrics.samples.filter((sample) => sample.at >= start);
  const peak = Math.max(0, ...samples.map((sample) => sample[name]));
  const top = ceiling(Math.max(peak, least), base);
  const x = (at) => (100 * (at - start)) / (metrics.now - start);
  const y = (value) => 100 - (100 * value) / top;
  const current = samples.find((sample) => sample.at === picked);
  const shown = (current ?? samples.at(-1))?.[name] ?? null;

  function pick(sample) {
    picked = sample?.at ?? null;
    redraw();
  }
  function onpointermove(event) {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    const distance = (sample) => Math.abs(x(sample.at) - (100 * (event.clientX - left)) / width);
    pick(samples.reduce((best, sample) => (distance(sample) < distance(best) ? sample : best), samples[0]));
  }
  function onkeydown(event) {
    const index = current ? samples.indexOf(current) : samples.length;
    const next = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: samples.length - 1 }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    pick(samples[Math.min(Math.max(next, 0), samples.length - 1)]);
  }

  const lines = runsOf(samples, name).map((run) => {
    const points = run.map((sample) => `${x(sample.at).toFixed(2)},${y(sample[name]).toFixed(2)}`).join("L");
    return [
      svg("path", { class: "area", d: `M${x(run[0].at)},100L${points}V100Z` }),
      svg("path", { class: "line", d: `M${points}h0` }),
    ];
  });
  const marks = metrics.events.filter((event) => event.at >= start && toneOf(event)).map((event) =>
    h("span", { class: `mark ${toneOf(event)}`, style: `left: ${x(event.at)}%`, title: `${clock(event.at)} ${eventText(event)}` }));
  const step = TICK_MINUTES[minutes] * 60_000;
  const ticks = Array.from({ length: minutes / TICK_MINUTES[minutes] }, (_, index) => (Math.ceil(start / step) + index) * step);
  const leave = () => pick(null);
  const label = `${title} in the last ${minutes} minutes, at most ${format(peak)}. The arrow keys pick a sample.`;

  return h("section", { class: "card chart", "data-key": name },
    h("div", { class: "card-head" },
      h("h2", null, title),
      h("span", { class: "reading", "aria-live": current ? "polite" : "off" },
        h("span", { class: "muted" }, current ? `${clock(current.at)} ` : ""), format(shown))),
    h("div", { class: "plot", tabindex: 0, role: "img", "aria-label": label, onpointermove, onkeydown, onpointerleave: leave, onblur: leave },
      [top, top / 2, 0].map((value) => h("span", { class: "level", style: `top: ${y(value)}%` }, h("span", null, value ? format(value) : "0"))),
      svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, lines),
      ticks.filter((at) => x(at) < 95).map((at) => h("span", { class: "tick", style: `left: ${x(at)}%` }, clock(at).slice(0, 5))),
      marks,
      current && h("span", { class: "cursor", style: `left: ${x(current.at)}%` })));
}
