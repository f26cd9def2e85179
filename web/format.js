// Pure functions that format values for display, using the same wording as the CLI.

export function duration(ms) {
  if (ms === null) return 'unknown';
  if (!(ms > 0)) return '0';
  if (ms < 1000) return `${Math.ceil(ms)}ms`;
  const seconds = ms / 1000;
  if (seconds < 10) return `${(Math.floor(seconds * 10) / 10).toFixed(1)}s`;
  if (seconds < 60) return `${Math.floor(seconds)}s`;
  const pad = (number) => String(number).padStart(2, '0');
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes}m ${pad(Math.floor(seconds) % 60)}s`;
  const hours = Math.floor(minutes / 60);
  if (hours < 48) return `${hours}h ${pad(minutes % 60)}m`;
  if (hours % 24 === 0) return `${hours / 24}d`;
  return `${Math.floor(hours / 24)}d ${pad(hours % 24)}h`;
}

export function bytes(count) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let unit = 0;
  let value = count;
  while (value >= 1024 && unit + 1 < units.length) {
    value /= 1024;
    ++unit;
  }
  if (unit === 0) return `${Math.round(value)} B`;
  return `${value.toPrecision(value >= 1000 ? 4 : 3)} ${units[unit]}`;
}

export function rate(count) {
  return `${bytes(count)}/s`;
}

/** Formats 1234567 as "1,234,567". Values below 10 keep one decimal. */
export function count(value) {
  const digits = value < 10 ? 1 : 0;
  return value.toLocaleString('en-US', {maximumFractionDigits: digits});
}

export function plural(number, singular, pluralForm = `${singular}s`) {
  return `${count(number)} ${number === 1 ? singular : pluralForm}`;
}

/** Formats a time in the local time zone, with the date unless it is today. */
export function clock(when, now = Date.now()) {
  const at = new Date(when);
  const pad = (number) => String(number).padStart(2, '0');
  const time = `${pad(at.getHours())}:${pad(at.getMinutes())}:${pad(at.getSeconds())}`;
  if (new Date(now).toDateString() === at.toDateString()) return time;
  return `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} ${time}`;
}

/** Converts "write_replicated" to "write replicated". */
export function words(name) {
  return String(name ?? '').replaceAll('_', ' ');
}

/** Adds a full stop to a message of the daemon, unless the message ends with punctuation. */
export function sentence(text) {
  return /[.?]$/.test(text) ? text : `${text}.`;
}

export function capitalize(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Escapes the control and text-direction characters with which a key could imitate another key. */
export function visible(key) {
  return key.replace(/[\p{Cc}\p{Bidi_Control}]/gu,
      (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
