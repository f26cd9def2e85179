// The versions panel: lists the versions of one key, and restores many keys to a point in time.
// A restore of many keys always shows a plan first.

import {get, groupPath, post} from './api.js';
import {actions, actionsDisabledReason} from './actions.js';
import {busy, close, confirm, showMessage} from './dialog.js';
import {byId, h, announce} from './dom.js';
import {bytes, clock, plural} from './format.js';
import {redraw, state as current} from './live.js';
import {chip} from './targets.js';

const kMaxListedKeys = 20;
/** The preview of a restore stops after about this many keys. The restore itself is unlimited. */
const kMaxPlannedSteps = 1000;

export function versionsPanel(state) {
  const {versions} = state.detail;
  const disabledReason = actionsDisabledReason(state);
  return [
    h('form', {class: 'row', 'data-submit': 'versions', 'data-key': 'key'},
      field('Key', {id: 'versions-key', type: 'text', required: true}),
      h('button', {type: 'submit'}, 'Look up'),
      h('p', {class: 'quiet'}, 'Overwritten and removed versions are kept if the group sets ',
        h('code', null, 'keep_versions'), '.')),
    versions && list(versions, !disabledReason),
    disabledReason ? h('p', {class: 'quiet'}, disabledReason) : prefixForm(),
  ];
}

function field(name, attributes) {
  return h('label', null, `${name} `,
           h('input', {autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes}));
}

function prefixForm() {
  return h('form', {class: 'row', 'data-submit': 'restore-prefix', 'data-key': 'prefix'},
           field('Keys that begin with', {id: 'restore-prefix', type: 'text', placeholder: 'all keys'}),
           field('as they were at', {id: 'restore-at', type: 'datetime-local', step: '1', required: true}),
           h('label', null, h('input', {id: 'restore-newer', type: 'checkbox'}),
             ' remove keys created later'),
           h('button', {type: 'submit'}, 'Restore …'),
           h('p', {class: 'quiet'}, 'Local time. The restore shows its plan first and changes nothing ' +
             'until you confirm it.'));
}

function list({key, found}, canOperate) {
  if (found.length === 0) {
    return h('p', {class: 'quiet', 'data-key': 'none'}, 'There is no version of ', h('code', null, key), '.');
  }
  return h('ul', {class: 'rows', 'data-key': 'rows'}, found.map((version) => row(version, canOperate)));
}

function row(version, canOperate) {
  const {key, id, written, replaced} = version;
  return h('li', {'data-key': id},
           h('div', {class: 'what'},
             h('p', null, h('code', null, key), `: ${summary(version)} `,
               !replaced && chip('good', 'current')),
             h('p', {class: 'quiet'}, replaced && `until ${clock(Date.parse(replaced))}; `,
               'version ', h('code', null, id))),
           canOperate && replaced && h('button', {
             type: 'button', 'data-action': 'restore-version', 'data-id': id,
             'aria-label': `Restore ${key} of ${clock(Date.parse(written))}`,
           }, 'Restore …'));
}

/** Formats a version as "12 KiB, written 14:03:07". */
function summary({size, written}) {
  return `${bytes(size)}, written ${clock(Date.parse(written))}`;
}

async function lookUp(key) {
  const {chosen, detail} = current;
  const {versions: found} = await get(groupPath(chosen, `/versions?key=${encodeURIComponent(key)}`));
  detail.versions = {key, found};
  redraw();
  return found;
}

actions.set('versions', async () => {
  const key = byId('versions-key').value;
  announce(`${key} has ${plural((await lookUp(key)).length, 'version', 'versions')}.`);
});

