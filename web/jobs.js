// The jobs panel: lists running and finished sync, verify and repair jobs, and starts new jobs.

import {groupPath, post} from './api.js';
import {actions, actionsDisabledReason} from './actions.js';
import {byId, h, announce} from './dom.js';
import {clock, count, duration, plural, words} from './format.js';

const kMaxRows = 10;
const kCounts = ['total', 'same', 'missing', 'different', 'extra', 'metadata_only', 'unreadable',
                 'unproven', 'in_flight', 'replicated', 'skipped', 'repaired', 'unchanged',
                 'pending', 'failed'];

export function jobsPanel(group, state) {
  const jobs = state.jobs.filter((job) => job.group === group.name).slice(0, kMaxRows);
  // A daemon compares only its own stores. A group without a primary needs two local stores.
  const localTargets = group.targets.filter((target) => !target.remote);
  const canCompare = localTargets.length >= (group.primary ? 1 : 2);
  const disabledReason = canCompare ? actionsDisabledReason(state)
    : 'This daemon serves no store to compare, so it cannot start jobs.';
  return [
    disabledReason ? h('p', {class: 'quiet'}, disabledReason) : form(group, localTargets),
    jobs.length === 0 ? h('p', {class: 'quiet'}, 'No jobs since the daemon started.')
      : h('ul', {class: 'rows'}, jobs.map(row)),
  ];
}

function form(group, targets) {
  return h('form', {class: 'row', 'data-submit': 'job', 'data-group': group.name, 'data-key': 'form'},
           h('label', null, 'Job ', h('select', {id: 'job-kind'},
             h('option', {value: 'verify'}, 'verify'), h('option', {value: 'repair'}, 'repair'),
             h('option', {value: 'sync'}, 'sync'))),
           h('label', null, 'of ', h('select', {id: 'job-target'},
             targets.map((target) => h('option', {value: target.name}, target.name)))),
           h('button', {type: 'submit'}, 'Begin'));
}

function row(job) {
  const chip = job.state === 'running' ? 'plain'
    : job.state === 'completed' && job.all_well ? 'good' : 'bad';
  return h('li', {'data-key': String(job.id)},
           h('div', {class: 'what'},
             h('p', null, `${job.kind} of `, h('strong', null, job.target || 'all targets'), ' ',
               h('span', {class: `chip ${chip}`}, verdict(job))),
             job.state === 'running' ? bar(job) : null,
             h('p', {class: 'quiet'}, detail(job))));
}

/** Returns a progress bar, which is indeterminate if the total is unknown. */
function bar(job) {
  const label = {'aria-label': `${job.kind} of ${job.target || 'all targets'}`};
  return h('progress', job.percent === undefined ? label
    : {...label, max: '100', value: String(job.percent)});
}

/** Formats progress as "1,200 of about 2,400 done", omitting unknown values. */
function progressText(job) {
  if (job.state !== 'running' || job.done === undefined) return [];
  if (job.total === undefined) return [`${count(job.done)} done`];
  const about = job.total_is_estimate ? 'about ' : '';
  return [`${count(job.done)} of ${about}${count(job.total)} done`];
}

function verdict(job) {
  if (job.state === 'running') return job.percent === undefined ? 'running' : `running ${job.percent} %`;
  if (job.state === 'failed') return 'failed';
  return job.all_well ? 'succeeded' : 'found problems';
}

function detail(job) {
  const took = `${job.state === 'running' ? 'for' : 'took'} ${duration(job.elapsed_ms)}`;
  const parts = [`started ${clock(Date.parse(job.began))}, ${took}`];
  if (job.findings_count > 0) parts.push(plural(job.findings_count, 'finding', 'findings'));
  if (job.error) parts.push(job.error);
  const broken = (job.report?.targets ?? []).filter((target) => target.error);
  parts.push(...broken.map((target) => `${target.target}: ${target.error}`));
  return [...parts, ...progressText(job), ...counts(job.report)].join('; ');
}

/** Formats the report's non-zero counts. In a repair report, `found` holds the verify counts. */
function counts(report) {
  const all = {...report?.found, ...report};
  return kCounts.filter((name) => all[name] > 0).map((name) => `${count(all[name])} ${words(name)}`);
}

actions.set('job', async ({group}) => {
  const kind = byId('job-kind').value;
  const target = byId('job-target').value;
  await post(groupPath(group, '/jobs'), {kind, target});
  announce(`The ${kind} of ${target} has started.`);
});
