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
  const rows = tables.map((one) => ({ cells: [name(one), ...effects.map((effect) => `${one.complete ? "" : "≥ "}${number(one[effect])}`)] }));
  return [
    table("Changed rows", columns, rows),
    tables.some((one) => !one.complete) && h("p", { class: "notice warn" }, "Tables with ≥ were compared only in part, so more rows may change."),
  ];
}

function summary({ lsn, time, tables, objects, more_objects: more, keeps_login: keepsLogin, unavailable }, remark) {
  const object = (one) => h("li", null, badge(EFFECT_TONES[one.effect], one.effect), h("span", null, `${capitalized(one.kind)} `, h("b", null, one.name)));
  return [
    h("p", null, "The whole cluster returns to its commit of ", h("b", null, dateTime(time)),
      ` (LSN ${number(lsn)}), and open transactions fail. ${remark}`),
    keepsLogin === false && h("p", { class: "notice bad" },
      `At that time, ${state.session.user} could not log in as now. You will need the roles and passwords of that time.`),
    unavailable ? h("p", { class: "notice warn" }, `There is no preview, because ${unavailable}.`)
      : tables.length ? tableChanges(tables) : h("p", { class: "notice info" }, "No row would change."),
    objects.length > 0 && h("ul", { class: "examples", "aria-label": "Changed objects" }, objects.map(object), more > 0 && h("li", null, `and ${number(more)} more`)),
  ];
}

const comparing = () => h("p", { class: "empty busy" }, "Comparing the present with that point in time…");

async function forward(last) {
  return `Went forward to ${dateTime((await post("backtrack/forward", { from_lsn: last.from_lsn })).time)}.`;
}

/** The backtrack has undone the user's own login, so going forward is all that the session can still do. */
async function offerLastWayForward(last) {
  const hasGoneForward = await ask({
    title: "The backtrack has undone your login",
    body: h("p", null, "You can go forward again within ten minutes. Otherwise, log in with a role and password of that time."),
    cancel: "Stay, and log out",
    confirm: "Go forward again",
    act: () => forward(last),
  });
  if (!hasGoneForward) {
    await post("logout").catch(() => {});
    events.dispatchEvent(new CustomEvent("logout", { detail: "" }));
  }
}

/** `target` has one of `time`, `lsn` and `snapshot`. The backtrack goes to the very commit that was previewed. */
export async function backtrack(target) {
  let preview, done;
  await ask({
    title: "Backtrack the cluster?",
    wide: true,
    body: comparing(),
    prepare: async () => summary((preview = await post("backtrack/preview", target)), "You can go forward again afterwards."),
    confirm: "Backtrack",
    async act() {
      state.isRewinding = true;
      done = await post("backtrack", { lsn: preview.lsn });
      return `Backtracked to ${dateTime(done.time)}.`;
    },
  });
  if (done?.keeps_login === false) await offerLastWayForward(done);
  state.isRewinding = false;
  events.dispatchEvent(new Event("changed"));
}

export function goForward(last) {
  ask({
    title: "Go forward again?",
    wide: true,
    body: comparing(),
    prepare: async () => summary(await post("backtrack/preview", { lsn: last.from_lsn }), "Commits since the backtrack are undone."),
    confirm: "Go forward",
    act: () => forward(last),
  });
}
