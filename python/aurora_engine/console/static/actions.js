// Failover, snapshots and faults.

import { events, post, state } from "./api.js";
import { ask, toast } from "./dialog.js";
import { h } from "./dom.js";
import { duration, local, millis } from "./format.js";

const FAULT_SECONDS = [10, 30, 60, 300, 900, 3600];

export const candidates = () => state.cluster.instances.slice(1).filter((one) => ["replica", "writer"].includes(one.role));

export function failOver() {
  const writer = state.cluster.instances[0].name;
  ask({
    title: "Fail over?",
    body: [
      h("p", null, "A replica replaces ", h("b", null, writer),
        " as the writer. No commit is lost, but the writer's clients may have to reconnect and retry."),
      h("label", null, "New writer", h("select", { name: "to" },
        h("option", { value: "" }, "The replica with the lowest tier"),
        candidates().map((one) => h("option", { value: one.name }, `${one.name} (tier ${one.tier})`)))),
    ],
    confirm: "Fail over",
    async act({ to }) {
      const done = await post("failover", { from: writer, to: to || null });
      return `The writer is now ${done.to}. Commits paused for ${millis(done.gap_s * 1000)}.`;
    },
  });
}

export function takeSnapshot() {
  const suggestion = `snapshot-${local(Date.now()).replace(/[-:]/g, "").replace("T", "-")}`;
  ask({
    title: "Take a snapshot",
    body: [
      h("p", null, "A snapshot keeps the present state until you delete it. It copies no data."),
      h("label", null, "Name", h("input", { name: "name", value: suggestion, required: true, autofocus: true })),
    ],
    confirm: "Take snapshot",
    destructive: false,
    act: async ({ name }) => `Took the snapshot ${(await post("snapshots", { name })).name}.`,
  });
}

export function deleteSnapshot(name) {
  ask({
    title: "Delete this snapshot?",
    body: h("p", null, "You can no longer return to ", h("b", null, name), " by its name. This cannot be undone."),
    confirm: "Delete snapshot",
    act: async () => `Deleted the snapshot ${(await post("snapshots/delete", { name })).name}.`,
  });
}

/** `target` is the name of a zone or a node, and `nodes` are those that would go down. */
export function takeDown(target, nodes) {
  const { copies, quorum, zones } = state.cluster;
  const isCopy = (node) => node.state === "healthy" && node.groups > 0;
  // A zone holds two copies of each group, however many nodes it has.
  const left = Math.max(copies.fewest - Math.min(nodes.filter(isCopy).length, copies.total / zones.length), 0);
  ask({
    title: `Take ${target} down?`,
    body: [
      h("p", null, "It stops answering, but keeps its data. When it is back, it catches up from its peers."),
      left >= quorum.write
        ? h("p", { class: "notice info" }, `At least ${left} of ${copies.total} copies remain, so commits continue.`)
        : h("p", { class: "notice bad" },
          `As few as ${left} of ${copies.total} copies remain, and a commit needs ${quorum.write}. Commits will stop.`),
      h("label", null, "For", h("select", { name: "seconds" },
        FAULT_SECONDS.map((seconds) => h("option", { value: seconds, selected: seconds === 30 }, duration(seconds))))),
    ],
    confirm: "Take down",
    async act({ seconds }) {
      await post("faults", { target, seconds: Number(seconds) });
      return `Took ${target} down for ${duration(Number(seconds))}.`;
    },
  });
}

export async function endFault(fault) {
  try {
    await post("faults/end", { id: fault.id });
    toast("The fault has ended.");
  } catch (error) {
    toast(error.message);
  }
  events.dispatchEvent(new Event("changed"));
}
