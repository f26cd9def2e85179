// Single sign-on with OpenID Connect, and the temporary S3 credentials of the person.

import {api, explain, get, post, token} from './api.js';
import {Button, Copyable, inform} from './dialog.js';
import {useLoad} from './state.js';
import {html, Notice, Time} from './ui.js';

const kAttemptName = `godwit.attempt:${location.pathname}`;
let failure = '';

async function startLogin(issuer) {
  const {url, ticket} = await post(api`/login/start`, {issuer, redirect_uri: location.origin + location.pathname});
  sessionStorage.setItem(kAttemptName, JSON.stringify({ticket, page: location.hash}));
  location.assign(url);
}

/** Completes the login if the provider has just redirected to this page. */
export async function finishLogin() {
  const {code, state, iss, error} = Object.fromEntries(new URLSearchParams(location.search));
  if (!state) return;
  const attempt = JSON.parse(sessionStorage.getItem(kAttemptName));
  sessionStorage.removeItem(kAttemptName);
  history.replaceState(null, '', location.pathname + (attempt?.page ?? ''));
  try {
    if (!attempt) throw new Error('the login was not started in this tab');
    if (error) throw new Error(`the identity provider refused the login: ${error}`);
    token.setLogin(await post(api`/login/finish`, {ticket: attempt.ticket, code, state, iss}));
  } catch (problem) {
    failure = explain(problem);
  }
}

/** Extends the login page. A person without a role in the console gets S3 credentials here. */
export function SignOn() {
  const {data} = useLoad(() => get(api`/login`), []);
  if (token.login()) {
    return html`
      <p>Logged in as ${token.login().person}, for S3 only.</p>
      <${CredentialButtons}/><${Button} action=${token.forget}>Log out<//>`;
  }
  return html`
    ${data?.issuers.map((issuer) => html`
      <${Button} kind="primary" action=${() => startLogin(issuer)}>Log in with ${new URL(issuer).host}<//>`)}
    ${failure && html`<${Notice}>${failure}<//>`}`;
}

/** Shows a button for each access key whose rights the person has. */
export const CredentialButtons = () => token.login()?.keys.map((key) => html`
  <${Button} icon="keys" action=${() => showCredentials(key)}>Get credentials for ${key}<//>`);

async function showCredentials(key) {
  const issued = await post(api`/keys/${key}/credentials`, {token: token.login().token});
  inform('Temporary credentials', html`
    <p>These credentials have the rights of ${key} until <${Time} at=${issued.expires}/>.</p>
    <${Copyable} label="Access key ID" value=${issued.id}/>
    <${Copyable} label="Secret access key" value=${issued.secret}/>
    <${Copyable} label="Session token" value=${issued.session_token}/>`);
}
