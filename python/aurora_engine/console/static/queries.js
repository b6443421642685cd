// The page "Queries".

import { get, post } from "./api.js";
import { ask } from "./dialog.js";
import { badge, bar, card, empty, h, render, table } from "./dom.js";
import { capitalized, duration, millis, number, plural } from "./format.js";

const SHORT_CHARS = 160;

function statement(text) {
  const code = (shown) => h("code", null, shown);
  if ((text ?? "").length <= SHORT_CHARS) return code(text);
  return h("details", null, h("summary", null, code(`${text.slice(0, SHORT_CHARS)}…`)), h("pre", null, text));
}

const keyOf = (one) => `${one.instance} ${one.pid}`;

const stateBadge = (one) =>
  one.blocked_by.length ? badge("bad", "blocked") : badge(one.state === "active" ? "good" : "warn", one.state);

/**
 * An idle connection has no statement to cancel, so it can only be ended.
 * The request names what the dialog shows, so that it cannot stop a later statement or transaction.
 */
function stopButton(one) {
  const { query_start, backend_start, xact_start } = one;
  const [path, verb, object, effect, shown] = one.state === "active"
    ? ["cancel", "Cancel", "statement", "The statement fails, and the connection stays open.", { query_start }]
    : ["terminate", "End", "connection", xact_start ? "Its open transaction is rolled back." : "Its locks are released, and any work that it has begun by then fails.", { backend_start, xact_start }];
  const onclick = () => ask({
    title: `${verb} this ${object}?`,
    body: [h("p", null, `Connection ${one.pid} of `, h("b", null, one.user), ` on ${one.instance}. ${effect}`), h("pre", null, one.query)],
    cancel: "Keep it",
    confirm: `${verb} ${object}`,
    async act() {
      await post(`queries/${path}`, { instance: one.instance, pid: one.pid, ...shown });
      return `Asked connection ${one.pid} to stop.`;
    },
  });
  return h("button", { class: "quiet small", onclick, "aria-label": `${verb} ${object} ${one.pid}` }, verb);
}

/** Each blocker, with the statements that wait for it below. A waiter appears once, because a queue lists all before it. */
function blockingTree(running) {
  const byKey = new Map(running.map((one) => [keyOf(one), one]));
  const waiters = running.filter((one) => one.blocked_by.length);
  const blockersOf = (one) => one.blocked_by.map((pid) => byKey.get(`${one.instance} ${pid}`) ?? { instance: one.instance, pid });
  const placed = new Set();
  function branch(one) {
    const below = waiters.filter((other) => !placed.has(keyOf(other)) && other.instance === one.instance && other.blocked_by.includes(one.pid));
    for (const other of below) placed.add(keyOf(other));
    const about = one.state
      ? [h("b", null, one.pid), h("span", null, one.user), stateBadge(one),
        h("span", { class: "muted grow" }, one.blocked_by.length
          ? `has waited ${duration(one.statement_s)} for ${one.blocked_by.map((pid) => pid || "another process").join(", ")}`
          : `blocks ${plural(below.length, "statement")}`),
        stopButton(one)]
      : [h("b", null, one.pid || "Another process"),
        h("span", { class: "muted" }, one.pid ? "belongs to a role that yours may not see" : "or the Python API holds the lock")];
    return h("li", { "data-key": keyOf(one) },
      h("div", { class: "box" }, h("div", { class: "box-head" }, about), one.state && statement(one.query)),
      below.length > 0 && h("ul", null, below.map(branch)));
  }
  const heads = new Map(waiters.flatMap(blockersOf).filter((one) => !one.blocked_by?.length).map((one) => [keyOf(one), one]));
  const trees = [...heads.values()].map(branch);
  // The members of a deadlock have no head.
  for (const one of waiters) if (!placed.has(keyOf(one)) && placed.add(keyOf(one))) trees.push(branch(one));
  return trees.length ? h("ul", { class: "tree" }, trees) : empty("No statement waits for a lock.");
}

const twoLines = (first, second) => h("span", null, first, h("small", null, second));

function runningTable(running) {
  if (!running.length) return empty("No statement is running, and no transaction is open.");
  const columns = [{ name: "Connection" }, { name: "Role" }, { name: "State" }, { name: "Time", numeric: true }, { name: "Statement", wide: true }, { name: "Stop" }];
  return table("Running statements", columns, running.map((one) => ({
    key: keyOf(one),
    cells: [
      twoLines(one.pid, one.instance), twoLines(one.user, [one.database, one.client].filter(Boolean).join(" from ")),
      twoLines(stateBadge(one), one.wait), duration(one.state === "active" ? one.statement_s : (one.transaction_s ?? one.statement_s)),
      statement(one.query), stopButton(one),
    ],
  })));
}

function topTable(top) {
  if (!top.length) return empty("No statement has been counted yet.");
  const figures = ["Total time", "Calls", "Mean", "Slowest", "Rows"].map((name) => ({ name, numeric: true }));
  return table("Top statements", [{ name: "Statement", wide: true }, ...figures], top.map((one) => ({
    key: JSON.stringify([one.user, one.database, one.query]),
    cells: [
      twoLines(statement(one.query), `${one.user} in ${one.database} on ${one.instances.join(", ")}`),
      h("span", null, millis(one.total_ms), bar(one.total_ms / (top[0].total_ms || 1))),
      number(one.calls), millis(one.total_ms / (one.calls || 1)), millis(one.max_ms), number(one.rows),
    ],
  })));
}

export function queriesView(root) {
  async function refresh() {
    const running = await get("queries/running");
    const top = await get("queries/top");
    const errors = new Set([...running.errors, ...top.errors].map((error) => `On ${error.instance}: ${error.message}`));
    render(root,
      h("div", { class: "title" }, h("h1", null, "Queries"), h("span", { class: "muted grow" }, "On all instances of this server, as far as your role may see")),
      h("div", { class: "notices" }, [...errors].map((text) => h("p", { class: "notice warn" }, capitalized(text)))),
      card("Who blocks whom", null, blockingTree(running.statements)),
      card("Running now", null, runningTable(running.statements)),
      card("Top statements", h("span", { class: "muted" }, "By total time since each instance started"), topTable(top.statements)));
  }

  return { refresh };
}
