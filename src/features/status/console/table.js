// Tables with search, sort and pages. Their state is in the page's address, so it can be shared.

const PAGE_ROWS = 50;
const COLLATOR = new Intl.Collator("en", { numeric: true });

/**
 * @typedef {Object} Column
 * @property {string} name
 * @property {(row: any) => string|number} [value] What is searched and sorted. Without it, there is no sorting.
 * @property {(row: any) => number} [order] Sorted in place of the value.
 * @property {(row: any) => any} [show] Shown in place of the value.
 * @property {string} [style] "number" or "wrap".
 *
 * @typedef {{id: string, search: string, sort: string, reverse: boolean, page: number}} TableState
 */

/** @type {Object<string, (...args: any[]) => Column>} */
const column = {
  text: (name, key, style) => ({ name, value: it => it[key], style }),
  number: (name, key, format = number) => ({ name, value: it => it[key], show: it => it[key] == null ? "–" : format(it[key]), style: "number" }),
  link: (name, key, kind) => ({ name, value: it => it[key], show: it => link(kind, it[key]) }),
  time: (name, key) => ({ name, value: it => it[key] ?? "", show: it => it[key] ? time(it[key]) : "–" }),
  state: (of = it => [it.State]) => ({ name: "State", value: it => of(it).join(" "), order: it => rank(of(it)), show: it => badges(of(it)) }),
};
/** @type {Column[]} */
const USAGE_COLUMNS = [
  { name: "Usage", value: it => percent(fill(it)), order: fill, show: usage },
  ...[["Used", "Used"], ["Size", "Total"]].map(([name, key]) => ({ ...column.number(name, key), show: it => it.Total ? size(it[key]) : "–" })),
];

/** @type {(title: string, sorted: string) => TableState} `sorted` is a column in lower case, with "-" for descending. */
function tableState(title, sorted) {
  const id = title.split(" ").at(-1).toLowerCase(), { query } = address();
  const sort = query.get(`${id}.sort`) ?? sorted, page = Math.max(0, parseInt(query.get(`${id}.page`)) || 0);
  return { id, search: query.get(id) ?? "", sort: sort.replace(/^-/, ""), reverse: sort.startsWith("-"), page };
}

/** @type {(title: string, columns: Column[], rows: Object[], sorted?: string) => Element} */
function table(title, columns, rows, sorted = "state") {
  const state = tableState(title, sorted), words = state.search.toLowerCase().split(" ").filter(Boolean);
  const found = rows.filter(row => words.every(word => columns.some(it => String(it.value?.(row) ?? "").toLowerCase().includes(word))));
  const by = columns.find(it => it.value && it.name.toLowerCase() === state.sort) ?? columns[0];
  const keyed = found.map(row => [(by.order ?? by.value)(row), row]);
  keyed.sort(([a], [b]) => typeof a === "string" ? COLLATOR.compare(a, b) : a - b);
  if (state.reverse) keyed.reverse();
  const shown = keyed.slice(state.page * PAGE_ROWS, (state.page + 1) * PAGE_ROWS).map(([, row]) => row);
  return tablePage(title, columns, shown, found.length, state);
}

/** @type {(title: string, columns: Column[], rows: Object[], total: number, state: TableState) => Element} */
function tablePage(title, columns, rows, total, { id, search, sort, reverse, page }) {
  const head = ({ name, value, style = "" }) => {
    const key = name.toLowerCase(), isSorted = key === sort;
    const href = addressWith({ [`${id}.sort`]: isSorted && !reverse ? `-${key}` : key, [`${id}.page`]: "" });
    return el(`th.${style}`, { "aria-sort": isSorted ? (reverse ? "descending" : "ascending") : null }, value ? el("a", { href }, name) : name);
  };
  const line = row => el("tr", columns.map(it => el(`td.${it.style ?? ""}`, { "data-name": it.name }, (it.show ?? it.value)(row))));
  const pages = Math.ceil(total / PAGE_ROWS);
  const turn = (text, to) => to >= 0 && to < pages ? el("a", { href: addressWith({ [`${id}.page`]: to }) }, text) : el("span.dim", text);
  return el("section.card", { id },
    el("div.row.apart",
      el("h2", title, " ", el("small", number(total))),
      el("input", { type: "search", name: id, value: search, placeholder: "Search", "aria-label": `Search ${title}`, hidden: total || search ? null : "" })),
    total > 0
      ? el("div.scroll", el("table", el("thead", el("tr", columns.map(head))), el("tbody", rows.map(line))))
      : el("p.dim", search ? "Nothing matches." : "None."),
    (pages > 1 || page > 0) && el("div.row", turn("Previous", Math.min(page, pages) - 1), `Page ${page + 1} of ${number(pages)}`, turn("Next", page + 1)));
}
