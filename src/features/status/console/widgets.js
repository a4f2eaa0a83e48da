// Units, and the parts that all pages are made of.

const NUMBERS = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const TIMES = new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "medium" });
/** @type {(value: number) => string} */
const number = value => NUMBERS.format(value);
/** @type {(value: number, noun: string) => string} */
const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;
/** @type {(share: number) => string} */
const percent = share => `${Math.round(100 * share)}%`;
/** @type {(it: {Used: number, Total: number}) => number} */
const fill = it => it.Total ? it.Used / it.Total : 0;
/** @type {(at: number|string) => string} Local time, from unix seconds or RFC 3339. */
const time = at => TIMES.format(new Date(typeof at === "number" ? at * 1000 : at));

/** @type {(bytes: number) => string} */
function size(bytes) {
  let unit = 0;
  for (; bytes >= 1024 && unit < 6; unit++) bytes /= 1024;
  return `${number(bytes < 100 ? bytes : Math.round(bytes))} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][unit]}`;
}

/** @type {(secs: number) => string} */
function age(secs) {
  const [length, unit] = [[86400, "days"], [3600, "h"], [60, "min"]].find(([length]) => secs >= 2 * length) ?? [1, "s"];
  return `${Math.floor(secs / length)} ${unit}`;
}

/** States by their colour, the worst first. Any other state is "warn". */
const TONES = {
  bad: ["error", "down", "broken", "lost", "missing", "failed", "unavailable", "full", "no quorum", "no leader", "no writes", "drain failed", "damaged", "differs"],
  warn: [],
  idle: ["off", "advise", "unknown", "cancelled", "stopped", "waiting", "queued", "read-only", "drained", "deleting"],
  good: ["ok", "up", "writable", "leader", "follower", "done", "on", "running"],
};
/** @type {(state: string) => string} */
const tone = state => Object.keys(TONES).find(name => TONES[name].includes(state)) ?? "warn";
/** @type {(states: string[]) => number} Sorts the worst first. */
const rank = states => Math.min(...states.map(it => Object.keys(TONES).indexOf(tone(it))));
/** @type {(share: number) => string} */
const fillTone = share => share >= 0.9 ? "bad" : share >= 0.8 ? "warn" : "";

/** @type {(state: string) => Element} */
const badge = state => el(`span.badge.${tone(state)}`, state);
/** @type {(states: string[]) => any[]} */
const badges = states => states.map(it => [badge(it), " "]);
/** @type {(kind: string, name: string|number, text?: any) => Element} */
const link = (kind, name, text = name) => name ? el("a", { href: addressOf(kind, name) }, text) : el("span", text || "–");
/** @type {(title: string, ...parts: any[]) => Element} */
const card = (title, ...parts) => el("section.card", el("h2", title), parts);
/** @type {(title: string, ...states: string[]) => Element} */
const heading = (title, ...states) => el("div.row", el("h1", title), states.map(badge));
/** @type {(values: Object) => Element} Empty values are left out. */
const facts = values => el("dl", Object.entries(values).filter(([, it]) => it).map(([name, it]) => [el("dt", name), el("dd", it)]));
/** @type {(share: number, colour: string, label: string) => Element} */
const bar = (share, colour, label) => el(`span.bar.${colour}`, { share, role: "img", "aria-label": `${label}: ${percent(share)}` });
/** @type {(it: {Used: number, Total: number}) => any} */
const usage = it => it.Total ? el("span.usage", bar(fill(it), fillTone(fill(it)), "used"), percent(fill(it))) : "–";
/** @type {(it: {Used: number, Total: number}) => string} */
const usageText = it => it.Total ? `${size(it.Used)} of ${size(it.Total)}` : "unknown";

/** @type {(line: string) => Element} */
const command = line => el("div.command", el("code", line), el("button", { "aria-label": `Copy ${line}` }, "Copy"));
/** @type {(...words: any[]) => Element} A command, quoted for a shell. */
const ctl = (...words) => command(["cfs-master ctl", ...words.map(it => /^[\w.:/-]+$/.test(it) ? it : `'${it.replaceAll("'", "'\\''")}'`)].join(" "));

/** @type {(why: {State: string, Because: string[]}, ...commands: Element[]) => Element} */
function whyCard(why, ...commands) {
  const state = /^\d/.test(why.State) ? why.State : `It ${why.State}`;
  return card("Why", el("p", `${state}.`), why.Because.length > 0 && el("ul", why.Because.map(it => el("li", it))), commands);
}

/** @type {(work: Object) => Element} One bar for a drain, a scrub or a duty. */
function workItem(work) {
  const [title, href] = {
    drain: [`Drain ${work.Node} ${work.Disk}`, addressOf("node", work.Node)],
    scrub: [`Scrub ${work.Number}`, "#/scrub"],
    moves: ["Requested moves", "#/moves"],
  }[work.Kind] ?? [`Autopilot: ${work.Kind}`, "#/autopilot"];
  const figures = [
    work.Progress == null ? count(work.Left, "partition") : `${number(work.Done)} of ${count(work.Done + work.Left, "partition")}`,
    work.BytesLeft > 0 && `${size(work.BytesLeft)} left`,
    work.SecsLeft > 0 && `ends in about ${age(work.SecsLeft)}`,
  ];
  return el("div.item.work",
    el("div.row.apart", el("a", { href }, title), badge(work.State)),
    work.Progress != null && bar(work.Progress, work.State === "failed" ? "bad" : "", title),
    el("small", figures.filter(Boolean).join(" · ")),
    work.Note && el("small", work.Note));
}
