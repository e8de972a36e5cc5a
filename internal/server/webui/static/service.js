// @ts-check
// What the page shows of a service. Job lists have its counts, but not its replicas.

import { h } from './dom.js';
import { count, number } from './format.js';

/**
 * @typedef {object} Service See api.ServiceStatus.
 * @property {number} min
 * @property {number} max
 * @property {number} wanted
 * @property {number} running
 * @property {number} ready
 * @property {number} restarts
 * @property {boolean} crash_loop
 * @property {string} [successor]
 * @property {{task: string, node_name: string, state: string}[]} [replicas]
 * @property {{task: string, node_name: string, reason: string, tail: string}} [last_exit]
 */

/**
 * servicePill marks a service that is being replaced.
 * @param {Service} s
 */
export function servicePill(s) {
  return s.successor ? [' ', h('span', { class: 'pill pending' }, '… being replaced')] : null;
}

/**
 * serviceLead describes the replicas in one line.
 * @param {Service} s
 */
export function serviceLead(s) {
  const parts = [`${number(s.ready)} of ${count(s.wanted, 'replica')} ready`];
  if (s.min !== s.max) parts.push(`from ${s.min} to ${s.max}, by the open requests`);
  if (s.restarts) parts.push(count(s.restarts, 'restart'));
  return parts.join(' · ');
}

/**
 * serviceDetails shows the update, the replicas and the last lines of one that keeps failing.
 * @param {Service} s
 * @param {boolean} ended
 */
export function serviceDetails(s, ended) {
  const exit = s.crash_loop ? s.last_exit : undefined;
  const update = s.successor && h('a', { href: '#/job/' + s.successor }, 'an update');
  return [
    update && h('p', { class: 'box' }, ended ? ['It was replaced by ', update, '.'] : ['It serves until ', update, ' is ready.']),
    s.replicas && h('ul', { class: 'notes' }, s.replicas.map((r) => h('li', null, `replica ${r.task}: ${r.state} on ${r.node_name}`))),
    exit && h('pre', { class: 'box bad', tabindex: '0' }, `replica ${exit.task} on ${exit.node_name}: ${exit.reason}\n${exit.tail}`),
  ];
}
