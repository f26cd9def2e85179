// Prompts for the API token.

import {token} from './api.js';
import {actions} from './actions.js';
import {byId, fill, h} from './dom.js';

let resolveLogin = () => {};

/** Discards the stored token and resolves once the user has entered a new one. */
export function askToken() {
  const wasRejected = token.get() !== '';
  token.forget();
  show(wasRejected ? 'The daemon does not know this token.' : '');
  return new Promise((resolve) => { resolveLogin = resolve; });
}

function show(problem) {
  byId('content').hidden = true;
  byId('login').hidden = false;
  fill(byId('login'),
       h('h1', {id: 'login-title'}, 'This daemon requires a token'),
       h('form', {'data-submit': 'login'},
         h('p', null, h('label', {for: 'token'}, 'Token'),
           h('input', {
             id: 'token', type: 'password', required: true, autocomplete: 'off',
             spellcheck: 'false', 'aria-invalid': problem ? 'true' : null,
             'aria-describedby': 'token-note',
           })),
         h('p', {id: 'token-note', role: 'alert', class: problem ? 'bad' : null}, problem),
         h('p', null, h('button', {type: 'submit', class: 'primary'}, 'Show the console'))),
       h('p', {class: 'quiet'}, 'Enter the read_token or the operate_token of [api] in ' +
         'godwit.toml. The token is kept until you close this tab.'));
  byId('token').value = '';
  byId('token').focus();
}

actions.set('login', async () => {
  token.set(byId('token').value.trim());
  byId('login').hidden = true;
  byId('content').hidden = false;
  resolveLogin();
});

actions.set('logout', async () => {
  token.forget();
  location.reload();
});
