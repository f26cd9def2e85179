// The entry point of godwit-pg's console, which has one page.

import {api} from './api.js';
import {Postgres} from './postgres.js';
import {Frame, start} from './shell.js';
import {html} from './ui.js';

function Shell(status) {
  const problems = status.data.clusters.flatMap((cluster) => cluster.attention).length;
  const links = [{name: 'postgres', title: 'PostgreSQL', href: '#/', isCurrent: true, count: problems}];
  return html`<${Frame} ...${{status, problems, links}} title="PostgreSQL"><${Postgres}/><//>`;
}

start({name: 'godwit-pg', statusPath: api`/postgres`, Shell});
