// The frame that the consoles of godwit and godwit-pg share: login, status polling, sidebar and theme.

import {api, get, token} from './api.js';
import {Banner} from './banner.js';
import {clock} from './format.js';
import {render} from './preact.module.js';
import {kLive, refresh, Session, useLayoutEffect, useLoad, useRef, useState} from './state.js';
import {Badge, Field, html, Icon, loaded, Notice} from './ui.js';

const kStatusTimeout = 10_000;
const kThemeName = 'godwit.theme';

/**
 * Starts a console. `program` has the `name` of the daemon, the API `statusPath` that is polled, the
 * component `Shell` that renders a Frame for that status, and optionally more `tokenHelp` and a
 * component `SignOn` for the login page.
 */
export function start(program) {
  prefersDark.addEventListener('change', applyTheme);
  applyTheme();
  render(html`<${App} ...${program}/>`, document.getElementById('app'));
}

function App(program) {
  const [login, setLogin] = useState(null);
  const logOut = (problem) => {
    setLogin({problem: token.get() && problem});
    if (token.get()) token.forget();
  };
  return login ? html`<${Login} ...${program} problem=${login.problem} onDone=${() => setLogin(null)}/>`
    : html`<${Connection} ...${program} logOut=${logOut}/>`;
}

function Login({name, tokenHelp, SignOn, problem, onDone}) {
  const form = useRef();
  useLayoutEffect(() => form.current.token.focus(), []);
  const submit = (event) => {
    event.preventDefault();
    token.set(form.current.token.value.trim());
    onDone();
  };
  return html`
    <main class="login">
      <form class="card" ref=${form} onSubmit=${submit}>
        <img src="console/icon.svg" alt="" width="44" height="44"/>
        <h1>Log in to ${name}</h1>
        ${SignOn && html`<${SignOn}/>`}
        <${Field} label="Token" name="token" type="password" required pattern="[ -~]+"/>
        ${problem && html`<${Notice}>${problem}<//>`}
        <button class="primary">Log in</button>
        <p class="quiet">Use <code>operate_token</code> or <code>read_token</code> from the config${tokenHelp}.</p>
      </form>
    </main>`;
}

async function loadStatus(path) {
  // The role comes first, so that a wrong token counts as only one failed login.
  const role = await get(api`/role`, {}, kStatusTimeout);
  return Object.assign(role, await get(path, {}, kStatusTimeout));
}

function Connection({name, statusPath, Shell, logOut}) {
  const status = useLoad(() => loadStatus(statusPath), [], kLive);
  const isRejected = [401, 403].includes(status.error?.status);
  useLayoutEffect(() => {
    if (isRejected) logOut(token.login() ? 'Your login has ended.' : 'The daemon rejected this token.');
  }, [isRejected]);
  if (!status.data) return html`<main class="login">${loaded(isRejected ? {} : status)}</main>`;
  return html`<${Shell} ...${status} name=${name} logOut=${logOut}/>`;
}

/**
 * Renders the sidebar around a page. `status` is the props of `Shell`. Each of `links` has a `name`,
 * `title`, `href`, `count` and `isCurrent`. The focus returns to the page when `location` changes.
 */
export function Frame({status, title, problems, location, picker, links, banners = [], children}) {
  const {name, data, error, loadedAt, logOut} = status;
  const main = useRef();
  const session = {...data, isStale: Boolean(error), canOperate: data.role === 'operate' && !error};
  useLayoutEffect(() => {
    document.title = `${problems ? `(${problems}) ` : ''}${title} · ${name}`;
  });
  useLayoutEffect(() => {
    main.current.focus();
    scrollTo(0, 0);
  }, [location]);
  const shown = error ? [{
    tone: 'bad', title: 'The current status is unknown.',
    text: `The daemon last responded at ${clock(loadedAt)}: ${error.message}. Retrying.`,
  }] : banners;
  return html`
    <${Session.Provider} value=${session}>
      <button class="skip" onClick=${() => main.current.focus()}>Skip to the content</button>
      <${Sidebar} ...${{name, session, picker, links, logOut}}/>
      <main ref=${main} tabindex="-1" class=${error ? 'stale' : ''}>
        <div id="banners" role="status">${shown.map((banner) => html`<${Banner} ...${banner}/>`)}</div>
        ${children}
      </main>
    <//>`;
}

function Sidebar({name, session, picker, links, logOut}) {
  const person = token.login()?.person;
  return html`
    <header class="sidebar">
      <a class="brand" href="#/"><img src="console/icon.svg" alt="" width="28" height="28"/>${name}</a>
      ${picker}
      <nav aria-label="Pages">${links.map((link) => html`
        <a href=${link.href} aria-current=${link.isCurrent ? 'page' : null}>
          <${Icon} name=${link.name}/>${link.title}${link.count > 0 && html`<${Badge} tone="warn">${link.count}<//>`}
        </a>`)}
      </nav>
      ${person && html`<small id="person" title=${person}>${person.split(' ')[0]}</small>`}
      <div id="session">
        <${Badge}>${session.role === 'operate' ? 'Operator' : 'Read-only'}<//>
        <button class="ghost" aria-label="Switch theme" title="Switch theme" onClick=${switchTheme}>
          <${Icon} name="theme"/>
        </button>
        ${token.get() && html`
          <button class="ghost" aria-label="Log out" title="Log out" onClick=${() => logOut('')}>
            <${Icon} name="logout"/>
          </button>`}
      </div>
    </header>`;
}

const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const systemTheme = () => (prefersDark.matches ? 'dark' : 'light');

function applyTheme() {
  document.documentElement.dataset.theme = localStorage.getItem(kThemeName) ?? systemTheme();
  refresh();  // The charts read their colours when they receive data.
}

/** Toggles between light and dark. After a return to the system's theme, the page follows it again. */
function switchTheme() {
  const theme = document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark';
  if (theme === systemTheme()) localStorage.removeItem(kThemeName);
  else localStorage.setItem(kThemeName, theme);
  applyTheme();
}
