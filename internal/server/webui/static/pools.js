// @ts-check
// Running pools, and those that have just failed, as rows of the table of jobs.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Names} Names */
/** @typedef {import('./types.js').Pool} Pool */

import { h, name } from './dom.js';
import { errorRow } from './failures.js';
import { clock, count, number, percent, span } from './format.js';

/**
 * Returns the row of a pool, and one with its latest exception.
 * @param {Pool} pool
 * @param {number} now in Unix milliseconds
 * @param {Names} names
 * @returns {Described[]}
 */
export function poolRows(pool, now, names) {
  const row = poolRow(pool, pool.ended ? Date.parse(pool.ended) : now, names);
  return pool.error ? [row, errorRow(pool.id, pool.error)] : [row];
}

/**
 * @param {Pool} pool
 * @returns {Described}
 */
function state(pool) {
  if (pool.pending > 0) return h('span', { class: 'pill running' }, '▶ ' + count(pool.workers, 'worker'));
  return h('span', { class: 'pill' }, pool.ended ? 'ended' : 'idle');
}

/**
 * @param {Pool} pool
 * @param {number} until when it has run, in Unix milliseconds
 * @param {Names} names
 * @returns {Described}
 */
function poolRow(pool, until, names) {
  const age = Math.max(0, until - Date.parse(pool.started));
  return h('tr', { key: 'pool ' + pool.id, class: 'pool' },
    h('th', { scope: 'row' }, name(pool.name), h('small', null, ' pool from ', name(names.short(pool.node)))),
    h('td', null, state(pool), pool.failed ? [' ', h('span', { class: 'pill failed' }, `✕ ${count(pool.failed, 'call')} failed`)] : null),
    h('td', null, pool.ended ? null : progress(pool)),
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
  const failed = pool.failed ?? 0;
  const bar = {
    class: 'bar', role: 'progressbar', 'aria-label': 'calls done',
    'aria-valuemin': '0', 'aria-valuemax': String(pool.total), 'aria-valuenow': String(pool.done),
  };
  return h('div', { class: 'progress' },
    h('div', bar,
      h('i', { class: 'done', style: { width: percent(pool.done - failed, pool.total) + '%' } }),
      failed > 0 && h('i', { class: 'broken', style: { width: percent(failed, pool.total) + '%' } })),
    h('span', null, `${number(pool.done)} of ${number(pool.total)}`));
}
