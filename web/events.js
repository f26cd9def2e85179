// The live event list of a group, newest first.

import {h} from './dom.js';
import {clock, words} from './format.js';

const kMaxRows = 50;
const kGood = ['target_healthy', 'primary_healthy', 'write_replicated', 'sync_started', 'sync_completed',
               'primary_moved'];

export function eventsPanel(state, includeWrites) {
  const {events: groupEvents, arrivals} = state.detail;
  const events = [...(groupEvents ?? []).slice(-kMaxRows), ...includeWrites ? arrivals.slice(-kMaxRows) : []]
      .sort((a, b) => b.number - a.number);
  if (events.length === 0) return h('p', {class: 'quiet'}, 'None yet.');
  return h('ol', {class: 'events'}, events.map(row));
}

function row(event) {
  const bad = !kGood.includes(event.event) || event.failed;
  return h('li', {'data-key': String(event.number), class: bad ? 'bad' : null},
           h('time', {datetime: new Date(event.at_ms).toISOString()}, clock(event.at_ms)), ' ',
           h('strong', null, words(event.event)), ' ', event.target,
           event.key ? [' ', h('code', null, event.key)] : null,
           event.message ? `: ${event.message}` : null,
           event.failed ? ' (failed)' : null);
}
