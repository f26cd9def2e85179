// Client for the daemon's HTTP API.

const kTokenName = 'godwit.token';
const kDefaultTimeout = 10_000;
/** Idle timeout of a stream, in ms. The daemon sends a keep-alive every 15 s. */
const kStreamIdleTimeout = 40_000;

/** The daemon responded with an error. */
export class ApiError extends Error {
  constructor(status, error) {
    super(error.message);
    this.status = status;
    this.hint = error.hint ?? '';
    this.outcome = error.outcome ?? '';
  }
}

/** The daemon is unreachable. */
export class UnreachableError extends Error {}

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
    throw new UnreachableError(
        error.name === 'TimeoutError' ? 'the request timed out' : 'the connection failed');
  }
}

async function errorOf(response) {
  const body = await response.json().catch(() => ({}));
  return new ApiError(response.status, body.error ?? {message: `status ${response.status}`});
}

/**
 * Calls the API and returns the response body, or null if empty. `timeout` is in ms; 0 disables it.
 * Throws ApiError or UnreachableError.
 */
export async function call(method, path, body, timeout = kDefaultTimeout) {
  const response = await send(path, {
    method,
    headers: headers(),
    body: body === undefined ? undefined : JSON.stringify(body),
    signal: timeout ? AbortSignal.timeout(timeout) : undefined,
  });
  if (!response.ok) throw await errorOf(response);
  if (response.status === 204) return null;
  try {
    return await response.json();
  } catch {
    throw new UnreachableError('the response was incomplete');
  }
}

export function get(path) {
  return call('GET', path);
}

/** POSTs without a timeout, for operations that may wait for stores. */
export function post(path, body = {}) {
  return call('POST', path, body, 0);
}

export function groupPath(group, rest = '') {
  return `/api/v1/groups/${encodeURIComponent(group)}${rest}`;
}

export function targetPath(group, target, rest = '') {
  return groupPath(group, `/targets/${encodeURIComponent(target)}${rest}`);
}

/**
 * Calls `onEvent` for each server-sent event until `signal` is aborted. Uses fetch, because an
 * EventSource cannot send the token. Throws ApiError, or UnreachableError if the stream ends or
 * goes idle.
 */
export async function follow(path, onEvent, signal) {
  const idle = new AbortController();
  let timer = setTimeout(() => idle.abort(), kStreamIdleTimeout);
  const either = AbortSignal.any([signal, idle.signal]);
  try {
    const response = await send(path, {headers: headers(), signal: either});
    if (!response.ok) throw await errorOf(response);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (;;) {
      const {value, done} = await reader.read();
      if (done) throw new UnreachableError('the connection was closed');
      clearTimeout(timer);
      timer = setTimeout(() => idle.abort(), kStreamIdleTimeout);
      const blocks = (rest + value).split('\n\n');
      rest = blocks.pop();
      blocks.map(dataOf).filter(Boolean).forEach((data) => onEvent(JSON.parse(data)));
    }
  } catch (error) {
    if (error instanceof ApiError || error instanceof UnreachableError) throw error;
    throw new UnreachableError(
        idle.signal.aborted ? 'the event stream timed out' : 'the connection was lost');
  } finally {
    clearTimeout(timer);
  }
}

/** Returns the data of one server-sent event, or '' for a comment. */
export function dataOf(block) {
  return block.split('\n').filter((line) => line.startsWith('data:'))
      .map((line) => line.slice(5).trimStart()).join('\n');
}
