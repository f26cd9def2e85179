// The list of buckets with their usage, and the settings of one bucket.

import {api, get, post, remove, StaleError} from './api.js';
import {ask, Button, toast} from './dialog.js';
import {bytes, count, duration, plural} from './format.js';
import {PublicAccess, PublicMark} from './public_access.js';
import {kCors, kLifecycle, kTags, Rules} from './rules.js';
import {href, useLoad, useSession, useSorting, useState} from './state.js';
import {Badge, Card, Empty, Facts, Field, html, Icon, loaded, PageHeader, Table, Time} from './ui.js';

const kGiB = 1024 ** 3;
const kRuleCards = [['lifecycle', 'Lifecycle rules', kLifecycle], ['cors', 'CORS rules', kCors], ['tagging', 'Tags', kTags]];
const kBucketOrders = {
  Name: ({name}) => name,
  Objects: ({objects = -1}) => objects,
  Size: (bucket) => bucket.bytes ?? -1,
  Created: ({created = ''}) => created,
};

export const NoEndpoint = () => html`
  <${Empty} icon="buckets" title="This daemon has no S3 endpoint">
    Add an <code>[s3]</code> section to the config to use buckets and access keys.
  <//>`;

export const BucketMarks = ({bucket}) => html`
  <${PublicMark} bucket=${bucket}/> ${bucket.versioning === 'enabled' && html`<${Badge}>versioned<//>`}
  ${bucket.versioning === 'suspended' && html`<${Badge}>versioning suspended<//>`}
  ${' '}${bucket.object_lock && html`<${Badge} tone="accent">object lock<//>`}`;

export function Buckets() {
  const {s3, groups, canOperate} = useSession();
  return html`
    <${PageHeader} title="Buckets" subtitle="Sizes count one copy of each object and of its S3 versions">
      ${s3 && canOperate && html`<${Button} kind="primary" icon="plus" action=${createBucket}>Create bucket<//>`}
    <//>
    <${Card} id="buckets"><${s3 ? BucketTable : NoEndpoint}/><//>
    <${Card} title="Browse a whole group">
      <ul class="rows">${groups.map(({name}) => html`
        <li><a class="entry" href=${href('objects', {group: name})}><${Icon} name="overview"/>${name}</a></li>`)}
      </ul>
    <//>`;
}

function BucketTable() {
  const [search, setSearch] = useState('');
  const sorting = useSorting(kBucketOrders);
  return loaded(useLoad(() => get(api`/buckets`), []), ({buckets}) => {
    if (buckets.length === 0) {
      return html`<${Empty} icon="buckets" title="No buckets yet">Create a bucket here or with any S3 client.<//>`;
    }
    const matches = buckets.filter(({name}) => name.includes(search.toLowerCase()));
    return html`
      <header>
        <h2>${search && `${matches.length} of `}${plural(buckets.length, 'bucket')}</h2>
        <input type="search" aria-label="Search buckets" placeholder="Search buckets…"
               onInput=${(event) => setSearch(event.target.value)}/>
      </header>
      <${Table} items=${sorting.sort(matches)} sorting=${sorting} keyOf=${({name}) => name} columns=${[
        ['Name', (bucket) => html`
          <div class="row">
            <a class="entry" href=${href('objects', {group: bucket.group, bucket: bucket.name})}>
              <${Icon} name="buckets"/>${bucket.name}
            </a>
            <${BucketMarks} bucket=${bucket}/>
          </div>`],
        ['Group', ({group}) => group, 'optional'],
        ['Objects', (bucket) => usageOf(bucket.objects, bucket.max_objects, count), 'number'],
        ['Size', (bucket) => usageOf(bucket.bytes, bucket.max_bytes, bytes), 'number'],
        ['Created', ({created}) => created && html`<${Time} at=${created}/>`, 'optional number'],
      ]}/>`;
  });
}

function usageOf(used, limit, format) {
  if (used === undefined) return 'unknown';
  return html`${format(used)}${limit > 0 && html`
    <small> of ${format(limit)}</small><progress aria-label="Quota used" max=${limit} value=${String(used)}/>`}`;
}

async function createBucket() {
  const {name, group} = await ask({
    title: 'Create a bucket',
    body: html`<${Field} label="Name" name="name" required help="3 to 63 lower-case letters, digits, dots and hyphens"/>`,
    label: 'Create',
    submit: (fields) => post(api`/buckets`, fields),
  });
  location.assign(href('objects', {group, bucket: name}));
}

