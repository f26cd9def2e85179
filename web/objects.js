// The object browser for a bucket or a whole group. It holds one page of keys at a time.
//
// Components share a `folder`: {group, bucket, path, link}. `path` and all keys are relative to the
// group, so they include the bucket's prefix. `link(changes)` returns the URL of a related view.

import {api, get} from './api.js';
import {BucketSettings} from './buckets.js';
import {Button, perform} from './dialog.js';
import {bytes, plural, visible} from './format.js';
import {createFolder, deleteEntry, download, uploadFiles} from './object_actions.js';
import {ObjectDetails} from './object_details.js';
import {restoreToTime, restoreVersion, undeleteFolder} from './restore.js';
import {href, refresh, useListener, useLoad, useRef, useSession, useState} from './state.js';
import {Empty, html, Icon, loaded, PageHeader, Table, Time} from './ui.js';

const kPageSize = 100;
/** Maximum number of requests in search of one page of deleted objects. */
const kMaxEmptyPages = 20;

export function Objects({group, route}) {
  const {groups} = useSession();
  const path = () => (route.bucket ? api`/buckets/${route.bucket}` : api`/groups/${group.name}/usage`);
  return loaded(useLoad(() => get(path()), [group.name, route.bucket]), (info) => {
    const {bucket: name, prefix = '', tab = '', key} = route;
    const root = info.prefix ?? '';
    const owner = groups.find((each) => each.name === info.group) ?? group;
    const folder = {
      group: owner,
      bucket: name && info,
      path: prefix.startsWith(root) ? prefix : root,
      link: (changes) => href('objects', {group: owner.name, bucket: name, prefix, tab, ...changes}),
    };
    const tabs = [['', 'Objects'], ['deleted', 'Deleted'], ...name ? [['settings', 'Settings']] : []];
    return html`
      <${PageHeader} title=${name ?? group.name}
                     subtitle=${info.objects >= 0 && `${plural(info.objects, 'object')} · ${bytes(info.bytes)}`}>
        <${FolderActions} folder=${folder} tab=${tab}/>
      <//>
      <nav class="tabs" aria-label="Views">${tabs.map(([value, title]) => html`
        <a href=${folder.link({tab: value})} aria-current=${value === tab ? 'page' : null}>${title}</a>`)}
      </nav>
      ${tab === 'settings' && name ? html`<${BucketSettings} bucket=${info} group=${owner}/>` : html`
        <div class="browser">
          <${Listing} key="${tab} ${folder.path}" folder=${folder} isTrash=${tab === 'deleted'} selected=${key}/>
          ${key && html`<${ObjectDetails} key="details ${key}" folder=${folder} name=${key}/>`}
        </div>`}`;
  });
}

function FolderActions({folder, tab}) {
  const picker = useRef();
  if (!useSession().canOperate || tab === 'settings') return null;
  const onPicked = () => {
    const files = [...picker.current.files];
    picker.current.value = '';
    perform(() => uploadFiles(folder, files));
  };
  return html`
    <${Button} icon="restore" action=${() => restoreToTime(folder)}>Restore to a time<//>
    ${tab === 'deleted'
      ? html`<${Button} kind="primary" action=${() => undeleteFolder(folder.group, folder.path)}>Restore all<//>`
      : html`
        <${Button} icon="folder" action=${() => createFolder(folder)}>New folder<//>
        <button class="primary" onClick=${() => picker.current.click()}><${Icon} name="upload"/>Upload</button>
        <input type="file" multiple hidden ref=${picker} onChange=${onPicked}/>`}`;
}

async function listObjects({group, path}, search, cursor) {
  // Starting after `path` omits the empty object that represents the folder itself.
  const {objects, more} = await get(api`/groups/${group.name}/objects`,
      {prefix: path + search, delimiter: '/', start_after: cursor ?? path, limit: kPageSize});
  return {entries: objects, next: more && objects.at(-1).key};
}

async function listDeleted({group, path}, search, cursor) {
  const page = {entries: [], next: cursor};
  for (let i = 0; i < kMaxEmptyPages && page.entries.length === 0 && page.next !== ''; ++i) {
    const {objects, folders, next} = await get(api`/groups/${group.name}/deleted`,
        {prefix: path + search, start_after: page.next, limit: kPageSize});
    page.entries = [...folders.map((key) => ({key, prefix: true})), ...objects.filter(({key}) => key !== path)];
    page.next = next;
  }
  return page;
}

function Listing({folder, isTrash, selected}) {
  const {canOperate} = useSession();
  const [{search, cursors}, setView] = useState({search: '', cursors: []});
  const list = isTrash ? listDeleted : listObjects;
  const page = useLoad(() => list(folder, search, cursors.at(-1)), [search, cursors]);
  const next = page.data?.next;
  const onDrag = (event) => {
    event.preventDefault();
    const files = [...event.dataTransfer.files];
    if (event.type === 'drop' && canOperate && !isTrash) perform(() => uploadFiles(folder, files));
  };
  const pager = (text, to) => html`
    <button aria-disabled=${!to} onClick=${() => to && setView({search, cursors: to})}>${text}</button>`;
  return html`
    <section class="card" id="listing" onDragOver=${onDrag} onDrop=${onDrag}>
      <header>
        <${Breadcrumbs} folder=${folder}/>
        <${Search} onInput=${(event) => setView({search: event.target.value, cursors: []})}/>
      </header>
      ${loaded(page, ({entries}) => (entries.length > 0
        ? html`<${Entries} ...${{folder, entries, isTrash, selected}}/>`
        : html`<${NoEntries} isTrash=${isTrash} isPartial=${search || next || cursors.length > 0}/>`))}
      ${(next || cursors.length > 0) && html`
        <footer>
          <span class="quiet">Page ${cursors.length + 1}</span>
          ${pager('Previous', cursors.length > 0 && cursors.slice(0, -1))}
          ${pager('Next', next && [...cursors, next])}
        </footer>`}
    </section>`;
}

function NoEntries({isTrash, isPartial}) {
  if (isPartial) return html`<${Empty} icon="file" title="No matches on this page"/>`;
  if (!isTrash) return html`<${Empty} icon="folder" title="This folder is empty"/>`;
  return html`
    <${Empty} icon="trash" title="No deleted objects">
      Deleted objects appear here if the bucket has versioning or the group has <code>keep_versions</code>.
    <//>`;
}

