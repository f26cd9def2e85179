// Switchover, failover and failback. Each shows a plan first and runs only after confirmation.

import {groupPath, post} from './api.js';
import {actions, explain, actionsDisabledReason} from './actions.js';
import {busy, confirm, showMessage} from './dialog.js';
import {byId, h} from './dom.js';
import {plural} from './format.js';
import {chosenGroup} from './live.js';

const kMaxListedKeys = 20;
const kWords = {
  switchover: {verb: 'Switch over', doing: 'Switching over', why: 'planned; loses nothing'},
  failover: {verb: 'Fail over', doing: 'Failing over', why: 'when the primary is lost'},
  failback: {verb: 'Fail back', doing: 'Failing back', why: 'to the configured primary'},
};

export function movesPanel(group, state) {
  const disabledReason = group.primary ? actionsDisabledReason(state)
    : 'All stores accept writes: there is no primary to move.';
  if (disabledReason) return h('p', {class: 'quiet'}, disabledReason);
  const moved = group.primary !== group.configured_primary;
  return h('form', {class: 'row', 'data-submit': 'none'},
           h('label', null, 'New primary ',
             h('select', {id: 'to'}, h('option', {value: ''}, 'the best target'),
               group.targets.map((target) => h('option', {value: target.name}, target.name)))),
           button('switchover', group), button('failover', group),
           moved ? button('failback', group) : null,
           h('p', {class: 'quiet'}, 'Each action shows its plan first and changes nothing until you ' +
             'confirm it.'));
}

function button(kind, group) {
  return h('button', {
    type: 'button', 'data-action': 'move', 'data-kind': kind, 'data-group': group.name,
    'data-key': kind, title: kWords[kind].why,
  }, `${kWords[kind].verb} …`);
}

actions.set('none', async () => {});

actions.set('move', async ({kind, group}) => {
  const path = groupPath(group, `/${kind}`);
  const to = kind === 'failback' ? {} : {to: byId('to').value};
  if (to.to === '') delete to.to;
  const plan = await post(path, {...to, dry_run: true});
  const {verb, doing} = kWords[kind];
  const differ = differingAt(chosenGroup(), plan.to);
  const isConfirmed = await confirm({
    title: `${verb} from ${plan.from} to ${plan.to}?`,
    body: planOf(kind, plan, differ),
    label: `${verb} to ${plan.to} now`,
    kind: isSafe(kind, plan) && differ === 0 ? 'primary' : 'danger',
  });
  if (!isConfirmed) return;
  busy(`${doing} to ${plan.to} …`);
  // Promote the target that the plan showed, even if another target is better by now.
  const plannedTarget = kind === 'failback' ? {} : {to: plan.to};
  try {
    const report = await post(path, {...plannedTarget, dry_run: false});
    await showMessage(`${report.to} is the primary now`, reportOf(report, differ));
  } catch (error) {
    await showMessage(`${verb} to ${plan.to} failed`,
               h('p', {role: 'alert', class: 'bad'}, explain(error)));
  }
});

function isSafe(kind, plan) {
  return kind !== 'failover' && plan.at_risk.length === 0 && plan.exact;
}

function planOf(kind, plan, differ) {
  const group = chosenGroup();
  const isPrimaryHealthy = group?.primary_health === 'healthy';
  return [
    h('p', null, h('strong', null, 'A dry run: nothing has changed yet.')),
    kind === 'failover' && isPrimaryHealthy
      ? h('p', {class: 'notice warn'}, `${plan.from} is reachable. A switchover loses nothing; ` +
          'a failover does not wait for writes in flight.') : null,
    riskSummary(plan, 'is missing', 'can be copied from other stores', differ),
    kind === 'failover'
      ? h('p', null, 'Writes wait until the failover is complete.')
      : h('p', null, `The primary moves once ${plan.to} has caught up; writes pause briefly at the end.`),
  ];
}

/**
 * Returns the number of objects that differed in the last comparison of the store `name`. The
 * failover plan does not include these differences.
 */
function differingAt(group, name) {
  return group?.targets.find((target) => target.name === name)?.last_comparison?.differ ?? 0;
}

function reportOf(report, differ) {
  return [h('p', null, `Epoch ${report.epoch}.`),
          riskSummary(report, 'was missing', 'were copied from other stores', differ)];
}

/** Lists the keys that are or may be lost. */
function riskSummary(report, missingPhrase, copiedPhrase, differ) {
  if (report.sync) {
    const unscanned = report.sync.total_known ? '' : ', and all that have not been scanned yet';
    return h('p', {class: 'notice bad'}, `${report.to} is ${report.sync.text}. ` +
      `It lacks ${plural(report.lacking, 'object', 'objects')}${unscanned}.`);
  }
  const risk = report.at_risk;
  return [
    h('ul', null,
      h('li', null, report.lacking === 0 ? `${report.to} has every write made through godwit.`
        : `${report.to} ${missingPhrase} ${plural(report.lacking, 'key', 'keys')}; ` +
          `${report.backfilled} of them ${copiedPhrase}.`),
      differ > 0 && h('li', {class: 'bad'}, `At risk: ${plural(differ, 'object', 'objects')} that ` +
        `differed at ${report.to} when it was last compared.`),
      risk.length > 0 && h('li', {class: 'bad'}, `At risk: ${plural(risk.length, 'write', 'writes')}.`),
      differ + risk.length === 0 && h('li', null, 'At risk: nothing.')),
    risk.length > 0 && h('ul', {class: 'keys'},
      risk.slice(0, kMaxListedKeys).map((write) =>
        h('li', null, h('code', null, write.key), write.removal ? ' (removal)' : null)),
      risk.length > kMaxListedKeys && h('li', null, `and ${risk.length - kMaxListedKeys} more`)),
    !report.exact && h('p', {class: 'notice bad'}, 'Not exact: the actual loss may be larger or smaller.'),
  ];
}
