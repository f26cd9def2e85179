// Restores one version, the deleted objects of a folder, or a folder's state at an earlier time.

import {api, post} from './api.js';
import {ask, inform, toast, withProgress} from './dialog.js';
import {bytes, clock, count, plural, visible} from './format.js';
import {Check, Field, html, Key, Notice, Select} from './ui.js';

const kMaxSamples = 20;
/** Keys per request. Small requests keep the progress current, and stop soon after the user does. */
const kBatchSize = 100;
const kAges = [['', 'At any time'], ['1h', 'In the last hour'], ['1d', 'In the last 24 hours'], ['7d', 'In the last 7 days']];

export async function restoreVersion(group, {key, id, size, written}) {
  await ask({
    title: 'Restore this version?',
    body: html`<p><${Key} name=${key}/> (${bytes(size)}, written ${clock(written)}) becomes current in all regions.</p>`,
    label: 'Restore',
    submit: async () => {
      const {steps} = await post(api`/groups/${group.name}/restore`, {key, version: id, dry_run: false});
      if (steps[0]?.error) throw new Error(steps[0].error);
    },
  });
  toast(`Restored ${visible(key)}.`);
}

export async function undeleteFolder(group, prefix) {
  const {since} = await ask({
    title: `Restore deleted objects in ${visible(prefix) || group.name}`,
    body: html`
      <p>Each deleted object gets its last version back. Existing objects do not change.</p>
      <${Select} label="Deleted" name="since" options=${kAges}/>`,
    label: 'Show the plan',
  });
  await planAndRun(api`/groups/${group.name}/undelete`, {prefix, since: since || undefined});
}

export async function restoreToTime({group, path}) {
  const {at, newer} = await ask({
    title: `Restore ${visible(path) || group.name} to a time`,
    body: html`
      <p>Each object gets the version that it had at that time.</p>
      <${Field} label="Local time" name="at" type="datetime-local" step="1" required/>
      <${Check} label="Also delete the objects that were created later" name="newer"/>`,
    label: 'Show the plan',
  });
  await planAndRun(api`/groups/${group.name}/restore`,
      {prefix: path, at: new Date(at).toISOString(), remove_newer: Boolean(newer)});
}

async function planAndRun(path, request) {
  const plan = await runBatches('Planning', path, {...request, dry_run: true});
  if (plan.restore + plan.remove === 0) {
    inform('Nothing to restore', html`<p>No object would change.</p><${Failures} ...${plan}/>`);
    return;
  }
  await ask({
    title: `Restore ${plural(plan.restore, 'object')}${plan.remove ? ` and delete ${count(plan.remove)}` : ''}?`,
    body: html`
      <p>Nothing has changed yet.</p>
      <${Samples} steps=${plan.samples} total=${plan.restore + plan.remove}/><${Failures} ...${plan}/>`,
    label: 'Restore',
    kind: plan.remove ? 'danger' : 'primary',
  });
  const done = await runBatches('Restoring', path, {...request, since: plan.since, dry_run: false}, plan.total);
  const result = `Restored ${plural(done.restore, 'object')}${done.remove ? ` and deleted ${count(done.remove)}` : ''}.`;
  if (done.failed) inform('The restore is incomplete', html`<p>${result}</p><${Failures} ...${done}/>`);
  else toast(result);
}

/** Repeats a request until its last page. Keeps only counts and samples, so memory is bounded. */
function runBatches(title, path, request, expected) {
  return withProgress(title, async (report) => {
    const sum = {total: 0, restore: 0, remove: 0, failed: 0, samples: [], failures: [], since: request.since};
    for (let page = {}; page.next !== '';) {
      page = await post(path, {...request, since: sum.since, start_after: page.next, limit: kBatchSize});
      // An age such as "1h" would move on with each request, so keep the time that it first meant.
      sum.since &&= page.at;
      for (const step of page.steps) {
        ++sum[step.error ? 'failed' : step.action];
        const examples = step.error ? sum.failures : sum.samples;
        if (examples.length < kMaxSamples) examples.push(step);
      }
      sum.total += page.steps.length;
      report(`Processed ${plural(sum.total, 'object')}.`, sum.total / expected);
    }
    return sum;
  });
}

const Failures = ({failed, failures}) => failed > 0 && html`
  <${Notice}>${plural(failed, 'object')} cannot be restored:<//><${Samples} steps=${failures} total=${failed}/>`;

const Samples = ({steps, total}) => html`
  <ul class="samples">
    ${steps.map(({key, error, version}) => html`
      <li><${Key} name=${key}/> <span class="quiet">${error ?? (version ? bytes(version.size) : 'delete')}</span></li>`)}
    ${total > steps.length && html`<li>and ${count(total - steps.length)} more</li>`}
  </ul>`;
