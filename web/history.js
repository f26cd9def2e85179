// Pure functions that accumulate the last hour of samples from the daemon's incremental responses.

const kMost = 720;
export const kFields = ['lag_ms', 'tasks', 'bytes_per_second', 'writes_per_second'];

export function none() {
  return {last: 0, at: [], targets: new Map()};
}

/** Returns `history` extended by the new samples in `told`. Null marks a target's absence. */
export function merge(history, told) {
  const old = told.last < history.last ? none() : history;
  const more = told.at_ms.length;
  const at = [...old.at, ...told.at_ms].slice(-kMost);
  const targets = new Map();
  for (const series of told.targets) {
    const before = old.targets.get(series.name);
    targets.set(series.name, Object.fromEntries(kFields.map((field) => {
      const known = before?.[field] ?? new Array(old.at.length).fill(null);
      return [field, [...known, ...series[field]].slice(-kMost)];
    })));
  }
  return more === 0 && told.last === old.last ? old : {last: told.last, at, targets};
}
