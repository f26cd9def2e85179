// Loads the pages of the object browser. A page is {entries, next}, where `next` is the cursor of
// the following page, or falsy. See objects.js for the `folder` argument.

import {api, get} from './api.js';

export const kPageSize = 100;
const kScanSize = 1000;
/** Maximum number of requests for one page. */
const kMaxRequests = 20;

/** Concatenates the pages of `read(cursor)` until there are `wanted` entries. */
async function collect(read, cursor, wanted) {
  const all = {entries: [], next: cursor};
  for (let i = 0; i < kMaxRequests; ++i) {
    const {entries, next} = await read(all.next);
    all.entries.push(...entries);
    all.next = next;
    if (!next || all.entries.length >= wanted) break;
  }
  return all;
}

/**
 * Lists the folder's entries that start with `search`, or with `isDeep` the objects in all
 * subfolders whose keys contain `search`. With `isComplete`, lists as many entries as the limit on
 * requests allows.
 */
export async function listObjects({group, path}, {search, isDeep, isComplete}, cursor) {
  const query = isDeep ? {prefix: path} : {prefix: path + search, delimiter: '/'};
  const limit = isDeep || isComplete ? kScanSize : kPageSize;
  const matches = ({key}) => key.slice(path.length).toLowerCase().includes(search.toLowerCase());
  const read = async (after) => {
    const {objects, more} = await get(api`/groups/${group.name}/objects`, {...query, start_after: after, limit});
    return {entries: isDeep ? objects.filter(matches) : objects, next: more && objects.at(-1).key};
  };
  // Starting after `path` omits the empty object that represents the folder itself.
  const page = await collect(read, cursor ?? path, isComplete ? Infinity : kPageSize);
  if (isComplete || page.entries.length <= kPageSize) return page;
  return {entries: page.entries.slice(0, kPageSize), next: page.entries[kPageSize - 1].key};
}

export function listDeleted({group, path}, {search}, cursor) {
  const read = async (after) => {
    const {objects, folders, next} = await get(api`/groups/${group.name}/deleted`,
        {prefix: path + search, start_after: after, limit: kPageSize});
    return {entries: [...folders.map((key) => ({key, prefix: true})), ...objects.filter(({key}) => key !== path)], next};
  };
  return collect(read, cursor, 1);
}
