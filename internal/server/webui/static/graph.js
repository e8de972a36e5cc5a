// The graph of a job's stages: a column for all that can be reached in as many steps, and
// lines behind the cards, from each stage to those that read it.

import { h, inText, name } from './dom.js';
import { count, nanos, number, percent } from './format.js';

// graph shows the stages, which stand in an order in which none reads a later one.
export function graph(told) {
  const stages = told.map((s) => ({ ...s, from: s.from || [], beside: s.beside || [] }));
  const at = places(stages);
  const columns = Math.max(...at.map((p) => p.column)) + 1;
  const rows = Math.max(...at.map((p) => p.row)) + 1;
  const straight = stages.every((s, i) => reads(s).length <= 1 && (i === 0 || reads(s)[0] === i - 1));
  const line = (from, to, beside) => h('path', {
    d: `M ${at[from].column + 0.5} ${at[from].row + 0.5} C ${at[from].column + 1} ${at[from].row + 0.5} ${at[to].column} ${at[to].row + 0.5} ${at[to].column + 0.5} ${at[to].row + 0.5}`,
    class: beside ? 'beside' : null,
  });
  return h('div', { class: 'scroll' }, h('div', { class: 'graph', style: { '--columns': String(columns) } },
    h('svg', { viewBox: `0 0 ${columns} ${rows}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      stages.flatMap((s, i) => [...s.from.map((f) => line(f, i, false)), ...s.beside.map((f) => line(f, i, true))])),
    h('ol', null, stages.map((s, i) => stage(s, at[i], straight ? '' : reads(s).map((f) => inText(stages[f].name)).join(', '))))));
}

const reads = (s) => [...s.from, ...s.beside];

// places puts a stage beside what it reads, in the first row that is free there.
function places(stages) {
  const taken = new Set();
  const at = [];
  for (const s of stages) {
    const sources = reads(s).map((f) => at[f]);
    const column = sources.reduce((c, p) => Math.max(c, p.column + 1), 0);
    let row = sources.length ? Math.min(...sources.map((p) => p.row)) : 0;
    while (taken.has(column + ' ' + row)) row++;
    taken.add(column + ' ' + row);
    at.push({ column, row });
  }
  return at;
}

function stage(s, at, sources) {
  return h('li', { key: 's' + s.stage, class: 'stage c' + (s.stage % 6), style: { 'grid-area': `${at.row + 1} / ${at.column + 1}` } },
    h('strong', null, h('i', { class: 'swatch', 'aria-hidden': 'true' }), name(s.name)), s.kind !== 'concat' && h('small', null, ' ' + s.kind),
    h('div', { class: 'bar', 'aria-hidden': 'true' }, h('i', { class: 'done', style: { width: percent(s.done, s.tasks) + '%' } })),
    h('span', null, number(s.done) + ' of ' + number(s.tasks) + (s.took_ns ? ' · ' + nanos(s.took_ns / s.runs) + ' each' : '')),
    s.failed > 0 && h('span', { class: 'failed' }, count(s.failed, 'failed run')),
    sources && h('span', { class: 'sources' }, 'reads ' + sources));
}
