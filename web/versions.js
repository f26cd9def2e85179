// The versions panel: lists the versions of one key, and restores many keys to a point in time.
// A restore of many keys always shows a plan first.

import {get, groupPath, order} from './api.js';
import {actions, whyNot} from './actions.js';
import {busy, close, confirm, tell} from './dialog.js';
import {byId, h, say} from './dom.js';
import {bytes, clock, plural} from './format.js';
import {redraw, state as current} from './live.js';
import {chip} from './targets.js';

const kMostNamed = 20;
/** Planning stops after the page that reaches this many steps. The restore itself is unlimited. */
const kMostPlanned = 1000;

export function versionsPanel(state) {
  const {versions} = state.detail;
  const no = whyNot(state);
  return [
    h('form', {class: 'row', 'data-submit': 'versions', 'data-key': 'key'},
      field('Key', {id: 'versions-key', type: 'text', required: true}),
      h('button', {type: 'submit'}, 'Look up'),
      h('p', {class: 'quiet'}, 'Overwritten and removed versions are kept if the group sets ',
        h('code', null, 'keep_versions'), '.')),
    versions && list(versions, !no),
    no ? h('p', {class: 'quiet'}, no) : prefixForm(),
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

function list({key, found}, may) {
  if (found.length === 0) {
    return h('p', {class: 'quiet', 'data-key': 'none'}, 'There is no version of ', h('code', null, key), '.');
  }
  return h('ul', {class: 'rows', 'data-key': 'rows'}, found.map((version) => row(version, may)));
}

function row(version, may) {
  const {key, id, written, replaced} = version;
  return h('li', {'data-key': id},
           h('div', {class: 'what'},
             h('p', null, h('code', null, key), `: ${summary(version)} `,
               !replaced && chip('good', 'current')),
             h('p', {class: 'quiet'}, replaced && `until ${clock(Date.parse(replaced))}; `,
               'version ', h('code', null, id))),
           may && replaced && h('button', {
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
  say(`${key} has ${plural((await lookUp(key)).length, 'version', 'versions')}.`);
});

actions.set('restore-version', async ({id}) => {
  const path = groupPath(current.chosen, '/restore');
  const {key, found} = current.detail.versions;
  const isWanted = await confirm({
    title: 'Restore this version?',
    body: h('p', null, h('code', null, key), ` (${summary(found.find((each) => each.id === id))}) ` +
      'becomes a new write, which goes to all regions. Replaced versions are kept as older versions.'),
    label: 'Restore it now', kind: 'primary',
  });
  if (!isWanted) return;
  busy('Restoring …');
  const {steps} = await order(path, {key, version: id, dry_run: false});
  if (steps[0]?.error) throw new Error(steps[0].error);
  await lookUp(key);
  close();
  say(`${key} is restored.`);
});

/**
 * Calls `take` with each page of steps until `take` returns false. Returns true if no pages remain.
 */
async function walk(path, wanted, take) {
  for (let after = ''; ;) {
    const {steps, next} = await order(path, {...wanted, start_after: after});
    const goesOn = take(steps);
    if (!next || !goesOn) return !next;
    after = next;
  }
}

actions.set('restore-prefix', async () => {
  const path = groupPath(current.chosen, '/restore');
  const at = new Date(byId('restore-at').value);
  const prefix = byId('restore-prefix').value;
  const wanted = {prefix, at: at.toISOString(), remove_newer: byId('restore-newer').checked};
  const plan = [];
  const isAll = await walk(path, {...wanted, dry_run: true}, (steps) => plan.push(...steps) < kMostPlanned);
  const what = `${prefix ? `keys that begin with ${prefix}` : 'all keys'} to ${clock(at.getTime())}`;
  if (plan.length === 0) {
    await tell('Nothing to restore', h('p', null, `There is nothing to do to restore ${what}.`));
    return;
  }
  const isWanted = await confirm({
    title: `Restore ${what}?`, body: planOf(plan, isAll), label: 'Restore them now',
    kind: wanted.remove_newer ? 'danger' : 'primary',
  });
  if (isWanted) await carryOut(path, wanted);
});

function planOf(plan, isAll) {
  const removed = plan.filter((step) => step.action === 'remove').length;
  const notKept = plan.filter((step) => step.error).length;
  return [
    h('p', null, h('strong', null, 'A dry run: nothing was restored yet.')),
    h('p', null, `${isAll ? '' : 'At least '}${plural(plan.length - removed - notKept, 'key', 'keys')} to restore` +
      `${removed > 0 ? `, ${plural(removed, 'key', 'keys')} to remove` : ''}` +
      `${notKept > 0 ? `, ${plural(notKept, 'key', 'keys')} that cannot be restored` : ''}. ` +
      'Replaced versions are kept as older versions.'),
    named(plan, plan.length, (step) => step.error ?? (step.version ? summary(step.version) : 'is removed')),
  ];
}

/** Lists the first few of `total` steps, each described by `text`. */
function named(steps, total, text) {
  return h('ul', {class: 'keys'},
           steps.slice(0, kMostNamed).map((step) => h('li', null, h('code', null, step.key), `: ${text(step)}`)),
           total > kMostNamed && h('li', null, `and ${total - kMostNamed} more`));
}

async function carryOut(path, wanted) {
  let done = 0;
  let failed = 0;
  const firstFailed = [];
  busy('Restoring …');
  await walk(path, {...wanted, dry_run: false}, (steps) => {
    const bad = steps.filter((step) => step.error);
    done += steps.length - bad.length;
    failed += bad.length;
    firstFailed.push(...bad.slice(0, kMostNamed - firstFailed.length));
    busy(`Restoring … ${plural(done, 'key', 'keys')} so far`);
    return true;
  });
  if (current.detail.versions) await lookUp(current.detail.versions.key);
  await tell(failed > 0 ? 'Restore incomplete' : 'Restore complete', [
    h('p', null, `${plural(done, 'key was restored', 'keys were restored')}.`),
    failed > 0 && h('p', {role: 'alert', class: 'bad'}, `${plural(failed, 'key has', 'keys have')} failed:`),
    failed > 0 && named(firstFailed, failed, (step) => step.error),
  ]);
}
