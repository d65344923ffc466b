/**
 * Draws the node's history (history.ts) with uPlot. The right edge is always the present, and a line is broken wherever
 * samples are missing. The page keeps the samples that it has seen, so a restart of the node shows as a gap.
 */
import { byId, element } from './dom.js';
import uPlot from './uplot.js';

const SPANS = new Map([
  ['1 min', 60],
  ['5 min', 300],
  ['15 min', 900],
  ['1 h', 3600],
]);
const SPAN_SECONDS_MAX = 3600;
const HEIGHT = 150;
const DIGITS = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, notation: 'compact' });
const DARK = matchMedia('(prefers-color-scheme: dark)');

const CHARTS = [
  {
    title: 'Commands per second',
    lines: [
      { label: 'all', color: '--accent', read: (point) => point.commands ?? null },
      { label: 'errors', color: '--bad', read: (point) => point.errors ?? null },
    ],
  },
  {
    title: 'Latency in ms',
    lines: [
      { label: 'median', color: '--accent', read: (point) => divided(point.medianUsec, 1000) },
      { label: 'p99', color: '--second', read: (point) => divided(point.p99Usec, 1000) },
    ],
  },
  {
    title: 'Memory in MiB',
    lines: [{ label: 'process', color: '--accent', read: (point) => divided(point.memoryBytes, 2 ** 20) }],
  },
];

/** Samples, each with its time on this machine's clock in `seconds`. A point without values marks a gap. */
let points = [];
/** The run of the node and the time of its last sample. */
let known = { run: '', after: 0 };
let isCurrent = false;
/** Null: the shortest span that shows all samples. */
let chosenSpan = null;
let plots = [];

for (const [label, seconds] of SPANS) {
  const button = element('button', [label], { type: 'button' });
  button.addEventListener('click', () => {
    chosenSpan = seconds;
    redraw();
  });
  byId('spans').append(button);
}
DARK.addEventListener('change', () => {
  for (const { plot } of plots) plot.redraw();
});
new ResizeObserver(() => {
  for (const { plot, frame } of plots)
    if (frame.clientWidth > 0) plot.setSize({ width: frame.clientWidth, height: HEIGHT });
}).observe(byId('plots'));

/** They ask the node for the samples that the page does not have yet. */
export function historyParameters() {
  return known;
}

/** `history` is null while the node does not answer. */
export function drawCharts(history) {
  if (history !== null) addSamples(history);
  isCurrent = history !== null && history.nowMs - known.after <= history.gapMs && known.run === history.run;
  points = points.filter(({ seconds }) => seconds > Date.now() / 1000 - SPAN_SECONDS_MAX);
  if (plots.length === 0) {
    // All figures come first, because each takes a share of the width.
    plots = CHARTS.map(addFigure).map((figure) => ({ ...figure, plot: createPlot(figure) }));
  }
  redraw();
}

function addSamples({ run, nowMs, gapMs, samples }) {
  const receivedMs = Date.now();
  for (const sample of samples) {
    const seconds = (receivedMs - (nowMs - sample.atMs)) / 1000;
    const before = points.at(-1)?.seconds ?? -Infinity;
    const followsGap = points.length > 0 && (run !== known.run || sample.atMs - known.after > gapMs);
    known = { run, after: sample.atMs };
    if (seconds <= before) continue;
    if (followsGap) points.push({ seconds: (before + seconds) / 2 });
    points.push({ ...sample, seconds });
  }
}

function redraw() {
  const now = Date.now() / 1000;
  const covered = now - (points[0]?.seconds ?? now);
  const span = chosenSpan ?? [...SPANS.values()].find((seconds) => seconds >= covered) ?? SPAN_SECONDS_MAX;
  for (const button of byId('spans').children)
    button.setAttribute('aria-pressed', SPANS.get(button.textContent) === span);
  byId('shading').hidden = !points.some(({ seconds, leaderless }) => leaderless > 0 && seconds > now - span);
  for (const figure of plots) {
    const columns = figure.chart.lines.map(({ read }) => points.map(read));
    figure.plot.setData([points.map(({ seconds }) => seconds), ...columns], false);
    figure.plot.setScale('x', { min: now - span, max: now });
    showValues(figure, figure.plot.cursor.idx ?? null);
    const runs = columns[0].filter((value, i) => value !== null && (columns[0][i - 1] ?? null) === null).length;
    figure.frame.setAttribute('aria-label', `${figure.chart.title} over time, with ${Math.max(0, runs - 1)} gaps`);
  }
}

