// Hooks for the state that pages share: the session, the route, and data from the API.

import {withQuery} from './api.js';
import {useContext, useEffect, useLayoutEffect, useState} from './hooks.module.js';
import {createContext} from './preact.module.js';

export {useLayoutEffect, useRef, useState} from './hooks.module.js';

/** The polling interval of live data, in ms. */
export const kLive = 2000;
const kRetryInterval = 3000;
const kHiddenTabInterval = 30_000;

/** Provides {groups, clusters, s3, canOperate, isStale}. */
export const Session = createContext(null);
export const useSession = () => useContext(Session);

const reloaders = new Set();

/** Reloads all data on the page. */
export function refresh() {
  reloaders.forEach((reload) => reload());
}
document.addEventListener('visibilitychange', () => document.hidden || refresh());

/**
 * Returns {data, error, loadedAt} for the async function `load`. Loads again when `inputs` change,
 * on refresh(), after an error, and every `interval` ms. An error keeps the last data.
 */
export function useLoad(load, inputs, interval = 0) {
  const key = JSON.stringify(inputs);
  const [state, setState] = useState({});
  useEffect(() => {
    let timer;
    let latest = 0;
    const run = async () => {
      clearTimeout(timer);
      const turn = ++latest;
      const result = await Promise.resolve().then(load)
          .then((data) => ({data, error: null, loadedAt: Date.now()}), (error) => ({error}));
      if (turn !== latest) return;
      setState((old) => ({...old.key === key && old, ...result, key}));
      const pause = result.error ? kRetryInterval : interval;
      if (pause) timer = setTimeout(run, document.hidden ? kHiddenTabInterval : pause);
    };
    reloaders.add(run);
    run();
    return () => {
      ++latest;
      clearTimeout(timer);
      reloaders.delete(run);
    };
  }, [key]);
  return state.key === key ? state : {};
}

/**
 * Returns the sort order of a Table. `keys` maps the title of each sortable column to a function
 * that returns an item's sort key. The items arrive in the order of the first of these columns.
 */
export function useSorting(keys) {
  const [first] = Object.keys(keys);
  const [{column, sign}, setOrder] = useState({column: first, sign: 1});
  const compare = (a, b) => sign * ((a > b) - (a < b));
  const isDefault = column === first && sign > 0;
  return {
    column, isDefault, direction: sign > 0 ? 'ascending' : 'descending',
    has: (title) => Object.hasOwn(keys, title),
    toggle: (title) => setOrder({column: title, sign: title === column ? -sign : 1}),
    sort: (items) => (isDefault ? items : [...items].sort((a, b) => compare(keys[column](a), keys[column](b)))),
  };
}

/** Calls `listener` for each event of `type` while the component is mounted. */
export function useListener(target, type, listener) {
  useLayoutEffect(() => {
    target.addEventListener(type, listener);
    return () => target.removeEventListener(type, listener);
  });
}

/** Parses the URL's fragment, "#/PAGE?NAME=VALUE", into {page, NAME: VALUE}. */
export function useRoute() {
  const [hash, setHash] = useState(location.hash);
  useListener(window, 'hashchange', () => setHash(location.hash));
  const [page, query] = hash.slice(2).split('?');
  return {...Object.fromEntries(new URLSearchParams(query)), page};
}

export const href = (page, parameters) => withQuery(`#/${page}`, parameters);
