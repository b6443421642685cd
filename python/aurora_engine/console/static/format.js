// Numbers, sizes and times as people read them.

export const NONE = "–";

export function number(value) {
  if (value === null || value === undefined) return NONE;
  const digits = Math.abs(value) >= 100 ? 0 : Math.abs(value) >= 10 ? 1 : 2;
  return value.toLocaleString("en-US", { maximumFractionDigits: digits });
}

export const plural = (count, noun, nouns = `${noun}s`) => `${number(count)} ${count === 1 ? noun : nouns}`;

export function bytes(count) {
  if (count === null) return NONE;
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(count, 1)) / 10), units.length - 1);
  return `${number(count / 1024 ** power)} ${units[power]}`;
}

export const millis = (ms) => (ms === null ? NONE : ms < 1000 ? `${number(ms)} ms` : duration(ms / 1000));

export function duration(seconds) {
  if (seconds === null) return NONE;
  if (seconds < 60) return `${number(Math.round(seconds * 10) / 10)} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  if (minutes > 72 * 60) return plural(Math.round(minutes / 1440), "day");
  return `${Math.floor(minutes / 60)} h${minutes % 60 ? ` ${minutes % 60} min` : ""}`;
}

/** A time as `2026-05-01T12:00:00` in the browser's zone, which is the value of a `datetime-local` field. */
export function local(time) {
  const date = new Date(time);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

export const clock = (time) => local(time).slice(11);

export const dateTime = (time) => (time === null ? NONE : local(time).replace("T", " "));

export const secondsBetween = (from, to) => Math.max((Date.parse(to) - Date.parse(from)) / 1000, 0);

export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);
