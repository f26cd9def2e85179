// The dashboard of `godwit run`. It uses only the public HTTP API.
//
// live.js holds the state. Each panel renders the state to elements, which dom.js patches into the
// page. Buttons name an action (actions.js), which calls the API.

import {actions, listen} from './actions.js';
import {token} from './api.js';
import {showAttention, showConnection, showGroups} from './attention.js';
import {showCharts} from './charts.js';
import {listenToDialog} from './dialog.js';
import {byId, fill, h} from './dom.js';
import {eventsPanel} from './events.js';
import {jobsPanel} from './jobs.js';
import {choose, chosenGroup, pollNow, live, state} from './live.js';
import {movesPanel} from './moves.js';
import {postgresPanel} from './postgres.js';
import {reviewPanel} from './review.js';
import {targetsPanel} from './targets.js';
import {versionsPanel} from './versions.js';

function show() {
  showConnection(state);
  showAttention(state);
  showGroups(state);
  showSession();
  byId('postgres-panel').hidden = state.clusters.length === 0;
  fill(byId('postgres'), postgresPanel(state.clusters));
  const group = chosenGroup();
  byId('group').hidden = !group?.open;
  if (!group?.open) return;
  byId('targets-title').textContent = `Regions of ${group.name}`;
  fill(byId('targets'), targetsPanel(group, state));
  showCharts(group, state.detail.history, colours());
  fill(byId('moves'), movesPanel(group, state));
  fill(byId('review'), reviewPanel(state, byId('review-kind').value));
  fill(byId('versions'), versionsPanel(state));
  fill(byId('jobs'), jobsPanel(group, state));
  fill(byId('events'), eventsPanel(state, byId('writes').checked));
  if (performance.getEntriesByName('shown').length === 0) performance.mark('shown');
}

function showSession() {
  const canOperate = state.role === 'operate';
  fill(byId('session'),
       state.groups && !canOperate ? h('span', {class: 'chip plain'}, 'read-only') : null,
       token.get()
         ? h('button', {type: 'button', 'data-action': 'logout'}, 'Forget the token') : null);
}

/**
 * Returns the grid and line colours from the style sheet, so charts follow the light or dark theme.
 */
function colours() {
  const style = getComputedStyle(document.documentElement);
  return ['--grid', '--series-0', '--series-1', '--series-2', '--series-3']
      .map((name) => style.getPropertyValue(name).trim());
}

actions.set('range', async () => show());
actions.set('review-kind', async () => show());
actions.set('writes', async () => show());

byId('host').textContent = location.host;
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', show);
addEventListener('hashchange', () => {
  choose(location.hash.slice(1));
  show();
});
listen(pollNow);
listenToDialog();
live(show);