actions.set('restore-version', async ({id}) => {
  const path = groupPath(current.chosen, '/restore');
  const {key, found} = current.detail.versions;
  const isConfirmed = await confirm({
    title: 'Restore this version?',
    body: h('p', null, h('code', null, key), ` (${summary(found.find((version) => version.id === id))}) ` +
      'becomes a new write, which goes to all regions. Replaced versions are kept as older versions.'),
    label: 'Restore it now', kind: 'primary',
  });
  if (!isConfirmed) return;
  busy('Restoring …');
  const {steps} = await post(path, {key, version: id, dry_run: false});
  if (steps[0]?.error) throw new Error(steps[0].error);
  await lookUp(key);
  close();
  announce(`${key} is restored.`);
});

/**
 * Calls `onPage` with each page of a restore's per-key steps, until `onPage` returns false.
 * Returns true if no pages remain.
 */
async function forEachPage(path, request, onPage) {
  for (let after = ''; ;) {
    const {steps, next} = await post(path, {...request, start_after: after});
    const shouldContinue = onPage(steps);
    if (!next || !shouldContinue) return !next;
    after = next;
  }
}

actions.set('restore-prefix', async () => {
  const path = groupPath(current.chosen, '/restore');
  const at = new Date(byId('restore-at').value);
  const prefix = byId('restore-prefix').value;
  const request = {prefix, at: at.toISOString(), remove_newer: byId('restore-newer').checked};
  const plan = [];
  const isComplete = await forEachPage(path, {...request, dry_run: true}, (steps) => plan.push(...steps) < kMaxPlannedSteps);
  const what = `${prefix ? `keys that begin with ${prefix}` : 'all keys'} to ${clock(at.getTime())}`;
  if (plan.length === 0) {
    await showMessage('Nothing to restore', h('p', null, `There is nothing to do to restore ${what}.`));
    return;
  }
  const isConfirmed = await confirm({
    title: `Restore ${what}?`, body: planOf(plan, isComplete), label: 'Restore them now',
    kind: request.remove_newer ? 'danger' : 'primary',
  });
  if (isConfirmed) await runRestore(path, request);
});

function planOf(plan, isComplete) {
  const removed = plan.filter((step) => step.action === 'remove').length;
  const notKept = plan.filter((step) => step.error).length;
  return [
    h('p', null, h('strong', null, 'A dry run: nothing was restored yet.')),
    h('p', null, `${isComplete ? '' : 'At least '}${plural(plan.length - removed - notKept, 'key', 'keys')} to restore` +
      `${removed > 0 ? `, ${plural(removed, 'key', 'keys')} to remove` : ''}` +
      `${notKept > 0 ? `, ${plural(notKept, 'key', 'keys')} that cannot be restored` : ''}. ` +
      'Replaced versions are kept as older versions.'),
    stepList(plan, plan.length, (step) => step.error ?? (step.version ? summary(step.version) : 'is removed')),
  ];
}

/** Lists the first few of `total` steps, each described by `text`. */
function stepList(steps, total, text) {
  return h('ul', {class: 'keys'},
           steps.slice(0, kMaxListedKeys).map((step) => h('li', null, h('code', null, step.key), `: ${text(step)}`)),
           total > kMaxListedKeys && h('li', null, `and ${total - kMaxListedKeys} more`));
}

async function runRestore(path, request) {
  let done = 0;
  let failed = 0;
  const firstFailed = [];
  busy('Restoring …');
  await forEachPage(path, {...request, dry_run: false}, (steps) => {
    const bad = steps.filter((step) => step.error);
    done += steps.length - bad.length;
    failed += bad.length;
    firstFailed.push(...bad.slice(0, kMaxListedKeys - firstFailed.length));
    busy(`Restoring … ${plural(done, 'key', 'keys')} so far`);
    return true;
  });
  if (current.detail.versions) await lookUp(current.detail.versions.key);
  await showMessage(failed > 0 ? 'Restore incomplete' : 'Restore complete', [
    h('p', null, `${plural(done, 'key was restored', 'keys were restored')}.`),
    failed > 0 && h('p', {role: 'alert', class: 'bad'}, `${plural(failed, 'key has', 'keys have')} failed:`),
    failed > 0 && stepList(firstFailed, failed, (step) => step.error),
  ]);
}
