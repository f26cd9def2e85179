// Dispatches UI events to the action named in data-action, data-submit or data-change.

import {UnreachableError} from './api.js';
import {showError} from './dialog.js';

/** Maps an action name to an async function that takes the element's data attributes. */
export const actions = new Map();

/** Installs the event listeners. `after` is called whenever an action finishes. */
export function listen(after) {
  const dispatch = (event, attribute) => {
    const element = event.target.closest(`[${attribute}]`);
    if (!element) return;
    if (event.type !== 'change') event.preventDefault();
    run(element, actions.get(element.getAttribute(attribute)), after);
  };
  document.addEventListener('click', (event) => dispatch(event, 'data-action'));
  document.addEventListener('submit', (event) => dispatch(event, 'data-submit'));
  document.addEventListener('change', (event) => dispatch(event, 'data-change'));
}

/** Runs an action unless it is already running. The element stays enabled to keep its focus. */
async function run(element, action, after) {
  if (!action || element.getAttribute('aria-busy') === 'true') return;
  element.setAttribute('aria-busy', 'true');
  try {
    await action(element.dataset, element);
  } catch (error) {
    await showError(error);
  } finally {
    element.removeAttribute('aria-busy');
    after();
  }
}

/** Returns the reason that actions are unavailable, or '' if they are available. */
export function actionsDisabledReason(state) {
  if (state.unreachable) return 'Actions are unavailable while the daemon is unreachable.';
  if (state.role !== 'operate') return 'This token is read-only; actions require the operate token.';
  return '';
}

/** Returns a message that describes an error and the next step. */
export function explain(error) {
  if (error instanceof UnreachableError) {
    return `The daemon is unreachable: ${error.message}. The outcome is unknown; ` +
           'check again when the daemon is back.';
  }
  const unknown = error.outcome === 'unknown' ? ' The outcome is unknown.' : '';
  return `${error.message}${error.hint ? `; ${error.hint}` : ''}.${unknown}`;
}
