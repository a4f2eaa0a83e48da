// Line charts of the master's history.

/** A line is broken where samples are further apart. */
const GAP_SECS = 200;
const SPAN_SECS_MIN = 600, TOOLTIPS_MAX = 72;

/** `hasTile`: the page also shows the current value, which the last sample would contradict.
 * @typedef {{name: string, of: (sample: Object) => number, colour?: string, hasTile?: boolean}} Series */

/** @type {(most: number, format: Function) => number} The top of an axis: round, and so is its half. */
function ceiling(most, format) {
  const unit = format === size ? 1024 ** Math.floor(Math.log2(Math.max(most, 1 << 20)) / 10) : 1;
  const step = unit * 10 ** Math.floor(Math.log10(Math.max(most / unit, 1)));
  return step * [2, 4, 6, 8, 10].find(it => it * step >= most);
}

/** @type {(title: string, samples: Object[], format: (value: number) => string, ...series: Series[]) => Element} */
function chart(title, samples, format, ...series) {
  if (!samples.length) return card(title, el("p.dim", "The first sample comes within two minutes."));
  const last = samples.at(-1), span = Math.max(SPAN_SECS_MIN, last.At - samples[0].At);
  const most = Math.max(...series.flatMap(it => samples.map(it.of))), top = ceiling(most, format);
  const x = sample => (100 - 100 * (last.At - sample.At) / span).toFixed(2);
  const runs = [];
  samples.forEach((it, at) => at > 0 && it.At - samples[at - 1].At <= GAP_SECS ? runs.at(-1).push(it) : runs.push([it]));
  const lines = series.map(({ of, colour = "" }, at) => el(`g.${colour}`, runs.map(run => {
    const d = `M${run.map(it => `${x(it)} ${(100 - 100 * of(it) / top).toFixed(1)}`).join("L")}h0`;
    return [at === 0 && el("path.area", { d: `${d}V100H${x(run[0])}Z` }), el("path.line", { d })];
  })));
  const values = sample => series.map(it => `${it.name} ${format(it.of(sample))}`);
  const each = Math.ceil(samples.length / TOOLTIPS_MAX), width = 100 * each * 60 / span, tooltips = [];
  for (let at = 0; at < samples.length; at += each) {
    const peak = samples.slice(at, at + each).reduce((a, b) => series[0].of(b) > series[0].of(a) ? b : a);
    const left = Math.min(100 - width, x(samples[at]));
    tooltips.push(el("rect", { x: left, width, height: 100 }, el("title", `${time(peak.At)}: ${values(peak).join(", ")}`)));
  }
  const picture = { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title}: at most ${format(most)} in ${age(span)}` };
  return el("section.card",
    el("div.row.apart", el("h2", title), el("span.row", values(last).map((it, at) => el(`small.toned.${series[at].colour ?? ""}`, series[at].hasTile ? series[at].name : it)))),
    el("div.chart",
      el("div.axis", [top, top / 2, 0].map(it => el("span", format(it)))),
      el("svg", picture, el("path", { d: "M0 0H100M0 50H100M0 100H100" }), lines, tooltips),
      el("div.row.apart", [1, 0.75, 0.5, 0.25, 0].map(it => el("span", time(last.At - span * it).slice(11, 16))))));
}

/** @type {(samples: Object[]) => Object<string, () => Element>} */
const charts = samples => ({
  capacity: () => chart("Capacity", samples, size, { name: "used", of: it => it.Used, hasTile: true }, { name: "total", of: it => it.Total, hasTile: true, colour: "idle" }),
  degraded: () => chart("Degraded partitions", samples, number, { name: "", of: it => it.Degraded, hasTile: true, colour: "warn" }),
  moved: () => chart("Bytes moved per minute", samples, size, { name: "", of: it => it.BytesMoved }),
  requests: () => chart("Master requests per second", samples, number, { name: "", of: it => it.RequestsPerSec }),
  latency: () => chart("Master latency", samples, it => `${number(it)} ms`,
    { name: "p99", of: it => it.P99Micros / 1000, colour: "second" }, { name: "p50", of: it => it.P50Micros / 1000 }),
});
/** @type {() => Promise<Object<string, () => Element>>} */
const getCharts = () => get("/status/history", {}, LARGE).then(charts);