function Search({onInput}) {
  const input = useRef();
  useListener(document, 'keydown', (event) => {
    if (event.key !== '/' || event.target.closest('input, select, dialog')) return;
    event.preventDefault();
    input.current.focus();
  });
  return html`
    <div class="row">
      <input type="search" ref=${input} aria-label="Name starts with" aria-keyshortcuts="/"
             placeholder="Name starts with…" onInput=${onInput}/>
      <button class="ghost" aria-label="Refresh" title="Refresh" onClick=${refresh}><${Icon} name="refresh"/></button>
    </div>`;
}

function Breadcrumbs({folder: {group, bucket, path, link}}) {
  const root = bucket?.prefix ?? '';
  const segments = path.slice(root.length).match(/[^/]*\//g) ?? [];
  return html`
    <nav class="breadcrumbs" aria-label="Folder">
      <a href=${link({prefix: ''})}>${(bucket ?? group).name}</a>
      ${segments.map((segment, i) => html`
        <a href=${link({prefix: root + segments.slice(0, i + 1).join('')})}>${visible(segment.slice(0, -1) || '/')}</a>`)}
    </nav>`;
}

function Entries({folder, entries, isTrash, selected}) {
  const {canOperate} = useSession();
  const {group, path, link} = folder;
  const nameOf = ({key}) => visible(key.slice(path.length));
  const restore = (entry) => (entry.prefix ? undeleteFolder(group, entry.key) : restoreVersion(group, entry));
  const trashActions = (entry) => canOperate && html`
    <${Button} kind="small" label="Restore ${nameOf(entry)}" action=${() => restore(entry)}>Restore<//>`;
  const actions = (entry) => html`
    ${!entry.prefix && html`
      <${Button} kind="ghost" icon="download" label="Download ${nameOf(entry)}" action=${() => download(group, entry)}/>`}
    ${canOperate && html`
      <${Button} kind="ghost" icon="trash" label="Delete ${nameOf(entry)}" action=${() => deleteEntry(folder, entry)}/>`}`;
  return html`<${Table} items=${entries} keyOf=${({key}) => key} selected=${selected} columns=${[
    ['Name', (entry) => html`
      <a class="entry" href=${link(entry.prefix ? {prefix: entry.key} : {key: entry.key})}>
        <${Icon} name=${entry.prefix ? 'folder' : 'file'}/>${nameOf(entry)}
      </a>`],
    ['Size', (entry) => !entry.prefix && bytes(entry.size), 'number'],
    [isTrash ? 'Deleted' : 'Modified',
      (entry) => !entry.prefix && html`<${Time} at=${entry.replaced ?? entry.modified}/>`, 'optional number'],
    ['Actions', isTrash ? trashActions : actions, 'actions'],
  ]}/>`;
}
