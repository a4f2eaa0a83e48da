// Chooses the page by its address, refreshes it, and handles all events.

const REFRESH_MS = 10_000, TYPING_MS = 150;
/** A leader has usually responded by then. */
const SUSPECT_MS = 300;
/** By the first part of the address: the title, the page, and the page of one item. */
const PAGES = new Map([
  ["", ["Overview", overviewPage]],
  ["events", ["Events", eventsPage]],
  ["nodes", ["Nodes", nodesPage, nodePage]],
  ["volumes", ["Volumes", volumesPage, volumePage]],
  ["partitions", ["Partitions", partitionsPage, partitionPage]],
  ["moves", ["Moves", movesPage, movePage]],
  ["autopilot", ["Autopilot", autopilotPage]],
  ["scrub", ["Scrub", scrubPage]],
  ["masters", ["Masters", mastersPage]],
  ["audit", ["Audit", auditPage]],
]);
const main = find("main");
/** `round` tells a slow refresh that a later one has begun. */
const view = { round: 0, timer: 0, path: null, name: "", health: "unknown", updated: 0 };

/** @type {(section: string) => void} */
function showHeader(section) {
  const entry = ([path, [title]]) => el("a", { href: `#/${path}`, "aria-current": path === section ? "page" : null }, title);
  morph(find("header"), el("header",
    el("div.brand", el("small", "CubeFS cluster"), el("strong", view.name), badge(view.health)),
    el("nav", [...PAGES].map(entry)),
    el("small", view.updated > 0 && `Updated ${time(view.updated).slice(11)}`),
    evidenceAge !== null && el("small", `Read-only view; evidence ${evidenceAge} s old`),
    sessionStorage.getItem("token") && el("button", { id: "logout" }, "Sign out")));
  document.title = [PAGES.get(section)?.[0], view.name, "CubeFS"].filter(Boolean).join(" · ");
}

/** @type {(section: string, names: string[]) => Promise<Element[]>} */
async function content(section, names) {
  const page = PAGES.get(section)?.[names.length ? 2 : 1];
  return page ? page(...names.map(decodeURIComponent)) : [heading("No such page")];
}

/** @type {(error?: Error) => void} Data that could not be refreshed stays, marked as old. */
function showError(error) {
  if (error?.cause) main.replaceChildren();
  const old = main.firstChild ? ` The data below is from ${time(view.updated)}.` : "";
  const text = !error ? "" : error.cause ? error.message : `This master does not respond, or has no leader (${error.message}).${old}`;
  morph(find("#alert"), el("p", text));
  find("#alert").hidden = !error;
  find("#login").hidden = error?.cause !== NO_PERMISSION;
  main.classList.toggle("stale", Boolean(error));
}

/** @type {(section: string, names: string[]) => Promise<PromiseSettledResult[]>} Status, health and the page. */
async function load(section, names) {
  // Requests that wait for a leader would use up the browser's connections, so only one is sent at first.
  const first = get("/status"), hasLeader = first.then(() => true, error => Boolean(error.cause));
  if (!await Promise.race([hasLeader, new Promise(resolve => setTimeout(resolve, SUSPECT_MS))])) {
    const group = await get("/status/masters").catch(() => null);
    if (group?.Incident) return [group, { Status: "no quorum" }, noQuorumPage(group)].map(value => ({ value }));
  }
  return Promise.allSettled([first, get("/health"), content(section, names)]);
}

/** @returns {Promise<void>} */
async function refresh() {
  clearTimeout(view.timer);
  const round = ++view.round, { path } = address(), [section = "", ...names] = path.split("/").filter(Boolean);
  if (path !== view.path) {
    main.replaceChildren();
    if (view.path !== null) main.focus({ preventScroll: true });
    view.path = path;
    showHeader(section);
  }
  const [status, health, page] = await load(section, names);
  if (round !== view.round) return;
  const error = status.reason ?? page.reason;
  if (!error) {
    morph(main, el("main", page.value));
    view.updated = Date.now() / 1000;
  }
  view.name = status.value?.Name ?? view.name;
  view.health = health.value?.Status ?? "unknown";
  showHeader(section);
  showError(error);
  document.body.dataset.ready = "yes";
  // A denied page is not polled: each denial is logged.
  if (!document.hidden && error?.cause !== NO_PERMISSION) view.timer = setTimeout(refresh, REFRESH_MS);
}

/** @type {(token: string) => void} The token stays in this tab, and is in no address. */
function signIn(token) {
  sessionStorage.setItem("token", encodeURIComponent(token.trim()));
  find("#token").value = "";
  replies.clear();
  refresh();
}

addEventListener("hashchange", refresh);
addEventListener("visibilitychange", () => document.hidden || refresh());
addEventListener("submit", event => {
  event.preventDefault();
  signIn(find("#token").value);
});
main.addEventListener("input", ({ target }) => {
  history.replaceState(null, "", addressWith({ [target.name]: target.value, [`${target.name}.page`]: "" }));
  clearTimeout(view.timer);
  view.round++;
  view.timer = setTimeout(refresh, TYPING_MS);
});
addEventListener("click", ({ target }) => {
  if (target.id === "logout") signIn("");
  if (target.id === "skip") main.focus();
  if (target.matches(".command button")) {
    // The clipboard API needs HTTPS, which many masters lack.
    getSelection().selectAllChildren(target.previousSibling);
    target.textContent = document.execCommand("copy") ? "Copied" : "Selected";
  }
});
addEventListener("keydown", event => {
  const search = find("main input:not([hidden])");
  if (event.key !== "/" || !search || event.target.matches("input")) return;
  event.preventDefault();
  search.focus();
});
refresh();
