// The pages of moves, autopilot, scrub, masters, events and audit.

/** Moves and audit entries that a page loads. */
const LOADED_MAX = 1000;

/** @type {(rows: Object[], ...words: any[]) => Element|false} Names the command that lists what was not loaded. */
const rest = (rows, ...words) => rows.length === LOADED_MAX && el("div.card", `Only ${number(LOADED_MAX)} are loaded. For more:`, ctl(...words));
/** @type {(it: Object) => string} */
const kindOf = it => it.Kind === "mp" ? "meta" : "data";
/** @type {Column} */
const PARTITION_COLUMN = {
  name: "Partition", value: it => it.PartitionID, show: it => link(`${kindOf(it)}-partition`, it.PartitionID, `${kindOf(it)} ${it.PartitionID}`),
};
/** @type {Column[]} */
const WAY_COLUMNS = [column.link("From", "From", "node"), column.link("To", "To", "node")];

/** @returns {Promise<Element[]>} */
async function movesPage() {
  const [status, moves, past] = await Promise.all([get("/status"), get("/moves", { count: LOADED_MAX }), get("/moves", { history: true, count: LOADED_MAX })]);
  const columns = [
    column.link("Move", "Number", "move"), column.state(it => [it.Ending ?? it.Phase]), PARTITION_COLUMN, column.link("Volume", "VolName", "volume"), ...WAY_COLUMNS,
  ];
  const note = it => it.WaitsFor || it.Error;
  const progress = { name: "Progress", value: note, show: it => it.Phase === "repairing" && it.Progress != null ? bar(it.Progress, "", "copied") : note(it), style: "wrap" };
  return [
    heading("Moves"),
    card("Running work", status.Work.length ? el("div.halves", status.Work.map(workItem)) : el("p.dim", "No work is running.")),
    table("In progress", [...columns, progress], moves), rest(moves, "move", "list", "--count", 100000),
    table("Finished", [...columns, column.number("Copied", "BytesCopied", size), column.time("Ended", "EndedAt")], past, "-ended"),
    rest(past, "move", "history", "--count", 4096),
  ];
}

/** @type {(number: string) => Promise<Element[]>} */
async function movePage(number) {
  const it = await get("/moves", { number });
  const details = facts({
    Partition: PARTITION_COLUMN.show(it), Volume: link("volume", it.VolName), From: link("node", it.From), To: link("node", it.To),
    Copied: size(it.BytesCopied), "Verified by": it.Proof, Requested: time(it.AskedAt), Ended: it.EndedAt && time(it.EndedAt),
  });
  const why = facts({ "Requested by": it.Actor, Reason: it.Why, "Waits for": it.WaitsFor, "Failed attempts": it.Failures, "Last error": it.Error });
  return [
    heading(`Move ${it.Number}`, it.Ending ?? it.Phase),
    el("div.halves", card("Details", details), card("Why", why, !it.Ending && ctl("move", "cancel", it.Number, "--dry-run"))),
    table("Steps", [column.time("Time", "Time"), column.text("Step", "Step"), column.text("Error", "Error", "wrap")], it.Steps, "time"),
  ];
}

/** @returns {Promise<Element[]>} */
async function autopilotPage() {
  const [it, health] = await Promise.all([get("/autopilot"), get("/health")]), settings = it.Settings;
  const words = name => name.replaceAll("-", " "), share = value => `${number(value)}%`;
  const obstacles = duty => [duty.Brake ?? [], duty.Blocked.map(it => `${it.Obstacle} (${it.Partitions})`)].flat().map(words).join(", ");
  const duties = [
    { ...column.text("Duty", "Duty"), order: duty => it.Duties.indexOf(duty) }, { ...column.state(duty => [duty.RunsOnce ? "once" : duty.Mode]), name: "Mode" },
    column.number("Running", "Running"), column.number("Waiting", "Waiting"), column.number("Left", "BytesLeft", size),
    column.number("Time needed", "SecsLeft", age), { name: "Held by", value: obstacles, style: "wrap" },
  ];
  const budgets = facts({
    Hold: it.HoldSecs && `for another ${age(it.HoldSecs)} ${it.HoldReason}`, "Heals after": age(settings.WaitSecs),
    Copies: `${settings.NodeCopies} per node, ${settings.DiskCopies} per disk`,
    "Balanced in 24 h": size(it.BalancedBytes) + (settings.BalanceGiB ? ` of ${size(settings.BalanceGiB * 2 ** 30)}` : ""), "Window (UTC)": settings.Window,
  });
  const advice = health.Autopilot.length ? health.Autopilot.map(note => el("p", note)) : el("p.dim", "No move is running or advised.");
  const spread = ["Lowest", "Mean", "Highest"].map(name => column.number(name, `${name}Percent`, share));
  const proposed = [PARTITION_COLUMN, ...WAY_COLUMNS, column.number("Size", "Bytes", size), { name: "Cause", value: move => words(move.Cause) }];
  return [
    heading("Autopilot"),
    el("div.halves", card("Now", advice, ctl("autopilot", "plan")), card("Budgets", budgets)),
    table("Duties", duties, it.Duties, "duty"),
    table(`Slow nodes and disks: ${settings.SlowMode ?? "off"}`, [column.link("Node", "Node", "node"), column.text("Plan", "Text", "wrap")], it.Slow ?? [], "node"),
    table("Unreachable nodes", [column.link("Node", "Addr", "node"), column.number("For", "Secs", age), column.text("Plan", "Text", "wrap")], it.Unreachable, "node"),
    table("Advised moves", proposed, it.Duties.flatMap(duty => duty.Moves), "cause"),
    table("Usage of data nodes by zone", [column.text("Zone", "Zone"), column.text("Medium", "Media"), column.number("Nodes", "Nodes"), ...spread], it.Spread, "zone"),
  ];
}

