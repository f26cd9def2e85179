// The review panel: failed replications, held deletions, and versions that lost a conflict.

import {ApiError, groupPath, post} from './api.js';
import {actions, actionsDisabledReason} from './actions.js';
import {busy, close, confirm} from './dialog.js';
import {byId, h, announce} from './dom.js';
import {bytes, clock, plural, words} from './format.js';
import {refreshReview, kMaxReviewItems, state as current} from './live.js';
import {chip} from './targets.js';

const code = (key) => h('code', null, key);

/** The actions for each kind of item. An action with a `question` asks for confirmation. */
const kActions = {
  dead_letter: {
    retry: {label: 'Retry', done: ({key, store}) => `${key} was delivered to ${store}.`},
  },
  removal: {
    restore: {label: 'Restore', done: ({key, store}) => `${key} was restored to ${store}.`},
    drop: {
      label: 'Drop',
      question: ({key, store}) => ({
        title: 'Remove this object everywhere?',
        body: h('p', null, 'An external client removed ', code(key), ` from ${store}. ` +
          'The object will also be removed from the other regions.'),
        label: 'Remove it everywhere', kind: 'danger',
      }),
      done: ({key}) => `${key} is removed everywhere.`,
    },
  },
  conflict: {
    restore: {
      label: 'Restore',
      question: (item) => ({
        title: 'Restore this version?',
        body: h('p', null, code(item.key), ` (${versionOf(item)}) becomes a new write, which goes ` +
          'to all regions. The current version is kept as an older version.'),
        label: 'Restore it now', kind: 'primary',
      }),
      done: ({key}) => `${key} is restored.`,
    },
    drop: {
      label: 'Drop',
      question: (item) => ({
        title: 'Drop this version permanently?',
        body: h('p', null, 'The losing version of ', code(item.key), ` (${versionOf(item)}) ` +
          'will be deleted. This cannot be undone. The current version is not affected.'),
        label: 'Drop permanently', kind: 'danger',
      }),
      done: ({key}) => `The losing version of ${key} was dropped.`,
    },
  },
};

/** Renders the review list, filtered to `kind` unless `kind` is ''. */
export function reviewPanel(state, kind) {
  const {review} = state.detail;
  if (review === null) return h('p', {class: 'quiet'}, 'Loading …');
  const items = review.items.filter((item) => kind === '' || item.kind === kind);
  const disabledReason = actionsDisabledReason(state);
  const dead = items.filter((item) => item.kind === 'dead_letter').length;
  return [
    dead > 1 && !disabledReason && h('p', {class: 'buttons', 'data-key': 'all'},
      h('button', {type: 'button', 'data-action': 'retry-all'}, `Retry these ${dead} dead letters`)),
    items.length > 0 && h('ul', {class: 'rows', 'data-key': 'rows'}, items.map((item) => row(item, !disabledReason))),
    notes(review, items, kind, disabledReason).map((text) => h('p', {class: 'quiet'}, text)),
  ];
}

function notes(review, items, kind, disabledReason) {
  const isTruncated = Object.keys(kActions)
      .some((name) => items.filter((item) => item.kind === name).length === kMaxReviewItems);
  return [
    items.length === 0 && (kind ? `No ${words(kind)} needs review.` : 'Nothing needs review.'),
    isTruncated && `Showing the first ${kMaxReviewItems} of each kind. "godwit review" lists all items.`,
    review.skipped.length > 0 && `Conflicts may be missing: no response from ${review.skipped.join(', ')}.`,
    review.error && `This list may be out of date: ${review.error}.`,
    items.length > 0 && disabledReason,
  ].filter(Boolean);
}

function row(item, canOperate) {
  // Several stores keep a losing version, so show the region that wrote it instead of a store.
  const [word, where] = item.kind === 'conflict' && item.region ? ['from', item.region] : ['at', item.store];
  const button = ([action, {label, question}]) => h('button', {
    type: 'button', 'data-action': 'resolve', 'data-id': item.id, 'data-how': action,
    'aria-label': `${label} ${item.key} ${word} ${where}`,
  }, question ? `${label} …` : label);
  return h('li', {'data-key': item.id},
           h('div', {class: 'what'},
             h('p', null, chip(item.kind === 'conflict' ? 'warn' : 'bad', words(item.kind)), ' ',
               code(item.key), ` ${word} `, h('strong', null, where)),
             h('p', {class: 'quiet'}, item.reason),
             h('p', {class: 'quiet'}, factsOf(item))),
           canOperate && h('p', {class: 'buttons'}, Object.entries(kActions[item.kind]).map(button)));
}

/** Formats a version as "12 KiB, written 14:03:07 in fra1", omitting unknown values. */
function versionOf({size, written, region}) {
  const when = Date.parse(written) > 0 && `written ${clock(Date.parse(written))}`;
  return [size > 0 && bytes(size), when && (region ? `${when} in ${region}` : when)]
      .filter(Boolean).join(', ');
}

function factsOf(item) {
  return [
    versionOf({...item, region: ''}),
    Date.parse(item.since) > 0 && `listed since ${clock(Date.parse(item.since))}`,
    item.tries > 0 && plural(item.tries, 'try', 'tries'),
    item.next_try && `next retry at ${clock(Date.parse(item.next_try))}`,
  ].filter(Boolean).join('; ');
}

function resolve(group, id, action) {
  return post(groupPath(group, '/review/resolve'), {id, action});
}

/** Runs `work`, then refreshes the list even if `work` failed. */
async function runAndRefresh(work) {
  try {
    await work();
  } finally {
    await refreshReview();
  }
  close();
  // The pressed button disappears with its row, so move the focus to the title.
  byId('review-title').focus();
}

actions.set('resolve', async ({id, how}) => {
  const group = current.chosen;
  const item = current.detail.review.items.find((candidate) => candidate.id === id);
  const {question, done} = kActions[item.kind][how];
  if (question) {
    if (!await confirm(question(item))) return;
    busy(how === 'drop' ? 'Dropping …' : 'Restoring …');
  }
  await runAndRefresh(() => resolve(group, id, how));
  announce(done(item));
});

actions.set('retry-all', async () => {
  const group = current.chosen;
  const dead = current.detail.review.items.filter((item) => item.kind === 'dead_letter');
  let failed = 0;
  await runAndRefresh(async () => {
    for (const {id} of dead) {
      try {
        await resolve(group, id, 'retry');
      } catch (error) {
        // Hide API errors: the refreshed list shows why a retry failed, and a 404 means that the
        // write was delivered in the meantime.
        if (!(error instanceof ApiError)) throw error;
        if (error.status !== 404) ++failed;
      }
    }
  });
  announce(`${dead.length - failed} of ${dead.length} were delivered.`);
});
