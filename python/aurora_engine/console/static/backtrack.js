// The preview of a backtrack, the backtrack itself, and the way forward again.

import { events, post, state } from "./api.js";
import { ask } from "./dialog.js";
import { badge, h, table } from "./dom.js";
import { capitalized, dateTime, number } from "./format.js";

const EFFECT_TONES = { restored: "good", reverted: "warn", removed: "bad" };

function example({ now, then }) {
  const effect = now === null ? "restored" : then === null ? "removed" : "reverted";
  const text = (value) => (value === undefined ? "(no column)" : (value ?? "null"));
  const field = (name) => effect === "reverted" && now[name] !== then[name]
    ? [`${name}: `, h("del", null, text(now[name])), " → ", h("ins", null, text(then[name]))]
    : `${name}: ${text((now ?? then)[name])}`;
  return h("li", null, badge(EFFECT_TONES[effect], effect),
    h("code", null, Object.keys({ ...now, ...then }).map((name, index) => [index > 0 && ", ", field(name)])));
}

function tableChanges(tables) {
  const effects = Object.keys(EFFECT_TONES);
  const columns = [{ name: "Rows of", wide: true }, ...effects.map((effect) => ({ name: capitalized(effect), numeric: true }))];
  const name = (one) => one.examples.length === 0 ? one.name
    : h("details", { open: tables.length === 1 }, h("summary", null, one.name), h("ul", { class: "examples" }, one.examples.map(example)));
  const count = (one, effect) => (one.complete ? number(one[effect]) : one[effect] ? `≥ ${number(one[effect])}` : "unknown");
  const rows = tables.map((one) => ({ cells: [name(one), ...effects.map((effect) => count(one, effect))] }));
  return [
    table("Changed rows", columns, rows),
    tables.some((one) => !one.complete) && h("p", { class: "notice warn" }, "There was no time to compare some tables in full. Any of their rows may change."),
  ];
}

function summary({ lsn, time, tables, objects, more_objects: more, unavailable }, remark) {
  const object = (one) => h("li", null, badge(EFFECT_TONES[one.effect], one.effect), h("span", null, `${capitalized(one.kind)} `, h("b", null, one.name)));
  return [
    h("p", null, "The whole cluster returns to its commit of ", h("b", null, dateTime(time)),
      ` (LSN ${number(lsn)}), and open transactions fail. Roles and passwords stay as they are. ${remark}`),
    unavailable ? h("p", { class: "notice warn" }, `There is no preview, because ${unavailable}.`)
      : tables.length ? tableChanges(tables) : h("p", { class: "notice info" }, objects.length ? "Only these definitions would change." : "No row would change."),
    objects.length > 0 && h("ul", { class: "examples", "aria-label": "Changed objects" }, objects.map(object), more > 0 && h("li", null, `and ${number(more)} more`)),
  ];
}

const comparing = () => h("p", { class: "empty busy" }, "Comparing the present with that point in time…");

async function forward(last) {
  return `Went forward to ${dateTime((await post("backtrack/forward", { from_lsn: last.from_lsn })).time)}.`;
}

function tellOfUnseenCommits(done) {
  return ask({
    title: "More was undone than the preview showed",
    body: h("p", null, "Commits arrived in the instant before the backtrack. Going forward again brings everything back."),
    cancel: "Stay",
    confirm: "Go forward again",
    act: () => forward(done),
  });
}

/** A cluster that keeps committing never matches its preview, so the user may accept that. */
const laterCommitsField = () =>
  h("label", { class: "check" }, h("input", { type: "checkbox", name: "undoesLater" }), "Also undo commits that arrive after this preview");

/** It goes to the very commit that was previewed, and only from the state that was previewed. */
async function rewind(target, { title, confirm, remark, message }) {
  let preview, done;
  await ask({
    title,
    confirm,
    wide: true,
    body: comparing(),
    async prepare(isRepeat) {
      preview = await post("backtrack/preview", isRepeat ? { lsn: preview.lsn } : target);
      return [summary(preview, remark), isRepeat && laterCommitsField()];
    },
    async act({ undoesLater }) {
      state.isRewinding = true;
      done = await post("backtrack", { lsn: preview.lsn, from_lsn: undoesLater ? null : preview.from_lsn });
      return `${message} ${dateTime(done.time)}.`;
    },
  });
  if (done?.unseen_commits) await tellOfUnseenCommits(done);
  state.isRewinding = false;
  events.dispatchEvent(new Event("changed"));
}

/** `target` has one of `time`, `lsn` and `snapshot`. */
export const backtrack = (target) =>
  rewind(target, { title: "Backtrack the cluster?", confirm: "Backtrack", remark: "You can go forward again afterwards.", message: "Backtracked to" });

/** Returns to the end of an abandoned timeline. */
export const goForward = ({ lsn }) =>
  rewind({ lsn }, { title: "Go forward again?", confirm: "Go forward", remark: "Commits since the backtrack are undone.", message: "Went forward to" });
