// The review page: set-aside writes, failed replications, held deletions, and versions that lost a conflict.

import {api, ApiError, get, post} from './api.js';
import {ask, Button, toast, withProgress} from './dialog.js';
import {bytes, capitalize, clock, plural, visible, words} from './format.js';
import {useLoad, useSession, useState} from './state.js';
import {Badge, Card, Empty, html, Key, loaded, Notice, PageHeader, Select, Table} from './ui.js';

const kMaxItemsPerKind = 100;
const kReviewInterval = 5000;
const kSetAsideInterval = 60000;
const kMaxPageSize = 1000;

/** The actions for each kind of item. An action with a `warning` asks for confirmation. */
const kActions = {
  dead_letter: {retry: {done: 'Delivered'}},
  removal: {
    restore: {done: 'Restored'},
    drop: {done: 'Deleted', warning: 'The object will also be deleted in the other regions.'},
  },
  conflict: {
    restore: {done: 'Restored', warning: 'The losing version becomes current in all regions. The replaced version is kept.'},
    drop: {done: 'Dropped the losing version of', warning: 'The losing version is deleted permanently. The current version stays.'},
  },
  set_aside: {
    restore: {done: 'Repeated the write of', warning: 'The put or delete is repeated in all regions, unless the key has changed.'},
    overwrite: {done: 'Repeated the write of', warning: 'The put or delete replaces a newer change. The replaced version is kept.'},
    drop: {done: 'Dropped the write of', warning: 'The write is discarded. The current version stays.'},
  },
  no_copy: {},
};

/** Only a set-aside write has an `operation`. */
function actionsOf({kind, operation, superseded}) {
  if (!operation) return Object.keys(kActions[kind]);
  return operation === 'other' ? ['drop'] : [superseded ? 'overwrite' : 'restore', 'drop'];
}

export function reviewCount({conflicts, set_aside: setAside, removals_held: removals, primary_holes: holes, unreadable, targets}) {
  return targets.reduce((sum, target) => sum + target.dead_letters, conflicts + setAside + removals + holes + unreadable);
}

/** Loads each kind separately, so that many items of one kind cannot hide another kind. */
async function loadItems(group, kinds) {
  const pages = await Promise.all(kinds.map((kind) =>
    get(api`/groups/${group.name}/review`, {kind, limit: kMaxItemsPerKind})));
  return {
    items: pages.flatMap((page) => page.items),
    skipped: [...new Set(pages.flatMap((page) => page.skipped))],
    isTruncated: pages.some((page) => page.items.length >= kMaxItemsPerKind),
  };
}

