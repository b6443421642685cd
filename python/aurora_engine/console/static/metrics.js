// The samples and events of the last hour. Each request fetches only the new samples.

import { get } from "./api.js";
import { bytes, millis, number, NONE } from "./format.js";

const HOUR_MS = 3_600_000;

export const metrics = { now: 0, intervalMs: 0, samples: [], events: [] };

export const FIGURES = {
  commits_per_s: { title: "Commits per second", format: number, least: 1 },
  commit_ms: { title: "Commit latency", format: millis, least: 1 },
  lag_ms: { title: "Replica lag", format: millis, least: 1 },
  cache_hit_percent: { title: "Cache hit ratio", format: (value) => (value === null ? NONE : `${number(value)}%`), least: 100 },
  connections: { title: "Connections", format: number, least: 2 },
  volume_bytes: { title: "Volume size", format: bytes, least: 1024, base: 1024 },
};

/** The color and the shape of an event. Charts mark only those that have one. */
export function toneOf({ kind }) {
  if (kind === "failover") return "failover";
  if (kind === "backtrack") return "backtrack";
  if (/fail|lost|crash|unre|corrupt(?!ion rep)|damaged|loss|expired|excluded|gap|fault started/.test(kind)) return "bad";
  return /ended|back$|repaired|responsive|included|resumed|restarted|replaced|returned/.test(kind) ? "good" : null;
}

export async function loadMetrics() {
  const after = metrics.samples.at(-1)?.time;
  const answer = await get(after ? `metrics?after=${encodeURIComponent(after)}` : "metrics");
  const timed = (one) => ({ ...one, at: Date.parse(one.time) });
  const now = Date.parse(answer.now);
  const known = metrics.samples.filter((sample) => sample.at > now - HOUR_MS);
  const fresh = answer.samples.map(timed).filter((sample) => sample.at > (known.at(-1)?.at ?? 0));
  Object.assign(metrics, {
    now, intervalMs: answer.interval_s * 1000, samples: [...known, ...fresh], events: answer.events.map(timed),
  });
}
