// Holds the page's state and keeps it current by polling and by following the event stream.
// If the daemon becomes unreachable, reports that immediately and retries until it is back.

import {UnreachableError, ApiError, follow, get, groupPath} from './api.js';
import {emptyHistory, merge} from './history.js';
import {askToken} from './login.js';

const kPollInterval = 2000;
const kInitialBackoff = 500;
const kMaxBackoff = 5000;
/** Maximum number of write events kept, and of other events. Writes never evict other events. */
const kMaxEvents = 200;
/**
 * Refresh interval of an unchanged review list, in ms. Long, because a refresh lists every store.
 */
const kReviewInterval = 60_000;
/** Maximum number of review items of each kind. */
export const kMaxReviewItems = 100;
/** The kinds of review item in display order: writes that a region lacks come first. */
const kReviewKinds = ['dead_letter', 'removal', 'conflict'];

export const state = {
  groups: null,       // from /api/v1/groups; null until the first response
  chosen: '',         // name of the displayed group
  role: 'read',
  clusters: [],       // from /api/v1/postgres
  jobs: [],
  unreachable: null,  // {since, why} while the daemon is unreachable
  lastError: '',      // the last error that the daemon returned
  detail: emptyDetail(),
};

function emptyDetail() {
  return {
    history: emptyHistory(), kpis: null, metrics: null, events: null, arrivals: [],
    review: null,         // {items, skipped, error?}; null until loaded
    reviewRequest: null,  // {at, counts, isFinished} of the last review request
    versions: null,       // {key, found} of the last version lookup
  };
}

let render = () => {};
let wake = () => {};

/** Triggers an immediate poll. */
export function pollNow() {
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
  const exists = state.groups?.some((group) => group.name === name);
  const wanted = exists ? name : state.groups?.[0]?.name ?? '';
  if (wanted === state.chosen) return;
  state.chosen = wanted;
  state.detail = emptyDetail();
  pollNow();
}

/** Sleeps for `ms`, or until `pollNow` is called or the signal is aborted. */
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
    detail.events ?? get(path('/events?writes=false')).then((response) => response.events),
  ]);
  detail.kpis = kpis;
  detail.metrics = metrics;
  detail.history = merge(detail.history, history);
  detail.events ??= events.slice(-kMaxEvents);
}

/** Returns a string that changes whenever the number of review items changes. */
function reviewCounts(group, detail) {
  return String([group.conflicts, group.removals_held, detail.metrics?.conflicts_detected,
                 group.targets.map((target) => target.dead_letters)]);
}

function isReviewDue(group, detail) {
  if (detail.reviewRequest === null) return true;
  const {at, counts, isFinished} = detail.reviewRequest;
  return isFinished && (counts !== reviewCounts(group, detail) || Date.now() - at > kReviewInterval);
}

/** Fetches and renders the review list. Never throws. */
export async function refreshReview() {
  const {detail} = state;
  const group = chosenGroup();
  if (!group?.open) return;
  const request = detail.reviewRequest = {at: Date.now(), counts: reviewCounts(group, detail), isFinished: false};
  // Fetch each kind separately, so that many items of one kind cannot hide the other kinds.
  const pages = await Promise.allSettled(kReviewKinds.map((kind) =>
    get(groupPath(group.name, `/review?kind=${kind}&limit=${kMaxReviewItems}`))));
  if (detail.reviewRequest !== request) return;  // superseded by a later request
  request.isFinished = true;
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
    if (group?.open && isReviewDue(group, state.detail)) refreshReview();
    state.lastError = '';
  } catch (error) {
    // The daemon is not ready or is overloaded. Show its message and retry at the next poll.
    if (!(error instanceof ApiError) || error.status === 401) throw error;
    state.lastError = error.message;
  }
  render();
}

async function poll(signal) {
  for (;;) {
    await pause(kPollInterval, signal);
    if (!document.hidden) await refresh();
  }
}

function recordEvent(event) {
  if (event.group !== state.chosen || !state.detail.events) return;
  const isArrival = event.event === 'write_replicated';
  const events = isArrival ? state.detail.arrivals : state.detail.events;
  if (events.some((seen) => seen.number === event.number)) return;
  events.push(event);
  if (events.length > kMaxEvents) events.shift();
  if (!isArrival) pollNow();
}

/** Follows the event stream. Per-write events are opt-in, as there may be thousands per second. */
async function followEvents(signal) {
  const checkbox = document.getElementById('writes');
  for (;;) {
    const toggled = new AbortController();
    const change = () => toggled.abort();
    checkbox.addEventListener('change', change, {once: true});
    try {
      const path = `/api/v1/events?writes=${checkbox.checked}`;
      await follow(path, recordEvent, AbortSignal.any([signal, toggled.signal]));
    } catch (error) {
      if (!toggled.signal.aborted || signal.aborted) throw error;
    } finally {
      checkbox.removeEventListener('change', change);
    }
  }
}

/** Runs from the first response until the daemon is lost. Exits only by throwing. */
async function session(signal) {
  state.role = (await get('/api/v1/role')).role;
  // The daemon may have restarted, which resets its history and event numbers.
  state.detail = emptyDetail();
  await refresh();
  state.unreachable = null;
  render();
  await Promise.all([followEvents(signal), poll(signal)]);
}

/** Keeps the state current and calls `show` to render it. Never returns. */
export async function live(show) {
  render = show;
  document.addEventListener('visibilitychange', pollNow);
  let backoff = kInitialBackoff;
  for (;;) {
    const sessionEnd = new AbortController();
    try {
      await session(sessionEnd.signal);
    } catch (error) {
      const wasReachable = state.unreachable === null;
      sessionEnd.abort();
      if (error.status === 401) {
        await askToken();
        continue;
      }
      const isExpected = error instanceof UnreachableError || error instanceof ApiError;
      if (!isExpected) console.error(error);
      state.unreachable ??= {since: Date.now()};
      state.unreachable.why = isExpected ? error.message : `this page failed (${error.message})`;
      render();
      backoff = wasReachable ? kInitialBackoff : Math.min(2 * backoff, kMaxBackoff);
      await pause(backoff);
    }
  }
}