/** @returns {Promise<Element[]>} */
async function scrubPage() {
  const [it, status] = await Promise.all([get("/scrub/status"), get("/status")]), settings = it.Settings;
  const every = hours => hours ? `every ${hours % 24 ? `${hours} h` : age(hours * 3600)}` : "off";
  const schedule = facts({
    Scrub: every(settings.IntervalHours), "Deep scrub": every(settings.DeepIntervalHours), "Read limit": `${settings.ScrubMiB} MiB/s; ${settings.DiskMiB} MiB/s per disk`,
  });
  const running = status.Work.filter(work => work.Kind === "scrub").map(workItem);
  const findings = [
    PARTITION_COLUMN, column.link("Volume", "VolName", "volume"), column.text("Extent", "Extent"), column.text("Finding", "Kind"),
    { name: "Damaged replica", value: it => it.Nodes.join(), show: it => it.Certain ? el("span.row", it.Nodes.map(node => link("node", node))) : "unknown" },
    column.time("Since", "Since"),
  ];
  const runs = [
    column.text("Scrub", "Number"), column.state(run => [run.Stopped ? "stopped" : run.EndedAt ? "done" : "running"]), column.text("Scope", "Scope"),
    { name: "Depth", value: run => run.Deep ? "all bytes" : "sizes and CRCs" }, column.number("Compared", "Compared"), column.number("Skipped", "Skipped"),
    column.number("Read", "BytesRead", size), column.time("Started", "StartedAt"),
  ];
  return [
    heading("Scrub"),
    el("div.halves",
      card("Now", running.length ? running : el("p.dim", "No scrub is running."), ctl("scrub", it.FindingCount ? "--repair" : "--deep", "--wait"), it.FindingCount > 0 && ctl("files", "--findings")),
      card("Schedule", schedule)),
    table("Findings", findings, it.Findings, "-since"),
    ...it.MetaFindings?.length ? [table("Meta findings", [column.text("Meta partition", "PartitionID"), column.text("Finding", "Text")], it.MetaFindings)] : [],
    table("Runs", runs, [...it.Running, ...it.Ended], "-scrub"),
  ];
}

/** @returns {Promise<Element[]>} */
async function mastersPage() {
  const [status, group, history] = await Promise.all([get("/status"), get("/status/masters"), getCharts()]);
  const rows = group.Masters.map(it => ({ ...status.Masters.find(({ ID }) => ID === it.ID), ...it }));
  const members = mastersTable(rows, column.number("Log entries behind", "Behind"), column.number("Clock skew", "ClockAhead", secs => `${secs} s`));
  return [heading("Masters"), members, el("div.halves", history.requests(), history.latency())];
}

/** @returns {Promise<Element[]>} */
async function eventsPage() {
  const all = await get("/status/events", { count: LOADED_MAX });
  const kinds = { dp: "data-partition", mp: "meta-partition", move: "move" };
  const linked = word => {
    const [kind, id] = word.split(":");
    return kinds[kind] ? link(kinds[kind], id, word) : link("node", word);
  };
  const text = it => it.Text.split(/\b((?:dp|mp|move|\d+\.\d+\.\d+\.\d+):\d+)/).map((part, at) => at % 2 && !/^(master|election|request)/.test(it.Kind) ? linked(part) : part);
  const columns = [column.time("Time", "At"), column.text("Kind", "Kind"), { ...column.text("Event", "Text", "wrap"), show: text }];
  return [heading("Events"), table("Latest events", columns, all, "-time"), rest(all, "events", "--since", "7d")];
}

/** @returns {Promise<Element[]>} */
async function auditPage() {
  const all = await get("/audit", { count: LOADED_MAX });
  const columns = [
    column.time("Time", "At"), { name: "Caller", value: it => [it.By, it.From].filter(Boolean).join(" from ") },
    column.text("Route", "Route"), column.link("Volume", "Volume", "volume"), column.text("Parameters", "Asked", "wrap"),
  ];
  return [heading("Audit"), table("Changes", columns, all, "-time"), rest(all, "audit")];
}
