// Client for the daemon's HTTP API.

import {sentence} from './format.js';

// A proxy can serve several daemons below different paths of one origin.
const kTokenName = `godwit.token:${location.pathname}`;
const kLoginName = `godwit.login:${location.pathname}`;
const kReadTimeout = 30_000;

/** The daemon responded with an error. */
export class ApiError extends Error {
  constructor(status, error = {message: `status ${status}`}) {
    super(error.message);
    this.status = status;
    this.hint = error.hint ?? '';
    this.outcome = error.outcome ?? '';
  }
}

/** The daemon did not respond, so the outcome of a change is unknown. */
export class UnreachableError extends Error {
  constructor(message, method) {
    super(message);
    this.outcome = ['GET', 'HEAD'].includes(method) ? '' : 'unknown';
  }
}

/** A form would overwrite a change that the page does not show yet. */
export class StaleError extends Error {
  constructor() {
    super('Another client has changed this setting. Cancel to see the change, and try again');
  }
}

// The token is kept in sessionStorage, which is private to this tab and discarded with the tab.
export const token = {
  get: () => sessionStorage.getItem(kTokenName) ?? '',
  set: (text) => {
    token.forget();
    sessionStorage.setItem(kTokenName, text);
  },
  forget: () => [kTokenName, kLoginName].forEach((name) => sessionStorage.removeItem(name)),
  /** Returns the result of a single sign-on, or null. */
  login: () => JSON.parse(sessionStorage.getItem(kLoginName)),
  setLogin: (login) => {
    token.set(login.console ? login.token : '');
    sessionStorage.setItem(kLoginName, JSON.stringify(login));
  },
};

/** A template tag that builds a relative API path and escapes each value: api`/groups/${name}`. */
export function api(parts, ...values) {
  // Browsers resolve dot segments even if they are escaped, which would address another resource.
  const dots = values.find((value) => value === '.' || value === '..');
  if (dots) throw new Error(`a browser cannot address the name "${dots}"; use the command line`);
  return `api/v1${String.raw(parts, ...values.map(encodeURIComponent))}`;
}

/** Appends the parameters that are not empty to `path`. */
export function withQuery(path, parameters = {}) {
  const query = Object.entries(parameters).filter(([, value]) => (value ?? '') !== '')
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&');
  return query ? `${path}?${query}` : path;
}

/** Returns the successful Response to a request. Throws ApiError or UnreachableError. */
export async function send(method, path, {headers, ...options} = {}) {
  const login = token.get() && {Authorization: `Bearer ${token.get()}`};
  const response = await fetch(path, {
    method, cache: 'no-store', credentials: 'omit', headers: {...login, ...headers}, ...options,
  }).catch((error) => {
    const why = error.name === 'TimeoutError' ? 'the request timed out' : 'the connection failed';
    throw new UnreachableError(why, method);
  });
  if (response.ok) return response;
  throw new ApiError(response.status, (await response.json().catch(() => ({}))).error);
}

async function call(method, path, options) {
  const response = await send(method, path, options);
  if (response.status === 204) return null;
  return response.json().catch(() => {
    throw new UnreachableError('the response was incomplete', method);
  });
}

export function get(path, parameters, timeout = kReadTimeout) {
  return call('GET', withQuery(path, parameters), {signal: AbortSignal.timeout(timeout)});
}

// Changes have no timeout here, because the daemon enforces its own deadlines.
export const post = (path, body = {}) => call('POST', path, {body: JSON.stringify(body)});
export const remove = (path) => call('DELETE', path);

/** PUTs a Blob. Uses XMLHttpRequest, because fetch does not report the bytes sent. */
export function upload(path, blob, onProgress, signal) {
  const request = new XMLHttpRequest();
  const abort = () => request.abort();
  signal.addEventListener('abort', abort);
  return new Promise((resolve, reject) => {
    request.open('PUT', path);
    request.responseType = 'json';
    if (token.get()) request.setRequestHeader('Authorization', `Bearer ${token.get()}`);
    request.upload.onprogress = (event) => onProgress(event.loaded);
    request.onloadend = () => {
      signal.removeEventListener('abort', abort);
      if (request.status === 200) resolve();
      else if (request.status === 0) reject(new UnreachableError('the upload was interrupted', 'PUT'));
      else reject(new ApiError(request.status, request.response?.error));
    };
    request.send(blob);
  });
}

/** Describes an error and its remedy for the user. */
export function explain(error) {
  const hint = error.hint ? `; ${error.hint}` : '';
  return `${sentence(error.message + hint)}${error.outcome === 'unknown' ? ' The outcome is unknown.' : ''}`;
}
