// The panel for one object: preview, metadata, tags, regions, versions and changes.

import {api, get, post, send, StaleError} from './api.js';
import {Button} from './dialog.js';
import {bytes, clock} from './format.js';
import {baseName, download, findObject, objectPath, share} from './object_actions.js';
import {restoreVersion} from './restore.js';
import {kTags, Rules} from './rules.js';
import {useLayoutEffect, useLoad, useRef, useSession, useState} from './state.js';
import {Badge, Facts, html, Icon, loaded, Notice, Time} from './ui.js';

const kMaxTextPreview = 64 * 1024;
const kMaxImagePreview = 8 * 1024 ** 2;
const kLocationInterval = 5000;
const kVersionsPerPage = 20;
const kChangesPerPage = 10;
const kMaxChanges = 1000;
const kMetadataHeader = 'x-godwit-meta-';
/** Only raster formats are shown as images. SVG can contain scripts, and is shown as text. */
const kImageName = /\.(png|jpe?g|gif|webp|avif)$/i;
const kImageType = /^image\/(png|jpeg|gif|webp|avif)$/;
const kCopyTones = {current: 'good', outdated: 'warn', missing: 'warn', unknown: 'bad'};

export function ObjectDetails({folder: {group, bucket, link}, name}) {
  const {canOperate} = useSession();
  const panel = useRef();
  const object = useLoad(() => findObject(group, name), []);
  const opener = useRef(document.activeElement);
  useLayoutEffect(() => panel.current.focus(), []);
  const close = () => {
    location.assign(link({}));
    opener.current.focus();
  };
  return html`
    <aside class="card" id="details" aria-label="Object details" tabindex="-1" ref=${panel}
           onKeyDown=${(event) => event.key === 'Escape' && close()}>
      <header>
        <h2>${baseName(name)}</h2>
        <button class="ghost" aria-label="Close details" onClick=${close}><${Icon} name="close"/></button>
      </header>
      <div class="stack">
        ${loaded(object, (entry) => (entry ? html`
          <div class="row">
            <${Button} icon="download" action=${() => download(group, entry)}>Download<//>
            ${canOperate && bucket && html`<${Button} icon="share" action=${() => share(group, name)}>Share<//>`}
          </div>
          <${Content} group=${group} entry=${entry}/>
          ${bucket && html`<h3>Tags</h3><${Tags} bucket=${bucket} name=${name}/>`}
          <h3>Regions</h3>
          <${Locations} group=${group} name=${name}/>`
          : html`<${Notice} tone="warn">This key has no current version.<//>`))}
        <h3>Versions</h3>
        <${Versions} group=${group} name=${name}/>
        <h3>Changes</h3>
        <${Changes} group=${group} name=${name}/>
      </div>
    </aside>`;
}

/** Returns an object's headers, with `image` or `text` if the object can be previewed. */
async function loadContent(group, {key, size}) {
  const path = objectPath(group, key);
  const {headers} = await send('HEAD', path);
  // The browser would decompress an encoded body, without any limit on the resulting size.
  if (size === 0 || headers.has('Content-Encoding')) return {headers};
  const read = async (limit) => (await send('GET', path, {headers: {Range: `bytes=0-${limit - 1}`}})).arrayBuffer();
  const format = (headers.get('Content-Type').match(kImageType) ?? key.match(kImageName))?.[1];
  if (format) {
    return {headers, image: size <= kMaxImagePreview && await dataUrl(await read(size), `image/${format}`)};
  }
  // Streaming mode drops a character that the range has cut, instead of reporting it as invalid.
  const text = new TextDecoder().decode(await read(kMaxTextPreview), {stream: true});
  return {headers, text: !/[\0\ufffd]/.test(text) && text};
}

/** Unlike a blob URL, a data URL has an opaque origin, even if the user opens it in a new tab. */
function dataUrl(content, type) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(new Blob([content], {type}));
  });
}

function Content({group, entry}) {
  return loaded(useLoad(() => loadContent(group, entry), [entry]), ({headers, image, text}) => html`
    <div id="preview">
      ${image ? html`<img src=${image} alt="Preview of ${baseName(entry.key)}"/>`
        : text ? html`<pre tabindex="0">${text}</pre>` : html`<p class="quiet">No preview is available.</p>`}
      ${text && entry.size > kMaxTextPreview && html`<small>The first ${bytes(kMaxTextPreview)} are shown.</small>`}
    </div>
    <${Facts} rows=${[
      ['Size', bytes(entry.size)],
      ['Modified', html`<${Time} at=${entry.modified}/>`],
      ['Type', headers.get('Content-Type')],
      ['ETag', html`<code>${entry.etag}</code>`],
      ...[...headers].filter(([header]) => header.startsWith(kMetadataHeader))
          .map(([header, value]) => [header.slice(kMetadataHeader.length), value]),
    ]}/>`);
}

function Tags({bucket, name}) {
  const path = api`/buckets/${bucket.name}/object-tags`;
  const key = name.slice(bucket.prefix.length);
  const load = async () => (await get(path, {key})).tagging;
  const save = async (shown, text) => {
    if (await load() !== shown) throw new StaleError();
    await post(path, {key, tagging: text ?? '<Tagging><TagSet/></Tagging>'});
  };
  return html`<div id="tags">${loaded(useLoad(load, []), (shown) => html`
    <${Rules} kind=${kTags} text=${shown} save=${(text) => save(shown, text)}/>`)}</div>`;
}

function Locations({group, name}) {
  const copies = useLoad(() => get(api`/groups/${group.name}/locations`, {key: name}), [], kLocationInterval);
  return html`<div id="locations">${loaded(copies, ({locations}) => html`
    <${Facts} rows=${locations.map(({store, region, state}) => [
      region && region !== store ? `${store} (${region})` : store,
      html`<${Badge} tone=${kCopyTones[state]}>${state}<//>`,
    ])}/>`)}</div>`;
}

