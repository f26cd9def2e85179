// Switchover, failover and failback. Each shows a plan first and runs only after confirmation.

import {api, post} from './api.js';
import {ask, Button, inform} from './dialog.js';
import {clock, plural} from './format.js';
import {html, Key, Notice, Select} from './ui.js';

const kMaxListedKeys = 20;
const kVerbs = {switchover: 'Switch over', failover: 'Fail over', failback: 'Fail back'};

export function MoveButtons({group}) {
  const canReturn = group.targets.some(({name, leaving}) => name === group.configured_primary && !leaving);
  return Object.entries(kVerbs).filter(([kind]) => canReturn || kind !== 'failback')
      .map(([kind, verb]) => html`<${Button} action=${() => move(group, kind)}>${verb}<//>`);
}

async function move(group, kind) {
  const path = api`/groups/${group.name}/${kind}`;
  const isFailover = kind === 'failover';
  const effect = isFailover ? 'A failover promotes a target without waiting for the primary.'
    : 'The primary moves once the target has caught up. Writes pause briefly.';
  const targets = [['', 'The best target'], ...group.targets.map(({name}) => name)];
  const plan = await (kind === 'failback' ? post(path) : ask({
    title: kVerbs[kind],
    body: html`<p>${effect}</p><${Select} label="New primary" name="to" options=${targets}/>`,
    label: 'Show the plan',
    submit: ({to}) => post(path, {to: to || undefined}),
  }));
  // The plan does not include the differences that the last comparison found.
  const differing = group.targets.find(({name}) => name === plan.to)?.last_comparison?.differ ?? 0;
  const report = await ask({
    title: `${kVerbs[kind]} from ${plan.from} to ${plan.to}?`,
    body: html`
      <p>Nothing has changed yet. ${effect}</p>
      ${isFailover && group.primary_health === 'healthy' &&
        html`<${Notice} tone="warn">${plan.from} is reachable. A switchover would lose nothing.<//>`}
      <${Risk} report=${plan} differing=${differing}/>`,
    label: `${kVerbs[kind]} to ${plan.to}`,
    kind: isFailover || !plan.exact || differing > 0 ? 'danger' : 'primary',
    // Promote the target that the plan showed, even if another target is better by now.
    submit: () => post(path, {to: kind === 'failback' ? undefined : plan.to, dry_run: false}),
  });
  inform(`${report.to} is the primary now`, html`<${Risk} report=${report} differing=${differing}/>`);
}

function Risk({report: {to, sync, lacking, exact, recovery_point: point, at_risk: writes,
                        write_pause_ms: pause}, differing}) {
  if (sync) return html`<${Notice}>${to} is ${sync.text}, and lacks at least ${plural(lacking, 'object')}.<//>`;
  return html`
    ${point && html`<p>Recovery point: ${clock(point)}.</p>`}
    ${lacking > 0 && html`<p>${to} lacks ${plural(lacking, 'write')}.</p>`}
    ${differing > 0 && html`
      <${Notice}>At risk: ${plural(differing, 'object')} that differed at ${to} in the last comparison.<//>`}
    ${writes.length > 0 && html`
      <${Notice}>At risk: ${plural(writes.length, 'write')}.<//>
      <ul class="samples">
        ${writes.slice(0, kMaxListedKeys).map(({key, removal}) =>
          html`<li><${Key} name=${key}/>${removal && ' (delete)'}</li>`)}
        ${writes.length > kMaxListedKeys && html`<li>and ${writes.length - kMaxListedKeys} more</li>`}
      </ul>`}
    ${pause && html`<p>The existing buckets refuse writes for up to ${plural(Math.ceil(pause / 1000), 'second')}.</p>`}
    ${!exact && html`<${Notice} tone="warn">The exact number of writes at risk is unknown.<//>`}
    ${exact && differing + writes.length === 0 && html`<${Notice} tone="good">Nothing is at risk.<//>`}`;
}
