// The page "Charts".

import { chart, eventText } from "./chart.js";
import { card, empty, h, render } from "./dom.js";
import { clock, millis } from "./format.js";
import { FIGURES, loadMetrics, metrics, toneOf } from "./metrics.js";

const RANGES = [[5, "5 min"], [15, "15 min"], [60, "1 hour"]];
const LEGEND = [["failover", "Failover"], ["bad", "Fault"], ["good", "Recovery"], ["backtrack", "Backtrack"]];

/** The latest events, the newest first. */
export function eventList(count) {
  const item = (event) => h("li", null,
    h("time", { datetime: event.time }, clock(event.at)),
    h("span", { class: `key ${toneOf(event) ?? "idle"}` }),
    h("span", null, eventText(event),
      h("span", { class: "muted" }, [event.detail, event.took_s && millis(event.took_s * 1000)].filter(Boolean).map((text) => ` · ${text}`))));
  const latest = metrics.events.slice(-count).reverse();
  return latest.length ? h("ol", { class: "events" }, latest.map(item)) : empty("Nothing has happened in the last hour.");
}

export function chartsView(root) {
  let chosen = null;

  function draw() {
    // A young server has not filled the hour yet.
    const age = (metrics.now - (metrics.samples[0]?.at ?? metrics.now)) / 60_000;
    const minutes = chosen ?? (RANGES.find(([value]) => value >= age) ?? RANGES.at(-1))[0];
    const range = ([value, text]) =>
      h("button", { "aria-pressed": String(value === minutes), onclick: () => { chosen = value; draw(); } }, text);
    render(root,
      h("div", { class: "title" },
        h("h1", null, "Charts"),
        h("ul", { class: "legend" }, LEGEND.map(([tone, text]) => h("li", null, h("span", { class: `key ${tone}` }), text))),
        h("div", { class: "segments", role: "group", "aria-label": "Range" }, RANGES.map(range))),
      h("div", { class: "charts" }, Object.keys(FIGURES).map((name) => chart(name, minutes, draw))),
      card("Events", null, eventList(200)));
  }

  return { refresh: () => loadMetrics().then(draw) };
}
