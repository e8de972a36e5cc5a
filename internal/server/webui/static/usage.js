// @ts-check
// The charts of what a job has used over time.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Job} Job */
/** @typedef {import('./types.js').JobUsage} JobUsage */
/** @typedef {import('./types.js').Names} Names */
/** @typedef {import('./types.js').UsagePoint} UsagePoint */

import { h } from './dom.js';
import { bytes, clock, count, inOrder, span } from './format.js';

/**
 * @typedef {object} Measure
 * @property {string} title
 * @property {keyof UsagePoint} field
 * @property {string} color
 * @property {(value: number) => string} format
 * @property {(peak: number) => number} top returns the value at the upper edge of the chart
 */

/** @type {Measure[]} */
const machineMeasures = [
  { title: 'CPU', field: 'cpu', color: 'var(--s0)', format: cores, top: wholeUnits },
  { title: 'Memory', field: 'memory', color: 'var(--s2)', format: bytes, top: powerOfTwo },
];

/** @type {Measure[]} */
const gpuMeasures = [
  { title: 'GPU', field: 'gpu', color: 'var(--s3)', format: (value) => Math.round(100 * value) + '%', top: wholeUnits },
  { title: 'GPU memory', field: 'gpu_memory', color: 'var(--s1)', format: bytes, top: powerOfTwo },
];

/** The number of points below which a chart would say more about the moments of sampling than about the job. */
const minPoints = 4;
/** The number of nodes that a sentence names. */
const maxNames = 5;

/**
 * Returns the section with a job's charts, or null if none of its programs has started.
 * @param {Job} job
 * @param {JobUsage | null} usage
 * @param {Names} names
 * @returns {Described | null}
 */
export function usageView(job, usage, names) {
  if (!usage || (!usage.nodes.length && !job.nodes?.length)) return null;
  const measures = usage.gpus ? machineMeasures.concat(gpuMeasures) : machineMeasures;
  const drawn = usage.points.length >= minPoints && usage.points.some((p) => p.memory > 0);
  return h('section', { key: 'usage', 'aria-labelledby': 'usage' },
    h('h2', { id: 'usage' }, 'Use over time'),
    drawn && h('div', { class: 'charts' }, measures.map((m) => chart(m, usage))),
    h('p', { class: 'quiet help' }, drawn ? coverage(usage, names) : whyNone(job, usage), ' ', gaps(job, usage, names)));
}

/**
 * Says what the charts cover.
 * @param {JobUsage} usage
 * @param {Names} names
 * @returns {string}
 */
function coverage(usage, names) {
  const length = span(Date.parse(usage.end) - Date.parse(usage.start));
  const text = `The job’s programs on ${list(usage.nodes, names)}, for the ${length} until ${clock(usage.end)}. ` +
    `Each point is the mean of ${usage.step_ns / 1e9} s.`;
  return usage.gpus ? text + ' One busy GPU is 100%, including other programs on it.' : text;
}

/**
 * @param {Job} job
 * @param {JobUsage} usage
 * @returns {string}
 */
function whyNone(job, usage) {
  if (!usage.nodes.length) return '';
  return job.finished ? 'The job’s programs ran too briefly for a chart.' : 'The charts appear once a program has run for several seconds.';
}

/**
 * Names the nodes that have run the job, but are missing from the charts.
 * @param {Job} job
 * @param {JobUsage} usage
 * @param {Names} names
 * @returns {string}
 */
function gaps(job, usage, names) {
  const missing = (job.nodes ?? []).filter((id) => !usage.nodes.includes(id));
  if (!missing.length) return '';
  return `There are no measurements from ${list(missing, names)}. ` +
    'Only up-to-date Linux nodes of this region report them, while they stay online. ' +
    'Built-in operations and Go functions are not measured.';
}

/**
 * @param {string[]} nodes
 * @param {Names} names
 * @returns {string}
 */
function list(nodes, names) {
  return nodes.length > maxNames ? count(nodes.length, 'node') : nodes.map(names.short).sort(inOrder).join(', ');
}

/**
 * @param {Measure} measure
 * @param {JobUsage} usage
 * @returns {Described}
 */
function chart(measure, usage) {
  const values = usage.points.map((p) => p[measure.field]);
  const peak = Math.max(...values);
  const top = measure.top(peak);
  const line = outline(values.map((value) => value / top), usage);
  return h('figure', { class: 'chart', style: { '--color': measure.color } },
    h('figcaption', null, h('strong', null, measure.title), h('span', null, 'up to ' + measure.format(peak))),
    h('div', { class: 'axis' }, measure.format(top)),
    h('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      h('path', { class: 'area', d: `M 0 100 L ${line} L 100 100 Z` }),
      h('path', { class: 'line', d: 'M ' + line })),
    h('div', { class: 'axis' }, h('span', null, clock(usage.start)), h('span', null, clock(usage.end))));
}

/**
 * Returns the corners of a line through the middle of each step, and on to both edges.
 * @param {number[]} heights from 0 to 1
 * @param {JobUsage} usage
 * @returns {string}
 */
function outline(heights, usage) {
  const step = (100 * usage.step_ns) / 1e6 / (Date.parse(usage.end) - Date.parse(usage.start));
  const middles = heights.map((height, i) => [(i * step + Math.min(100, (i + 1) * step)) / 2, height]);
  const corners = [[0, heights[0]], ...middles, [100, heights[heights.length - 1]]];
  return corners.map(([x, height]) => `${x.toFixed(2)} ${(100 - 100 * height).toFixed(1)}`).join(' L ');
}

/** @param {number} value */
function cores(value) {
  const rounded = Number(value.toFixed(value < 1 ? 2 : 1));
  return count(rounded, 'core');
}

/**
 * Rounds up to a whole number, but allows for the error of a measurement.
 * @param {number} peak
 */
function wholeUnits(peak) {
  return Math.max(1, Math.ceil(peak - 0.05));
}

/** @param {number} peak in bytes */
function powerOfTwo(peak) {
  return 2 ** Math.ceil(Math.log2(Math.max(peak, 2 ** 20)));
}
