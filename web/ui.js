// The template tag and the components that only display data.

import {explain} from './api.js';
import {clock, visible} from './format.js';
import htm from './htm.module.js';
import {h} from './preact.module.js';

/** Builds Preact elements. Interpolated strings become text, and are never parsed as markup. */
export const html = htm.bind(h);

export const kHealthTones = {healthy: 'good', degraded: 'warn', unhealthy: 'bad', unknown: 'warn'};

const kCircle = 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18z';
const kIcons = {
  overview: `${kCircle}M3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18`,
  buckets: 'M4 6c0-3.5 16-3.5 16 0s-16 3.5-16 0l2 13c1 2.5 11 2.5 12 0l2-13',
  keys: 'M8 11a5 5 0 1 0 0 10 5 5 0 0 0 0-10zM11.5 12.5 20 4M17 7l3 3',
  activity: 'M3 12h4l3-8 4 16 3-8h4',
  review: 'M3 13l3-8h12l3 8v6H3zM3 13h5l1 3h6l1-3h5',
  jobs: 'M3 7l2 2 4-4M3 17l2 2 4-4M13 7h8M13 17h8',
  postgres: 'M5 6c0-4 14-4 14 0s-14 4-14 0v12c0 4 14 4 14 0V6M5 12c0 4 14 4 14 0',
  good: `${kCircle}M8 12l3 3 5-6`,
  warn: 'M12 4l10 16H2zM12 10v4M12 17v.1',
  bad: `${kCircle}M12 7v6M12 16.5v.1`,
  folder: 'M3 5h6l2 3h10v11H3z',
  file: 'M6 3h8l5 5v13H6zM14 3v5h5',
  upload: 'M12 15V4M7 9l5-5 5 5M4 16v4h16v-4',
  download: 'M12 4v11M7 10l5 5 5-5M4 16v4h16v-4',
  share: 'M9 15l6-6M11 6l1-1a5 5 0 0 1 7 7l-1 1M13 18l-1 1a5 5 0 0 1-7-7l1-1',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13',
  restore: 'M4 4v5h5M4.5 9a8 8 0 1 1 0 6',
  refresh: 'M20 4v5h-5M19.5 9a8 8 0 1 0 0 6',
  edit: 'M4 20l1-5L16 4l4 4L9 19zM13 7l4 4',
  plus: 'M12 5v14M5 12h14',
  close: 'M6 6l12 12M18 6 6 18',
  theme: 'M20 14A8.5 8.5 0 1 1 10 4a7 7 0 0 0 10 10z',
  logout: 'M10 4H4v16h6M10 12h10M16 8l4 4-4 4',
};

export const Icon = ({name}) =>
  html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d=${kIcons[name]}/></svg>`;

export const Badge = ({tone = 'plain', children}) => html`<span class="badge ${tone}">${children}</span>`;

export const Notice = ({tone = 'bad', children}) =>
  html`<p class="notice ${tone}" role="alert">${children}</p>`;

export const Key = ({name}) => html`<code>${visible(name)}</code>`;

export const Time = ({at}) => html`<time title=${new Date(at).toUTCString()}>${clock(at)}</time>`;

export const PageHeader = ({title, subtitle, children}) => html`
  <header class="page-header">
    <div><h1>${title}</h1><p class="quiet">${subtitle}</p></div>
    <div class="row">${children}</div>
  </header>`;

export const Card = ({title, actions, id, children}) => html`
  <section class="card" id=${id}>
    ${title && html`<header><h2>${title}</h2><div class="row">${actions}</div></header>`}
    ${children}
  </section>`;

export const Empty = ({icon, title, children}) => html`
  <div class="empty"><${Icon} name=${icon}/><strong>${title}</strong><p>${children}</p></div>`;

/** Renders [name, value] pairs, and skips falsy rows. */
export const Facts = ({rows, layout = 'list'}) => html`
  <dl class="facts-${layout}">
    ${rows.filter(Boolean).map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}
  </dl>`;

/**
 * Renders one row per item. A column is [title, cell(item), classes], where the classes are
 * "number", "actions", or "optional" for a column that phones omit. `sorting` is from useSorting.
 */
export function Table({items, keyOf, selected, columns, sorting}) {
  const shown = columns.filter(Boolean);
  const heading = ([title, , classes]) => html`
    <th class=${classes} aria-sort=${sorting?.column === title ? sorting.direction : null}>
      ${sorting?.has(title)
        ? html`<button aria-label="Sort by ${title.toLowerCase()}" onClick=${() => sorting.toggle(title)}>${title}</button>`
        : html`<span>${title}</span>`}
    </th>`;
  return html`
    <table>
      <thead><tr>${shown.map(heading)}</tr></thead>
      <tbody>${items.map((item) => html`
        <tr key=${keyOf(item)} aria-current=${keyOf(item) === selected || null}>
          ${shown.map(([, cell, classes]) => html`<td class=${classes}>${cell(item)}</td>`)}
        </tr>`)}
      </tbody>
    </table>`;
}

export const Field = ({label, help, ...input}) => html`
  <label class="field">${label}
    <input autocomplete="off" spellcheck=${false} ...${input}/>
    ${help && html`<small>${help}</small>`}
  </label>`;

export const Check = ({label, ...input}) =>
  html`<label class="check"><input type="checkbox" ...${input}/>${label}</label>`;

/** Renders a labelled choice. Each option is a string or a [value, text] pair. */
export const Select = ({label, options, onPick, ...select}) => html`
  <label class="field">${label}
    <select onChange=${(event) => onPick?.(event.target.value)} ...${select}>
      ${options.map((option) => [option].flat())
          .map(([value, text = value]) => html`<option value=${value}>${text}</option>`)}
    </select>
  </label>`;

/** Renders a result of useLoad: its error, and `render(data)` once there is data. */
export const loaded = ({data, error}, render) => html`
  ${error && html`<${Notice}>Cannot load ${data ? 'newer' : 'the'} data: ${explain(error)}<//>`}
  ${data === undefined ? !error && html`<p class="empty loading">Loading…</p>` : render(data)}`;
