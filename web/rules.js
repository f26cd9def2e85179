// Forms for the S3 documents that are lists of rules in XML: lifecycle rules, CORS rules and tags.
// The daemon validates the documents. An edit leaves all other rules exactly as they were.

import {ask, Button} from './dialog.js';
import {visible} from './format.js';
import {useSession} from './state.js';
import {Facts, Field, html, Notice, Select} from './ui.js';

// A kind of document has the XML path of its `list` of rules, the `element` of one rule, and the
// `fields` of the form. A field has the `path` of its element in the rule. A field with `isList`
// has one element per value, and the other properties belong to the input.
const kDays = {type: 'number', min: 1, placeholder: 'never'};

export const kLifecycle = {
  noun: 'lifecycle rule', list: 'LifecycleConfiguration', element: 'Rule',
  warning: 'The rule also applies to existing objects, and deletes them in all regions.',
  fields: [
    {path: 'ID', label: 'Name', placeholder: 'generated if empty'},
    {path: 'Status', label: 'Status', options: ['Enabled', 'Disabled']},
    {path: 'Filter/Prefix', label: 'Key prefix', placeholder: 'all objects'},
    {path: 'Expiration/Days', label: 'Days until objects expire', ...kDays},
    {path: 'NoncurrentVersionExpiration/NoncurrentDays', label: 'Days until older versions expire', ...kDays},
    {path: 'AbortIncompleteMultipartUpload/DaysAfterInitiation', label: 'Days until incomplete uploads expire', ...kDays},
  ],
};

export const kCors = {
  noun: 'CORS rule', list: 'CORSConfiguration', element: 'CORSRule',
  fields: [
    {path: 'ID', label: 'Name', placeholder: 'optional'},
    {path: 'AllowedOrigin', label: 'Origins', isList: true, required: true,
      help: 'Separated by commas, such as https://app.example or *'},
    {path: 'AllowedMethod', label: 'Methods', isList: true, required: true, help: 'Some of GET, HEAD, PUT, POST, DELETE'},
    {path: 'AllowedHeader', label: 'Request headers', isList: true, help: 'Uploads usually need *'},
    {path: 'ExposeHeader', label: 'Exposed headers', isList: true, help: 'Multipart uploads need ETag'},
    {path: 'MaxAgeSeconds', label: 'Seconds to cache a preflight', type: 'number', min: 0},
  ],
};

export const kTags = {
  noun: 'tag', list: 'Tagging/TagSet', element: 'Tag',
  fields: [{path: 'Key', label: 'Key', required: true}, {path: 'Value', label: 'Value'}],
};

/** Returns the element at `path` below `parent`, and creates the elements that are missing. */
function descend(parent, path) {
  return path.reduce((element, name) =>
    [...element.children].find((child) => child.localName === name) ?? append(element, name), parent);
}

function append(parent, name) {
  return parent.appendChild((parent.ownerDocument ?? parent).createElementNS(parent.namespaceURI ?? null, name));
}

/** Returns the element that contains the rules, or null if the browser cannot parse `text`. */
function parseList(kind, text) {
  const xml = text ? new DOMParser().parseFromString(text, 'application/xml') : new Document();
  return xml.querySelector('parsererror') ? null : descend(xml, kind.list.split('/'));
}

/** Returns the texts in an element as a map from their paths to lists of values. */
function valuesOf(element, prefix = '', values = new Map()) {
  for (const child of element.children) {
    const path = prefix + child.localName;
    if (child.children.length > 0) valuesOf(child, `${path}/`, values);
    else if (child.textContent) values.set(path, [...values.get(path) ?? [], child.textContent]);
  }
  return values;
}

function fillRule(rule, kind, form) {
  rule.replaceChildren();
  for (const {path, isList, type} of kind.fields) {
    const names = path.split('/');
    // S3 clients expect the elements Filter and Value even if they are empty.
    const isOmitted = form[path] === '' && (isList || type === 'number' || path === 'ID');
    for (const value of isOmitted ? [] : isList ? form[path].match(/[^\s,]+/g) ?? [] : [form[path]]) {
      append(descend(rule, names.slice(0, -1)), names.at(-1)).textContent = value;
    }
  }
}

/**
 * Shows the rules of the document `text`. `save(text)` stores a new document, and receives null if
 * no rule is left. A rule with elements that the form lacks can be removed, but not edited.
 */
export function Rules({kind, text, save}) {
  const {canOperate} = useSession();
  const list = parseList(kind, text);
  if (!list) return html`<${Notice}>The browser cannot parse the ${kind.noun}s. Use an S3 client.<//>`;
  const change = (edit) => {
    const copy = parseList(kind, text);
    edit(copy);
    return save(copy.children.length > 0 ? new XMLSerializer().serializeToString(copy.ownerDocument) : null);
  };
  const add = () => askForRule(kind, 'Add', new Map(),
      (form) => change((rules) => fillRule(append(rules, kind.element), kind, form)));
  const row = (rule, i) => {
    const values = valuesOf(rule);
    const labelOf = (path) => kind.fields.find((field) => field.path === path)?.label;
    const facts = html`<${Facts} layout="inline" rows=${
      [...values].map(([path, texts]) => [labelOf(path) ?? path, visible(texts.join(', '))])}/>`;
    const edit = () => askForRule(kind, 'Edit', values,
        (form) => change((rules) => fillRule(rules.children[i], kind, form)));
    const remove = () => ask({
      title: `Remove this ${kind.noun}?`, body: facts, label: 'Remove', kind: 'danger',
      submit: () => change((rules) => rules.children[i].remove()),
    });
    return html`
      <li class="rule">
        ${facts}
        ${canOperate && [...values.keys()].every(labelOf) &&
          html`<${Button} kind="ghost" icon="edit" label="Edit ${kind.noun} ${i + 1}" action=${edit}/>`}
        ${canOperate && html`<${Button} kind="ghost" icon="trash" label="Remove ${kind.noun} ${i + 1}" action=${remove}/>`}
      </li>`;
  };
  return html`
    <ul class="rows">
      ${[...list.children].map(row)}
      ${(canOperate || list.children.length === 0) && html`
        <li class="rule">
          <p class="quiet">${list.children.length === 0 && `No ${kind.noun}s`}</p>
          ${canOperate && html`<${Button} kind="small" icon="plus" action=${add}>Add ${kind.noun}<//>`}
        </li>`}
    </ul>`;
}

function askForRule({noun, fields, warning}, verb, values, submit) {
  const input = ({path, isList, options, ...field}) => {
    const value = values.get(path)?.join(', ');
    return options ? html`<${Select} name=${path} options=${value ? [...new Set([value, ...options])] : options} ...${field}/>`
      : html`<${Field} name=${path} defaultValue=${value} ...${field}/>`;
  };
  return ask({
    title: `${verb} ${noun}`,
    body: html`${fields.map(input)}${warning && html`<p class="notice warn">${warning}</p>`}`,
    label: 'Save',
    submit,
  });
}
