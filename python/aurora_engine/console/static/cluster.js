// The page "Cluster".

import { candidates, endFault, failOver, takeDown, takeSnapshot } from "./actions.js";
import { state } from "./api.js";
import { chart } from "./chart.js";
import { eventList } from "./charts.js";
import { action } from "./dialog.js";
import { badge, bar, card, h, render } from "./dom.js";
import { bytes, capitalized, clock, duration, millis, NONE, number, plural, secondsBetween } from "./format.js";
import { loadMetrics } from "./metrics.js";

const NODE_TONES = { healthy: "good", behind: "warn", repairing: "warn" };
const ROLE_TONES = { writer: "info", replica: "good", worker: "idle", reader: "idle" };
const BACKUP_TONES = { running: "good", starting: "info", stopped: "idle" };

const tile = (title, tone, value, note) =>
  h("section", { class: `card tile ${tone}`, "aria-label": title }, h("h2", null, title), h("p", { class: "value" }, value), h("p", { class: "muted" }, note));

function copiesTile({ copies, quorum }) {
  const tone = copies.fewest === copies.total ? "good" : copies.fewest >= quorum.write ? "warn" : "bad";
  const pips = Array.from({ length: copies.total }, (_, index) => h("i", { class: index < copies.fewest && "on" }));
  const groups = Object.values(copies.groups).reduce((sum, count) => sum + count, 0);
  const worst = copies.groups[copies.fewest] ?? 0;
  return tile("Copies", tone, [`${copies.fewest} of ${copies.total}`, h("span", { class: "pips" }, pips)],
    worst === groups ? "in every protection group" : `in ${number(worst)} of ${number(groups)} protection groups`);
}

function quorumTile({ copies, quorum }) {
  if (!quorum.can_commit) return tile("Write quorum", "bad", "Lost", `commits need ${quorum.write} copies`);
  const spare = Math.max(copies.fewest - quorum.write, 0);
  return tile("Write quorum", spare ? "good" : "warn", "Met",
    spare ? `can lose ${plural(spare, "copy", "copies")}` : "cannot lose another copy");
}

function repairTile({ repairs, zones }) {
  const nodes = zones.flatMap((zone) => zone.nodes);
  const repairing = nodes.filter((node) => NODE_TONES[node.state] === "warn").length;
  const absent = nodes.filter((node) => !(node.state in NODE_TONES)).length;
  if (repairing || repairs.moving || (repairs.pending && !absent)) {
    const waiting = repairs.pending + repairs.moving;
    return tile("Repairs", "warn", "In progress", waiting ? `${plural(waiting, "copy", "copies")} to go` : `on ${plural(repairing, "node")}`);
  }
  if (absent) return tile("Repairs", "warn", "Waiting", `for ${plural(absent, "node")} to return`);
  const done = repairs.repaired_records;
  return tile("Repairs", "good", "None", done ? `${plural(done, "record")} repaired so far` : "no copy needs one");
}

function lagTile({ instances, replication }) {
  if (replication) {
    const tone = replication.state === "following" ? "good" : "warn";
    return tile("Lag behind the source", tone, duration(replication.lag_s), replication.state);
  }
  const lags = instances.filter((one) => one.role === "replica").map((one) => one.lag_ms);
  if (!lags.length) return tile("Replica lag", "idle", NONE, "there is no replica");
  const most = Math.max(...lags);
  return tile("Replica lag", most < 1000 ? "good" : "warn", millis(most), lags.length > 1 ? `the most of ${lags.length} replicas` : "of the only replica");
}

function spaceTile({ space }) {
  const note = space.history_bytes ? `per copy, ${Math.round((100 * space.history_bytes) / space.used_bytes)}% history` : `per copy, of ${bytes(space.max_bytes)}`;
  return tile("Space", space.used_bytes < 0.9 * space.max_bytes ? "good" : "warn", bytes(space.used_bytes), note);
}

function backupTile({ backup }) {
  if (!backup) return tile("Backup", "idle", "Off", "start one with --backup");
  const note = backup.latest ? `restorable to ${clock(backup.latest)}` : "not restorable yet";
  if (backup.problem && backup.state in BACKUP_TONES) return tile("Backup", "bad", "Stalled", note);
  return tile("Backup", BACKUP_TONES[backup.state] ?? "bad", capitalized(backup.state), note);
}

const facts = (...texts) => h("p", { class: "facts" }, texts.filter(Boolean).join(" · "));

