// The PostgreSQL page: each cluster's servers, proxied sessions and incidents.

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
        ${cluster.attention.filter(({symptom}) => !symptom).map(({target = '', message, todo}) => html`
          <${Banner} tone="warn" title="${target} ${sentence(message)}" text=${todo && `Suggested action: ${todo}`}/>`)}
        ${cluster.open && html`<${Cluster} cluster=${cluster}/>`}
      </section>`)}`;
}

const Incident = ({incident}) => html`
  <${Card} title="Incident ${incident.id}: ${incident.summary}"
    actions=${html`<${Badge} tone=${incident.state === 'open' ? 'bad' : 'plain'}>${incident.state}<//>`}>
    <${Facts} rows=${[
      ['When', incident.when],
      ['Cause', incident.cause],
      ['Lost', incident.lost],
      ['Risk', incident.risk],
      incident.next_step && ['Next step', incident.next_step],
    ]}/>
  <//>`;

function Cluster({cluster}) {
  const {name, proxy, may_lose_bytes: atRisk} = cluster;
  const incidents = [...cluster.incidents].reverse();
  const earlier = incidents.filter(({state}) => state === 'closed');
  const events = useLoad(() => get(api`/postgres/${name}/events`), [name], kEventInterval);
  // The last known role of an unreachable server may be out of date.
  const roleOf = ({health, role}) => (health === 'unhealthy' ? 'unknown' : role);
  return html`
    ${incidents.filter(({state}) => state !== 'closed').map((incident) => html`
      <${Incident} key=${incident.id} incident=${incident}/>`)}
    <${Facts} layout="tiles" rows=${[
      [cluster.upstream ? 'Standby leader' : 'Leader', cluster.leader || 'none'],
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
        ['Upstream', (server) => roleOf(server) === 'standby' &&
          (server.streaming ? server.upstream : 'not streaming'), 'optional'],
        ['Timeline', (server) => server.timeline, 'optional number'],
      ]}/>
    <//>
    <${Card} title="Earlier incidents">
      ${earlier.length === 0 ? html`<${Empty} icon="postgres" title="No earlier incident is on record"/>` : html`
        <${Table} items=${earlier} keyOf=${({id}) => id} columns=${[
          ['Incident', ({id, summary}) => `${id}: ${summary}`],
          ['Cause', ({cause}) => cause, 'optional'],
          ['Lost', ({lost}) => lost],
          ['When', ({began}) => html`<${Time} at=${began}/>`, 'number'],
        ]}/>`}
    <//>
    <${Card} title="Events">${loaded(events, (data) => html`<${Timeline} ...${data}/>`)}<//>`;
}
