// The pages of nodes, volumes and partitions.

/** With more partitions, selecting from all of them is costly. */
const MANY_PARTITIONS = 10_000;

/** @returns {Promise<Element[]>} */
async function nodesPage() {
  const columns = [
    column.link("Address", "Addr", "node"), column.state(nodeStates), { name: "Kind", value: it => `${it.Kind} ${it.Media}` },
    column.text("Zone", "Zone"), column.text("Rack", "Rack"), ...USAGE_COLUMNS, column.number("Partitions", "Partitions"),
  ];
  const [nodes, zones] = await Promise.all([getNodes(), get("/status/zones", {}, LIST)]);
  const pools = zones.flatMap(({ Name, Space, Memory }) => [{ Name, Kind: "data", ...Space }, { Name, Kind: "meta", ...Memory }]);
  const ofZones = [column.text("Zone", "Name"), column.text("Nodes", "Kind"), column.number("Up", "Up"), ...USAGE_COLUMNS, column.number("Full in", "FullInSecs", age)];
  return [heading("Nodes"), table("All nodes", columns, nodes), table("Zones", ofZones, pools, "zone")];
}

/** @type {(addr: string) => Promise<Element[]>} */
async function nodePage(addr) {
  const it = await get("/status/node", { addr }), stores = ["data", "meta"].includes(it.Kind);
  const [why, partitions] = await Promise.all([get("/why", { node: addr }), stores && partitionTable({ node: addr }, it.Partitions)]);
  const drains = it.Drain && it.Drain.State !== "done" ? [it.Drain] : it.Disks.map(disk => disk.Drain).filter(Boolean);
  const details = facts({
    Kind: `${it.Kind} ${it.Media}`, Zone: it.Zone, Rack: it.Rack, Version: it.Version || "unknown", "Node set": it.NodeSet,
    [it.Kind === "meta" ? "Memory" : "Space"]: stores && el("span.row", usageText(it), it.Total > 0 && usage(it)),
    "Last report": it.HeardSecs != null && `${age(it.HeardSecs)} ago`,
  });
  return [
    heading(`Node ${it.Addr}`, ...nodeStates(it)),
    el("div.halves",
      card("Details", details, drains.map(workItem)),
      whyCard(why, stores && [ctl("ok-to-stop", it.Addr), ctl("node", "drain", it.Addr, "--dry-run")])),
    it.Kind === "data" && table("Disks", [column.text("Path", "Path"), column.state(), ...USAGE_COLUMNS, column.number("Partitions", "Partitions")], it.Disks),
    partitions,
  ];
}

/** @returns {Promise<Element[]>} */
async function volumesPage() {
  const columns = [
    column.link("Name", "Name", "volume"), column.state(), column.text("Owner", "Owner"), ...USAGE_COLUMNS,
    column.number("Inodes", "Inodes"), column.number("Replicas", "Replicas"), column.number("Degraded", "Degraded"),
  ];
  return [heading("Volumes"), table("All volumes", columns, await get("/status/volumes"))];
}

/** @type {(name: string) => Promise<Element[]>} */
async function volumePage(name) {
  const it = await get("/status/volume", { name });
  const [why, partitions] = await Promise.all([get("/why", { volume: name }, reuse(it.DataPartitions)), partitionTable({ volume: name }, it.DataPartitions)]);
  const details = facts({
    Owner: it.Owner, Space: el("span.row", usageText(it), usage(it)), Inodes: number(it.Inodes), Replicas: it.Replicas, Zones: it.Zones,
    Partitions: `${number(it.DataPartitions)} data, ${number(it.MetaPartitions)} meta; ${number(it.Degraded)} degraded`,
  });
  return [heading(`Volume ${it.Name}`, it.State), el("div.halves", card("Details", details), whyCard(why, ctl("fsck", it.Name))), partitions];
}

/** @type {(partitions: number) => number} */
const reuse = partitions => partitions > MANY_PARTITIONS ? LARGE : FRESH;
/** @type {(partition: Object) => string} */
const contents = it => it.Kind === "meta" ? count(it.Inodes, "inode") : size(it.Used);

/** @type {(scope: Object, partitions: number) => Promise<Element>} The master searches and sorts them. */
async function partitionTable(scope, partitions) {
  const state = tableState("Partitions", "state"), { search, sort, reverse, page } = state;
  const list = await get("/status/partitions", { ...scope, search, sort, reverse, offset: page * PAGE_ROWS, count: PAGE_ROWS }, reuse(partitions));
  const replica = it => el("span", link("node", it.Node), " ", tone(it.State) !== "good" && badge(it.State));
  const columns = [
    { name: "ID", value: it => link(`${it.Kind}-partition`, it.ID, `${it.Kind} ${it.ID}`) },
    column.state(), column.link("Volume", "Volume", "volume"), { name: "Used", value: contents, style: "number" },
    { name: "Replicas", show: it => el("span.row", it.Replicas.map(replica)), style: "wrap" },
    { name: "Move", show: it => link("move", it.Move) },
  ];
  return tablePage(scope.node || scope.volume ? "Partitions" : "All partitions", columns, list.Partitions, list.Count, state);
}

/** @returns {Promise<Element[]>} */
async function partitionsPage() {
  return [heading("Partitions"), await partitionTable({}, (await get("/status")).Partitions.Data)];
}

/** @type {(kind: string, id: string) => Promise<Element[]>} */
async function partitionPage(kind, id) {
  const it = await get("/status/partition", { id, meta: kind === "meta" });
  const why = await get("/why", { [`${it.Kind}Partition`]: id });
  const live = it.Replicas.filter(replica => tone(replica.State) === "good");
  const details = facts({
    Volume: link("volume", it.Volume), Used: contents(it), Replicas: `${live.length} of ${it.ReplicasWanted} up`, Move: it.Move && link("move", it.Move),
  });
  return [
    heading(`${it.Kind === "meta" ? "Meta" : "Data"} partition ${id}`, it.State),
    el("div.halves", card("Details", details), whyCard(why, ctl("why", `${it.Kind}-partition`, id))),
    table("Replicas", [column.link("Node", "Node", "node"), column.state(), column.text("Zone", "Zone"), column.text("Disk", "Disk")], it.Replicas),
  ];
}
