// The PostgreSQL panel: each cluster's primary, standby lag and proxied connections.

import {h} from './dom.js';
import {bytes, count, duration} from './format.js';
import {chip, kHealth, pairs} from './targets.js';

export function postgresPanel(clusters) {
  return clusters.filter((cluster) => cluster.open).map((cluster) => [
    h('h3', {'data-key': `${cluster.name} title`, id: cluster.name}, cluster.name),
    h('ul', {'data-key': cluster.name, class: 'cards'},
      cluster.servers.map(serverCard), clientsCard(cluster)),
  ]);
}

function serverCard(server) {
  const lag = server.lag_ms === null ? 'unknown' : duration(server.lag_ms);
  // The last known role of an unreachable server may be out of date.
  const role = server.health === 'unhealthy' ? 'unknown' : server.role;
  return h('li', {'data-key': server.name, class: role === 'primary' ? 'card primary-card' : 'card'},
           h('h4', null, h('span', {class: 'who'}, server.name), h('span', {class: 'chips'},
             chip('plain', role), chip(kHealth[server.health], server.health))),
           server.why ? h('p', null, server.why) : null,
           pairs([
             role === 'standby' && ['Lag', lag],
             server.lag_bytes > 0 && ['Lacks', bytes(server.lag_bytes)],
             ['Timeline', server.timeline],
           ]));
}

function clientsCard({proxy, synchronous, may_lose_bytes: mayLose}) {
  return h('li', {'data-key': 'clients', class: 'card'},
           h('h4', null, h('span', {class: 'who'}, 'Clients through this node')),
           pairs([
             ['Sessions', count(proxy.sessions)],
             proxy.waiting > 0 && ['Waiting for a leader', count(proxy.waiting)],
             proxy.cut > 0 && ['Closed after a leader change', count(proxy.cut)],
             ['Synchronous', synchronous],
             mayLose > 0 && ['A failover may lose', bytes(mayLose)],
           ]));
}
