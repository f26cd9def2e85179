// The access keys page.

import {api, explain, get, post, remove} from './api.js';
import {NoEndpoint} from './buckets.js';
import {ask, Button, Copyable, inform, toast} from './dialog.js';
import {CredentialButtons} from './sign_on.js';
import {useLoad, useSession} from './state.js';
import {Badge, Card, Check, Empty, Field, html, Key, loaded, Notice, PageHeader, Table} from './ui.js';

const kRights = ['read', 'list', 'write', 'delete'];

export function Keys() {
  const {s3, canOperate} = useSession();
  return html`
    <${PageHeader} title="Access keys" subtitle="Credentials for S3 clients">
      <${CredentialButtons}/>
      ${s3 && canOperate && html`<${Button} kind="primary" icon="plus" action=${createKey}>Create key<//>`}
    <//>
    <${Card} id="keys"><${s3 ? KeyTable : NoEndpoint}/><//>`;
}

function KeyTable() {
  const {canOperate} = useSession();
  const actions = ({name, configured}) => (configured ? html`<${Badge}>config file<//>` : canOperate && html`
    <${Button} kind="small" label="Add rights to ${name}" action=${() => addRights(name)}>Add rights<//>
    <${Button} kind="small" label="Revoke ${name}" action=${() => revoke(name)}>Revoke<//>`);
  return loaded(useLoad(() => get(api`/keys`), []), ({keys}) => (keys.length === 0
    ? html`<${Empty} icon="keys" title="No access keys yet"/>`
    : html`<${Table} items=${keys} keyOf=${({name}) => name} columns=${[
      ['Access key ID', ({name, imported_policy: policy}) => html`
        <strong>${name}</strong> ${policy && html`<${Badge}>limited by its imported policy<//>`}`],
      ['Rights', (key) => html`<${Grants} accessKey=${key} canEdit=${canOperate && !key.configured}/>`],
      ['Actions', actions, 'actions'],
    ]}/>`));
}

function Grants({accessKey, canEdit}) {
  if (accessKey.error) return html`<${Notice}>${accessKey.error}<//>`;
  const patterns = [...new Set(kRights.flatMap((right) => accessKey[right]))];
  if (patterns.length === 0) return html`<span class="quiet">none</span>`;
  return patterns.map((pattern) => {
    const rights = kRights.filter((right) => accessKey[right].includes(pattern));
    return html`
      <div class="row" key=${pattern}>
        <${Key} name=${pattern}/>${rights.map((right) => html`<${Badge} tone="accent">${right}<//>`)}
        ${canEdit && html`<${Button} kind="ghost" icon="close" label="Remove ${pattern} from ${accessKey.name}"
                                     action=${() => removeRights(accessKey.name, pattern, rights)}/>`}
      </div>`;
  });
}

const GrantFields = () => html`
  <${Field} label="Bucket or prefix" name="pattern" required help="For example photos, photos/2026/, or * for all buckets"/>
  <div class="row" role="group" aria-label="Rights">${kRights.map((right) =>
    html`<${Check} label=${right} name=${right} defaultChecked=${['read', 'list'].includes(right)}/>`)}
  </div>`;

function grantOf(fields) {
  const rights = kRights.filter((right) => fields[right]).join();
  if (!rights) throw new Error('Select at least one right');
  return {pattern: fields.pattern, rights};
}

async function createKey() {
  const {name, secret, grant} = await ask({
    title: 'Create an access key',
    body: html`<${Field} label="Access key ID" name="name" placeholder="generated if empty"/><${GrantFields}/>`,
    label: 'Create',
    submit: async (fields) => ({grant: grantOf(fields), ...await post(api`/keys`, {name: fields.name})}),
  });
  // The secret is returned only once, so it must be shown even if the second request fails.
  const failure = await post(api`/keys/${name}/allow`, grant).then(() => '', explain);
  inform('Save the secret now', html`
    <p>The secret cannot be shown again.</p>
    <${Copyable} label="Access key ID" value=${name}/><${Copyable} label="Secret access key" value=${secret}/>
    ${failure && html`<${Notice}>Adding the rights failed: ${failure}<//>`}`);
}

function addRights(name) {
  return ask({
    title: `Add rights to ${name}`,
    body: html`<${GrantFields}/>`,
    label: 'Add',
    submit: (fields) => post(api`/keys/${name}/allow`, grantOf(fields)),
  });
}

function removeRights(name, pattern, rights) {
  return ask({
    title: `Remove rights from ${name}?`,
    body: html`<p>The key loses these rights within <${Key} name=${pattern}/>: ${rights.join(', ')}.</p>`,
    label: 'Remove',
    kind: 'danger',
    submit: () => post(api`/keys/${name}/deny`, {pattern, rights: rights.join()}),
  });
}

async function revoke(name) {
  await ask({
    title: `Revoke ${name}?`,
    body: html`<p>Clients and share links that use this key stop working. A revoked key cannot be restored.</p>`,
    label: 'Revoke',
    kind: 'danger',
    submit: () => remove(api`/keys/${name}`),
  });
  toast(`Revoked ${name}.`);
}
