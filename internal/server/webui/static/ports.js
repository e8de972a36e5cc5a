// @ts-check
// The ports of running jobs, with the commands that reach them.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Forward} Forward */
/** @typedef {import('./types.js').Job} Job */
/** @typedef {import('./types.js').Mesh} Mesh */

import { h } from './dom.js';

/**
 * Returns a job's ports.
 * @param {Job} job
 * @param {Mesh | null} mesh
 * @returns {Forward[]}
 */
export function forwardsOf(job, mesh) {
  return mesh?.forwards?.[job.job] ?? [];
}

/**
 * Returns the section of a job's ports, or null if it has none.
 * @param {Job} job
 * @param {Mesh | null} mesh
 * @returns {Described | null}
 */
export function portsView(job, mesh) {
  const forwards = forwardsOf(job, mesh);
  if (!forwards.length) return null;
  return h('section', { key: 'ports', 'aria-labelledby': 'ports' },
    h('h2', { id: 'ports' }, 'Ports'),
    h('ul', { class: 'ports' }, forwards.map((f) => h('li', null, describePort(f)))));
}

/**
 * @param {Forward} forward
 * @returns {(Described | string)[]}
 */
export function describePort(forward) {
  const state = forward.listening ? '' : ' (not open yet)';
  const port = forward.port ? `Port ${forward.port}${state}: ` : 'Its port: ';
  return [port, forward.command ? h('code', { class: 'command' }, forward.command) : 'not shared with this node'];
}
