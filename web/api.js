// Client for the daemon's HTTP API.

const kTokenName = 'godwit.token';
const kPatience = 10_000;
/** Idle timeout of a stream, in ms. The daemon sends a keep-alive every 15 s. */
const kSilence = 40_000;

/** The daemon responded with an error. */
export class Refused extends Error {
  constructor(status, error) {
    super(error.message);
    this.status = status;
    this.hint = error.hint ?? '';
    this.outcome = error.outcome ?? '';
  }
}

/** The daemon is unreachable. */
export class Away extends Error {}

// The token is kept in sessionStorage, so it is private to this tab and discarded with the tab.
export const token = {
  get: () => sessionStorage.getItem(kTokenName) ?? '',
  set: (text) => sessionStorage.setItem(kTokenName, text),
  forget: () => sessionStorage.removeItem(kTokenName),
};

function headers() {
  return token.get() ? {Authorization: `Bearer ${token.get()}`} : {};
}

async function send(path, options) {
  try {
    return await fetch(path, {cache: 'no-store', credentials: 'omit', ...options});
  } catch (error) {
    throw new Away(error.name === 'TimeoutError' ? 'the request timed out' : 'the connection failed');
  }
}

async function refusal(response) {
  const body = await response.json().catch(() => ({}));
  return new Refused(response.status, body.error ?? {message: `status ${response.status}`});
}

/** Calls the API and returns the response body, or null if empty. Throws Refused or Away. */
export async function call(method, path, body, patience = kPatience) {
  const response = await send(path, {
    method,
    headers: headers(),
    body: body === undefined ? undefined : JSON.stringify(body),
    signal: patience ? AbortSignal.timeout(patience) : undefined,
  });
  if (!response.ok) throw await refusal(response);
  if (response.status === 204) return null;
  try {
    return await response.json();
  } catch {
    throw new Away('the response was incomplete');
  }
}

export function get(path) {
  return call('GET', path);
}

/** POSTs without a timeout, for operations that may wait for stores. */
export function order(path, body = {}) {
  return call('POST', path, body, 0);
}

export function groupPath(group, rest = '') {
  return `/api/v1/groups/${encodeURIComponent(group)}${rest}`;
}

export function targetPath(group, target, rest = '') {
  return groupPath(group, `/targets/${encodeURIComponent(target)}${rest}`);
}

/**
 * Calls `take` for each server-sent event until `signal` is aborted. Uses fetch, because an
 * EventSource cannot send the token. Throws Refused, or Away if the stream ends or goes idle.
 */
export async function follow(path, take, signal) {
  const silence = new AbortController();
  let timer = setTimeout(() => silence.abort(), kSilence);
  const either = AbortSignal.any([signal, silence.signal]);
  try {
    const response = await send(path, {headers: headers(), signal: either});
    if (!response.ok) throw await refusal(response);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (;;) {
      const {value, done} = await reader.read();
      if (done) throw new Away('the connection was closed');
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), kSilence);
      const blocks = (rest + value).split('\n\n');
      rest = blocks.pop();
      blocks.map(dataOf).filter(Boolean).forEach((data) => take(JSON.parse(data)));
    }
  } catch (error) {
    if (error instanceof Refused || error instanceof Away) throw error;
    throw new Away(silence.signal.aborted ? 'the event stream timed out' : 'the connection was lost');
  } finally {
    clearTimeout(timer);
  }
}

/** Returns the data of one server-sent event, or '' for a comment. */
export function dataOf(block) {
  return block.split('\n').filter((line) => line.startsWith('data:'))
      .map((line) => line.slice(5).trimStart()).join('\n');
}
