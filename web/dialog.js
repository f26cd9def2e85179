// Buttons that run actions, and the modal dialogs and notifications that actions use.

import {explain} from './api.js';
import {render} from './preact.module.js';
import {refresh, useState} from './state.js';
import {html, Icon, Notice} from './ui.js';

const kToastDuration = 8000;

/** Ends an action because the user has cancelled a dialog. */
class Cancelled extends Error {}

/** Runs an async action, shows its error, and then reloads the page's data. */
export async function perform(action) {
  try {
    await action();
  } catch (error) {
    if (!(error instanceof Cancelled)) inform('The action failed', html`<${Notice}>${explain(error)}<//>`);
  }
  refresh();
}

/** A button that performs `action`. A busy button ignores clicks but keeps the focus. */
export function Button({action, icon, kind, label, children}) {
  const [isBusy, setBusy] = useState(false);
  const click = async () => {
    if (isBusy) return;
    setBusy(true);
    await perform(action);
    setBusy(false);
  };
  return html`
    <button type="button" class=${kind} aria-label=${label} title=${label} aria-busy=${isBusy}
            onClick=${click}>${icon && html`<${Icon} name=${icon}/>`}${children}</button>`;
}

/** Opens a native dialog, which traps the focus, closes on Escape and then restores the focus. */
function open(title, content, onClose) {
  const dialog = document.body.appendChild(document.createElement('dialog'));
  const close = () => dialog.close();
  const draw = () => render(html`<h2>${title}</h2>${content(close)}`, dialog);
  dialog.setAttribute('aria-label', title);
  dialog.onclose = () => {
    render(null, dialog);
    dialog.remove();
    onClose?.();
  };
  draw();
  dialog.showModal();
  return {close, draw};
}

export function inform(title, body) {
  open(title, (close) => html`${body}<footer><button onClick=${close}>Close</button></footer>`);
}

/**
 * Shows a form, and returns the result of `submit(fields)`. An error of `submit` is shown in the
 * form, which stays open. Cancelling the form ends the calling action.
 */
export function ask({title, submit = (fields) => fields, ...form}) {
  return new Promise((resolve, reject) => {
    let pending = null;
    const run = async (fields) => {
      try {
        pending = submit(fields);
        resolve(await pending);
        dialog.close();
      } finally {
        pending = null;
      }
    };
    // Closing the dialog cannot recall a request, so the action still receives the outcome.
    const onClose = () => (pending ? resolve(pending) : reject(new Cancelled()));
    const dialog = open(title, (close) => html`<${Form} ...${form} run=${run} close=${close}/>`, onClose);
  });
}

function Form({body, label, kind = 'primary', run, close}) {
  const [{isBusy, error}, setState] = useState({});
  const submit = (event) => {
    event.preventDefault();
    if (isBusy) return;
    setState({isBusy: true});
    run(Object.fromEntries(new FormData(event.target))).catch((failure) => setState({error: failure}));
  };
  return html`
    <form onSubmit=${submit}>
      ${body}
      ${error && html`<${Notice}>${explain(error)}<//>`}
      <footer>
        <button type="button" disabled=${isBusy} onClick=${close}>Cancel</button>
        <button class=${kind} aria-busy=${isBusy}>${label}</button>
      </footer>
    </form>`;
}

/**
 * Returns the result of `work(report, signal)`, and shows each `report(text, fraction)` meanwhile.
 * If the user stops the work, `signal` is aborted and the next report ends the calling action.
 */
export async function withProgress(title, work) {
  const stop = new AbortController();
  let latest = {text: 'Starting…'};
  const dialog = open(title, (close) => html`
    <progress aria-label=${title} value=${latest.fraction || undefined}/>
    <p>${latest.text}</p>
    <footer><button onClick=${close}>Stop</button></footer>`, () => stop.abort());
  const report = (text, fraction) => {
    latest = {text, fraction};
    stop.signal.throwIfAborted();
    dialog.draw();
  };
  try {
    return await work(report, stop.signal);
  } catch (error) {
    if (!stop.signal.aborted) throw error;
    toast(`Stopped. ${latest.text}`);
    throw new Cancelled();
  } finally {
    dialog.close();
  }
}

let toastTimer;

/** Shows a short confirmation, which screen readers announce. */
export function toast(text) {
  const draw = (phase) => render(html`<p class=${phase}>${text}</p>`, document.getElementById('toast'));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => draw('faded'), kToastDuration);
  draw('');
}

/** Shows a value to copy. Browsers provide the clipboard only over HTTPS and on loopback. */
export function Copyable({label, value}) {
  const [isCopied, setCopied] = useState(false);
  const copy = () => navigator.clipboard.writeText(value).then(() => setCopied(true));
  return html`
    <div class="copyable">
      <label class="field">${label}
        <input readonly value=${value} onFocus=${(event) => event.target.select()}/>
      </label>
      ${navigator.clipboard && html`<${Button} action=${copy}>${isCopied ? 'Copied' : 'Copy'}<//>`}
    </div>`;
}
