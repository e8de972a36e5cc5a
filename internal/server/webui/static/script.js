// @ts-check
// A job that is a single script: its submitter, node, phase, last checkpoint and last line.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Job} Job */
/** @typedef {import('./types.js').Names} Names */
/** @typedef {import('./types.js').Script} Script */

import { h, name } from './dom.js';
import { clock } from './format.js';

/** The number of a job's nodes that are named. */
const maxNodes = 3;

/**
 * Says what a script is doing and where. It takes the place of a progress bar.
 * @param {Job} job
 * @param {Script} script
 * @param {Names} names
 * @returns {Described}
 */
export function scriptPhase(job, script, names) {
  const isPlaced = job.running > 0 || Boolean(job.finished); // otherwise its nodes are those of earlier runs
  const where = isPlaced && job.nodes?.length ? ' on ' + nodeList(job.nodes, names) : '';
  const phase = script.phase || (where ? 'ran' : 'ended');
  return h('div', { class: 'phase' }, name(phase + where), h('span', null, ' · from ', name(job.person || names.short(job.submitter))));
}

/**
 * Says who has submitted an array of scripts, and where they run.
 * @param {Job} job
 * @param {Names} names
 * @returns {Described}
 */
export function arrayOrigin(job, names) {
  const where = job.running > 0 && job.nodes?.length ? ', running on ' + nodeList(job.nodes, names) : '';
  return name('From ' + (job.person || names.short(job.submitter)) + where);
}

/**
 * Returns a script's last line and last checkpoint, as far as it has them.
 * @param {Script} script
 * @returns {(Described | string)[][]}
 */
export function scriptNotes(script) {
  const notes = [];
  if (script.last_line) notes.push(['Last line: ', h('code', { class: 'last-line' }, name(script.last_line))]);
  if (script.saved) notes.push(['Last checkpoint at ' + clock(script.saved)]);
  else if (script.has_checkpoint) notes.push(['Has a checkpoint']);
  return notes;
}

/**
 * @param {string[]} nodes
 * @param {Names} names
 * @returns {string}
 */
function nodeList(nodes, names) {
  const listed = nodes.map((id) => names.short(id)).sort().slice(0, maxNodes).join(', ');
  return nodes.length > maxNodes ? listed + ' and others' : listed;
}
