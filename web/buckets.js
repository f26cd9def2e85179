// The list of buckets with their usage, and the settings of one bucket.

import {api, get, post, remove} from './api.js';
import {ask, Button, toast} from './dialog.js';
import {bytes, count, duration, plural} from './format.js';
import {href, useLoad, useSession} from './state.js';
import {Card, Empty, Facts, Field, html, Icon, loaded, PageHeader, Table, Time} from './ui.js';

const kGiB = 1024 ** 3;
const kDocuments = {
  policy: 'Bucket policy', acl: 'ACL', cors: 'CORS rules', lifecycle: 'Lifecycle rules', tagging: 'Tags',
};

export const NoEndpoint = () => html`
  <${Empty} icon="buckets" title="This daemon has no S3 endpoint">
    Add an <code>[s3]</code> section to the config to use buckets and access keys.
  <//>`;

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
  return loaded(useLoad(() => get(api`/buckets`), []), ({buckets}) => (buckets.length === 0
    ? html`<${Empty} icon="buckets" title="No buckets yet">Create a bucket here or with any S3 client.<//>`
    : html`<${Table} items=${buckets} keyOf=${({name}) => name} columns=${[
      ['Name', ({name, group}) => html`
        <a class="entry" href=${href('objects', {group, bucket: name})}><${Icon} name="buckets"/>${name}</a>`],
      ['Group', ({group}) => group, 'optional'],
      ['Objects', (bucket) => usageOf(bucket.objects, bucket.max_objects, count), 'number'],
      ['Size', (bucket) => usageOf(bucket.bytes, bucket.max_bytes, bytes), 'number'],
      ['Created', ({created}) => created && html`<${Time} at=${created}/>`, 'optional number'],
    ]}/>`));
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
    <${Card} title="Access and rules" actions=${html`<small>Change these settings with an S3 client.</small>`}>
      <ul class="rows">${Object.entries(kDocuments).map(([name, title]) => html`
        <li><strong>${title}</strong> ${current.documents[name]
          ? html`<pre tabindex="0">${current.documents[name]}</pre>` : html`<span class="quiet">none</span>`}</li>`)}
      </ul>
    <//>
    <${Card} title="Location" actions=${!bucket.configured && button('Delete bucket', () => deleteBucket(bucket))}>
      <${Facts} rows=${[
        ['Group', bucket.group],
        ['Key prefix', bucket.prefix || 'none'],
        ['Defined', bucket.configured ? 'in the config file' : 'at run time'],
      ]}/>
    <//>`);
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
