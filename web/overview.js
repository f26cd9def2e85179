// The overview page: problems, key figures, the map of regions, this node and two charts.

import {useEvents} from './activity.js';
import {api, get} from './api.js';
import {Banner, headlineOf} from './banner.js';
import {Charts, useHistory} from './charts.js';
import {bytes, capitalize, count, duration, plural, sentence} from './format.js';
import {MoveButtons} from './moves.js';
import {NodeCards} from './node.js';
import {RegionMap} from './region_map.js';
import {href, useLoad, useSession} from './state.js';
import {Badge, Card, Facts, html, PageHeader} from './ui.js';

const kUsageInterval = 5000;
const kChartRange = 900_000;

export function Overview({group}) {
  const {canOperate} = useSession();
  const history = useHistory(group);
  const events = useEvents(group);
  const stores = plural(group.targets.length + (group.primary ? 1 : 0), 'store');
  return html`
    <${PageHeader} title="Overview" subtitle="${group.name} · ${stores} · ${group.topology.replace('_', '-')} · ${group.mode} writes">
      ${canOperate && group.primary && html`<${MoveButtons} group=${group}/>`}
    <//>
    <${Summary}/>
    <${Figures} group=${group}/>
    <${RegionMap} group=${group} history=${history.data}/>
    <${Attention}/>
    <${Incidents} incidents=${group.incidents}/>
    <${Shards} shards=${group.shards}/>
    <${NodeCards} group=${group}/>
    <${Charts} fields=${['lag_ms', 'bytes_per_second']} history=${history} events=${events} range=${kChartRange}/>`;
}

function useProblems() {
  return useSession().groups.flatMap(({name, attention}) => attention.map((problem) =>
    ({...problem, name, link: href(problem.page ?? 'overview', {group: name})})));
}

/** Summarizes the problems, unless the banner of an outage is already shown. */
function Summary() {
  const {groups, isStale} = useSession();
  const problems = useProblems();
  if (isStale || groups.some(headlineOf)) return null;
  if (problems.length === 0) return html`<${Banner} tone="good" title="All is well." text="Nothing needs attention."/>`;
  const [{target = '', message}] = problems;
  return html`
    <${Banner} tone="warn" title="${plural(problems.length, 'problem needs', 'problems need')} attention:"
               text="${target} ${sentence(message)}${problems.length > 1 ? ' See the list below.' : ''}"/>`;
}

function Attention() {
  const problems = useProblems();
  return problems.length > 0 && html`
    <${Card} title="Needs attention" id="attention">
      <ul class="rows">${problems.map(({name, link, target, message, why, todo}) => html`
        <li>
          <p><a href=${link}>${name}</a>: <strong>${target}</strong> ${message}</p>
          <p class="quiet">${capitalize(why)}. Suggested action: ${todo}</p>
        </li>`)}
      </ul>
    <//>`;
}

/** Shows the records that `godwit status` and `godwit failover --history` print, newest first. */
function Incidents({incidents}) {
  const stepsOf = (steps) => steps.map(({text, command}) => [text, command].filter(Boolean).join(': ')).join('; ');
  return incidents.length > 0 && html`
    <${Card} title="Incidents" id="incidents">
      <ul class="rows">${incidents.toReversed().map(({summary, state, when, cause, lost, risk, steps}) => html`
        <li>
          <p><strong>${summary}</strong> ${state === 'open' && html`<${Badge}>open<//>`}</p>
          <${Facts} rows=${[['When', when], ['Cause', cause], ['Lost', lost], ['Risk', risk], ['Next step', stepsOf(steps)]]
              .filter(([, text]) => text)}/>
        </li>`)}
      </ul>
    <//>`;
}

/** Shows the node that serves each shard in this region, and the shard's primary. */
function Shards({shards}) {
  const describe = ({owner, primary}, index) =>
    [`Shard ${index}`, primary ? `on ${owner}, primary ${primary}` : 'not served'];
  return shards && html`<${Card} title="Shards" id="shards"><${Facts} layout="inline" rows=${shards.map(describe)}/><//>`;
}

function Figures({group}) {
  const {data, error} = useLoad(() => get(api`/groups/${group.name}/usage`), [group.name], kUsageInterval);
  const usage = (field, format) => (error ? 'unknown' : data ? format(data[field]) : '…');
  const highest = (field, format) => {
    const values = group.targets.map((target) => target[field]);
    return values.includes(null) ? 'unknown' : format(Math.max(0, ...values));
  };
  return html`<${Facts} layout="tiles" rows=${[
    ['Objects', usage('objects', count)],
    ['Size', usage('bytes', bytes)],
    ['Highest lag', highest('lag_ms', duration)],
    ['Longest queue', highest('tasks', count)],
  ]}/>`;
}