const instanceBox = (one) =>
  h("li", { class: `box instance ${one.role}`, "data-key": one.name, "aria-label": one.name },
    h("div", { class: "box-head" }, h("b", null, one.name), badge(ROLE_TONES[one.role] ?? "bad", one.role)),
    one.role === "down" ? facts("It does not answer") : facts(
      one.role === "replica" && `${millis(one.lag_ms)} behind`, plural(one.connections, "connection"),
      `tier ${one.tier}`));

function nodeBox(node) {
  const tone = NODE_TONES[node.state] ?? "bad";
  return h("li", { class: `box node ${tone}`, "data-key": node.name, "aria-label": node.name },
    h("div", { class: "box-head" },
      h("b", null, node.name), badge(tone, node.state),
      tone !== "bad" && action("Take down", () => takeDown(node.name, [node]), { class: "quiet small", "aria-label": `Take down node ${node.name}` })),
    facts(
      tone !== "bad" && bytes(node.bytes), node.log_only && "log only", node.draining && "draining",
      node.progress !== null && `${Math.floor(100 * node.progress)}% rebuilt`,
      node.lag_lsns ? `${plural(node.lag_lsns, "LSN")} behind` : tone === "good" && "up to date"),
    node.progress !== null && bar(node.progress, "warn"));
}

function zoneBox({ name, nodes }) {
  const isUp = nodes.some((node) => node.state in NODE_TONES);
  return h("section", { class: isUp ? "zone" : "zone bad", "aria-label": `Zone ${name}` },
    h("div", { class: "box-head" },
      h("h3", null, `Zone ${name}`),
      isUp ? action("Take zone down", () => takeDown(name, nodes), { class: "quiet small", "aria-label": `Take zone down: ${name}` })
        : badge("bad", "down")),
    h("ul", null, nodes.map(nodeBox)));
}

function notices(cluster) {
  const { health, problems, faults, restore, repairs, backup, now } = cluster;
  const errors = [repairs.last_error, backup?.last_error].filter(Boolean);
  return [
    problems.length > 0 && h("div", { class: `notice ${health === "critical" ? "bad" : "warn"}`, "data-key": "problems" },
      h("span", null, [...problems, ...errors].map((problem) => `${capitalized(problem)}. `))),
    faults.map((fault) => h("div", { class: "notice info", "data-key": `fault ${fault.id}` },
      h("span", null, fault.target ? `An operator has taken ${fault.target} down.` : `An operator has injected a fault${fault.description ? `: ${fault.description}` : ""}.`, fault.ends && ` It comes back in ${duration(Math.ceil(secondsBetween(now, fault.ends)))}.`),
      action(fault.target ? "Bring it back now" : "End it now", () => endFault(fault), { class: "small" }))),
    restore && !restore.done && h("div", { class: "notice info", "data-key": "restore" },
      `Restoring from the backup: ${bytes(restore.bytes)} of ${bytes(restore.total_bytes)}.`),
  ];
}

export function clusterView(root) {
  function draw() {
    const { cluster } = state;
    if (!cluster) return;
    const { placement } = cluster.copies;
    const canFailOver = candidates().length > 0;
    render(root,
      h("div", { class: "title" },
        h("h1", null, "Cluster"),
        h("span", { class: "muted grow", title: cluster.path }, `${cluster.path?.split("/").at(-1) ?? cluster.id.slice(0, 8)} · durable to LSN ${number(cluster.lsn)}`),
        h("div", { class: "buttons" },
          action("Take snapshot", takeSnapshot),
          action("Fail over", failOver, { disabled: !canFailOver, title: !canFailOver && "There is no replica to promote" }))),
      h("div", { class: "notices" }, notices(cluster)),
      h("div", { class: "tiles" }, [copiesTile, quorumTile, repairTile, lagTile, spaceTile, backupTile].map((make) => make(cluster))),
      card("Instances and storage", h("span", { class: "muted", title: placement }, placement.split(";")[0]),
        h("ul", { class: "instances" }, cluster.instances.map(instanceBox)),
        h("p", { class: "bus" }, h("span", null, `A commit is durable on ${cluster.quorum.write} of ${cluster.copies.total} copies`)),
        h("div", { class: "zones" }, cluster.zones.map(zoneBox))),
      h("div", { class: "charts compact" }, ["commits_per_s", "commit_ms", "connections"].map((name) => chart(name, 5, draw))),
      card("Recent events", h("a", { href: "#charts" }, "The last hour"), eventList(6)));
  }

  return { refresh: () => loadMetrics().finally(draw) };
}
