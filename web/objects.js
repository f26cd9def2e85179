// The object browser for a bucket or a whole group.
//
// Components share a `folder`: {group, bucket, path, link}. `path` and all keys are relative to the
// group, so they include the bucket's prefix. `link(changes)` returns the URL of a related view.

import {api, get} from './api.js';
import {BucketMarks, BucketSettings} from './buckets.js';
import {Button, perform} from './dialog.js';
import {bytes, plural, visible} from './format.js';
import {kPageSize, listDeleted, listObjects} from './listing.js';
import {createFolder, deleteEntries, download, uploadFiles} from './object_actions.js';
import {ObjectDetails} from './object_details.js';
import {restoreToTime, restoreVersion, undeleteFolder} from './restore.js';
import {href, refresh, useListener, useLoad, useRef, useSession, useSorting, useState} from './state.js';
import {Check, Empty, html, Icon, Key, loaded, PageHeader, Table, Time} from './ui.js';

const kTypingPause = 200;
const kEntryOrders = {Name: ({key}) => key, Size: ({prefix, size}) => (prefix ? -1 : size), Modified: ({prefix, modified}) => (prefix ? '' : modified)};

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
      <${PageHeader} title=${html`${name ?? group.name} <${BucketMarks} bucket=${info}/>`}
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

/**
 * Returns the current page. `previous` and `next` turn the page, or are false at either end.
 * The daemon lists only by name, so any other order loads the folder once and sorts the entries here.
 */
function usePage(folder, list, query, sorting) {
  const isComplete = !sorting.isDefault;
  const view = JSON.stringify([query, sorting.column, sorting.direction]);
  const [position, setPosition] = useState({});
  const cursors = position.view === view ? position.cursors : [];
  const cursor = isComplete ? undefined : cursors.at(-1);
  const result = useLoad(() => list(folder, {...query, isComplete}, cursor), [query, isComplete, cursor]);
  let {entries = [], next} = result.data ?? {};
  const unread = isComplete && next;
  if (isComplete) {
    const end = (cursors.length + 1) * kPageSize;
    next = entries.length > end && end;
    entries = sorting.sort(entries).slice(end - kPageSize, end);
  }
  return {
    result, entries, number: cursors.length + 1, unread,
    previous: cursors.length > 0 && (() => setPosition({view, cursors: cursors.slice(0, -1)})),
    next: Boolean(next) && (() => setPosition({view, cursors: [...cursors, next]})),
  };
}

