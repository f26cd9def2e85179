// The "needs attention" panel, which shows the daemon's messages, and the list of groups.

import {actions} from './actions.js';
import {byId, fill, h} from './dom.js';
import {clock, plural} from './format.js';
import {redraw} from './live.js';

/** Maps a problem kind from the daemon to the matching item kind in the "To review" panel. */
const kToReview = {dead_letters: 'dead_letter', conflicts: 'conflict', removals_held: 'removal'};

export function showAttention(state) {
  const problems = [...state.groups ?? [], ...state.clusters].flatMap((group) =>
    (group.attention ?? []).map((problem) => ({group: group.name, ...problem})));
  const title = titleOf(state, problems.length);
  // Screen readers announce the title, so update it only on a change and omit volatile numbers.
  if (byId('attention-title').textContent !== title) byId('attention-title').textContent = title;
  byId('attention-title').className = state.unreachable || problems.length ? 'bad' : 'good';
  document.title = `${problems.length ? `(${problems.length}) ` : ''}godwit`;
  fill(byId('attention'), problems.length > 0 && h('ul', {class: 'attention'},
       problems.map((problem) => row(problem, state))));
}

function titleOf(state, count) {
  if (state.groups === null) return state.unreachable ? 'The daemon is unreachable' : 'Connecting to the daemon …';
  if (state.unreachable) return 'Current status unknown';
  if (count === 0) return 'All is well';
  return `${plural(count, 'thing needs', 'things need')} attention`;
}

function row({group, target, kind, message, todo}, state) {
  return h('li', {'data-key': `${group}/${target ?? ''}/${kind}`},
           h('a', {href: `#${group}`}, group), ': ',
           target ? h('strong', null, target, ' ') : null, message,
           kind in kToReview && group === state.chosen ? reviewButton(kToReview[kind]) : null,
           todo ? h('p', {class: 'todo'}, 'Suggested action: ', todo) : null);
}

function reviewButton(kind) {
  return [' ', h('button', {type: 'button', 'data-action': 'review', 'data-kind': kind}, 'Review')];
}

actions.set('review', async ({kind}) => {
  byId('review-kind').value = kind;
  redraw();
  byId('review-title').scrollIntoView();
  byId('review-title').focus();
});

export function showGroups(state) {
  const groups = state.groups ?? [];
  const groupLink = (group) => {
    const problemCount = group.attention?.length ?? 0;
    return h('li', {'data-key': group.name},
             h('a', {
               href: `#${group.name}`,
               'aria-current': group.name === state.chosen ? 'true' : null,
             }, group.name, h('span', {class: problemCount ? 'chip bad' : 'chip good'},
                              problemCount ? plural(problemCount, 'problem', 'problems') : 'healthy')));
  };
  fill(byId('groups'), groups.length > 1 && h('ul', null, groups.map(groupLink)));
}

export function showConnection(state) {
  const unreachable = state.unreachable &&
      `The daemon has been unreachable since ${clock(state.unreachable.since)}: ` +
      `${state.unreachable.why}. Retrying; the data below may be stale.`;
  const text = unreachable || (state.lastError && `Some data could not be loaded: ${state.lastError}.`);
  fill(byId('connection'), text ? h('p', {class: 'notice bad'}, text) : null);
  byId('content').classList.toggle('stale', Boolean(state.unreachable) && state.groups !== null);
}
