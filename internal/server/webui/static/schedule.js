// @ts-check
// What the page shows of a job that repeats. Its commands are its runs, so their total says nothing about progress.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Job} Job */

import { h } from './dom.js';
import { clock, count, number } from './format.js';

/**
 * @param {Job} job
 * @returns {boolean}
 */
export function isRepeating(job) {
  return Boolean(job.schedule?.cron);
}

/**
 * Returns what takes the place of the progress bar.
 * @param {Job} job
 * @returns {Described}
 */
export function scheduleProgress(job) {
  const parts = [count(job.commands_done, 'run')];
  if (job.commands_failed > 0) parts.push(number(job.commands_failed) + ' failed');
  if (job.schedule?.skipped) parts.push(number(job.schedule.skipped) + ' skipped');
  return h('div', { class: 'progress' }, h('span', null, parts.join(' · ')));
}

/**
 * Says when the job runs.
 * @param {Job} job
 * @returns {string}
 */
export function scheduleLead(job) {
  const next = job.finished ? undefined : job.schedule?.next;
  return `Schedule ${job.schedule?.cron}` + (next ? ' · next run at ' + clock(next) : '');
}
