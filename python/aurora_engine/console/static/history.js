// The page "History".

import { deleteSnapshot, takeSnapshot } from "./actions.js";
import { get, state } from "./api.js";
import { backtrack, goForward } from "./backtrack.js";
import { action } from "./dialog.js";
import { card, empty, h, render, table } from "./dom.js";
import { bytes, clock, dateTime, duration, local, number, plural, secondsBetween } from "./format.js";

const DAY_MS = 86_400_000;
const SPAN_MS_MIN = 10_000;

/** `chosen` is the time to mark, and `choose` gets the time of a click in the backtrack window. */
function timeline({ now, window, snapshots, backup, abandoned }, chosen, choose) {
  const end = Date.parse(now);
  const times = [window.earliest, backup?.earliest, ...snapshots.map((snapshot) => snapshot.created)].filter(Boolean);
  const start = Math.min(end - SPAN_MS_MIN, ...times.map(Date.parse));
  const x = (time) => Math.min(Math.max((100 * (new Date(time) - start)) / (end - start), 0), 100);
  const range = (kind, from, to) =>
    h("span", { class: `range ${kind}`, style: `left: ${x(from)}%; right: ${100 - x(to)}%`, title: `${dateTime(from)} to ${dateTime(to)}` });
  const lane = (name, note, attributes, ...content) =>
    h("div", { class: "lane" }, h("div", null, h("b", null, name), h("small", null, note)), h("div", { class: "track", ...attributes }, content));
  const pin = (snapshot) => {
    const place = { class: "pin", style: `left: ${x(snapshot.created)}%`, title: `${snapshot.name}, ${dateTime(snapshot.created)}` };
    return action("", () => backtrack({ snapshot: snapshot.name }), { ...place, "aria-label": `Preview the snapshot ${snapshot.name}` }) || h("span", place);
  };
  function onclick(event) {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    choose(start + ((end - start) * (event.clientX - left)) / width);
  }
  const label = (time) => (end - start > DAY_MS ? dateTime(time).slice(5, 16) : clock(time));
  const reach = `${duration(Math.round(secondsBetween(window.earliest, now)))} of ${duration(window.target_s)}`;
  return h("div", { class: "timeline" },
    lane("Backtrack window", reach, state.session.superuser && { class: "track choosable", onclick } || null,
      range("window", window.earliest, now),
      abandoned.map((one) => range("undone", one.forked, one.abandoned)),
      state.session.superuser && !Number.isNaN(chosen) && h("span", { class: "chosen", style: `left: ${x(chosen)}%` })),
    lane("Snapshots", snapshots.length ? plural(snapshots.length, "snapshot") : "none", null, snapshots.map(pin)),
    lane("Backup", backup ? `${backup.state}, ${bytes(backup.bytes)}` : "off", null,
      // A backup that is not behind can restore every time since its latest commit.
      backup?.latest && range("backup", backup.earliest, backup.state === "running" && !backup.lag_s ? now : backup.latest)),
    h("div", { class: "lane" }, h("div"), h("div", { class: "axis" },
      [0, 0.25, 0.5, 0.75].map((part) => h("span", null, label(start + part * (end - start)))), h("span", null, "now"))));
}

function ranges({ window, backup }) {
  const fact = (name, ...text) => [h("dt", null, name), h("dd", null, text)];
  return h("dl", null,
    fact("Backtrack", `To any commit since ${dateTime(window.earliest)}.`,
      window.allowed_s < window.target_s && ` Disk space is short, so the window is cut to ${duration(window.allowed_s)}.`),
    fact("Restore", !backup ? "There is no backup. Start the server with --backup to have one."
      : backup.latest ? `To any commit from ${dateTime(backup.earliest)} to ${dateTime(backup.latest)}${backup.url ? `, from ${backup.url}` : ""}.`
        : "The first backup is still being uploaded."));
}

function snapshotTable({ snapshots, backup }) {
  if (!snapshots.length) return empty("There is no snapshot.");
  const columns = [{ name: "Name", wide: true }, { name: "Taken" }, { name: "LSN", numeric: true }, { name: "In the backup" }];
  const buttons = ({ name }) => h("div", { class: "buttons" },
    action("Backtrack", () => backtrack({ snapshot: name }), { class: "small", "aria-label": `Backtrack to ${name}` }),
    action("Delete", () => deleteSnapshot(name), { class: "quiet small", "aria-label": `Delete ${name}` }));
  const { superuser } = state.session;
  return table("Snapshots", superuser ? [...columns, { name: "Actions" }] : columns, snapshots.toReversed().map((one) => ({
    key: one.name,
    cells: [h("b", null, one.name), dateTime(one.created), number(one.lsn), backup?.snapshots.includes(one.name) ? "yes" : "no", ...(superuser ? [buttons(one)] : [])],
  })));
}

function abandonedTable({ abandoned }) {
  const columns = [{ name: "Backtracked at", wide: true }, { name: "Commits after" }, { name: "Up to" }, { name: "LSN", numeric: true }];
  const { superuser } = state.session;
  const button = (one) => action("Go forward again", () => goForward(one), { class: "small" });
  return table("Abandoned timelines", superuser ? [...columns, { name: "Actions" }] : columns, abandoned.map((one) => ({
    key: String(one.lsn),
    cells: [dateTime(one.abandoned), dateTime(one.forked), dateTime(one.time), number(one.lsn), ...(superuser ? [button(one)] : [])],
  })));
}

export function historyView(root) {
  let history;
  let chosen = null;

  /** The field has whole seconds, so the window's first second is rounded up. */
  function choose(time) {
    const [earliest, now] = [Math.ceil(Date.parse(history.window.earliest) / 1000) * 1000, Date.parse(history.now)];
    chosen = Math.min(Math.max(time, earliest), now);
    draw();
    const field = root.querySelector("input");
    if (field) field.value = local(chosen);
  }

  function form() {
    function onchange(event) {
      chosen = Date.parse(event.target.value);
      draw();
    }
    function onsubmit(event) {
      event.preventDefault();
      backtrack({ time: new Date(event.target.elements.time.value).toISOString() });
    }
    return h("form", { class: "tools", onsubmit },
      h("label", null, "Go back to", h("input", { type: "datetime-local", name: "time", step: 1, required: true, onchange })),
      h("button", { class: "primary" }, "Preview backtrack"),
      h("span", { class: "muted" }, "Or click the window to pick a time. Nothing changes until you confirm."));
  }

  function draw() {
    render(root,
      h("div", { class: "title" },
        h("h1", null, "History"),
        h("span", { class: "muted grow" }, `Times are in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`),
        action("Take snapshot", takeSnapshot)),
      card("Time line", null, timeline(history, chosen, choose), ranges(history), state.session.superuser && form()),
      history.abandoned.length > 0 && card("Undone by backtracks", h("span", { class: "muted" }, "Kept for the backtrack window"), abandonedTable(history)),
      card("Snapshots", null, snapshotTable(history)));
  }

  async function refresh() {
    history = await get("history");
    if (chosen === null) choose(Date.parse(history.now) - 60_000);
    else draw();
  }

  return { refresh };
}
