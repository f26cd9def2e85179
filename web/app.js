// The entry point of godwit's console: its pages, and the status that every page shows.

import {Activity} from './activity.js';
import {api} from './api.js';
import {headlineOf} from './banner.js';
import {Buckets} from './buckets.js';
import {Jobs} from './jobs.js';
import {Keys} from './keys.js';
import {Objects} from './objects.js';
import {Overview} from './overview.js';
import {Review, reviewCount} from './review.js';
import {Frame, start} from './shell.js';
import {finishLogin, SignOn} from './sign_on.js';
import {href, useRoute} from './state.js';
import {Empty, html, Select} from './ui.js';

const kPages = [
  {name: 'overview', title: 'Overview', view: Overview, needsGroup: true},
  {name: 'buckets', title: 'Buckets', view: Buckets},
  {name: 'objects', title: 'Objects', view: Objects, parent: 'buckets'},
  {name: 'keys', title: 'Access keys', view: Keys},
  {name: 'activity', title: 'Activity', view: Activity, needsGroup: true},
  {name: 'review', title: 'Review', view: Review, needsGroup: true},
  {name: 'jobs', title: 'Jobs', view: Jobs, needsGroup: true},
];

function Shell(status) {
  const route = useRoute();
  const {groups} = status.data;
  const group = groups.find(({name}) => name === route.group) ?? groups[0];
  const page = kPages.find(({name}) => name === route.page) ?? kPages[0];
  const current = page.parent ?? page.name;
  const hasChoice = groups.length > 1;
  const picker = hasChoice && html`
    <${Select} label="Group" value=${group.name} options=${groups.map(({name}) => name)}
               onPick=${(name) => location.assign(href(current, {group: name}))}/>`;
  const links = kPages.filter(({parent}) => !parent).map(({name, title}) => ({
    name, title, href: href(name, hasChoice ? {group: group.name} : {}), isCurrent: name === current,
    count: name === 'review' && group.open ? reviewCount(group) : 0,
  }));
  const banners = groups.flatMap((each) => {
    const headline = headlineOf(each);
    return headline ? {...headline, label: hasChoice && each.name} : [];
  });
  return html`
    <${Frame} ...${{status, picker, links, banners}} title=${page.title} location="${page.name}/${route.prefix}"
              problems=${groups.flatMap((each) => each.attention).length}>
      ${page.needsGroup && !group.open
        ? html`<${Empty} icon="warn" title="${group.name} is not open">${group.attention[0].message}<//>`
        : html`<${page.view} key=${group.name} group=${group} route=${route}/>`}
    <//>`;
}

await finishLogin();
start({
  name: 'godwit', statusPath: api`/groups`, Shell, SignOn,
  tokenHelp: html`, or the token in the file <code>api_token</code> in the data directory`,
});
