// The PostgreSQL page: each cluster's servers, proxied sessions and history.

import {api, get} from './api.js';
import {Banner} from './banner.js';
import {bytes, count, duration, sentence} from './format.js';
import {useLoad, useSession} from './state.js';
import {kEventInterval, Timeline} from './timeline.js';
import {Badge, Card, Empty, Facts, html, kHealthTones, loaded, PageHeader, Table, Time} from './ui.js';

export function Postgres() {
  return html`
    <${PageHeader} title="PostgreSQL" subtitle="Patroni clusters, as this node sees them"/>
    ${useSession().clusters.map((cluster) => html`
      <section class="stack" key=${cluster.name}>
        <h2>${cluster.name}</h2>
        ${cluster.attention.map(({target = '', message, todo}) => html`
          <${Banner} tone="warn" title="${target} ${sentence(message)}" text=${todo && `Suggested action: ${todo}`}/>`)}
        ${cluster.open && html`<${Cluster} cluster=${cluster}/>`}
      </section>`)}`;
}

function Cluster({cluster}) {
  const {name, proxy, history, may_lose_bytes: atRisk} = cluster;
  const events = useLoad(() => get(api`/postgres/${name}/events`), [name], kEventInterval);
  // The last known role of an unreachable server may be out of date.
  const roleOf = ({health, role}) => (health === 'unhealthy' ? 'unknown' : role);
  return html`
    <${Facts} layout="tiles" rows=${[
      ['Leader', cluster.leader || 'none'],
      ['Sessions', count(proxy.sessions) + (proxy.waiting > 0 ? ` (${count(proxy.waiting)} waiting)` : '')],
      ['Synchronous mode', cluster.synchronous],
      ['A failover may lose', atRisk === null ? 'unknown' : bytes(atRisk)],
    ]}/>
    <${Card} title="Servers">
      <${Table} items=${cluster.servers} keyOf=${(server) => server.name} columns=${[
        ['Server', (server) => html`<strong>${server.name}</strong>`],
        ['State', (server) => html`
          <${Badge} tone=${roleOf(server) === 'primary' ? 'accent' : 'plain'}>${roleOf(server)}<//>${' '}
          <${Badge} tone=${kHealthTones[server.health]}>${server.health}<//>`],
        ['Lag', (server) => roleOf(server) === 'standby' &&
          duration(server.lag_ms) + (server.lag_bytes > 0 ? `, ${bytes(server.lag_bytes)}` : ''), 'number'],
        ['Timeline', (server) => server.timeline, 'optional number'],
      ]}/>
    <//>
    <${Card} title="Leader history">
      ${history.length === 0 ? html`<${Empty} icon="postgres" title="No change of leader is known"/>` : html`
        <${Table} items=${[...history].reverse()} keyOf=${({timeline}) => timeline} columns=${[
          ['New leader', ({leader}) => leader || 'not recorded'],
          ['Timeline', ({timeline}) => `${timeline} → ${timeline + 1}`],
          ['Reason', ({why}) => why, 'optional'],
          ['Time', ({when}) => when && html`<${Time} at=${when}/>`, 'number'],
        ]}/>`}
    <//>
    <${Card} title="Events">${loaded(events, (data) => html`<${Timeline} ...${data}/>`)}<//>`;
}
