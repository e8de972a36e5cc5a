// @ts-check
// Failed commands, named by their arguments, and failed items.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Failure} Failure */
/** @typedef {import('./types.js').Job} Job */
/** @typedef {import('./types.js').Names} Names */

import { h, name } from './dom.js';
import { count } from './format.js';
import { isRepeating } from './schedule.js';
import { failureCount } from './states.js';

/** The number of a job's failed commands that the overview lists. */
const maxInOverview = 3;

/**
 * Returns a row for the table of jobs that has a job's error or its first failed commands.
 * @param {Job} job
 * @param {Failure[] | null | undefined} failures
 * @param {Names} names
 * @returns {Described | null}
 */
export function failureRow(job, failures, names) {
  if (job.state === 'failed' && job.error) return errorRow(job.job, names.in(job.error));
  if (!failures?.length) return null;
  const list = failureList(job, failures.slice(0, isRepeating(job) ? 1 : maxInOverview), names);
  return h('tr', { key: 'failures ' + job.job, class: 'failure-row' }, h('td', { colspan: '6' }, list));
}

/**
 * Returns a row for the table of jobs with the start of an error.
 * @param {string} id of the job or pool
 * @param {string} error
 * @returns {Described}
 */
export function errorRow(id, error) {
  const text = h('div', { class: 'error', title: error }, name(error));
  return h('tr', { key: 'error ' + id, class: 'failure-row' }, h('td', { colspan: '6' }, text));
}

/**
 * Returns the box on a job's page that lists its failed commands, and has the last lines of the first.
 * @param {Job} job
 * @param {Failure[] | null | undefined} failures
 * @param {Names} names
 * @returns {Described}
 */
export function failureBox(job, failures, names) {
  const logged = failures?.find((f) => f.log);
  return h('div', { class: 'box bad' },
    failureCount(job) + '.',
    failures?.length ? failureList(job, failures, names) : null,
    logged && h('p', { class: 'quiet' }, 'The last lines of ', name(label(job, logged)), ':'),
    logged && h('pre', { tabindex: '0' }, logged.log));
}

/**
 * Returns the box on a job's page that follows its failure, and says what the job was not given.
 * @param {string[] | null | undefined} lines the omissions, and then any hints
 * @returns {Described | null}
 */
export function leftOutBox(lines) {
  if (!lines?.length) return null;
  const [omissions, ...hints] = lines;
  return h('div', { class: 'box warn' },
    'Note: ', name(omissions),
    ...hints.map((hint) => h('p', { class: 'quiet' }, 'Hint: ', name(hint))));
}

/**
 * @param {Job} job
 * @param {Failure} failure
 * @returns {string}
 */
function label(job, failure) {
  if (isRepeating(job)) return 'run ' + failure.task.split('/')[1];
  return failure.args || failure.command || 'task ' + failure.task;
}

/**
 * The reason for a rank's failure names its node, which need not be the task's worker.
 * @param {Failure} failure
 * @returns {boolean}
 */
function namesNode(failure) {
  return Boolean(failure.names_node);
}

/**
 * @param {Job} job
 * @param {Failure[]} failures
 * @param {Names} names
 * @returns {Described}
 */
function failureList(job, failures, names) {
  const more = job.commands_failed - failures.length;
  const items = failures.map((f, i) => h('li', { key: f.task + ' ' + i },
    h('strong', { title: f.command }, '✕ ', name(label(job, f))),
    h('span', null, name(f.reason || 'failed'), ...(namesNode(f) ? [] : [' on ', name(names.short(f.worker))])),
    h('code', { title: f.stderr }, name(f.stderr))));
  return h('ul', { class: 'failures' }, items, more > 0 && h('li', { key: 'more' }, h('small', null, `and ${count(more, 'more', 'more')}`)));
}
