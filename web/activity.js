// The activity page: all charts, and the timeline of events.

import {api, get} from './api.js';
import {Charts, useHistory} from './charts.js';
import {useLoad, useState} from './state.js';
import {kEventInterval, Timeline} from './timeline.js';
import {Card, Check, html, loaded, PageHeader, Select} from './ui.js';

const kRanges = [[300_000, '5 minutes'], [900_000, '15 minutes'], [3_600_000, '1 hour']];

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
