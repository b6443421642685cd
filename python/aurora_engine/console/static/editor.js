// The page "SQL".

import { post, state } from "./api.js";
import { toast } from "./dialog.js";
import { h, render, table } from "./dom.js";
import { capitalized, millis, plural } from "./format.js";
import { planTree } from "./plan.js";

const EXCERPT_CHARS = 120;

function resultCard(result, instance) {
  const { statement, columns, rows, status, truncated, notices, plan, ms } = result;
  const summary = plan ? "Plan" : columns ? plural(rows.length, "row") : (status ?? "Done");
  const value = (text) => (text === null ? h("i", { class: "muted" }, "null") : h("span", { class: "cell" }, text));
  return h("section", { class: "card result" },
    h("div", { class: "card-head" },
      h("h2", null, summary), h("code", { class: "muted excerpt" }, statement.slice(0, EXCERPT_CHARS)),
      h("span", { class: "muted" }, `${millis(ms)} on ${instance}`)),
    notices?.map((notice) => h("p", { class: "notice info" }, notice)),
    truncated && h("p", { class: "notice warn" }, "The result is too large to show in full. Narrow the query, or use a SQL client."),
    plan && planTree(plan),
    columns && table("Result", columns, rows.map((row) => ({ cells: row.map(value) })), { stacks: false }));
}

/** The line of the statement that has the fault, with the fault underlined. The position counts characters from 1. */
function faultyLine({ statement, position }) {
  const characters = [...statement];
  const before = characters.slice(0, position - 1).join("").split("\n").at(-1).slice(-EXCERPT_CHARS);
  const [, word, after] = characters.slice(position - 1).join("").match(/^(\S*)(.*)/);
  return h("pre", null, before, h("mark", null, word || " "), after.slice(0, EXCERPT_CHARS));
}

const errorCard = (error) =>
  h("div", { class: "notice bad failure", role: "alert" },
    h("b", null, capitalized(error.message), error.sqlstate && ` (${error.sqlstate})`),
    [error.detail, error.hint].filter(Boolean).map((text) => h("p", null, text)),
    error.position ? faultyLine(error) : error.statement && h("pre", null, error.statement.slice(0, EXCERPT_CHARS)));

export function editorView(root) {
  const text = h("textarea", {
    "aria-label": "SQL", rows: 9, spellcheck: "false", autocapitalize: "none", placeholder: "SELECT * FROM aurora_replica_status();",
    onkeydown(event) {
      if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      run(event.shiftKey ? "explain" : "run");
    },
  });
  const instance = h("select");
  const database = h("input", { value: state.session.database, size: 12, spellcheck: "false", autocapitalize: "none" });
  const buttons = h("div", { class: "buttons grow" });
  const output = h("div", { class: "stack", "aria-live": "polite" });
  let isRunning = false;

  function drawButtons() {
    // A disabled button would lose the keyboard's focus.
    const start = (mode, label, attributes) =>
      h("button", { onclick: () => run(mode), "aria-disabled": String(isRunning), ...attributes }, label);
    render(buttons,
      start("run", "Run", { class: "primary" }),
      start("explain", "Explain"),
      start("analyze", "Analyze", { title: "Runs the statement, shows its plan with times, and rolls its changes back" }),
      isRunning && h("button", { class: "danger", onclick: () => post("sql/cancel").catch((error) => toast(error.message)) }, "Cancel"));
  }

  async function run(mode) {
    if (isRunning) return;
    const sql = text.value.slice(text.selectionStart, text.selectionEnd).trim() || text.value;
    isRunning = true;
    drawButtons();
    output.replaceChildren(h("p", { class: "empty busy" }, "Running…"));
    try {
      const answer = await post("sql", { sql, mode, instance: instance.value || null, database: database.value || null });
      const rolledBack = mode === "analyze" ? "The statement has run, and any changes were rolled back."
        : "The transaction was left open, so it was rolled back. Put BEGIN and COMMIT in the same run.";
      render(output,
        answer.error && errorCard(answer.error),
        answer.rolled_back && h("p", { class: "notice info" }, answer.error ? "The transaction was rolled back." : rolledBack),
        answer.results.map((result) => resultCard(result, answer.instance)));
    } catch (error) {
      render(output, errorCard(error));
    }
    if (buttons.querySelector(".danger") === document.activeElement) text.focus();
    isRunning = false;
    drawButtons();
  }

  function refresh() {
    const served = state.cluster?.instances.filter((one) => one.served) ?? [];
    const chosen = instance.value;
    const names = new Set([...served.map((one) => one.name), chosen].filter(Boolean).sort());
    render(instance, h("option", { value: "" }, "The writer"), [...names].map((name) => h("option", { value: name }, name)));
    instance.value = chosen;
  }

  addEventListener("pagehide", () => isRunning && post("sql/cancel", {}, { keepalive: true }));
  drawButtons();
  root.append(
    h("div", { class: "title" },
      h("h1", null, "SQL"),
      h("span", { class: "muted grow" }, h("kbd", null, "Ctrl"), " ", h("kbd", null, "Enter"), " runs the selection, or else all statements")),
    h("section", { class: "card editor" }, text,
      h("div", { class: "tools" }, buttons, h("label", null, "Database", database), h("label", null, "Instance", instance))),
    output);
  return { refresh };
}
