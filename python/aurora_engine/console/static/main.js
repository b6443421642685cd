// The login, the navigation, and the polling.

import { events, get, hasToken, post, setToken, state } from "./api.js";
import { chartsView } from "./charts.js";
import { clusterView } from "./cluster.js";
import { badge, h, render } from "./dom.js";
import { dropDraft } from "./draft.js";
import { editorView } from "./editor.js";
import { capitalized } from "./format.js";
import { historyView } from "./history.js";
import { queriesView } from "./queries.js";

const POLL_MS = 2000;
const PAGES = {
  cluster: ["Cluster", clusterView],
  charts: ["Charts", chartsView],
  queries: ["Queries", queriesView],
  sql: ["SQL", editorView],
  history: ["History", historyView],
};
const HEALTH_TONES = { healthy: "good", degraded: "warn", critical: "bad" };

const byId = (id) => document.getElementById(id);
/** The pages that have been opened. They stay, so that the editor keeps its text and its results. */
const views = new Map();
const currentPage = () => (Object.hasOwn(PAGES, location.hash.slice(1)) ? location.hash.slice(1) : "cluster");
let timer;
let isPolling = false;
let isDue = false;

/** Refreshes the open page, and does so again and again while the tab is visible. */
async function poll() {
  clearTimeout(timer);
  isDue = isPolling;
  if (isPolling || !state.session || state.isRewinding || document.hidden) return;
  isPolling = true;
  try {
    state.cluster = await get("cluster");
    state.session = state.cluster.session;
    render(byId("health"), badge(HEALTH_TONES[state.cluster.health], capitalized(state.cluster.health)));
    await views.get(currentPage()).refresh();
    render(byId("offline"));
  } catch (error) {
    render(byId("health"), badge("idle", "Unknown"));
    if (!state.isRewinding) render(byId("offline"), `${capitalized(error.message)}. This page may be out of date.`);
  }
  isPolling = false;
  timer = setTimeout(poll, isDue ? 0 : POLL_MS);
}

function navigate() {
  if (!state.session) return;
  const page = currentPage();
  const [title, makeView] = PAGES[page];
  if (!views.has(page)) {
    const root = byId("view").appendChild(h("div", { class: "stack" }));
    views.set(page, { root, ...makeView(root) });
  }
  for (const [name, view] of views) view.root.hidden = name !== page;
  render(document.querySelector("nav"), Object.entries(PAGES).map(([name, [text]]) =>
    h("a", { href: `#${name}`, "aria-current": name === page && "page" }, text)));
  document.title = `${title} · aurora-engine`;
  poll();
}

function enter(session) {
  state.session = session;
  byId("login").hidden = true;
  byId("console").hidden = false;
  render(byId("user"), session.user);
  navigate();
}

async function showLogin() {
  const form = document.querySelector("#login form");
  const failure = form.querySelector(".notice");
  render(failure, capitalized(sessionStorage.getItem("reason") ?? "") || null);
  sessionStorage.removeItem("reason");
  form.onsubmit = async (event) => {
    event.preventDefault();
    try {
      const { token, ...session } = await post("login", Object.fromEntries(new FormData(form)));
      setToken(token);
      enter(session);
    } catch (error) {
      render(failure, capitalized(error.message));
    }
    form.elements.password.value = "";
  };
  byId("password").hidden = await get("login").then((login) => !login.needs_password, () => false);
  byId("login").hidden = false;
  form.elements.user.focus();
}

/** Loads the page again, so that nothing that the role has seen stays for the next user. */
function leave(reason) {
  setToken(null);
  sessionStorage.setItem("reason", reason);
  location.reload();
}

function showTheme(theme) {
  const other = theme === "dark" ? "light" : "dark";
  document.documentElement.dataset.theme = theme;
  render(byId("theme"), `${capitalized(other)} theme`);
  byId("theme").onclick = () => {
    localStorage.setItem("theme", other);
    showTheme(other);
  };
}

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
prefersDark.onchange = () => showTheme(localStorage.getItem("theme") ?? (prefersDark.matches ? "dark" : "light"));
prefersDark.onchange();
byId("skip").onclick = () => byId("page").focus();
byId("logout").onclick = () => post("logout").catch(() => {}).then(dropDraft).then(() => leave(""));
events.addEventListener("logout", (event) => leave(event.detail));
events.addEventListener("changed", poll);
document.addEventListener("visibilitychange", poll);
addEventListener("hashchange", navigate);

if (hasToken()) get("session").then(enter, () => hasToken() && showLogin());
else showLogin();
