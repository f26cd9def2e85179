// The banner that describes an outage or a recent failover in plain words.

import {clock} from './format.js';
import {Badge, html, Icon} from './ui.js';

const listOf = (names) => new Intl.ListFormat('en').format(names);

export const Banner = ({tone, title, text, label}) => html`
  <div class="banner ${tone}">
    <${Icon} name=${tone}/><p><strong>${title}</strong> ${text}</p>
    ${label && html`<${Badge}>${label}<//>`}
  </div>`;

/** Returns the {tone, title, text} for a group's status, or null if no banner is needed. */
export function headlineOf(group) {
  if (!group.open) return null;
  const isPrimaryUnhealthy = Boolean(group.primary) && group.primary_health === 'unhealthy';
  const unhealthy = group.targets.filter(({health}) => health === 'unhealthy').map(({name}) => name);
  if (isPrimaryUnhealthy) unhealthy.unshift(group.primary);
  const outage = unhealthy.length > 0 && `${listOf(unhealthy)} ${unhealthy.length > 1 ? 'are' : 'is'} unhealthy.`;
  if (isPrimaryUnhealthy) {
    const hold = group.failover_hold ? ` No failover: ${group.failover_hold.why}.` : '';
    return {tone: 'bad', title: outage, text: `Writes wait for a primary.${hold}`};
  }

  const move = group.incidents.findLast(({kind, state}) => kind === 'failover' && state !== 'closed');
  const takeover = move && `${move.successor} took over${unhealthy.includes(move.store) ? '' : ` from ${move.store}`} ` +
      `at ${clock(move.moved).slice(0, -3)}.`;
  const lost = move ? ` Lost: ${move.lost}.` : '';
  const title = [outage, takeover].filter(Boolean).join(' ');
  const refusal = group.refusal?.why ?? group.attention.find((problem) => problem.refuses_writes)?.message;
  if (refusal) return {tone: 'bad', title, text: `Writes are refused: ${refusal}.${lost}`};
  if (!title) return null;
  const hasOneCopy = group.copies_written === 1;
  if (move?.state === 'recent' && !outage && !hasOneCopy) {
    return {tone: move.lost_writes > 0 ? 'warn' : 'good', title, text: `The incident is over.${lost}`};
  }
  // A sync write needs every target, except for a primary that a failover has replaced.
  const needsAll = group.mode === 'sync' && unhealthy.some((name) => name !== move?.store);
  const usable = group.targets.filter(({name, state}) => !unhealthy.includes(name) && state !== 'paused');
  const needsMore = group.mode === 'semi_sync' && usable.length < group.min_sync_replicas;
  const mayWait = group.primary && !group.may_degrade && (needsAll || needsMore);
  const copies = hasOneCopy ? ' Only one copy is being written.' : '';
  return {tone: 'warn', title, text: `Writes ${mayWait ? 'may wait for a target' : 'continue'}.${copies}${lost}`};
}
