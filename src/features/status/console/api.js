// Reads the master's routes, and the page's own address.

/** Seconds for which a reply is reused. They bound what an open console costs the leader. */
const FRESH = 4, LIST = 20, LARGE = 60;
/** A reply of this many characters is reused for LARGE seconds, whatever was asked for. */
const LARGE_REPLY = 500_000;
const TIMEOUT_MS = 10_000, NO_PERMISSION = 57;
/** @type {Map<string, {until: number, data: Promise<any>}>} */
const replies = new Map();
/** @type {?string} Seconds; only `cfs-master inspect` sends it. */
let evidenceAge = null;

/**
 * The data of a route.
 * @param {string} path
 * @param {Object} [params]
 * @param {number} [reuseSecs]
 * @returns {Promise<any>}
 */
function get(path, params = {}, reuseSecs = FRESH) {
  const target = `${path}?${new URLSearchParams(params)}`, now = Date.now();
  for (const [key, reply] of replies) if (reply.until < now) replies.delete(key);
  if (!replies.has(target)) {
    const reply = { until: Infinity };
    reply.data = request(target).then(([data, length]) => {
      reply.until = now + 1000 * (length > LARGE_REPLY ? LARGE : reuseSecs);
      return data;
    });
    reply.data.catch(() => { reply.until = 0; });
    replies.set(target, reply);
  }
  return replies.get(target).data;
}

/**
 * Data and length of a reply. The cause of an error is the code of a refusal.
 * @type {(target: string) => Promise<[any, number]>}
 */
async function request(target) {
  const token = sessionStorage.getItem("token"), headers = { Accept: "application/json" };
  if (token) headers.Authorization = `Bearer ${token}`;
  // A proxy may serve the page below a path of its own.
  const url = location.origin + location.pathname.replace(/\/+$/, "") + target;
  const response = await fetch(url, { headers, cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
  evidenceAge = response.headers.get("x-cfs-evidence-age") ?? evidenceAge;
  const text = await response.text();
  if (!response.ok) throw new Error(`HTTP ${response.status}: ${text.slice(0, 200)}`);
  const reply = JSON.parse(text);
  if (reply.code !== 0) throw new Error(reply.msg, { cause: reply.code });
  return [reply.data, text.length];
}

/** @type {() => {path: string, query: URLSearchParams}} */
function address() {
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  return { path, query: new URLSearchParams(query) };
}

/**
 * This page's address with other parameters. An empty value removes one.
 * @type {(changes: Object) => string}
 */
function addressWith(changes) {
  const { path, query } = address();
  for (const [name, value] of Object.entries(changes)) value ? query.set(name, value) : query.delete(name);
  return `#/${path}?${query}`;
}

/** The pages of things, by their names in `ctl why`. */
const PLACES = { node: "nodes", volume: "volumes", move: "moves", "data-partition": "partitions/data", "meta-partition": "partitions/meta" };
/** @type {(kind: string, name: string|number) => string} */
const addressOf = (kind, name) => `#/${PLACES[kind]}/${encodeURIComponent(name).replaceAll("%3A", ":")}`;
