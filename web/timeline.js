// The list of events.

import {capitalize, words} from './format.js';
import {useState} from './state.js';
import {Badge, Empty, html, Key, Notice, Time} from './ui.js';

export const kEventInterval = 5000;
const kEventsPerPage = 50;
const kTones = {
  target_healthy: 'good', primary_healthy: 'good', write_replicated: 'good', sync_completed: 'good',
  sync_started: 'accent', primary_moved: 'accent', target_unhealthy: 'bad', primary_unhealthy: 'bad',
  write_failed: 'bad', failover_triggered: 'bad', failover_failed: 'bad', taken_over: 'bad',
  problem_ended: 'good',
};
/** The words that connect an event's name to its store. */
const kPrepositions = {primary_moved: ' to', failover_triggered: ' from'};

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
