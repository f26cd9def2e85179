// The activity page: all charts, and the timeline of events.

import {api, get} from './api.js';
import {Charts, useHistory} from './charts.js';
import {capitalize, words} from './format.js';
import {useLoad, useState} from './state.js';
import {Badge, Card, Check, Empty, html, Key, loaded, Notice, PageHeader, Select, Time} from './ui.js';

export const kEventInterval = 5000;
const kEventsPerPage = 50;
const kRanges = [[300_000, '5 minutes'], [900_000, '15 minutes'], [3_600_000, '1 hour']];
const kTones = {
  target_healthy: 'good', primary_healthy: 'good', write_replicated: 'good', sync_completed: 'good',
  sync_started: 'accent', primary_moved: 'accent', target_unhealthy: 'bad', primary_unhealthy: 'bad',
  write_failed: 'bad', failover_triggered: 'bad', failover_failed: 'bad', taken_over: 'bad',
};
/** The words that connect an event's name to its store. */
const kPrepositions = {primary_moved: ' to', failover_triggered: ' from'};

/** Loads a group's events: by default those of this node, without individual writes. */
export function useEvents(group, query = {writes: false}) {
  return useLoad(() => get(api`/groups/${group.name}/events`, query), [group.name, query], kEventInterval);
}

export function Activity({group}) {
  const [range, setRange] = useState(3_600_000);
  const [writes, setWrites] = useState(false);
  const hasOtherNodes = group.primary_remote || group.targets.some(({remote}) => remote);
  const timeline = useEvents(group, {writes, at: hasOtherNodes ? 'all' : ''});
  const toggle = html`
    <${Check} label="Show individual writes" checked=${writes} onChange=${() => setWrites(!writes)}/>`;
  return html`
    <${PageHeader} title="Activity" subtitle="Replication and events of ${group.name}">
      <${Select} label="Last" value=${range} options=${kRanges} onPick=${(value) => setRange(Number(value))}/>
    <//>
    <${Charts} history=${useHistory(group)} events=${useEvents(group)} range=${range}/>
    <${Card} title="Events" id="events" actions=${toggle}>
      ${loaded(timeline, (data) => html`<${Timeline} ...${data}/>`)}
    <//>`;
}

/** Lists `events`, newest first. */
export function Timeline({events, unreachable = []}) {
  const [limit, setLimit] = useState(kEventsPerPage);
  return html`
    ${unreachable.length > 0 &&
      html`<${Notice} tone="warn">Events are missing from unreachable nodes: ${unreachable.join(', ')}.<//>`}
    ${events.length === 0 && html`<${Empty} icon="activity" title="No events yet"/>`}
    <ol class="timeline">${events.slice(-limit).reverse().map((event) => html`
      <li class=${event.failed ? 'bad' : kTones[event.event] ?? 'warn'}>
        <${Time} at=${event.at_ms}/>
        <p>
          <strong>${capitalize(words(event.event))}${event.failed && ' with errors'}</strong>${kPrepositions[event.event]} <${Key} name=${event.target ?? ''}/>${' '}
          ${event.key && html`<${Key} name=${event.key}/>`} <span class="quiet">${event.message}</span>
        </p>
        ${event.node && html`<${Badge}>on ${event.node}<//>`}
      </li>`)}
    </ol>
    ${events.length > limit &&
      html`<footer><button onClick=${() => setLimit(limit + kEventsPerPage)}>Show older events</button></footer>`}`;
}
