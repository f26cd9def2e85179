// Uploads, downloads, share links and deletes. See objects.js for the `folder` argument.

import {api, get, post, remove, send, upload, withQuery} from './api.js';
import {ask, Copyable, inform, toast, withProgress} from './dialog.js';
import {bytes, duration, plural, visible} from './format.js';
import {endpointOf} from './node.js';
import {Field, html, Key, Notice, Select} from './ui.js';

/** The browser buffers a download, because a plain link cannot carry the token. */
const kMaxDownload = 2 * 1024 ** 3;
const kBlobLifetime = 60_000;
const kConcurrentDeletes = 4;
const kLinkLifetimes = [['1h', '1 hour'], ['1d', '1 day'], ['7d', '7 days']];

export const objectPath = (group, key) => api`/groups/${group.name}/objects/${key}`;
export const baseName = (key) => visible(key.match(/[^/]*\/?$/)[0]);

/** Returns the listing entry of `key`, or null if the object does not exist. */
export async function findObject(group, key) {
  const {objects: [first]} = await get(api`/groups/${group.name}/objects`, {prefix: key, limit: 1});
  return first?.key === key ? first : null;
}

export async function uploadFiles({group, path}, files) {
  if (files.length === 0) return;
  const existing = [];
  for (const {name} of files) {
    if (await findObject(group, path + name)) existing.push(name);
  }
  if (existing.length > 0) {
    await ask({
      title: `Replace ${plural(existing.length, 'object')}?`,
      body: html`<ul class="samples">${existing.map((name) => html`<li><${Key} name=${name}/></li>`)}</ul>`,
      label: 'Replace',
      kind: 'danger',
    });
  }
  await withProgress('Uploading', async (report, signal) => {
    for (const [i, file] of files.entries()) {
      const text = `File ${i + 1} of ${files.length}: ${file.name} (${bytes(file.size)})`;
      report(text);
      const onProgress = (sent) => signal.aborted || report(text, sent / file.size);
      await upload(objectPath(group, path + file.name), file, onProgress, signal);
    }
  });
  toast(`Uploaded ${plural(files.length, 'file')}.`);
}

export async function createFolder({group, path, link}) {
  const prefix = await ask({
    title: 'New folder',
    body: html`<${Field} label="Name" name="name" required/>`,
    label: 'Create',
    submit: async ({name}) => {
      const key = path + name.replace(/\/*$/, '/');
      await send('PUT', objectPath(group, key));
      return key;
    },
  });
  location.assign(link({prefix}));
}

/** Saves a listing entry or a version as a file. */
export async function download(group, {key, size, id, replaced}) {
  if (size > kMaxDownload) {
    throw new Error(`the console downloads at most ${bytes(kMaxDownload)}; use a share link or an S3 client`);
  }
  const body = await withProgress('Downloading', async (report, signal) => {
    report(`${baseName(key)} (${bytes(size)})`);
    return (await send('GET', withQuery(objectPath(group, key), {version: replaced && id}), {signal})).blob();
  });
  // A blob URL has the console's origin, so the blob must never have a type that browsers render.
  const url = URL.createObjectURL(new Blob([body], {type: 'application/octet-stream'}));
  Object.assign(document.createElement('a'), {href: url, download: baseName(key)}).click();
  setTimeout(() => URL.revokeObjectURL(url), kBlobLifetime);
}

export async function share(group, key) {
  const {s3} = await get(api`/node`);
  const {url} = await ask({
    title: `Share ${baseName(key)}`,
    body: html`
      <${Select} label="Valid for" name="expires" options=${kLinkLifetimes}/>
      <${Field} label="Public S3 URL" name="endpoint" type="url" defaultValue=${s3 && endpointOf(s3)}
                help="Change this URL if the S3 endpoint is behind a proxy."/>`,
    label: 'Create link',
    submit: ({expires, endpoint}) =>
      post(api`/groups/${group.name}/links`, {key, expires, endpoint: endpoint || undefined}),
  });
  inform('The link is ready', html`
    <p>Anyone with this link can download the object until the link expires.</p>
    <${Copyable} label="Link" value=${url}/>`);
}

/** Deletes listing entries: objects, and subfolders with all their objects. */
export async function deleteEntries({group, bucket}, entries) {
  const isVersioned = bucket && (await get(api`/buckets/${bucket.name}/settings`)).versioning === 'enabled';
  const period = isVersioned ? '' : ` for ${duration(group.keep_versions_ms)}`;
  const subject = entries.length === 1 ? baseName(entries[0].key) : plural(entries.length, 'item');
  await ask({
    title: `Delete ${subject}?`,
    body: html`
      <p>These objects will be deleted in all regions:</p>
      <ul class="samples">${entries.map(({key, prefix}) => html`<li>${prefix && 'Every object in '}<${Key} name=${key}/></li>`)}</ul>
      ${isVersioned || group.keep_versions_ms > 0
        ? html`<p>You can undo the deletion in the Deleted tab${period}.</p>`
        : html`<${Notice}>Without versioning, the deletion cannot be undone.<//>`}`,
    label: 'Delete',
    kind: 'danger',
  });
  await withProgress('Deleting', (report) => deleteAll(group, entries, report));
  toast(`Deleted ${subject}.`);
}

async function deleteAll(group, entries, report) {
  let deleted = 0;
  const deleteObjects = async (objects) => {
    for (let i = 0; i < objects.length; i += kConcurrentDeletes) {
      report(`Deleted ${plural(deleted, 'object')}.`);
      const batch = objects.slice(i, i + kConcurrentDeletes);
      await Promise.all(batch.map(({key}) => remove(objectPath(group, key))));
      deleted += batch.length;
    }
  };
  await deleteObjects(entries.filter(({prefix}) => !prefix));
  for (const folder of entries.filter(({prefix}) => prefix)) {
    for (let page = {objects: [], more: true}; page.more;) {
      page = await get(api`/groups/${group.name}/objects`, {prefix: folder.key, start_after: page.objects.at(-1)?.key});
      await deleteObjects(page.objects);
    }
  }
}
