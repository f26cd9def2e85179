// Charts of lag, queue length and throughput, drawn by dygraphs, with text equivalents.

import {byId, fill, h} from './dom.js';
import {clock, count, duration, plural, rate} from './format.js';

/* global Dygraph */

// The built-in legend sets styles that the Content Security Policy forbids. We use a text legend.
Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend);

// `minRange` is the minimum range of the y axis, and `width` is the width of its labels.
const kCharts = [
  {field: 'lag_ms', title: 'Lag', show: duration, axis: duration, width: 44, minRange: 1000},
  {field: 'tasks', title: 'Queue', show: (value) => plural(value, 'write', 'writes'),
   axis: count, width: 44, minRange: 10},
  {field: 'bytes_per_second', title: 'Bytes', show: rate, width: 64, minRange: 1024,
   axis: (value) => rate(value).replace(/\.0+ /, ' ')},
  {field: 'writes_per_second', title: 'Writes', show: perSecond, axis: perSecond, width: 44,
   minRange: 10},
];
// Dash patterns distinguish the series without relying on colour.
const kPatterns = [null, [7, 3], [2, 2], [9, 3, 2, 3]];
const kColours = 4;

// Lengths of the time axis, in ms: the minimum, and the maximum whose labels include seconds.
const kMinTimeSpan = 60_000;
const kMaxSpanWithSeconds = 240_000;

/** The graph of each chart, by field, with the inputs that it was last drawn from. */
const drawn = new Map();

function perSecond(value) {
  return `${count(value)}/s`;
}

export function showCharts(group, history, colours) {
  const names = [...history.targets.keys()];
  const from = Math.max(0, history.at.findIndex((at) => at >= axisStart(history)));
  fill(byId('charts'), kCharts.map((chart) => figure(group, chart, names, history, from)));
  for (const chart of kCharts) draw(group, chart, names, history, colours);
}

/** Returns the start of the time axis, which is shortened while there is little history. */
function axisStart(history) {
  const until = history.at.at(-1) ?? 0;
  const first = Math.min(history.at[0] ?? 0, until - kMinTimeSpan);
  return Math.max(until - Number(byId('range').value), first);
}

function figure(group, chart, names, history, from) {
  return h('figure', {'data-key': `${group.name} ${chart.field}`},
           h('figcaption', null, h('h3', null, chart.title), h('ul', {class: 'legend'},
             names.map((name, i) => legend(chart, name, i, history, from)))),
           h('div', {class: 'plot', 'data-opaque': true, 'aria-hidden': 'true',
                     id: plotId(group, chart)}));
}

function legend(chart, name, i, history, from) {
  const series = history.targets.get(name);
  const values = series[chart.field].slice(from).filter((value) => value !== null);
  const last = series[chart.field].at(-1) ?? null;
  const missing = (series.tasks.at(-1) ?? null) === null ? 'not a target now' : 'no data yet';
  const now = last === null ? missing : chart.show(last);
  const peak = values.length ? `, most ${chart.show(Math.max(...values))}` : '';
  return h('li', {'data-key': name},
           h('span', {class: `swatch series-${i % kColours}`, 'aria-hidden': 'true'}), name,
           ` ${now}`, h('span', {class: 'quiet'}, peak));
}

function plotId(group, chart) {
  return `plot ${group.name} ${chart.field}`;
}

function draw(group, chart, names, history, colours) {
  const id = plotId(group, chart);
  const container = byId(id);
  const previous = drawn.get(chart.field);
  const key = `${id} ${names.join('\n')} ${colours.join(' ')}`;
  const options = optionsOf(chart, names, history, colours);
  if (previous?.key === key && previous.container === container) {
    if (previous.last !== history.last || previous.range !== byId('range').value) {
      previous.graph.updateOptions(options);
    }
  } else {
    previous?.graph.destroy();
    drawn.delete(chart.field);
    if (names.length === 0 || history.at.length === 0) return;
    drawn.set(chart.field, {key, container, graph: new Dygraph(container, options.file, options)});
  }
  Object.assign(drawn.get(chart.field), {last: history.last, range: byId('range').value});
}

function optionsOf(chart, names, history, colours) {
  const series = names.map((name) => history.targets.get(name)[chart.field]);
  const until = history.at.at(-1);
  const peak = Math.max(chart.minRange, ...series.flat().filter((value) => value !== null));
  const [grid, ...lines] = colours;
  const digits = until - axisStart(history) < kMaxSpanWithSeconds ? 8 : 5;
  return {
    file: history.at.map((at, i) => [new Date(at), ...series.map((values) => values[i])]),
    labels: ['time', ...names],
    colors: names.map((_, i) => lines[i % lines.length]),
    series: Object.fromEntries(names.map((name, i) =>
      [name, {strokePattern: kPatterns[i % kPatterns.length]}])),
    dateWindow: [axisStart(history), until],
    valueRange: [0, 1.1 * peak],
    strokeWidth: 2,
    // A single sample draws no line, so draw points until there are more.
    drawPoints: history.at.length < 3,
    pointSize: 2,
    labelsKMG2: chart.field === 'bytes_per_second',
    interactionModel: {},
    highlightCircleSize: 0,
    gridLineColor: grid,
    axisLineColor: grid,
    axisLabelFontSize: 12,
    axes: {
      x: {axisLabelFormatter: (at) => clock(at.getTime(), at.getTime()).slice(0, digits),
          pixelsPerLabel: 90},
      y: {axisLabelFormatter: chart.axis, axisLabelWidth: chart.width, pixelsPerLabel: 30},
    },
  };
}
