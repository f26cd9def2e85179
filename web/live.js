// Holds the page's state and keeps it current by polling and by following the event stream.
// If the daemon becomes unreachable, reports that immediately and retries until it is back.

import {Away, Refused, follow, get, groupPath} from './api.js';
import {none, merge} from './history.js';
import {askToken} from './login.js';

const kInterval = 2000;
const kFirstPause = 500;
const kLongestPause = 5000;
/** Applies separately to successful writes and to other events, so writes never evict the rest. */
const kMostEvents = 200;
/**
 * Refresh interval of the review list while its counts are unchanged. A refresh lists every store.
 */
const kReviewInterval = 60_000;
/** Maximum number of review items of each kind. */
export const kMostToReview = 100;
/** In display order. Writes that are missing from a region come first. */
const kReviewKinds = ['dead_letter', 'removal', 'conflict'];

export const state = {
  groups: null,   // from /api/v1/groups; null until the first response
  chosen: '',     // name of the displayed group
  role: 'read',
  clusters: [],   // from /api/v1/postgres
  jobs: [],
  away: null,     // {since, why} while the daemon is unreachable
  trouble: '',    // the last error that the daemon returned
  detail: fresh(),
};

function fresh() {
  return {
    history: none(), kpis: null, metrics: null, events: null, arrivals: [],
    review: null,    // {items, skipped, error?}; null until loaded
    reviewed: null,  // {at, counts, isOver} of the last review request
    versions: null,  // {key, found} of the last version lookup
  };
}

let render = () => {};
let wake = () => {};

/** Triggers an immediate poll. */
export function hurry() {
  wake();
}

/** Renders the current state immediately. */
export function redraw() {
  render();
}

export function chosenGroup() {
  return state.groups?.find((group) => group.name === state.chosen);
}

/** Selects the group to display. An unknown name selects the first group. */
export function choose(name) {
  const known = state.groups?.some((group) => group.name === name);
  const wanted = known ? name : state.groups?.[0]?.name ?? '';
  if (wanted === state.chosen) return;
  state.chosen = wanted;
  state.detail = fresh();
  hurry();
}

/** Sleeps for `ms`, or until `hurry` is called or the signal is aborted. */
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

/** Returns a string that changes whenever the number of review items changes. */
function reviewCounts(group, detail) {
  return String([group.conflicts, group.removals_held, detail.metrics?.conflicts_detected,
                 group.targets.map((target) => target.dead_letters)]);
}

function isReviewDue(group, detail) {
  if (detail.reviewed === null) return true;
  const {at, counts, isOver} = detail.reviewed;
  return isOver && (counts !== reviewCounts(group, detail) || Date.now() - at > kReviewInterval);
}

/** Fetches and renders the review list. Never throws. */
export async function findReview() {
  const {detail} = state;
  const group = chosenGroup();
  if (!group?.open) return;
  const look = detail.reviewed = {at: Date.now(), counts: reviewCounts(group, detail), isOver: false};
  // Fetch each kind separately, so that many items of one kind cannot hide the other kinds.
  const pages = await Promise.allSettled(kReviewKinds.map((kind) =>
    get(groupPath(group.name, `/review?kind=${kind}&limit=${kMostToReview}`))));
  if (detail.reviewed !== look) return;  // superseded by a later request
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
    // Not awaited, because a store may respond slowly.
    if (group?.open && isReviewDue(group, state.detail)) findReview();
    state.trouble = '';
  } catch (error) {
    // The daemon is not ready or is overloaded. Show its message and retry at the next poll.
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

/** Follows the event stream. Per-write events are opt-in, as there may be thousands per second. */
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

/** Runs from the first response until the daemon is lost. Exits only by throwing. */
async function session(signal) {
  state.role = (await get('/api/v1/role')).role;
  // The daemon may have restarted, which resets its history and event numbers.
  state.detail = fresh();
  await refresh();
  state.away = null;
  render();
  await Promise.all([followEvents(signal), poll(signal)]);
}

/** Keeps the state current and calls `show` to render it. Never returns. */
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
