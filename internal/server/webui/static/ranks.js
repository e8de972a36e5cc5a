// @ts-check
// The ranks of a job's scripts on several nodes, and the links between them that are relayed or slow.

/** @typedef {import('./types.js').Attempt} Attempt */
/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Names} Names */
/** @typedef {import('./types.js').RankLink} RankLink */

import { h, name } from './dom.js';
import { count, nanos } from './format.js';

const maxLinks = 5; // that are described

/**
 * Returns the section of a job's running attempts, or null if it has none.
 * @param {Attempt[] | undefined} attempts
 * @param {Names} names
 * @returns {Described | null}
 */
export function ranksView(attempts, names) {
  if (!attempts?.length) return null;
  const rows = attempts.flatMap((a) => a.ranks.map((r) => h('tr', { key: a.task + ' ' + r.rank },
    h('th', { scope: 'row' }, attempts.length > 1 ? `${r.rank} of task ${a.task}` : String(r.rank)),
    h('td', null, name(names.short(r.node), r.node)), h('td', null, name(r.host || '')), h('td', null, r.state))));
  const links = attempts.flatMap((a) => (a.links || []).map((l) => (attempts.length > 1 ? `Task ${a.task}: ` : '') + describe(l)));
  return h('section', { key: 'ranks', 'aria-labelledby': 'ranks' },
    h('h2', { id: 'ranks' }, 'Ranks'),
    links.slice(0, maxLinks).map((text) => h('p', { class: 'box warn' }, text)),
    links.length > maxLinks && h('p', { class: 'quiet' }, count(links.length - maxLinks, 'more link') + ' like these'),
    h('div', { class: 'scroll' }, h('table', null,
      h('thead', null, h('tr', null, ['rank', 'node', 'host', 'state'].map((t) => h('th', { scope: 'col' }, t)))),
      h('tbody', null, rows))));
}

/**
 * @param {RankLink} link
 * @returns {string}
 */
function describe(link) {
  const time = link.round_trip_ns ? ` (${nanos(link.round_trip_ns)} round trip)` : '';
  return `The link between ranks ${link.from} and ${link.to} is ${link.relayed ? 'relayed' : 'slow'}${time}.`;
}
