// Charts of lag, queue length and throughput, drawn by dygraphs, with moves of the primary marked.

import {api, get} from './api.js';
import {clock, count, duration, rate} from './format.js';
import {useLayoutEffect, useLoad, useRef, useState} from './state.js';
import {html, loaded} from './ui.js';

/* global Dygraph */

// The built-in legend sets styles that the Content Security Policy forbids.
Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend);

// `minRange` is the minimum range of the y axis.
const kCharts = {
  lag_ms: {title: 'Lag', format: duration, minRange: 1000},
  tasks: {title: 'Queued writes', format: count, minRange: 10},
  bytes_per_second: {title: 'Throughput', format: (value) => rate(value).replace(/\.0+ /, ' '), minRange: 1024},
  writes_per_second: {title: 'Replicated writes', format: (value) => `${count(value)}/s`, minRange: 10},
};
// Dash patterns distinguish the series without relying on colour.
const kPatterns = [null, [7, 3], [2, 2], [9, 3, 2, 3]];
const kSampleInterval = 5000;
const kMinTimeSpan = 60_000;
const kMaxSpanWithSeconds = 360_000;
const kLabelHeight = 14;
const kLabelGap = 6;

export function useHistory(group) {
  return useLoad(() => get(api`/groups/${group.name}/history`), [group.name], kSampleInterval);
}

/** Charts the last `range` ms. `history` and `events` come from useHistory and useEvents. */
export function Charts({fields = Object.keys(kCharts), history, events, range}) {
  return loaded(history, (samples) => {
    const moves = movesIn(events.data?.events ?? []);
    const end = Math.max(samples.at_ms.at(-1) ?? Date.now(), ...moves.map(({at}) => at));
    const start = Math.max(end - range, Math.min(samples.at_ms[0] ?? end, end - kMinTimeSpan));
    const marks = moves.filter(({at}) => at >= start);
    return html`
      <div class="columns" id="charts">
        ${fields.map((field) => html`<${Chart} key=${field} ...${{field, samples, marks, start, end}}/>`)}
      </div>`;
  });
}

/** A node reports a failover as failover_triggered, directly followed by primary_moved. */
function movesIn(events) {
  return events.flatMap(({event, at_ms: at, target}, i) => {
    const kind = events[i - 1]?.event === 'failover_triggered' ? 'Failover' : 'Switchover';
    return event === 'primary_moved' ? {at, text: `${kind} to ${target}`} : [];
  });
}

function Chart(props) {
  const {field, samples, marks, start, end} = props;
  const {title, format} = kCharts[field];
  const plot = useRef();
  const graph = useRef();
  const [hovered, setHovered] = useState(-1);
  useLayoutEffect(() => {
    if (samples.at_ms.length === 0 || samples.targets.length === 0) return;
    const options = {
      ...optionsOf(props),
      highlightCallback: (event, x, points, row) => setHovered(row),
      unhighlightCallback: () => setHovered(-1),
    };
    if (graph.current) graph.current.updateOptions(options);
    else graph.current = new Dygraph(plot.current, options.file, options);
  }, [samples, start, end, marks.length]);
  useLayoutEffect(() => () => graph.current?.destroy(), []);
  const description = [title, ...marks.map(({at, text}) => `${text} at ${clock(at)}`)].join('. ');
  return html`
    <figure class="card chart">
      <figcaption>
        <h2>${title} ${hovered >= 0 && html`<small>at ${clock(samples.at_ms[hovered])}</small>`}</h2>
        <ul class="row">${samples.targets.map((series, i) => {
          const value = series[field].at(hovered) ?? null;
          return html`<li class="series-${i % kPatterns.length}">${series.name} <b>${value === null ? '–' : format(value)}</b></li>`;
        })}</ul>
      </figcaption>
      <div class="plot" ref=${plot} role="img" aria-label=${description}/>
    </figure>`;
}

const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

function optionsOf({field, samples, marks, start, end}) {
  const {format, minRange} = kCharts[field];
  const rows = samples.at_ms.map((at, i) => [new Date(at), ...samples.targets.map((series) => series[field][i])]);
  const peak = Math.max(minRange, ...rows.filter(([at]) => at >= start).map((row) => Math.max(...row.slice(1))));
  const digits = end - start < kMaxSpanWithSeconds ? 8 : 5;
  return {
    file: rows,
    labels: ['', ...samples.targets.map(({name}) => name)],
    series: Object.fromEntries(samples.targets.map(({name}, i) => [name, {
      color: colour(`series-${i % kPatterns.length}`), strokePattern: kPatterns[i % kPatterns.length],
    }])),
    dateWindow: [start, end],
    valueRange: [0, 1.25 * peak],
    strokeWidth: 2,
    fillGraph: true,
    fillAlpha: 0.07,
    labelsKMG2: field === 'bytes_per_second',
    interactionModel: {},
    gridLineColor: '#8496a930',  // translucent, because the grid is drawn over the marks
    gridLineWidth: 1,
    axisLineColor: colour('line'),
    axisLabelFontSize: 11,
    axes: {
      x: {axisLabelFormatter: (at) => clock(at, at).slice(0, digits), pixelsPerLabel: 80, drawGrid: false},
      y: {axisLabelFormatter: (value) => format(value), axisLabelWidth: 60, pixelsPerLabel: 32},
    },
    underlayCallback: (canvas, area, graph) =>
      drawMarks(canvas, area, marks.map(({at, text}) => ({x: graph.toDomXCoord(at), text}))),
  };
}

/** Draws a line for each mark. Labels that would overlap take further rows, the newest first, while rows remain. */
export function drawMarks(canvas, area, marks) {
  canvas.fillStyle = colour('bad');
  canvas.font = `600 11px ${getComputedStyle(document.body).fontFamily}`;
  canvas.textAlign = 'left';
  for (const {x} of marks) canvas.fillRect(x - 1.5, area.y, 1.5, area.h);
  const rows = Array.from({length: Math.floor(area.h / kLabelHeight)}, () => []);
  for (const {x, text} of [...marks].sort((a, b) => b.x - a.x)) {
    const {width} = canvas.measureText(text);
    const left = Math.max(area.x, x > area.x + area.w / 2 ? x - kLabelGap - width : x + kLabelGap);
    const right = left + width + kLabelGap;
    const row = rows.findIndex((labels) => labels.every((other) => other.right <= left || right <= other.left));
    if (row < 0) continue;
    rows[row].push({left, right});
    const top = area.y + row * kLabelHeight;
    canvas.clearRect(left, top, width, kLabelHeight);  // interrupts the lines of other marks
    canvas.fillText(text, left, top + 11);
  }
}