function Versions({group, name}) {
  const {canOperate} = useSession();
  const [limit, setLimit] = useState(kVersionsPerPage);
  return loaded(useLoad(() => get(api`/groups/${group.name}/versions`, {key: name}), []), ({versions, unreachable}) => html`
    ${unreachable && html`<${Notice} tone="warn">The primary ${unreachable} is unreachable, so the latest versions may be missing.<//>`}
    <ul id="versions">${versions.slice(0, limit).map((version) => html`
      <li key=${version.id} class="row">
        <p><${Time} at=${version.written}/> <span class="quiet">· ${bytes(version.size)}</span></p>
        ${version.replaced ? html`
          <${Button} kind="ghost" icon="download" label="Download the version of ${clock(version.written)}"
                     action=${() => download(group, version)}/>
          ${canOperate && html`<${Button} kind="small" action=${() => restoreVersion(group, version)}>Restore<//>`}`
          : html`<${Badge} tone="accent">current<//>`}
      </li>`)}
    </ul>
    ${versions.length > limit &&
      html`<button onClick=${() => setLimit(limit + kVersionsPerPage)}>Show older versions</button>`}`);
}

/** Returns a page of changes and a page of refused attempts as one page, newest first. */
async function findChanges(group, key, limit) {
  const path = api`/groups/${group.name}/audit`;
  const [changes, refused] = await Promise.all([get(path, {key, limit}), get(path, {key, limit, kind: 'refused'})]);
  const records = [...changes.records, ...refused.records].sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
  return {records, next: changes.next ?? refused.next, nodes: changes.nodes};
}

/** Shows the audit records of all nodes for one key, and how far back they reach. */
function Changes({group, name}) {
  const [limit, setLimit] = useState(kChangesPerPage);
  const found = useLoad(() => findChanges(group, name, limit), [limit]);
  return html`<div id="changes" class="stack">${loaded(found, ({records, next, nodes}) => {
    const latest = (kind) => nodes.flatMap(({since}) => since?.[kind] ?? []).sort().at(-1);
    return html`
      ${nodes.filter(({error}) => error).map(({node, error}) => html`
        <${Notice} tone="warn">Records of the node ${node} are missing: ${error}<//>`)}
      ${records.length === 0 ? html`<p class="quiet">No change is recorded.</p>`
        : html`<ul>${records.map((record) => html`<${Change} record=${record}/>`)}</ul>`}
      ${next && limit < kMaxChanges &&
        html`<button onClick=${() => setLimit(limit * 10)}>Show older changes</button>`}
      ${latest('write') && html`<small>Deletes are recorded since <${Time} at=${latest('deletion')}/>, and
        writes since <${Time} at=${latest('write')}/>.</small>`}`;
  })}</div>`;
}

function Change({record: {time, node, kind, operation, prefix, details, error, access_key: key, person, address, dropped}}) {
  if (dropped) return html`<li><${Notice} tone="warn">The node ${node} has dropped ${dropped} records.<//></li>`;
  const tone = error ? 'warn' : kind === 'deletion' ? 'bad' : 'plain';
  return html`
    <li>
      <p><${Badge} tone=${tone}>${operation}${error && `: ${error}`}<//> by <b>${person ?? key ?? 'an unknown client'}</b></p>
      <small>
        <${Time} at=${time}/>${address && ` · from ${address}`} · at ${node}${prefix !== undefined && ` · for ${prefix}*`}
        ${details && ` · ${details}`}
      </small>
    </li>`;
}
