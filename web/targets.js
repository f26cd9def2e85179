// The stores of a group: the primary, the targets, and the group's metrics against their limits.

import {post, targetPath} from './api.js';
import {actions, actionsDisabledReason} from './actions.js';
import {h, announce} from './dom.js';
import {bytes, clock, count, decimalRate, duration, plural} from './format.js';

export const kHealth = {healthy: 'good', degraded: 'warn', unhealthy: 'bad', unknown: 'warn'};
const kState = {active: 'good', paused: 'warn', syncing: 'warn', failed: 'bad', removed: 'bad'};

export function targetsPanel(group, state) {
  const canOperate = actionsDisabledReason(state) === '';
  return [
    figures(state.detail.kpis),
    h('ul', {class: 'cards'}, group.primary ? primaryCard(group, state.detail.metrics) : null,
      group.targets.map((target) => targetCard(group, target, canOperate))),
  ];
}

export function chip(kind, text) {
  return h('span', {class: `chip ${kind}`}, text);
}

function cardHeading(name, region, ...chips) {
  return h('h3', null, h('span', {class: 'who'}, name), h('span', {class: 'chips'}, chips),
           region && region !== name ? h('span', {class: 'region'}, region) : null);
}

function primaryCard(group, metrics) {
  const isConfiguredPrimary = group.primary === group.configured_primary;
  return h('li', {'data-key': 'primary', class: 'card primary-card'},
           cardHeading(group.primary, group.primary_region, chip('plain', 'primary'),
                chip(kHealth[group.primary_health], group.primary_health)),
           h('p', null, 'Accepts writes.',
             isConfiguredPrimary ? null : ` The configured primary is ${group.configured_primary}.`),
           pairs([
             ['Epoch', group.epoch],
             group.primary_sync && ['Copied', syncText(group.primary_sync)],
             metrics && ['Writes accepted', count(metrics.writes_to_primary)],
             metrics && ['Bytes delivered', bytes(metrics.bytes_replicated)],
             metrics?.writes_replicated > 0 &&
               ['Average replication time', duration(metrics.average_replication_time_ms)],
             metrics?.failovers > 0 && ['Failovers', count(metrics.failovers)],
             group.in_doubt > 0 && ['In doubt', plural(group.in_doubt, 'write', 'writes')],
           ]));
}

function targetCard(group, target, canOperate) {
  return h('li', {'data-key': `target ${target.name}`, class: 'card'},
           cardHeading(target.name, target.region, chip(kHealth[target.health], target.health),
                chip(kState[target.state], target.state),
                differenceChip(target.last_comparison)),
           h('p', null, sentence(target.note)),
           pairs([
             target.sync && ['Copied', syncText(target.sync)],
             ['Lag', target.lag_ms === null ? 'unknown' : duration(target.lag_ms)],
             ['Queue', target.tasks === null ? 'unknown' : plural(target.tasks, 'write', 'writes')],
             target.workers > 0 && ['Workers', `${target.active} of ${target.workers} busy`],
             target.counted_since_ms > 0 &&
               ['Delivered', `${count(target.replicated)} since ${clock(target.counted_since_ms)}`],
             target.dead_letters > 0 && ['Dead letters', count(target.dead_letters)],
             target.in_doubt > 0 && ['In doubt', plural(target.in_doubt, 'key', 'keys')],
             (group.primary || target.last_comparison) && ['Compared', target.compared],
             target.round_trip_ms !== undefined && ['Round trip', duration(target.round_trip_ms)],
           ]),
           actionsOf(group, target, canOperate));
}

/** Returns the action buttons of a target. A daemon can act only on its own stores. */
function actionsOf(group, target, canOperate) {
  if (target.remote) return h('p', {class: 'quiet'}, `To pause this target, use the daemon of ${target.name}.`);
  const canPause = ['active', 'syncing', 'paused'].includes(target.state);
  return canOperate && canPause ? h('p', {class: 'buttons'}, pauseButton(group, target)) : null;
}

/** Returns a badge for the unrepaired differences from the last comparison, or null. */
function differenceChip(comparison) {
  if (comparison?.differ > 0) return chip('bad', `${count(comparison.differ)} differ`);
  return comparison?.extra > 0 ? chip('warn', `${count(comparison.extra)} extra`) : null;
}

function pauseButton(group, target) {
  const word = target.state === 'paused' ? 'resume' : 'pause';
  return h('button', {
    type: 'button', 'data-action': word, 'data-group': group.name, 'data-target': target.name,
  }, `${word === 'pause' ? 'Pause' : 'Resume'} ${target.name}`);
}

/** Formats the share of objects that a syncing store holds. The daemon's note has the details. */
function syncText(sync) {
  return `${count(sync.objects)} of ${sync.total_known ? '' : 'at least '}${count(sync.total_objects)}`;
}

function sentence(text) {
  return text ? `${text[0].toUpperCase()}${text.slice(1)}.` : '';
}

/** Renders name-value pairs as a definition list, skipping falsy rows. */
export function pairs(rows) {
  return h('dl', null, rows.filter(Boolean).map(([name, value]) =>
    h('div', {'data-key': name}, h('dt', null, name), h('dd', null, String(value)))));
}

function figures(kpis) {
  if (!kpis) return null;
  const tile = (name, kpi, show, limit) => {
    const missed = kpi.has_data && !kpi.met;
    return h('li', {class: missed ? 'missed' : null, 'data-key': name},
             h('span', {class: 'name'}, name),
             h('span', {class: 'value'}, kpi.has_data ? show(kpi.value) : 'no data yet'),
             h('span', {class: 'limit'}, `${missed ? 'misses its goal' : 'goal'}: ${limit}`));
  };
  const seconds = (value) => duration(1000 * value);
  const percent = (value) => `${value.toLocaleString('en-US', {maximumFractionDigits: 3})} %`;
  const {lag_seconds: lag, success_rate_percent: success, queue, bytes_per_second: speed} = kpis;
  return h('ul', {class: 'figures'},
           tile('Lag', lag, seconds, `under ${seconds(lag.limit)}`),
           tile('Success', success, percent, `over ${percent(success.limit)}`),
           tile('Queue', queue, count, `under ${count(queue.limit)}`),
           tile('Throughput', speed, decimalRate, `over ${decimalRate(speed.limit)} under load`));
}

actions.set('pause', async ({group, target}) => {
  await post(targetPath(group, target, '/pause'));
  announce(`${target} is paused.`);
});

actions.set('resume', async ({group, target}) => {
  await post(targetPath(group, target, '/resume'));
  announce(`${target} is resumed.`);
});
