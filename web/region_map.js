// The map of a group: one card per store, connected by the flow of replication.

import {api, post} from './api.js';
import {Button, toast} from './dialog.js';
import {bytes, capitalize, clock, count, duration, plural, rate} from './format.js';
import {useSession} from './state.js';
import {Badge, Facts, html, kHealthTones} from './ui.js';

export function RegionMap({group, history}) {
  const flows = group.targets.map((target) => flowTo(target, group, history));
  // All rows have the same height, so the curves need no measurements.
  const middle = flows.length;
  const curve = (row) => `M0 ${middle}C25 ${middle} 20 ${2 * row + 1} 45 ${2 * row + 1}H100`;
  return html`
    <section class="card map" aria-label="Regions">
      <${group.primary ? Primary : Mesh} group=${group}/>
      <div class="flows">
        <svg viewBox="0 0 100 ${2 * middle}" preserveAspectRatio="none" aria-hidden="true">
          ${flows.map(({tone, isMoving}, row) =>
            html`<path class="${tone} ${isMoving ? 'moving' : ''}" d=${curve(row)}/>`)}
        </svg>
      </div>
      <ul>${group.targets.map((target, row) => html`
        <li key=${target.name}>
          <span class="flow badge ${flows[row].tone}">${flows[row].text}</span>
          <${Target} group=${group} target=${target}/>
        </li>`)}
      </ul>
    </section>`;
}

function flowTo(target, group, history) {
  const isSourceUnhealthy = group.primary && group.primary_health === 'unhealthy';
  if (isSourceUnhealthy || target.health === 'unhealthy' || target.state === 'failed') {
    return {tone: 'bad', text: target.state === 'failed' ? 'failed' : 'unhealthy'};
  }
  if (target.state === 'paused') return {tone: 'warn', text: 'paused'};
  if (target.tasks === null) return {tone: 'warn', text: 'unknown'};
  const speed = history?.targets.find(({name}) => name === target.name)?.bytes_per_second.at(-1);
  if (speed > 0) return {tone: 'accent', text: rate(speed), isMoving: true};
  return {tone: 'accent', text: target.caught_up ? 'caught up' : 'catching up'};
}

const Store = ({name, region, health, badges, action, children}) => html`
  <article class="store" data-store=${name} data-health=${health}>
    <header class="row">
      <h2>${name}</h2>${region !== name && html`<span class="quiet">${region}</span>`}
      ${badges}<${Badge} tone=${kHealthTones[health]}>${health}<//>
      ${action}
    </header>
    ${children}
  </article>`;

function Primary({group}) {
  const {canOperate} = useSession();
  const verb = group.failover_paused ? 'resume' : 'pause';
  const toggle = async () => {
    await post(api`/groups/${group.name}/failover/${verb}`);
    toast(`Automatic failover is ${verb}d.`);
  };
  return html`
    <${Store} name=${group.primary} region=${group.primary_region} health=${group.primary_health}
              badges=${html`<${Badge} tone="accent">primary<//>`}>
      ${group.primary_sync && html`<${InitialSync} sync=${group.primary_sync}/>`}
      <${Facts} rows=${[
        ['Epoch', group.epoch],
        group.witness && ['Witness', html`
          ${group.witness} <${Badge} tone=${kHealthTones[group.witness_health]}>${group.witness_health}<//>`],
        !group.automatic_failover && ['Automatic failover', 'off'],
        group.primary !== group.configured_primary && ['Configured primary', group.configured_primary],
        group.failback && ['Failback', `after ${duration(group.failback.wait_ms)} in sync`],
        group.keep_versions_ms > 0 && ['Versions kept', duration(group.keep_versions_ms)],
        group.in_doubt > 0 && ['In doubt', plural(group.in_doubt, 'write')],
      ]}/>
      ${canOperate && (group.automatic_failover || group.failover_paused) &&
        html`<${Button} kind="small" action=${toggle}>${capitalize(verb)} automatic failover<//>`}
    <//>`;
}

const Mesh = ({group}) => html`
  <article class="store">
    <h2>No primary</h2>
    <p class="quiet">Every store accepts writes and replicates to all other stores.</p>
    <${Facts} rows=${[['Write quorum', group.write_quorum], ['Read quorum', group.read_quorum]]}/>
  </article>`;

function Target({group, target}) {
  const {canOperate} = useSession();
  const verb = target.state === 'paused' ? 'resume' : 'pause';
  const toggle = async () => {
    await post(api`/groups/${group.name}/targets/${target.name}/${verb}`);
    toast(`${target.name} is ${verb}d.`);
  };
  const action = canOperate && target.state !== 'failed' && html`
    <${Button} kind="small" label="${capitalize(verb)} ${target.name}" action=${toggle}>${capitalize(verb)}<//>`;
  // The list of problems has the full error.
  const note = target.health === 'unhealthy' ? 'writes are queued until this store is back' : target.note;
  const standing = target.leaving ? 'leaving' : target.standing;
  const label = target.state === 'active' ? standing : target.state;
  const badges = label !== 'in_sync' &&
      html`<${Badge} tone=${label === 'failed' ? 'bad' : 'warn'}>${label}<//>`;
  return html`
    <${Store} name=${target.name} region=${target.region} health=${target.health} ...${{badges, action}}>
      ${target.sync ? html`<${InitialSync} sync=${target.sync}/>`
        : html`<p class="quiet note" title=${target.note}>${capitalize(note)}.</p>`}
      <${Facts} layout="inline" rows=${[
        ['Lag', duration(target.lag_ms)],
        ['Queue', target.tasks === null ? 'unknown' : count(target.tasks)],
        target.recovery_point && ['Recovery point', clock(target.recovery_point)],
        target.round_trip_ms > 0 && target.health !== 'unhealthy' && ['Round trip', duration(target.round_trip_ms)],
        target.reads_locally && ['Reads', 'local'],
        target.dead_letters > 0 && ['Dead letters', count(target.dead_letters)],
        target.holes > 0 && ['Holes', count(target.holes)],
        target.last_comparison && ['Compared', target.compared],
      ]}/>
    <//>`;
}

function InitialSync({sync}) {
  const total = `${sync.total_known ? '' : 'at least '}${plural(sync.total_objects, 'object')}`;
  const eta = sync.eta_ms > 0 ? `, about ${duration(sync.eta_ms)} left` : '';
  return html`
    <progress aria-label="Initial sync" max=${sync.total_objects || 1}
              value=${sync.total_known ? String(sync.objects) : undefined}/>
    <p class="quiet">
      Initial sync: ${count(sync.objects)} of ${total}, ${bytes(sync.bytes)} of ${bytes(sync.total_bytes)}${eta}
    </p>`;
}
