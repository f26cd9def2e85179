// The page's modal dialog. The native <dialog> element traps and restores the focus.

import {byId, fill, h} from './dom.js';
import {explain} from './actions.js';

let resolveChoice = () => {};

/**
 * Shows the dialog and resolves to the `value` of the pressed button, or '' for Escape. Each choice
 * is {value, label, kind}. The dialog stays open, to show the result, until `close` or the next
 * `ask`.
 */
export function ask({title, body, choices}) {
  const dialog = byId('dialog');
  const buttons = choices.map(({value, label, kind}) =>
    h('button', {type: 'button', value, class: kind, 'data-choice': true}, label));
  fill(dialog, h('h2', {id: 'dialog-title', tabindex: '-1'}, title),
       h('div', {id: 'dialog-body'}, body), h('p', {class: 'buttons'}, buttons));
  if (!dialog.open) dialog.showModal();
  byId('dialog-title').focus();
  return new Promise((resolve) => { resolveChoice = resolve; });
}

/** Asks for confirmation. If confirmed, returns true and leaves the dialog open, like `ask`. */
export async function confirm({title, body, label, kind}) {
  const choices = [{value: 'do', label, kind}, {value: '', label: 'Cancel'}];
  if (await ask({title, body, choices}) === 'do') return true;
  close();
  return false;
}

/** Replaces the dialog's content with a progress message. */
export function busy(text) {
  fill(byId('dialog'), h('h2', {id: 'dialog-title', tabindex: '-1'}, text),
       h('p', {role: 'status'}, 'Please wait …'));
  byId('dialog-title').focus();
}

export function close() {
  byId('dialog').close();
}

export async function showMessage(title, body) {
  await ask({title, body, choices: [{value: 'close', label: 'Close'}]});
  close();
}

export function showError(error) {
  return showMessage('The action failed', h('p', {role: 'alert', class: 'bad'}, explain(error)));
}

/** Installs the dialog's event listeners. Call once. */
export function listenToDialog() {
  const dialog = byId('dialog');
  dialog.addEventListener('click', (event) => {
    const button = event.target.closest('[data-choice]');
    if (button) resolveChoice(button.value);
  });
  dialog.addEventListener('close', () => resolveChoice(''));
}
