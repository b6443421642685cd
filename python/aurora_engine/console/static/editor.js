// The page "SQL".

import { post, state } from "./api.js";
import { toast } from "./dialog.js";
import { badge, h, render, table } from "./dom.js";
import { loadDraft, saveDraft } from "./draft.js";
import { capitalized, millis, number, plural } from "./format.js";
import { planTree } from "./plan.js";

const EXCERPT_CHARS = 120;

const NOT_UNDONE = "A rollback does not undo nextval or setval, nor an action on the cluster or on another connection.";
const OUTCOME_BADGES = { "rolled back": ["warn", "rolled back"], unknown: ["bad", "may not have been committed"] };

function heading({ plan, columns, row_count: count, status, stopped }) {
  if (plan) return "Plan";
  if (stopped) return `At least ${plural(count, "row")}`;
  return columns && !/^(INSERT|UPDATE|DELETE|MERGE) /.test(status) ? plural(count, "row") : (status ?? "Done");
}

function omission({ rows, row_count: count, stopped }) {
  return [
    stopped && `The statement was stopped after ${plural(count, "row")}, and the others were not computed. `,
    rows.length < count ? `Only the first ${plural(rows.length, "row")} of ${number(count)} are shown.` : "Long values are cut short.",
    " Narrow the query, or use a SQL client.",
  ];
}

/** `label` names the statement within a script of several. */
function resultCard(result, label, instance) {
  const { statement, columns, rows, truncated, notices, plan, ms, outcome } = result;
  const value = (text) => (text === null ? h("i", { class: "muted" }, "null") : h("span", { class: "cell" }, text));
  return h("section", { class: "card result" },
    h("div", { class: "card-head" },
      label && h("span", { class: "muted" }, label), h("h2", null, heading(result)),
      outcome in OUTCOME_BADGES && badge(...OUTCOME_BADGES[outcome]), h("code", { class: "muted excerpt" }, statement.slice(0, EXCERPT_CHARS)),
      h("span", { class: "muted" }, `${millis(ms)} on ${instance}`)),
    notices?.map((notice) => h("p", { class: "notice info" }, notice)),
    truncated && h("p", { class: "notice warn" }, omission(result)),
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

/** Says of ascending numbers, for example, "Statements 1 to 3, 5 were committed." */
function sentence(numbers, ofOne, ofSeveral = ofOne) {
  const starts = numbers.filter((one, index) => numbers[index - 1] !== one - 1);
  const ends = numbers.filter((one, index) => numbers[index + 1] !== one + 1);
  const ranges = starts.map((start, index) => (start === ends[index] ? start : `${start} to ${ends[index]}`)).join(", ");
  return numbers.length > 0 && (numbers.length === 1 ? `Statement ${ranges} ${ofOne}. ` : `Statements ${ranges} ${ofSeveral}. `);
}

/** What has become of the statements of a run that has not simply succeeded. */
function account({ statements, results, error, rolled_back: isRolledBack }, mode) {
  if (mode === "analyze") return !error && `The statement has run, and its changes to rows were rolled back. ${NOT_UNDONE}`;
  if (!isRolledBack && (!error || statements === 1)) return false;
  const having = (outcome) => results.flatMap((result, index) => (result.outcome === outcome ? [index + 1] : []));
  const skipped = error ? Array.from({ length: statements - error.number }, (_, index) => error.number + index + 1) : [];
  return [
    error ? `Statement ${error.number} of ${statements} failed. ` : "The transaction was left open. Put BEGIN and COMMIT in the same run. ",
    sentence(having("committed"), "was committed", "were committed"),
    sentence(having("rolled back"), "was rolled back", "were rolled back"),
    sentence(having("unknown"), "may or may not have been committed"),
    sentence(skipped, "did not run"),
    isRolledBack && NOT_UNDONE,
  ];
}

export function editorView(root) {
  const draft = loadDraft(state.session.user);
  const text = h("textarea", {
    "aria-label": "SQL", rows: 9, spellcheck: "false", autocapitalize: "none", placeholder: "SELECT * FROM aurora_replica_status();",
    onkeydown(event) {
      if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      run(event.shiftKey ? "explain" : "run");
    },
  }, draft.text);
  const instance = h("select", null, h("option", { value: draft.instance ?? "" }));
  const database = h("input", { value: draft.database ?? state.session.database, size: 12, spellcheck: "false", autocapitalize: "none" });
  const buttons = h("div", { class: "buttons grow" });
  const output = h("div", { class: "stack", "aria-live": "polite" });
  let isRunning = false;

  const selection = () => text.value.slice(text.selectionStart, text.selectionEnd).trim();

  function drawButtons() {
    // A disabled button would lose the keyboard's focus. A click leaves the focus, and so the selection, in the text.
    const start = (mode, label, attributes) =>
      h("button", { onclick: () => run(mode), onmousedown: (event) => event.preventDefault(), "aria-disabled": String(isRunning), ...attributes },
        selection() ? `${label} selection` : label);
    render(buttons,
      start("run", "Run", { class: "primary" }),
      start("explain", "Explain"),
      start("analyze", "Analyze", { title: "Runs the statement, shows its plan with times, and rolls back its changes to rows" }),
      isRunning && h("button", { class: "danger", onclick: () => post("sql/cancel").catch((error) => toast(error.message)) }, "Cancel"));
  }

  /** A browser keeps the selection of a field that has lost the focus, but does not show it. */
  function dropSelection() {
    text.selectionStart = text.selectionEnd;
    drawButtons();
  }

  function onFocusOut({ relatedTarget }) {
    // If the window has lost the focus, the field gets it back.
    const keeper = relatedTarget ?? document.activeElement;
    if (keeper !== text && !buttons.contains(keeper)) dropSelection();
  }

  async function run(mode) {
    if (isRunning) return;
    const sql = selection() || text.value;
    isRunning = true;
    drawButtons();
    output.replaceChildren(h("p", { class: "empty busy" }, "Running…"));
    try {
      const answer = await post("sql", { sql, mode, instance: instance.value || null, database: database.value || null });
      const told = account(answer, mode);
      render(output,
        answer.error && errorCard(answer.error),
        told && h("p", { class: "notice info", role: "status" }, h("span", null, told)),
        answer.results.map((result, index) => resultCard(result, answer.statements > 1 && `${index + 1}.`, answer.instance)));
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
  addEventListener("hashchange", dropSelection);
  root.addEventListener("focusout", onFocusOut);
  root.addEventListener("input", () => saveDraft(state.session.user, { text: text.value, database: database.value, instance: instance.value }));
  for (const name of ["selectionchange", "select", "input", "keyup", "pointerup"]) document.addEventListener(name, drawButtons);
  refresh();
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
