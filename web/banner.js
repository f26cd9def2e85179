// The banner that describes an outage or a recent failover in plain words.

import {clock, plural} from './format.js';
import {Badge, html, Icon} from './ui.js';

/** How long a failover stays in the banner although every store is back, in ms. */
const kRecentFailover = 3_600_000;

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

  const move = relevantMove(group);
  const takeover = move && `${group.primary} took over${unhealthy.includes(move.from) ? '' : ` from ${move.from}`} ` +
      `at ${clock(move.at).slice(0, -3)}.`;
  const title = [outage, takeover].filter(Boolean).join(' ');
  const refusal = group.refusal?.why ?? group.attention.find((problem) => problem.refuses_writes)?.message;
  if (refusal) return {tone: 'bad', title, text: `Writes are refused: ${refusal}.`};
  if (!title) return null;
  const hasOneCopy = group.copies_written === 1;
  if (move?.hasRejoined && !outage && !hasOneCopy) {
    return {tone: 'good', title, text: `${move.from} is back as a target.`};
  }
  // A sync write needs every target, except for a primary that a failover has replaced.
  const needsAll = group.mode === 'sync' && unhealthy.some((name) => name !== move?.from);
  const usable = group.targets.filter(({name, state}) => !unhealthy.includes(name) && state !== 'paused');
  const needsMore = group.mode === 'semi_sync' && usable.length < group.min_sync_replicas;
  const mayWait = group.primary && !group.may_degrade && (needsAll || needsMore);
  const risk = move && !move.hasRejoined ? `; ${riskOf(group, move, unhealthy)}` : '';
  const copies = hasOneCopy ? ' Only one copy is being written.' : '';
  return {tone: 'warn', title, text: `Writes ${mayWait ? 'may wait for a target' : 'continue'}${risk}.${copies}`};
}

/** Returns the last move of the primary if it was a recent failover, or the old primary is unhealthy. */
function relevantMove({last_move: move, targets, at}) {
  const former = targets.find(({name}) => name === move?.from);
  if (!former) return null;
  const isRecent = move.kind === 'failover' && Date.parse(at) - Date.parse(move.at) < kRecentFailover;
  const hasRejoined = move.kind === 'failover' && !move.fenced;
  const isRelevant = isRecent || move.fenced || former.health === 'unhealthy';
  return isRelevant ? {...move, hasRejoined} : null;
}

/** Says "none" only if the daemon has counted the writes, or the group's mode guarantees it. */
function riskOf(group, move, unhealthy) {
  if (group.primary_sync) return `objects that ${group.primary} has not copied are at risk`;
  // The count and the mode's guarantee rely on the other stores, and ignore earlier failovers.
  const lost = new Set([move.from, ...unhealthy]);
  if (lost.size > 1) return `writes that only ${listOf(lost)} hold are at risk`;
  if (move.at_risk === 0) return 'none at risk';
  if (move.at_risk > 0) return `${plural(move.at_risk, 'write is', 'writes are')} at risk`;
  if (!move.may_lack_commits) return `no ${group.mode} write is at risk`;
  return `the latest writes to ${move.from} are at risk`;
}