function Listing({folder, isTrash, selected}) {
  const {canOperate} = useSession();
  const [query, setQuery] = useState({search: '', isDeep: false});
  const sorting = useSorting(isTrash ? {} : kEntryOrders);
  const page = usePage(folder, isTrash ? listDeleted : listObjects, query, sorting);
  const {entries, previous, next} = page;
  const onDrag = (event) => {
    event.preventDefault();
    const files = [...event.dataTransfer.files];
    if (event.type === 'drop' && canOperate && !isTrash) perform(() => uploadFiles(folder, files));
  };
  const pager = (text, turn) => html`<button aria-disabled=${!turn} onClick=${() => turn && turn()}>${text}</button>`;
  return html`
    <section class="card" id="listing" onDragOver=${onDrag} onDrop=${onDrag}>
      <header>
        <${Breadcrumbs} folder=${folder}/>
        <${Search} isDeep=${isTrash ? null : query.isDeep} onChange=${(change) => setQuery((old) => ({...old, ...change}))}/>
      </header>
      ${page.unread && html`
        <p class="notice warn">This folder is too large to sort. Only the names up to <${Key} name=${page.unread}/> are included.</p>`}
      ${loaded(page.result, () => (entries.length > 0
        ? html`<${Entries} ...${{folder, entries, isTrash, selected, sorting}}/>`
        : html`<${NoEntries} isTrash=${isTrash} isPartial=${query.search || next || previous}/>`))}
      ${(next || previous) && html`
        <footer>
          <span class="quiet">Page ${page.number}</span>${pager('Previous', previous)}${pager('Next', next)}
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

/** `isDeep` is null if the listing cannot search subfolders. */
function Search({isDeep, onChange}) {
  const input = useRef();
  const timer = useRef();
  const onInput = ({target}) => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => onChange({search: target.value}), kTypingPause);
  };
  const label = isDeep ? 'Name contains' : 'Name starts with';
  useListener(document, 'keydown', (event) => {
    if (event.key !== '/' || event.target.closest('input:not([type=checkbox]), select, dialog')) return;
    event.preventDefault();
    input.current.focus();
  });
  return html`
    <div class="row">
      ${isDeep !== null && html`
        <${Check} label="Search subfolders" name="deep" checked=${isDeep} onChange=${() => onChange({isDeep: !isDeep})}/>`}
      <input type="search" ref=${input} aria-label=${label} aria-keyshortcuts="/" placeholder="${label}…" onInput=${onInput}/>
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

/** The actions for the `chosen` entries. */
function Selection({folder, chosen, clear}) {
  const {canOperate} = useSession();
  const downloadAll = async () => {
    for (const entry of chosen) await download(folder.group, entry);
  };
  return html`
    <div class="row" id="selection">
      <strong>${chosen.length} selected</strong>
      ${chosen.every(({prefix}) => !prefix) && html`<${Button} kind="small" action=${downloadAll}>Download selected<//>`}
      ${canOperate && html`<${Button} kind="small" action=${() => deleteEntries(folder, chosen).then(clear)}>Delete selected<//>`}
    </div>`;
}

function Entries({folder, entries, isTrash, selected, sorting}) {
  const {canOperate} = useSession();
  // Only entries that the page shows can be chosen, so that no action affects a hidden entry.
  const [checked, setChecked] = useState([]);
  const chosen = entries.filter((entry) => checked.includes(entry.key));
  const checkbox = (label, subset) => {
    const isChecked = subset.every((entry) => chosen.includes(entry));
    const others = chosen.filter((entry) => !subset.includes(entry));
    const toggle = () => setChecked((isChecked ? others : [...others, ...subset]).map(({key}) => key));
    return html`<input type="checkbox" aria-label=${label} checked=${isChecked} onChange=${toggle}/>`;
  };
  const {group, path, link} = folder;
  const nameOf = ({key}) => visible(key.slice(path.length));
  const restore = (entry) => (entry.prefix ? undeleteFolder(group, entry.key) : restoreVersion(group, entry));
  const trashActions = (entry) => canOperate && html`
    <${Button} kind="small" label="Restore ${nameOf(entry)}" action=${() => restore(entry)}>Restore<//>`;
  const actions = (entry) => html`
    ${!entry.prefix && html`
      <${Button} kind="ghost" icon="download" label="Download ${nameOf(entry)}" action=${() => download(group, entry)}/>`}
    ${canOperate && html`
      <${Button} kind="ghost" icon="trash" label="Delete ${nameOf(entry)}" action=${() => deleteEntries(folder, [entry])}/>`}`;
  const columns = [
    !isTrash && [checkbox('Select all', entries), (entry) => checkbox(`Select ${nameOf(entry)}`, [entry]), 'choice'],
    ['Name', (entry) => html`
      <a class="entry" href=${link(entry.prefix ? {prefix: entry.key} : {key: entry.key})}>
        <${Icon} name=${entry.prefix ? 'folder' : 'file'}/>${nameOf(entry)}
      </a>`],
    ['Size', (entry) => !entry.prefix && bytes(entry.size), 'number'],
    [isTrash ? 'Deleted' : 'Modified',
      (entry) => !entry.prefix && html`<${Time} at=${entry.replaced ?? entry.modified}/>`, 'optional number'],
    ['Actions', isTrash ? trashActions : actions, 'actions'],
  ];
  return html`
    <${Table} items=${entries} keyOf=${({key}) => key} ...${{selected, sorting, columns}}/>
    ${chosen.length > 0 && html`<${Selection} folder=${folder} chosen=${chosen} clear=${() => setChecked([])}/>`}`;
}
