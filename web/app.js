// The entry point: login, navigation, and the status that every page shows.

import {Activity} from './activity.js';
import {api, get, token} from './api.js';
import {Banner, headlineOf} from './banner.js';
import {Buckets} from './buckets.js';
import {clock} from './format.js';
import {Jobs} from './jobs.js';
import {Keys} from './keys.js';
import {Objects} from './objects.js';
import {Overview} from './overview.js';
import {Postgres} from './postgres.js';
import {render} from './preact.module.js';
import {Review, reviewCount} from './review.js';
import {href, kLive, refresh, Session, useLayoutEffect, useLoad, useRef, useRoute, useState} from './state.js';
import {Badge, Empty, Field, html, Icon, loaded, Notice, Select} from './ui.js';

const kStatusTimeout = 10_000;
const kThemeName = 'godwit.theme';

const kPages = [
  {name: 'overview', title: 'Overview', view: Overview, needsGroup: true},
  {name: 'buckets', title: 'Buckets', view: Buckets},
  {name: 'objects', title: 'Objects', view: Objects, parent: 'buckets'},
  {name: 'keys', title: 'Access keys', view: Keys},
  {name: 'activity', title: 'Activity', view: Activity, needsGroup: true},
  {name: 'review', title: 'Review', view: Review, needsGroup: true},
  {name: 'jobs', title: 'Jobs', view: Jobs, needsGroup: true},
  {name: 'postgres', title: 'PostgreSQL', view: Postgres},
];

function App() {
  const [login, setLogin] = useState(null);
  const logOut = (problem) => {
    setLogin({problem: token.get() && problem});
    token.forget();
  };
  return login ? html`<${Login} problem=${login.problem} onDone=${() => setLogin(null)}/>`
    : html`<${Connection} logOut=${logOut}/>`;
}

function Login({problem, onDone}) {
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
        <img src="/console/icon.svg" alt="" width="44" height="44"/>
        <h1>Log in to godwit</h1>
        <${Field} label="Token" name="token" type="password" required pattern="[ -~]+"/>
        ${problem && html`<${Notice}>${problem}<//>`}
        <button class="primary">Log in</button>
        <p class="quiet">Use <code>operate_token</code> or <code>read_token</code> from the config,${' '}
          or the token in the file <code>api_token</code> in the data directory.</p>
      </form>
    </main>`;
}

async function loadStatus() {
  const read = (path) => get(path, {}, kStatusTimeout);
  // The role comes first, so that a wrong token counts as only one failed login.
  const role = await read(api`/role`);
  return Object.assign(role, ...await Promise.all([read(api`/groups`), read(api`/postgres`)]));
}

function Connection({logOut}) {
  const status = useLoad(loadStatus, [], kLive);
  const isRejected = [401, 403].includes(status.error?.status);
  useLayoutEffect(() => {
    if (isRejected) logOut('The daemon rejected this token.');
  }, [isRejected]);
  if (!status.data) return html`<main class="login">${loaded(isRejected ? {} : status)}</main>`;
  return html`<${Shell} ...${status} logOut=${logOut}/>`;
}

function Shell({data, error, loadedAt, logOut}) {
  const route = useRoute();
  const main = useRef();
  const session = {...data, isStale: Boolean(error), canOperate: data.role === 'operate' && !error};
  const group = data.groups.find(({name}) => name === route.group) ?? data.groups[0];
  const pages = kPages.filter(({name}) => (name === 'postgres' ? data.clusters.length || !group : group));
  const page = pages.find(({name}) => name === route.page) ?? pages[0];
  const problems = [...data.groups, ...data.clusters].flatMap((each) => each.attention).length;
  useLayoutEffect(() => {
    document.title = `${problems ? `(${problems}) ` : ''}${page.title} · godwit`;
  });
  useLayoutEffect(() => {
    main.current.focus();
    scrollTo(0, 0);
  }, [page, route.prefix]);
  const banners = error ? [{
    tone: 'bad', title: 'The current status is unknown.',
    text: `The daemon last responded at ${clock(loadedAt)}: ${error.message}. Retrying.`,
  }] : data.groups.flatMap((each) => {
    const headline = headlineOf(each);
    return headline ? {...headline, label: data.groups.length > 1 && each.name} : [];
  });
  return html`
    <${Session.Provider} value=${session}>
      <button class="skip" onClick=${() => main.current.focus()}>Skip to the content</button>
      <${Sidebar} ...${{session, pages, page, group, logOut}}/>
      <main ref=${main} tabindex="-1" class=${error ? 'stale' : ''}>
        <div id="banners" role="status">${banners.map((banner) => html`<${Banner} ...${banner}/>`)}</div>
        ${page.needsGroup && !group.open
          ? html`<${Empty} icon="warn" title="${group.name} is not open">${group.attention[0].message}<//>`
          : html`<${page.view} key=${group?.name} group=${group} route=${route}/>`}
      </main>
    <//>`;
}

function Sidebar({session, pages, page, group, logOut}) {
  const hasChoice = session.groups.length > 1;
  const current = page.parent ?? page.name;
  const counts = {
    review: group?.open ? reviewCount(group) : 0,
    postgres: session.clusters.flatMap((cluster) => cluster.attention).length,
  };
  return html`
    <header class="sidebar">
      <a class="brand" href="#/"><img src="/console/icon.svg" alt="" width="28" height="28"/>godwit</a>
      ${hasChoice && html`
        <${Select} label="Group" value=${group.name} options=${session.groups.map(({name}) => name)}
                   onPick=${(name) => location.assign(href(current, {group: name}))}/>`}
      <nav aria-label="Pages">${pages.filter(({parent}) => !parent).map(({name, title}) => html`
        <a href=${href(name, hasChoice ? {group: group.name} : {})}
           aria-current=${name === current ? 'page' : null}>
          <${Icon} name=${name}/>${title}${counts[name] > 0 && html`<${Badge} tone="warn">${counts[name]}<//>`}
        </a>`)}
      </nav>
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

prefersDark.addEventListener('change', applyTheme);
applyTheme();
render(html`<${App}/>`, document.getElementById('app'));