export function BucketSettings({bucket, group}) {
  const {canOperate} = useSession();
  const settings = useLoad(() => get(api`/buckets/${bucket.name}/settings`), [bucket.name]);
  const button = (text, action) => canOperate && html`<${Button} action=${action}>${text}<//>`;
  return loaded(settings, (current) => html`
    <div class="columns">
      <${Card} title="Versions" actions=${group.primary && !current.object_lock && button(
          `${current.versioning === 'enabled' ? 'Suspend' : 'Enable'} versioning`, () => toggleVersioning(bucket, current))}>
        <${Facts} rows=${[
          ['S3 versioning', current.versioning],
          ['Object lock', lockOf(current)],
          ["The group's keep_versions", group.keep_versions_ms > 0 ? duration(group.keep_versions_ms) : 'off'],
        ]}/>
      <//>
      <${Card} title="Quota" actions=${button('Edit quota', () => editQuota(bucket))}>
        <${Facts} rows=${[
          ['Maximum objects', bucket.max_objects ? count(bucket.max_objects) : 'no limit'],
          ['Maximum size', bucket.max_bytes ? bytes(bucket.max_bytes) : 'no limit'],
        ]}/>
      <//>
    </div>
    <${PublicAccess} bucket=${bucket} settings=${current}
                     save=${(name, text) => saveDocument(bucket, current, name, text)}/>
    ${kRuleCards.map(([name, title, kind]) => html`
      <${Card} title=${title} id=${name}>
        <${Rules} kind=${kind} text=${current.documents[name]} save=${(text) => saveDocument(bucket, current, name, text)}/>
      <//>`)}
    <${Card} title="Location" actions=${!bucket.configured && button('Delete bucket', () => deleteBucket(bucket))}>
      <${Facts} rows=${[
        ['Group', bucket.group],
        ['Key prefix', bucket.prefix || 'none'],
        ['Defined', bucket.configured ? 'in the config file' : 'at run time'],
      ]}/>
    <//>`);
}

/** Replaces a document of the settings `shown`, or deletes the document if `text` is null. */
async function saveDocument(bucket, shown, name, text) {
  const latest = await get(api`/buckets/${bucket.name}/settings`);
  if (latest.documents[name] !== shown.documents[name]) throw new StaleError();
  const path = api`/buckets/${bucket.name}/settings/${name}`;
  return text === null ? remove(path) : post(path, {document: text});
}

function lockOf({object_lock: isEnabled, retention_mode: mode, retention_days: days, retention_years: years}) {
  if (!isEnabled) return 'off';
  if (mode === 'none') return 'enabled, without a default retention';
  return `${mode} for ${years ? plural(years, 'year') : plural(days, 'day')}`;
}

function toggleVersioning(bucket, {versioning}) {
  const enabled = versioning !== 'enabled';
  const label = enabled ? 'Enable' : 'Suspend';
  return ask({
    title: `${label} versioning of ${bucket.name}?`,
    body: html`<p>${enabled ? 'Every version is then kept until a client or a lifecycle rule deletes it.'
      : 'Existing versions are kept. New writes replace each other.'}</p>`,
    label,
    submit: () => post(api`/buckets/${bucket.name}/versioning`, {enabled}),
  });
}

function editQuota(bucket) {
  return ask({
    title: `Quota of ${bucket.name}`,
    body: html`
      <${Field} label="Maximum objects" name="objects" type="number" min="0" placeholder="no limit"
                defaultValue=${bucket.max_objects || ''}/>
      <${Field} label="Maximum size in GiB" name="size" type="number" min="0" step="any" placeholder="no limit"
                defaultValue=${bucket.max_bytes / kGiB || ''}/>`,
    label: 'Save',
    submit: ({objects, size}) => post(api`/buckets/${bucket.name}/quota`,
        {max_objects: Number(objects), max_bytes: Math.ceil(size * kGiB)}),
  });
}

async function deleteBucket({name}) {
  await ask({
    title: `Delete ${name}?`,
    body: html`<p>The bucket must be empty. Its settings are deleted too.</p>`,
    label: 'Delete',
    kind: 'danger',
    submit: () => remove(api`/buckets/${name}`),
  });
  toast(`Deleted ${name}.`);
  location.assign(href('buckets'));
}
