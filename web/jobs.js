// The jobs page: starts, lists and cancels verify, repair, sync and drill jobs.

import {api, get, post, remove, withQuery} from './api.js';
import {ask, Button, inform} from './dialog.js';
import {capitalize, count, duration, plural, words} from './format.js';
import {kLive, useLoad, useSession} from './state.js';
import {Badge, Card, Empty, html, Key, loaded, PageHeader, Select, Table, Time} from './ui.js';

const kKinds = {
  verify: 'Compares a target with the primary, and changes nothing.',
  repair: 'Copies the objects that are missing or different at a target.',
  sync: 'Scans the stores, and copies everything that a target lacks.',
  drill: 'Writes a test object, checks it in every region, and deletes it.',
};
const kCounts = ['same', 'missing', 'different', 'extra', 'metadata_only', 'unreadable', 'unproven',
  'in_flight', 'replicated', 'skipped', 'repaired', 'unchanged', 'pending', 'failed'];

export function Jobs({group}) {
  const {canOperate} = useSession();
  const load = async () => (await get(api`/jobs`)).jobs.filter((job) => job.group === group.name);
  const actions = (job) => html`
    ${job.findings_count > 0 && html`<${Button} kind="small" action=${() => showFindings(job)}>Findings<//>`}
    ${canOperate && job.state === 'running' && html`<${Button} kind="small" action=${() => remove(pathOf(job))}>Cancel<//>`}`;
  return html`
    <${PageHeader} title="Jobs" subtitle="Check and repair the stores of ${group.name}">
      ${canOperate && Object.keys(kKinds).map((kind) =>
        html`<${Button} action=${() => start(group, kind)}>${capitalize(kind)}<//>`)}
    <//>
    <${Card} id="jobs">${loaded(useLoad(load, [], kLive), (jobs) => (jobs.length === 0
      ? html`<${Empty} icon="jobs" title="No jobs since the daemon started"/>`
      : html`<${Table} items=${jobs} keyOf=${pathOf} columns=${[
        ['Job', describe],
        ['Started', (job) => html`<${Time} at=${job.began}/>`, 'optional number'],
        ['Duration', (job) => duration(job.elapsed_ms), 'optional number'],
        ['Actions', actions, 'actions'],
      ]}/>`))}
    <//>`;
}

const pathOf = ({id, at}) => withQuery(api`/jobs/${id}`, {at});

function verdictOf({state, all_well: isClean, findings_count: findings, report}) {
  if (state === 'completed' && !isClean && findings === 0 && report?.in_flight > 0) return ['warn', 'inconclusive'];
  if (state === 'completed') return isClean ? ['good', 'succeeded'] : ['bad', 'found problems'];
  return [{running: 'accent', failed: 'bad'}[state], state];
}

function describe(job) {
  const [tone, verdict] = verdictOf(job);
  // In a repair report, `found` holds the counts of the comparison.
  const report = {...job.report?.found, ...job.report};
  const details = [
    job.error,
    job.state === 'running' && job.done >= 0 && `${count(job.done)} done`,
    ...kCounts.map((name) => report[name] > 0 && `${count(report[name])} ${words(name)}`),
    ...(report.targets ?? []).map(({target, error}) => error && `${target}: ${error}`),
    ...(report.stores ?? []).map(({store, result, why}) => `${store}: ${why || words(result)}`),
  ];
  return html`
    <p><strong>${capitalize(job.kind)} ${job.target || 'all stores'}</strong> <${Badge} tone=${tone}>${verdict}<//></p>
    ${job.state === 'running' && html`<progress aria-label="Progress" max="100" value=${job.percent}/>`}
    <p class="quiet">${details.filter(Boolean).join(' · ')}</p>`;
}

function start(group, kind) {
  return ask({
    title: `Start a ${kind} job`,
    body: html`
      <p>${kKinds[kind]}</p>
      ${kind !== 'drill' && html`<${Select} label="Target" name="target" options=${group.targets.map(({name}) => name)}/>`}
      ${['verify', 'repair'].includes(kind) &&
        html`<${Select} label="Compare by" name="level" options=${['listing', 'checksum', 'content']}/>`}`,
    label: 'Start',
    submit: (fields) => post(api`/groups/${group.name}/jobs`, {kind, ...fields}),
  });
}

async function showFindings(job) {
  const {findings, findings_count: total} = await get(pathOf(job));
  inform(plural(total, 'finding'), html`
    <ul class="samples">
      ${findings.map(({key, finding, error}) => html`<li><${Key} name=${key}/> ${words(finding)} ${error}</li>`)}
      ${total > findings.length && html`<li>and ${count(total - findings.length)} more</li>`}
    </ul>`);
}
