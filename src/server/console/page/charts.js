/** Runs in the browser: keeps five minutes of the node's Counters (view.ts), and draws their differences. */
const SPAN_MS_MIN = 30_000;
const SPAN_MS_MAX = 300_000;
const DIGITS = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

let previous = null;
let points = [];

export function drawCharts(counters) {
  // The node's clock begins anew with its process.
  if (previous === null || counters.atMs <= previous.atMs) points = [];
  else points.push(pointBetween(previous, counters));
  points = points.filter(({ atMs }) => counters.atMs - atMs <= SPAN_MS_MAX);
  previous = counters;
  document.getElementById('latencies').hidden = counters.latencies === null;
  draw('rates', { first: 'all', second: 'errors' }, DIGITS.format);
  draw('latencies', { first: 'median', second: 'p99' }, (usec) => `${DIGITS.format(usec / 1000)} ms`);
}

function pointBetween(before, after) {
  const { atMs } = after;
  // CONFIG RESETSTAT leaves a gap.
  if (after.commands < before.commands || after.errors < before.errors) return { atMs };
  const rate = (name) => ((after[name] - before[name]) * 1000) / (atMs - before.atMs);
  const counts =
    before.latencies && after.latencies ? after.latencies.map((count, i) => count - before.latencies[i]) : [];
  return {
    atMs,
    all: rate('commands'),
    errors: rate('errors'),
    median: quantile(counts, 0.5),
    p99: quantile(counts, 0.99),
  };
}

/** The upper bound of the bucket in microseconds; undefined if no command was answered. */
function quantile(counts, share) {
  let left = share * counts.reduce((sum, count) => sum + count, 0);
  if (!(left > 0)) return undefined;
  let bucket = 0;
  for (; left > counts[bucket]; bucket++) left -= counts[bucket];
  return 2 ** bucket;
}

function draw(id, lines, format) {
  const part = (selector) => document.getElementById(id).querySelector(selector);
  const highest = Math.max(1, ...points.flatMap((point) => Object.values(lines).map((name) => point[name] ?? 0)));
  const step = 10 ** Math.floor(Math.log10(highest));
  const top = Math.ceil(highest / step) * step;
  const spanMs = Math.max(SPAN_MS_MIN, previous.atMs - (points[0] ?? previous).atMs);
  part('.top').textContent = format(top);
  part('.since').textContent = `${Math.round(spanMs / 1000)} s ago`;
  for (const [line, name] of Object.entries(lines)) {
    const latest = points.at(-1)?.[name];
    part(`span.${line}`).textContent = `${name} ${latest === undefined ? '–' : format(latest)}`;
    part(`path.${line}`).setAttribute('d', pathOf(name, { top, spanMs }));
  }
}

function pathOf(name, { top, spanMs }) {
  const steps = points.map((point, i) => {
    if (point[name] === undefined) return '';
    const place = [(previous.atMs - point.atMs) / spanMs, point[name] / top]
      .map((share) => 100 - 100 * share)
      .join(' ');
    // A line of no length shows a lone point as a dot.
    return points[i - 1]?.[name] === undefined ? `M${place}h0` : `L${place}`;
  });
  return steps.join('');
}
