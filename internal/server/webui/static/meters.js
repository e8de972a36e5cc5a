// @ts-check
// The meters on a node's card: its processors, memory, GPUs and named resources.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').GPU} GPU */
/** @typedef {import('./types.js').Peer} Peer */
/** @typedef {import('./types.js').Usage} Usage */

import { h, name } from './dom.js';
import { bytes, count, percent } from './format.js';

/** The value of GPU.milli_used for a whole device. */
const wholeGPU = 1000;
/** The percentage of memory in use from which its meter warns. */
const nearlyFull = 90;

/**
 * Returns the meters of a live node.
 * @param {Peer} peer
 * @param {Usage[] | null | undefined} usages of all nodes that have reported
 * @returns {Described}
 */
export function meters(peer, usages) {
  const usage = usages?.find((u) => u.node === peer.id);
  return h('dl', { class: 'meters' },
    usage && machine(usage),
    (peer.gpus ?? []).map(gpu),
    (peer.resources ?? []).map((r) => meter(r.name, percent(r.used, r.total), `${r.used} of ${r.total} in use`, 'reserved')));
}

/**
 * Returns the meters of what all programs on a machine use.
 * @param {Usage} usage
 * @returns {Described[]}
 */
function machine(usage) {
  const memory = percent(usage.memory_used, usage.memory);
  return [
    meter('CPU', 100 * usage.cpu, `${Math.round(100 * usage.cpu)}% of ${count(usage.cpus, 'core')}`, ''),
    meter('Memory', memory, fraction(usage.memory_used, usage.memory), memory >= nearlyFull ? 'full' : ''),
  ];
}

/**
 * Returns the meter of what tasks have reserved of a GPU.
 * @param {GPU} device
 * @returns {Described}
 */
function gpu(device) {
  const share = Math.max(percent(device.milli_used, wholeGPU), percent(device.memory_used, device.memory));
  const state = share === 0 ? 'free' : share === 100 ? 'in use' : `${Math.round(share)}% in use`;
  const model = [device.name.replace(/^NVIDIA (GeForce )?/, ''), device.memory > 0 && bytes(device.memory).replace('.0 ', ' ')];
  return meter('GPU ' + device.id, share, state, 'reserved', model.filter(Boolean).join(', '));
}

/**
 * @param {string} label
 * @param {number} share from 0 to 100
 * @param {string} text states the value that the bar shows
 * @param {string} kind selects the color
 * @param {string} [detail] follows the label
 * @returns {Described}
 */
function meter(label, share, text, kind, detail) {
  return h('div', null,
    h('dt', { title: detail }, name(label), detail && h('small', null, ' ', name(detail))),
    h('dd', null, text, h('div', { class: 'bar ' + kind, 'aria-hidden': 'true' }, h('i', { class: 'done', style: { width: share + '%' } }))));
}

/**
 * Formats a part of a size, such as "3.2 of 16.0 GiB".
 * @param {number} part
 * @param {number} whole
 * @returns {string}
 */
function fraction(part, whole) {
  const [amount, unit] = bytes(part).split(' ');
  return `${bytes(whole).endsWith(' ' + unit) ? amount : bytes(part)} of ${bytes(whole)}`;
}
