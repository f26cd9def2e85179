// Public access to a bucket: the mark, and the forms that edit the bucket's policy and ACL.

import {ask, Button} from './dialog.js';
import {useSession} from './state.js';
import {Badge, Card, Check, Field, html, Key, Notice} from './ui.js';

const kArn = 'arn:aws:s3:::';

export function PublicMark({bucket}) {
  if (bucket.public) return html`<${Badge} tone="warn">public<//>`;
  return bucket.public_objects && html`<${Badge} tone="warn">may have public objects<//>`;
}

const isPublic = ({Effect, Principal}) => Effect === 'Allow' && [Principal.AWS ?? Principal].flat().includes('*');

/** `save(name, text)` replaces one of the bucket's documents, or deletes it if `text` is null. */
export function PublicAccess({bucket, settings: {documents, policy_unreadable: isUnreadable}, save}) {
  const {canOperate} = useSession();
  // Adding to an unreadable policy would approve statements that may be forged.
  const policy = documents.policy && !isUnreadable ? JSON.parse(documents.policy) : {Version: '2012-10-17', Statement: []};
  const statements = [policy.Statement].flat();
  const saveStatements = (list) =>
    save('policy', list.length > 0 ? JSON.stringify({...policy, Statement: list}, null, 2) : null);
  const grants = statements.filter(isPublic).map((statement) => ({
    text: describe(statement),
    remove: () => saveStatements(statements.filter((each) => each !== statement)),
  }));
  if (documents.acl?.startsWith('public')) {
    grants.push({text: html`ACL <code>${documents.acl}</code>`, remove: () => save('acl', null)});
  }
  const actions = canOperate && html`
    <${Button} action=${() => editPolicy(documents.policy, save)}>Edit policy<//>
    ${!isUnreadable && html`
      <${Button} action=${() => allow(bucket, (added) => saveStatements([...statements, ...added]))}>Allow public access<//>`}`;
  return html`
    <${Card} title="Public access" id="public-access" actions=${actions}>
      ${isUnreadable && html`<${Notice}>The policy is damaged or does not match the cluster secret, and denies access.<//>`}
      <ul class="rows">
        ${grants.map(({text, remove}, i) => html`
          <li class="rule">
            <p>${text}</p>
            ${canOperate && html`<${Button} kind="ghost" icon="trash" label="Remove public access ${i + 1}" action=${() =>
              ask({title: 'Remove this public access?', body: html`<p>${text}</p>`, label: 'Remove', submit: remove})}/>`}
          </li>`)}
        ${grants.length === 0 && html`<li class="quiet">Neither the bucket's policy nor its ACL allows public access.</li>`}
        ${grants.length > 0 && !bucket.public && html`
          <li class="quiet">The bucket is not public: a condition, its public access block or its ownership controls restrict this access.</li>`}
        ${bucket.ignores_acls && html`<li class="quiet">The bucket ignores public ACLs.</li>`}
        ${bucket.public_objects && html`<li>Some objects have had a public ACL. Change those ACLs with an S3 client.</li>`}
        ${documents.policy && html`
          <li><details><summary>Bucket policy</summary><pre tabindex="0">${documents.policy}</pre></details></li>`}
      </ul>
    <//>`;
}

function describe({Action, Resource, Condition}) {
  const resources = [Resource].flat().map((arn) => arn.slice(kArn.length)).join(', ');
  return html`
    Everyone: <strong>${[Action].flat().join(', ')}</strong> on <${Key} name=${resources}/>
    ${Condition && html` if <${Key} name=${JSON.stringify(Condition)}/>`}`;
}

function allow({name}, add) {
  const everyone = {Effect: 'Allow', Principal: '*'};
  return ask({
    title: `Allow public access to ${name}`,
    body: html`
      <${Field} label="Key prefix" name="prefix" placeholder="all objects" help="For example images/"/>
      <${Check} label="Also allow listing these objects" name="list"/>
      <p class="notice warn">Anyone who can reach the S3 endpoint can then download these objects without a key.</p>`,
    label: 'Allow',
    kind: 'danger',
    submit: ({prefix, list}) => add([
      {...everyone, Action: 's3:GetObject', Resource: `${kArn}${name}/${prefix}*`},
      list && {...everyone, Action: 's3:ListBucket', Resource: kArn + name,
        ...prefix && {Condition: {StringLike: {'s3:prefix': `${prefix}*`}}}},
    ].filter(Boolean)),
  });
}

function editPolicy(policy, save) {
  return ask({
    title: 'Edit the bucket policy',
    body: html`
      <label class="field">Policy in JSON
        <textarea name="policy" rows="16" spellcheck=${false} defaultValue=${policy ?? ''}/>
        <small>An empty text deletes the policy.</small>
      </label>`,
    label: 'Save',
    submit: (form) => save('policy', form.policy.trim() || null),
  });
}
