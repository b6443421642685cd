// A plan of EXPLAIN (FORMAT JSON) as a tree.

import { bar, h } from "./dom.js";
import { millis, number, plural } from "./format.js";

const IN_HEADING = /^(Node Type|Plans|Plan Rows|Actual .*|Parent Relationship|Relation Name|Alias|Index Name|Scan Direction)$/;

/** An operator's time is an average over its loops, and includes that of its inputs. */
const totalMs = (node) => (node["Actual Total Time"] ?? 0) * (node["Actual Loops"] ?? 1);

function operator(node, wholeMs) {
  const inputs = node.Plans ?? [];
  const ownMs = Math.max(totalMs(node) - inputs.reduce((sum, input) => sum + totalMs(input), 0), 0);
  const hasRun = "Actual Rows" in node;
  const object = [
    node["Scan Direction"] === "Backward" && "backward", node["Index Name"] && `using ${node["Index Name"]}`,
    node["Relation Name"] && `on ${node["Relation Name"]}`, node.Alias !== node["Relation Name"] && node.Alias,
  ];
  const figures = [
    hasRun && plural(node["Actual Rows"], "row"), "Plan Rows" in node && `${number(node["Plan Rows"])} estimated`,
    node["Actual Loops"] > 1 && plural(node["Actual Loops"], "loop"), hasRun && `${millis(ownMs)} here`,
  ];
  const details = Object.entries(node).filter(([name, value]) => !IN_HEADING.test(name) && value !== 0);
  const shown = (value) => [value].flat().map((part) => (typeof part === "object" ? JSON.stringify(part) : part)).join(", ");
  return h("li", null,
    h("div", { class: "box" },
      h("div", { class: "box-head" },
        h("b", null, node["Node Type"]), h("span", { class: "grow" }, object.filter(Boolean).join(" ")),
        h("span", { class: "muted" }, figures.filter(Boolean).join(" · ")), hasRun && bar(ownMs / (wholeMs || 1), "warn")),
      details.map(([name, value]) => h("p", { class: "facts" }, `${name}: `, h("code", null, shown(value))))),
    inputs.length > 0 && h("ul", null, inputs.map((input) => operator(input, wholeMs))));
}

export function planTree(plan) {
  const times = ["Planning Time", "Execution Time"].filter((name) => name in plan);
  return [
    h("ul", { class: "tree", "aria-label": "Plan" }, operator(plan.Plan, totalMs(plan.Plan))),
    times.length > 0 && h("p", { class: "facts" }, times.map((name) => `${name.split(" ")[0]}: ${millis(plan[name])}`).join(" · ")),
  ];
}
