// What the page knows of the daemon, and how it stays so: asks again and again, follows events,
// and when the daemon goes says so at once and tries until it is back.

import {Away, Refused, follow, get, groupPath} from './api.js';
import {none, merge} from './history.js';
import {askToken} from './login.js';

const kInterval = 2000;
const kFirstPause = 500;
const kLongestPause = 5000;
/** Of writes that arrive, and of all others: so those never push these out. */
const kMostEvents = 200;
/** While no count changes, what is to review is asked for rarely: it takes a listing of each store. */
const kReviewInterval = 60_000;
/** Of each kind. */
export const kMostToReview = 100;
/** In the order in which they are shown: a write that a region lacks comes first. */
const kReviewKinds = ['dead_letter', 'removal', 'conflict'];

export const state = {
  groups: null,   // as /api/v1/groups has them; null: never heard of any
  chosen: '',     // the group that is shown
  role: 'read',
  clusters: [],   // of PostgreSQL, as /api/v1/postgres has them
  jobs: [],
  away: null,     // {since, why} while nobody answers
  trouble: '',    // what the daemon could not tell
  detail: fresh(),
};

function fresh() {
  return {
    history: none(), kpis: null, metrics: null, events: null, arrivals: [],
    review: null,    // {items, skipped, error?}; null: not known yet
    reviewed: null,  // {at, counts, isOver} of the last look for it
    versions: null,  // {key, found} of the key that was looked up
  };
}

let render = () => {};
let wake = () => {};

/** Asks anew at once. */
export function hurry() {
  wake();
}

/** Shows what is known, at once. */
export function redraw() {
  render();
}

export function chosenGroup() {
  return state.groups?.find((group) => group.name === state.chosen);
}

/** Shows another group; one that does not exist is the first. */
export function choose(name) {
  const known = state.groups?.some((group) => group.name === name);
  const wanted = known ? name : state.groups?.[0]?.name ?? '';
  if (wanted === state.chosen) return;
  state.chosen = wanted;
  state.detail = fresh();
  hurry();
}

/** A pause that `hurry` or the signal ends early. */
function pause(ms, signal) {
  return new Promise((resolve, reject) => {
    const end = (settle) => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', stop);
      settle();
    };
    const stop = () => end(() => reject(signal.reason));
    const timer = setTimeout(() => end(resolve), ms);
    wake = () => end(resolve);
    signal?.addEventListener('abort', stop);
  });
}

async function refreshGroup(group, detail) {
  const path = (rest) => groupPath(group.name, rest);
  const [kpis, metrics, history, events] = await Promise.all([
    get(path('/kpis')),
    get(path('/metrics')),
    get(path(`/history?after=${detail.history.last}`)),
    detail.events ?? get(path('/events?writes=false')).then((answer) => answer.events),
  ]);
  detail.kpis = kpis;
  detail.metrics = metrics;
  detail.history = merge(detail.history, history);
  detail.events ??= events.slice(-kMostEvents);
}

/** Changes when there is more to review, or less. */
function reviewCounts(group, detail) {
  return String([group.conflicts, group.removals_held, detail.metrics?.conflicts_detected,
                 group.targets.map((target) => target.dead_letters)]);
}

function isReviewDue(group, detail) {
  if (detail.reviewed === null) return true;
  const {at, counts, isOver} = detail.reviewed;
  return isOver && (counts !== reviewCounts(group, detail) || Date.now() - at > kReviewInterval);
}

/** Asks what a person should look at, and shows it. Never fails. */
export async function findReview() {
  const {detail} = state;
  const group = chosenGroup();
  if (!group?.open) return;
  const look = detail.reviewed = {at: Date.now(), counts: reviewCounts(group, detail), isOver: false};
  // Each kind by itself, so that many of one hide none of another.
  const pages = await Promise.allSettled(kReviewKinds.map((kind) =>
    get(groupPath(group.name, `/review?kind=${kind}&limit=${kMostToReview}`))));
  if (detail.reviewed !== look) return;  // a later look knows better
  look.isOver = true;
  const before = (kind) => detail.review?.items.filter((item) => item.kind === kind) ?? [];
  detail.review = {
    items: pages.flatMap((page, i) => page.value?.items ?? before(kReviewKinds[i])),
    skipped: [...new Set(pages.flatMap((page) => page.value?.skipped ?? []))],
    error: pages.find((page) => page.reason)?.reason.message,
  };
  render();
}

async function refresh() {
  try {
    const [{groups}, {clusters}, {jobs}] =
        await Promise.all(['groups', 'postgres', 'jobs'].map((what) => get(`/api/v1/${what}`)));
    state.groups = groups;
    state.clusters = clusters;
    state.jobs = jobs;
    choose(state.chosen || location.hash.slice(1));
    const group = chosenGroup();
    if (group?.open) await refreshGroup(group, state.detail);
    // Not waited for: a store may take long to answer.
    if (group?.open && isReviewDue(group, state.detail)) findReview();
    state.trouble = '';
  } catch (error) {
    // Not ready yet, too many calls: it says so, and is asked again.
    if (!(error instanceof Refused) || error.status === 401) throw error;
    state.trouble = error.message;
  }
  render();
}

async function poll(signal) {
  for (;;) {
    await pause(kInterval, signal);
    if (!document.hidden) await refresh();
  }
}

function take(event) {
  if (event.group !== state.chosen || !state.detail.events) return;
  const isArrival = event.event === 'write_replicated';
  const events = isArrival ? state.detail.arrivals : state.detail.events;
  if (events.some((known) => known.number === event.number)) return;
  events.push(event);
  if (events.length > kMostEvents) events.shift();
  if (!isArrival) hurry();
}

/** Events, each write too only where it is wanted: there may be thousands a second. */
async function followEvents(signal) {
  const box = document.getElementById('writes');
  for (;;) {
    const other = new AbortController();
    const change = () => other.abort();
    box.addEventListener('change', change, {once: true});
    try {
      const path = `/api/v1/events?writes=${box.checked}`;
      await follow(path, take, AbortSignal.any([signal, other.signal]));
    } catch (error) {
      if (!other.signal.aborted || signal.aborted) throw error;
    } finally {
      box.removeEventListener('change', change);
    }
  }
}

/** From hearing of the daemon until it is gone: it ends by throwing only. */
async function session(signal) {
  state.role = (await get('/api/v1/role')).role;
  // It may have begun anew: its history and its numbers of events too.
  state.detail = fresh();
  await refresh();
  state.away = null;
  render();
  await Promise.all([followEvents(signal), poll(signal)]);
}

/** Forever. */
export async function live(show) {
  render = show;
  document.addEventListener('visibilitychange', hurry);
  let wait = kFirstPause;
  for (;;) {
    const ending = new AbortController();
    try {
      await session(ending.signal);
    } catch (error) {
      const lost = state.away === null;
      ending.abort();
      if (error.status === 401) {
        await askToken(error);
        continue;
      }
      const known = error instanceof Away || error instanceof Refused;
      if (!known) console.error(error);
      state.away ??= {since: Date.now()};
      state.away.why = known ? error.message : `this page failed (${error.message})`;
      render();
      wait = lost ? kFirstPause : Math.min(2 * wait, kLongestPause);
      await pause(wait);
    }
  }
}
