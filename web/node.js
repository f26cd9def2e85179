// The cards about the daemon that serves the console: the S3 endpoint and the disks.

import {api, get} from './api.js';
import {Copyable} from './dialog.js';
import {bytes, count, rate} from './format.js';
import {kLive, useLoad, useRef} from './state.js';
import {Card, Facts, html, loaded} from './ui.js';

/** Returns the URL of the S3 endpoint. If the daemon does not know its host, assumes the console's. */
export function endpointOf({url}) {
  return url.replace(/\/\/(0\.0\.0\.0|\[::\])/, `//${location.hostname}`);
}

export function NodeCards({group}) {
  const previous = useRef();
  const load = async () => {
    const node = await get(api`/node`);
    const before = previous.current;
    previous.current = node.s3 && {...node.s3, at: performance.now()};
    return {...node, s3: previous.current, before};
  };
  return loaded(useLoad(load, [], kLive), ({s3, before, disks}) => html`
    <div class="columns">
      ${s3 && html`<${Endpoint} now=${s3} before=${before}/>`}
      <${Capacity} disks=${disks.filter((disk) => ['', group.name].includes(disk.group))}/>
    </div>`);
}

function Endpoint({now, before}) {
  const figure = (field, formatRate, formatTotal) => {
    // The counters start from zero when the daemon restarts.
    const isKnown = before && now[field] >= before[field];
    return html`
      <b>${isKnown ? formatRate(1000 * (now[field] - before[field]) / (now.at - before.at)) : '…'}</b>
      <br/><span class="quiet">${formatTotal(now[field])} in total</span>`;
  };
  const perSecond = (value) => `${count(value)}/s`;
  return html`
    <${Card} title="S3 endpoint" id="endpoint" actions=${html`<small>This node, since its start</small>`}>
      <div class="stack">
        <${Copyable} label="URL" value=${endpointOf(now)}/>
        <${Facts} layout="inline" rows=${[
          ['Requests', figure('requests', perSecond, count)],
          ['Server errors', figure('server_errors', perSecond, count)],
          ['Received', figure('received_bytes', rate, bytes)],
          ['Sent', figure('sent_bytes', rate, bytes)],
        ]}/>
      </div>
    <//>`;
}

const Capacity = ({disks}) => disks.length > 0 && html`
  <${Card} title="Capacity" id="capacity" actions=${html`<small>The disks of this node</small>`}>
    <ul class="stack">${disks.map(({store, free_bytes: free, total_bytes: total}) => html`
      <li>
        <${Facts} rows=${[[store || 'Data directory', `${bytes(free)} free of ${bytes(total)}`]]}/>
        <progress aria-label="Space used for ${store || 'the data directory'}" max=${total} value=${String(total - free)}/>
      </li>`)}
    </ul>
  <//>`;
