// The first page: is it healthy, how full is it, what is running and when will it end?

const WORK_SHOWN = 5;
/** From this many nodes on, a zone's picture is laid out only when it comes into view. */
const MANY_NODES = 100;

/** @returns {Promise<Element[]>} */
async function overviewPage() {
  const [status, health, nodes, history] = await Promise.all([get("/status"), get("/health"), getNodes(), getCharts()]);
  const more = status.Work.length > WORK_SHOWN && el("a", { href: "#/moves" }, `and ${status.Work.length - WORK_SHOWN} more`);
  const work = status.Work.length ? [status.Work.slice(0, WORK_SHOWN).map(workItem), more] : el("p.dim", "No work is running.");
  return [
    el("div.split",
      el("div.stack", healthCard(health), tiles(status), el("div.halves", history.capacity(), history.degraded(), history.requests(), history.latency())),
      el("div.stack", capacityCard(status), card("Running work", { id: "work" }, work), marginsCard(health), el("div.halves", history.moved()))),
    card("All nodes", nodePicture(nodes)),
  ];
}

/** @type {() => Promise<Object[]>} Read again at once when a node goes down or comes up. */
async function getNodes() {
  const status = await get("/status");
  return get("/status/nodes", { up: status.DataNodes.Up + status.MetaNodes.Up }, LIST);
}

/** @type {(health: Object) => Element} */
function healthCard(health) {
  const incidents = health.Incidents;
  const notes = [
    ...health.Quiet.map(it => `${it.What} for another ${age(it.LeftSecs)}${it.Reason && `: ${it.Reason}`}`),
    ...health.Autopilot.map(it => `Autopilot: ${it}`),
  ];
  return el("section.card", { id: "health" },
    el(`h1.toned.${tone(health.Status)}`, incidents.length ? count(incidents.length, "incident") : "Healthy"),
    incidents.length ? incidents.map(it => incident(it, health.Problems)) : el("p.dim", "No problems were found."),
    notes.map(it => el("small", it)));
}

/** @type {(it: Object, problems: Object[]) => Element} */
function incident(it, problems) {
  const own = problems.find(problem => problem.Code === it.Code);
  const subjects = it.Nodes.length ? it.Nodes.map(Name => ({ Kind: "node", Name })) : own?.Subjects.filter(subject => subject.Name) ?? [];
  return el(`div.item.problem.${tone(it.Severity)}`, { "data-code": it.Code },
    el("strong", it.Cause),
    facts({ Effect: it.Effect, Next: it.Next, "To do": it.Action }),
    it.Command && command(it.Command),
    el("div.row",
      [it.Code, ...it.Symptoms].map(code => code.startsWith("PARTITION") ? el("a.badge", { href: "#/partitions" }, code) : el("span.badge", code)),
      subjects.map(({ Kind, Name }) => link(Kind, Name))));
}

/** @type {(rows: Object[], ...more: Column[]) => Element} */
const mastersTable = (rows, ...more) => table("Masters", [
  column.text("ID", "ID"), column.text("Address", "Addr"), column.state(), column.text("Version", "Version"),
  column.number("Term", "Term"), column.number("Index", "Index"), ...more,
], rows, "id");

/** @type {(group: Object) => Element[]} Shown in place of every page. */
function noQuorumPage({ Incident, Masters, LastKnown, SeenFrom }) {
  return [
    el("section.card", el("h1.toned.bad", "No quorum"), incident(Incident, []), el("small", `As seen from ${SeenFrom}.`)),
    mastersTable(Masters),
    LastKnown
      ? card(`Last known state, ${age(LastKnown.AgeSecs)} ago`, LastKnown.Problems.map(it => el("p", it)), el("div.stale", tiles(LastKnown.Summary)))
      : card("Last known state", el("p.dim", "This master has not heard a leader since its start.")),
  ];
}