export function Review({group}) {
  const {canOperate} = useSession();
  const [kind, setKind] = useState('');
  const kinds = Object.keys(kActions);
  const review = useLoad(() => loadItems(group, kind ? [kind] : kinds), [kind], kReviewInterval);
  const dead = review.data?.items.filter((item) => item.kind === 'dead_letter') ?? [];
  const buttons = (item) => actionsOf(item).map((action) => html`
    <${Button} kind="small" label="${capitalize(action)} ${visible(item.key)} ${placeOf(item)}"
               action=${() => decide(group, item, action)}>${capitalize(action)}<//>`);
  return html`
    <${PageHeader} title="Review" subtitle="Set-aside writes, conflicts, failed copies and held deletions in ${group.name}">
      <${Select} label="Kind" value=${kind} onPick=${setKind}
                 options=${[['', 'all'], ...kinds.map((name) => [name, words(name)])]}/>
      ${canOperate && dead.length > 1 && html`<${Button} action=${() => retryAll(group, dead)}>Retry all<//>`}
    <//>
    ${review.data?.items.some((item) => item.operation) && html`<${SetAside} group=${group}/>`}
    <${Card} id="review">${loaded(review, ({items, skipped, isTruncated}) => html`
      ${skipped.length > 0 && html`<${Notice} tone="warn">Items may be missing: no response from ${skipped.join(', ')}.<//>`}
      ${items.length === 0 ? html`<${Empty} icon="good" title="Nothing needs review"/>` : html`
        <${Table} items=${items} keyOf=${({id}) => id}
                  columns=${[['Item', describe], canOperate && ['Actions', buttons, 'actions']]}/>`}
      ${isTruncated && html`
        <footer class="quiet">Showing the first ${kMaxItemsPerKind} of each kind. "godwit review" lists all items.</footer>`}`)}
    <//>`;
}

/** Loads the set-aside puts and deletes below `prefix`, from the oldest. */
async function loadSetAside(group, prefix) {
  const all = [];
  for (let isFull = true; isFull;) {
    const {items} = await get(api`/groups/${group.name}/review`,
        {kind: 'set_aside', prefix, start_after: all.at(-1)?.id ?? '', limit: kMaxPageSize});
    all.push(...items);
    isFull = items.length === kMaxPageSize;
  }
  return all.filter(({operation}) => operation !== 'other');
}

/** Groups `items` by their folder below `prefix`. Other items belong to `prefix` itself. */
function foldersOf(items, prefix) {
  const folders = new Map();
  for (const item of items) {
    const name = item.key.slice(0, item.key.indexOf('/', prefix.length) + 1) || prefix;
    if (!folders.has(name)) folders.set(name, {name, items: []});
    folders.get(name).items.push(item);
  }
  return [...folders.values()];
}

const isPut = ({operation}) => operation === 'put';

function SetAside({group}) {
  const {canOperate} = useSession();
  const [prefix, setPrefix] = useState('');
  const writes = useLoad(() => loadSetAside(group, prefix), [prefix], kSetAsideInterval);
  const folder = ({name}) => (name === prefix ? `Directly in ${visible(name) || 'the group'}` : html`
    <${Button} kind="small" action=${() => setPrefix(name)}>${visible(name)}<//>`);
  const buttons = ({name, items}) => ['restore', 'drop'].map((action) => html`
    <${Button} kind="small" label="${capitalize(action)} all in ${visible(name)}"
               action=${() => resolveAll(group, items, action)}>${capitalize(action)} all<//>`);
  const columns = [
    ['Set aside below', folder],
    ['Puts', ({items}) => items.filter(isPut).length],
    ['Deletes', ({items}) => items.filter((item) => !isPut(item)).length],
    ['Size', ({items}) => bytes(items.reduce((sum, {size}) => sum + size, 0))],
    canOperate && ['Actions', buttons, 'actions'],
  ];
  return html`
    <${Card} id="set-aside">${loaded(writes, (items) => html`
      <${Table} items=${foldersOf(items, prefix)} keyOf=${({name}) => name} columns=${columns}/>
      ${prefix && html`<footer><${Button} kind="small" action=${() => setPrefix('')}>Show all buckets<//></footer>`}`)}
    <//>`;
}

async function resolveAll(group, all, action) {
  const isDrop = action === 'drop';
  const items = all.filter((item) => isDrop || (isPut(item) && !item.superseded));
  await ask({
    title: `${capitalize(action)} ${plural(items.length, 'write')}?`,
    body: html`<p>${isDrop ? 'The writes are discarded. The current versions stay.' :
      'Deletes, and puts of keys that have changed, stay on the list. Restoring can damage a backup repository or a table that was written since the failover.'}</p>`,
    label: capitalize(action),
    kind: isDrop ? 'danger' : 'primary',
  });
  await withProgress(isDrop ? 'Dropping' : 'Restoring', async (report) => {
    for (const [i, item] of items.entries()) {
      report(`Resolved ${i} of ${items.length}.`, i / items.length);
      await resolve(group, item, action).catch((error) => {
        if (error.status !== 404) throw error;  // a 404 means that the item is resolved already
      });
    }
  });
  toast(`Resolved ${plural(items.length, 'write')}.`);
}

/** Several stores keep a losing version, so a conflict names the region that wrote the version. */
const placeOf = ({kind, region, store}) => (kind === 'conflict' && region ? `from ${region}` : `at ${store}`);

function describe(item) {
  const facts = [
    item.reason,
    item.size > 0 && bytes(item.size),
    Date.parse(item.written) > 0 && `written ${clock(item.written)}`,
    item.tries > 0 && plural(item.tries, 'attempt'),
  ];
  return html`
    <p><${Badge} tone=${item.kind === 'conflict' ? 'warn' : 'bad'}>${words(item.kind)}<//>${' '}
      <${Key} name=${item.key}/> ${placeOf(item)}</p>
    <p class="quiet">${facts.filter(Boolean).join(' · ')}</p>`;
}

const resolve = (group, {id}, action) => post(api`/groups/${group.name}/review/resolve`, {id, action});

async function decide(group, item, action) {
  const {warning, done} = kActions[item.kind][action];
  const submit = () => resolve(group, item, action);
  await (warning ? ask({
    title: `${capitalize(action)} ${visible(item.key)}?`,
    body: html`<p>${warning}</p>`,
    label: capitalize(action),
    kind: action === 'drop' ? 'danger' : 'primary',
    submit,
  }) : submit());
  toast(`${done} ${visible(item.key)}.`);
}

async function retryAll(group, items) {
  let failed = 0;
  await withProgress('Retrying', async (report) => {
    for (const [i, item] of items.entries()) {
      report(`Retried ${i} of ${items.length}.`, i / items.length);
      await resolve(group, item, 'retry').catch((error) => {
        if (!(error instanceof ApiError)) throw error;
        // The list shows why a retry failed. A 404 means that the write has been delivered.
        if (error.status !== 404) ++failed;
      });
    }
  });
  toast(`Delivered ${items.length - failed} of ${items.length}.`);
}