function addFigure(chart) {
  const values = chart.lines.map(() => element('b', []));
  const keys = chart.lines.map(({ label, color }, i) =>
    element('span', [`${label} `, values[i]], { class: 'line', 'data-color': color }),
  );
  const time = element('span', [], { class: 'note' });
  const frame = element('div', [], { role: 'img' });
  const caption = element('figcaption', [element('h3', [chart.title, time]), element('p', keys)]);
  byId('plots').append(element('figure', [caption, frame]));
  return { chart, values, time, frame };
}

/** The values under the pointer; without one, the current values. */
function showValues({ chart, values, time }, index) {
  const point = index === null ? (isCurrent ? points.at(-1) : undefined) : points[index];
  time.textContent = index === null || point === undefined ? '' : clockTime(point.seconds, 'medium');
  chart.lines.forEach(({ read }, i) => {
    const value = read(point ?? {});
    values[i].textContent = value === null ? '–' : DIGITS.format(value);
  });
}

function createPlot(figure) {
  const { chart, frame } = figure;
  const axis = {
    stroke: () => colorOf('--quiet'),
    font: '11px system-ui, sans-serif',
    ticks: { show: false },
    grid: { stroke: () => colorOf('--faint'), width: 1 },
  };
  const options = {
    width: frame.clientWidth,
    height: HEIGHT,
    padding: [8, 8, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: 'load' }, bind: { dblclick: () => null } },
    scales: { x: { auto: false }, y: { range: (_, _min, max) => [0, max > 0 ? max * 1.15 : 1] } },
    axes: [
      {
        ...axis,
        size: 24,
        space: 80,
        values: (_, ticks, _axis, _space, step) => ticks.map((tick) => clockTime(tick, step < 60 ? 'medium' : 'short')),
      },
      { ...axis, size: 40, space: 28, values: (_, ticks) => ticks.map(DIGITS.format) },
    ],
    series: [
      {},
      ...chart.lines.map(({ color }, i) => ({
        stroke: () => colorOf(color),
        ...(i === 0 ? { fill: () => colorOf('--area') } : {}),
        width: 1.5,
        points: { show: false, filter: lonePoints, size: 4, fill: () => colorOf(color) },
      })),
    ],
    hooks: { drawClear: [shadeLeaderless], setCursor: [(plot) => showValues(figure, plot.cursor.idx ?? null)] },
  };
  return new uPlot(options, [[], ...chart.lines.map(() => [])], frame);
}

/** A sample between two gaps has no line, so it is drawn as a dot. */
function lonePoints({ data }, line) {
  const has = (i) => (data[line][i] ?? null) !== null;
  return [...data[line].keys()].filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}

function shadeLeaderless(plot) {
  const { ctx, bbox } = plot;
  const xOf = ({ seconds }) => Math.round(Math.max(bbox.left, plot.valToPos(seconds, 'x', true)));
  ctx.save();
  ctx.fillStyle = colorOf('--bad-wash');
  points.forEach((point, i) => {
    if (!(point.leaderless > 0) || points[i - 1]?.leaderless === undefined) return;
    ctx.fillRect(xOf(points[i - 1]), bbox.top, xOf(point) - xOf(points[i - 1]), bbox.height);
  });
  ctx.restore();
}

function divided(value, divisor) {
  return typeof value === 'number' ? value / divisor : null;
}

function clockTime(seconds, timeStyle) {
  return new Date(seconds * 1000).toLocaleTimeString([], { timeStyle, hourCycle: 'h23' });
}

function colorOf(name) {
  return getComputedStyle(document.documentElement).getPropertyValue(name);
}