/** @type {(status: Object) => Element} */
function tiles({ DataNodes, MetaNodes, Masters, Volumes, Partitions }) {
  const tile = (title, href, total, colour, note) =>
    el("a.card.tile", { href }, el("span.dim", title), el("span.figure", number(total)), el(`small.toned.${colour}`, note));
  const up = ({ Total, Up, Down }) => Down ? ["bad", `${number(Down)} down`] : [Up === Total ? "good" : "idle", `${number(Up)} up`];
  const active = Masters.filter(it => it.Active).length, { Data, Meta, Degraded, Unavailable } = Partitions;
  const trouble = Unavailable ? ["bad", `${number(Unavailable)} unavailable`] : [Degraded ? "warn" : "good", `${number(Degraded)} degraded`];
  return el("div.tiles",
    tile("Data nodes", "#/nodes?nodes=data", DataNodes.Total, ...up(DataNodes)),
    tile("Meta nodes", "#/nodes?nodes=meta", MetaNodes.Total, ...up(MetaNodes)),
    tile("Masters", "#/masters", Masters.length, ...up({ Total: Masters.length, Up: active, Down: Masters.length - active })),
    tile("Partitions", "#/partitions", Data + Meta, ...trouble),
    tile("Volumes", "#/volumes", Volumes, "idle", ""));
}

/** @type {(room: Object[]) => string[]} */
function roomLines(room) {
  const short = room.filter((it) => !(it.CanCreate && it.CanHeal)).map((it) => it.Text);
  if (short.length || !room.length) return short;
  return ["In each zone a volume fits, and the largest machine can be healed."];
}

/** @type {(status: Object) => Element} */
function capacityCard({ Space, Memory, Reserved = 0, SpaceForecast, MemoryForecast, Room = [] }) {
  return card("Capacity", { id: "capacity" },
    el("div.row",
      el(`div.ring.figure.${fillTone(fill(Space))}`, { share: fill(Space) }, Space.Total ? percent(fill(Space)) : "–"),
      facts({ Used: size(Space.Used), Reserved: Reserved && size(Reserved), Free: size(Math.max(0, Space.Total - Space.Used - Reserved)), Total: size(Space.Total) })),
    SpaceForecast && el("small", SpaceForecast),
    el("div.item",
      el("div.row.apart", "Meta memory", el("small", usageText(Memory))),
      bar(fill(Memory), fillTone(fill(Memory)), "meta memory")),
    MemoryForecast && el("small", MemoryForecast),
    ...roomLines(Room).map((line) => el("small", line)),
    el("small", "Raw capacity of the nodes that are up."));
}

/** @type {(health: Object) => Element} */
function marginsCard(health) {
  const kinds = { Masters: "Masters", DataNodes: "Data nodes", MetaNodes: "Meta nodes", Racks: "Racks", Zones: "Zones" };
  const rows = Object.entries(kinds).filter(([key]) => health[key]).map(([key, name]) => el("tr", el("td", name), el("td.number", health[key].Working), el("td.number", health[key].Whole)));
  return card("Failures tolerated",
    el("table", el("tr", el("th", "Without"), el("th.number", "downtime"), el("th.number", "data loss")), rows),
    health.Limits.map(it => el("small", it)));
}

/** @type {(node: Object) => string[]} */
const nodeStates = node => [node.State, ...node.Flags];

/** @type {(nodes: Object[]) => any[]} By zone, with the worst first. */
function nodePicture(nodes) {
  const zones = new Map(nodes.map(it => [it.Zone, []]));
  nodes.forEach(it => zones.get(it.Zone).push([rank(nodeStates(it)), it]));
  const shape = ([worst, it]) => el(`a.node.${Object.keys(TONES)[worst]}`, { href: addressOf("node", it.Addr), share: fill(it) },
    it.Addr, el("small", [it.Kind, it.State === "up" && it.Total ? percent(fill(it)) : it.State, ...it.Flags].join(" · ")));
  return [...zones].map(([zone, all]) => [
    el("h3", el("bdi", zone || "No zone"), " ", el("small", count(all.length, "node"))),
    el(`div.nodes.${all.length > MANY_NODES ? "many" : ""}`, all.sort(([a], [b]) => a - b).map(shape)),
  ]);
}
