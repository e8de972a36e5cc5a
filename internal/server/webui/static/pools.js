// @ts-check
// Running pools, as rows of the table of jobs.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Names} Names */
/** @typedef {import('./types.js').Pool} Pool */

import { h, name } from './dom.js';
import { clock, count, number, percent, span } from './format.js';

/**
 * Returns the row of a pool.
 * @param {Pool} pool
 * @param {number} now in Unix milliseconds
 * @param {Names} names
 * @returns {Described}
 */
export function poolRow(pool, now, names) {
  const age = Math.max(0, now - Date.parse(pool.started));
  return h('tr', { key: 'pool ' + pool.id, class: 'pool' },
    h('th', { scope: 'row' }, name(pool.name), h('small', null, ' pool from ', name(names.short(pool.node)))),
    h('td', null, pool.pending > 0
      ? h('span', { class: 'pill running' }, '▶ ' + count(pool.workers, 'worker'))
      : h('span', { class: 'pill' }, 'idle')),
    h('td', null, progress(pool)),
    h('td', null, span(age - (age % 1000))),
    h('td', null, pool.pending > 0 ? count(pool.pending, 'call') : ''),
    h('td', null, clock(pool.started)));
}

/**
 * Returns a pool's progress. It has a bar only if the number of calls is known.
 * @param {Pool} pool
 * @returns {Described}
 */
function progress(pool) {
  if (pool.total === 0) {
    return h('div', { class: 'progress' }, h('span', null, count(pool.done, 'call') + ' done'));
  }
  const bar = {
    class: 'bar', role: 'progressbar', 'aria-label': 'calls done',
    'aria-valuemin': '0', 'aria-valuemax': String(pool.total), 'aria-valuenow': String(pool.done),
  };
  return h('div', { class: 'progress' },
    h('div', bar,
      h('i', { class: 'done', style: { width: percent(pool.done, pool.total) + '%' } }),
      h('i', { class: 'running', style: { width: percent(Math.min(pool.workers, pool.pending), pool.total) + '%' } })),
    h('span', null, `${number(pool.done)} of ${number(pool.total)}`));
}
