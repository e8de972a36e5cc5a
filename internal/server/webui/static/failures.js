// @ts-check
// Failed commands, named by their arguments.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Failure} Failure */
/** @typedef {import('./types.js').Job} Job */
/** @typedef {import('./types.js').Names} Names */

import { h, name } from './dom.js';
import { count } from './format.js';

/** The number of a job's failed commands that the overview lists. */
const maxInOverview = 3;

/**
 * Returns a row for the table of jobs that lists a job's first failed commands.
 * @param {Job} job
 * @param {Failure[] | null | undefined} failures
 * @param {Names} names
 * @returns {Described | null}
 */
export function failureRow(job, failures, names) {
  if (!failures?.length) return null;
  const list = failureList(job, failures.slice(0, maxInOverview), names);
  return h('tr', { key: 'failures ' + job.job, class: 'failure-row' }, h('td', { colspan: '6' }, list));
}

/**
 * Returns the box on a job's page that lists its failed commands.
 * @param {Job} job
 * @param {Failure[] | null | undefined} failures
 * @param {Names} names
 * @returns {Described}
 */
export function failureBox(job, failures, names) {
  return h('div', { class: 'box bad' },
    `${count(job.commands_failed, 'command')} failed. See the logs below.`,
    failures?.length ? failureList(job, failures, names) : null);
}

/**
 * @param {Job} job
 * @param {Failure[]} failures
 * @param {Names} names
 * @returns {Described}
 */
function failureList(job, failures, names) {
  const more = job.commands_failed - failures.length;
  const items = failures.map((f) => h('li', { key: f.task },
    h('strong', { title: f.command }, '✕ ', name(f.args || f.command || 'task ' + f.task)),
    h('span', null, name(f.reason || 'failed'), ' on ', name(names.short(f.worker))),
    h('code', { title: f.stderr }, name(f.stderr))));
  return h('ul', { class: 'failures' }, items, more > 0 && h('li', { key: 'more' }, h('small', null, `and ${count(more, 'more', 'more')}`)));
}
