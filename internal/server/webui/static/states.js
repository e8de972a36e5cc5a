// @ts-check
// The states of a job that its field "state" does not tell apart: an expected wait, and an end with or without failures.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Job} Job */

import { h } from './dom.js';
import { clock, count, number } from './format.js';
import { isRepeating } from './schedule.js';

/**
 * Reports whether a job waits for what its submitter has asked for: a time, or another job.
 * @param {Job} job
 * @returns {boolean}
 */
export function waitsAsPlanned(job) {
  return job.waiting !== '' && (job.cause === 'dependency' || job.cause === 'start_time');
}

/**
 * Reports whether a job waits for nodes that are silent or out of reach. Their runs still count as running.
 * @param {Job} job
 * @returns {boolean}
 */
function waitsForAbsentNodes(job) {
  return job.cause === 'silent' || job.cause === 'away';
}

/**
 * Reports whether a job waits for something that its submitter has not asked for.
 * @param {Job} job
 * @returns {boolean}
 */
export function isHeldUp(job) {
  const lacksRuns = !job.running || Boolean(job.service) || waitsForAbsentNodes(job);
  return job.waiting !== '' && !waitsAsPlanned(job) && lacksRuns;
}

/**
 * Says what a job waits for, if it waits as planned.
 * @param {Job} job
 * @returns {string}
 */
export function plannedWait(job) {
  if (job.cause === 'start_time' && job.schedule?.next) return 'Starts at ' + clock(job.schedule.next);
  return job.waiting.replace(/^it waits/, 'Waits');
}

/**
 * Counts the tasks that wait for a node. They stay with their coordinator, so neither the job's field
 * "queued" nor that of any node includes them.
 * @param {Job} job
 * @returns {number}
 */
export function unassignedTasks(job) {
  const isStalled = isHeldUp(job) && !job.running && !job.service; // a service may be idle
  const waitsForNode = Boolean(job.place) || job.cause === 'no_node' || isStalled;
  if (job.finished || !waitsForNode) return 0;
  if (job.service || isRepeating(job)) return 1; // its other tasks are spare replicas or later runs
  const unfinished = job.commands ? job.parts - job.commands_done : job.total - job.done;
  return Math.max(0, unfinished - job.running - job.queued);
}

/**
 * Counts a job's failures, as in "2 items failed".
 * @param {Job} job
 * @returns {string}
 */
export function failureCount(job) {
  if (isRepeating(job)) return count(job.commands_failed, 'run') + ' failed';
  return count(job.commands_failed, job.items ? 'item' : 'command') + ' failed';
}

/** @type {Record<string, [kind: string, mark: string] | undefined>} */
const looks = {
  running: ['running', '▶'],
  finishing: ['provisional', '✓'],
  succeeded: ['final', '✓'],
  replaced: ['final', '✓'],
  failed: ['failed', '✕'],
  'crash loop': ['failed', '✕'],
  cancelled: ['cancelled', '■'],
  silent: ['waits', '!'],
};

/**
 * Returns the pills for a job's state and its failures.
 * @param {Job} job
 * @param {string} word the server's word for the state
 * @returns {(Described | string)[]}
 */
export function statePills(job, word) {
  const [kind, mark] = looks[word] ?? (isHeldUp(job) ? ['waits', '!'] : ['pending', '…']);
  const place = word === 'waiting' && job.place ? ', place ' + number(job.place) : '';
  const state = pill(kind, `${mark} ${word}${place}`);
  if (isRepeating(job) && !job.finished) {
    return job.schedule?.latest_failed ? [state, ' ', pill('failed', '✕ latest run failed')] : [state];
  }
  const saysItAll = word === 'failed' && (job.items || job.parts) === 1;
  return job.commands_failed > 0 && !saysItAll ? [state, ' ', pill('failed', failureCount(job))] : [state];
}

/**
 * @param {string} kind selects the color
 * @param {string} text
 * @returns {Described}
 */
function pill(kind, text) {
  return h('span', { class: 'pill ' + kind }, text);
}
