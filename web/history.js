// Pure functions that accumulate the last hour of samples from the daemon's incremental responses.

const kMaxSamples = 720;
export const kFields = ['lag_ms', 'tasks', 'bytes_per_second', 'writes_per_second'];

export function emptyHistory() {
  return {last: 0, at: [], targets: new Map()};
}

/** Returns `history` extended by the new samples in `response`. Null marks a target's absence. */
export function merge(history, response) {
  const old = response.last < history.last ? emptyHistory() : history;
  const addedCount = response.at_ms.length;
  const at = [...old.at, ...response.at_ms].slice(-kMaxSamples);
  const targets = new Map();
  for (const series of response.targets) {
    const before = old.targets.get(series.name);
    targets.set(series.name, Object.fromEntries(kFields.map((field) => {
      const earlier = before?.[field] ?? new Array(old.at.length).fill(null);
      return [field, [...earlier, ...series[field]].slice(-kMaxSamples)];
    })));
  }
  return addedCount === 0 && response.last === old.last ? old : {last: response.last, at, targets};
}
