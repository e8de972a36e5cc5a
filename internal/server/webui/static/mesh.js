// The first view: what is wrong, the nodes, the jobs.

import { h, name } from './dom.js';
import { failureRow } from './failures.js';
import { meters } from './meters.js';
import { noteRow } from './notes.js';
import { picture } from './picture.js';
import { poolRows } from './pools.js';
import { bytes, clock, count, inOrder, number, percent, shortID, span } from './format.js';
import { isRepeating, scheduleProgress } from './schedule.js';
import { scriptPhase } from './script.js';
import { serviceLead, servicePill } from './service.js';
import { statePills, unassignedTasks } from './states.js';

const maxSlots = 24; // drawn one by one; of more, a bar tells
const jobsAtOnce = 25; // that are listed, until somebody wants more
const jobsAtFirst = 5; // unless more are unfinished, so that the nodes stay in sight
const endedAtFirst = 3;
const failuresAmong = 10; // the list grows to show any failure among this many of the latest ended jobs

const up = (p) => p.state === 'alive' || (p.state === 'suspect' && p.doubt === 'probes');

// meshView shows the mesh; speed is how many tasks are done in a second, and speeds what it was.
export function meshView(mesh, names, speed, speeds, run, act) {
  const peers = mesh.peers || [];
  const shown = peers.filter((p) => p.state !== 'away' && p.state !== 'left');
  const away = peers.length - shown.length;
  const urgent = (mesh.findings || []).some((f) => f.level === 'bad');
  return [
    h('h1', { key: 'title', class: 'unseen' }, 'Overview'),
    h('section', { key: 'jobs', 'aria-labelledby': 'jobs' }, h('h2', { id: 'jobs' }, 'Jobs'),
      (mesh.jobs?.length > 0 || act.search.found) && act.search.form(),
      mesh.partial && h('p', { class: 'box warn' }, 'Jobs may be missing from this list, because nodes are offline or do not answer.'),
      jobs(act.search.found ? { ...mesh, ...act.search.found, pools: [], failed_pools: [] } : mesh, run, act, names), mesh.able && form(run, act)),
    urgent && troubles(mesh, names),
    h('section', { key: 'nodes', 'aria-labelledby': 'nodes' },
      h('h2', { id: 'nodes' }, 'Nodes'),
      numbers(shown, mesh.jobs || [], speed, speeds),
      h('ul', { class: 'nodes' }, shown.slice().sort(byName).map((p) => nodeCard(p, mesh.at, act, mesh.usage))),
      away > 0 && h('p', { class: 'quiet' }, count(away, 'node is', 'nodes are') + ' offline')),
    !urgent && troubles(mesh, names),
    picture(shown.slice().sort(byName), mesh.moves, names),
  ];
}

const byName = (a, b) => inOrder(a.name, b.name) || (a.id < b.id ? -1 : 1);

// troubles are the doctor's findings that are not well, the worst first, and all that
// is well in one line.
function troubles(mesh, names) {
  if (!mesh.findings) return h('section', { key: 'troubles' }, h('p', { class: 'quiet' }, 'Running health checks…'));
  const bad = mesh.findings.filter((f) => f.level !== 'ok').sort((a, b) => (a.level === b.level ? 0 : a.level === 'bad' ? -1 : 1));
  if (!bad.length) {
    return h('section', { key: 'troubles' }, h('p', { class: 'well' }, '✓ No problems: ' + count(mesh.findings.length, 'check') + ' passed'));
  }
  const item = (f) => h('li', { class: f.level },
    h('strong', null, (f.level === 'bad' ? '✕ ' : '! ') + f.check), ' ', name(names.in(f.text)),
    f.hint && h('div', { class: 'hint' }, '→ ', name(names.in(f.hint))));
  const first = bad.slice(0, 3);
  const rest = bad.slice(3);
  return h('section', { key: 'troubles', 'aria-labelledby': 'wrong' },
    h('h2', { id: 'wrong' }, 'Problems'),
    h('ul', { class: 'troubles' }, first.map(item)),
    rest.length > 0 && h('details', null, h('summary', null, count(rest.length, 'more problem')), h('ul', { class: 'troubles' }, rest.map(item))));
}

function numbers(peers, jobs, speed, speeds) {
  const live = peers.filter(up);
  const sum = (what) => live.reduce((n, p) => n + p[what], 0);
  const slots = sum('slots');
  const queued = jobs.reduce((n, j) => n + unassignedTasks(j), sum('queued'));
  const tile = (value, what, more) => h('div', { class: 'number' }, h('dt', null, what), h('dd', null, h('b', null, value), more && h('small', null, more)));
  return h('dl', { class: 'numbers', key: 'numbers' },
    tile(number(live.length), 'nodes up', live.length < peers.length ? ' of ' + peers.length : ''),
    tile(number(sum('running')), 'tasks running', ' in ' + count(slots, 'slot')),
    tile(number(queued), 'tasks queued'),
    tile(speed === null ? '–' : rate(speed), 'tasks per second', curve(speeds)),
    tile(bytes(sum('bytes')), 'stored, ' + bytes(sum('free_disk')) + ' free'));
}

const rate = (speed) => (speed >= 10 ? number(Math.round(speed)) : speed.toFixed(1));

// curve draws the tasks of each second over the last minutes.
function curve(speeds) {
  const most = Math.max(...speeds);
  if (speeds.length < 2 || !(most > 0)) return null;
  const points = speeds.map((s, i) => `${((100 * i) / (speeds.length - 1)).toFixed(1)} ${(23 - (22 * s) / most).toFixed(1)}`);
  return [h('svg', { class: 'curve', viewBox: '0 0 100 24', preserveAspectRatio: 'none', 'aria-hidden': 'true' }, h('path', { d: 'M ' + points.join(' L ') })),
    h('span', { class: 'unseen' }, ` peak of ${rate(most)} in the last five minutes`)];
}

function nodeCard(p, now, act, usage) {
  const alive = up(p);
  const since = p.since && !p.since.startsWith('0001') ? Math.max(0, now - Date.parse(p.since)) : null;
  let state = p.self ? 'this node' : '';
  if (p.sandbox && alive) state = p.self ? 'this node, sandbox' : 'sandbox';
  if (p.paused && alive) state = 'paused';
  if (p.draining && alive) state = 'draining';
  if (p.state === 'suspect') state = p.doubt === 'connection' ? 'connection lost' : 'slow to respond';
  if (p.state === 'dead') state = 'dead';
  if (p.state === 'older') state = 'older release: update it';
  if (state && since >= 1000 && !alive) state += ', for ' + span(since - (since % 1000));
  const busy = usage?.find((u) => u.node === p.id)?.busy_slots || p.running;
  const load = busy + ' of ' + count(p.slots, 'slot') + ' busy' + (p.queued ? ', ' + p.queued + ' queued' : '');
  return h('li', { key: p.id, class: 'node ' + (alive ? (p.paused ? 'paused' : p.running ? 'busy' : 'idle') : 'gone') },
    h('div', { class: 'who' }, h('button', { class: 'link', title: 'Show details', onclick: () => act.node(p) }, name(p.name || shortID(p.id))), state && h('span', { class: 'state' }, state)),
    alive && slots(p, busy),
    h('div', { class: 'facts' },
      p.person && h('span', null, 'owner: ', name(p.person)),
      alive ? h('span', null, load) : h('span', null, 'it gets no tasks'),
      alive && h('span', null, bytes(p.bytes) + ' stored', p.latency > 0 && ' · ' + span(p.latency * 1000) + ' latency')),
    alive && meters(p, usage));
}

// nodeView tells all that is known of a node.
export function nodeView(p, close) {
  const rows = [
    ['ID', p.id], ['owner', p.person], ['state', p.state + (p.doubt ? ' (' + p.doubt + ' failed)' : '') + (p.draining ? ', draining' : '')], ['region', p.region], ['version', p.version],
    ['addresses', (p.addrs || []).join('\n')], ['tasks', `${p.running} running in ${count(p.slots, 'slot')}, ${p.queued} queued`],
    ['memory', p.memory > 0 && `${bytes(p.free_memory)} of ${bytes(p.memory)} available for tasks`], ['stored', `${bytes(p.bytes)} in ${count(p.blocks, 'block')}, ${bytes(p.free_disk)} free`],
    ['program kinds', (p.kinds || []).join(', ')], ['functions', (p.funcs || []).join(', ')], ['labels', (p.labels || []).join(', ')],
    ['last seen', p.last_seen && !p.self && clock(p.last_seen)],
  ];
  return [
    h('h2', { id: 'told' }, name(p.name || shortID(p.id))),
    h('dl', { class: 'facts' }, rows.filter((r) => r[1]).map(([k, t]) => [h('dt', null, k), h('dd', null, name(t))])),
    h('p', null, h('button', { onclick: close, autofocus: true }, 'Close')),
  ];
}

// slots draws what runs and what waits; the words below say the same.
function slots(p, busy) {
  if (p.slots > maxSlots) {
    return h('div', { class: 'bar', 'aria-hidden': 'true' }, h('i', { class: 'running', style: { width: percent(busy, p.slots) + '%' } }));
  }
  const cells = [];
  for (let i = 0; i < p.slots; i++) cells.push(h('i', { class: i < busy ? 'on' : '' }));
  for (let i = 0; i < Math.min(p.queued, maxSlots - p.slots); i++) cells.push(h('i', { class: 'next' }));
  return h('div', { class: 'slots', 'aria-hidden': 'true' }, cells);
}

function jobs(mesh, run, act, names) {
  if (!mesh.jobs) return h('p', { class: 'quiet' }, 'Loading jobs…');
  const pools = mesh.pools || [];
  const unfinished = mesh.jobs.filter((j) => !ended(j));
  const latest = mesh.jobs.filter(ended).slice(0, failuresAmong);
  const upToFailure = latest.findLastIndex((j) => j.state === 'failed' || j.commands_failed > 0) + 1;
  const endedShown = Math.max(endedAtFirst, upToFailure);
  const shown = run.jobs || (act.search.found && jobsAtOnce) || Math.min(jobsAtOnce, Math.max(jobsAtFirst, unfinished.length + endedShown));
  const rows = unfinished.concat(mesh.jobs.filter(ended)).slice(0, shown).map((j) => [jobRow(j, mesh, names), noteRow(j, mesh, names), failureRow(j, mesh.failures?.[j.job], names)]);
  rows.splice(unfinished.length, 0, ...(mesh.failed_pools || []).slice(0, endedAtFirst).map((p) => poolRows(p, mesh.at, names)));
  if (!rows.length && act.search.found) return h('p', { class: 'quiet' }, 'No job matches.');
  if (!rows.length && !pools.length) {
    return h('p', { class: 'quiet' }, 'No jobs yet. Try ', h('code', null, "meshnode each 'echo {}' ::: a b c"));
  }
  return [
    h('div', { class: 'scroll' }, h('table', { class: 'jobs' },
      h('thead', null, h('tr', null, ['job', 'state', 'progress', 'elapsed', 'remaining', 'submitted'].map((t) => h('th', { scope: 'col' }, t)))),
      h('tbody', null, pools.map((p) => poolRows(p, mesh.at, names)), rows))),
    mesh.jobs.length > shown && h('p', null, h('button', { onclick: () => act.more(shown + jobsAtOnce) }, 'Show more')),
    mesh.more > 0 && mesh.jobs.length <= shown && h('p', { class: 'quiet' }, count(mesh.more, 'older job') + ': ', h('code', null, 'meshnode job ls')),
  ];
}

// form describes a job to run.
function form(run, act) {
  const field = (label, what, props) => h('label', null, h('span', null, label), h(what, props));
  return h('details', { key: 'run', class: 'run' }, h('summary', null, 'Run a map-reduce job'),
    h('form', { onsubmit: (e) => { e.preventDefault(); act.submit(e.target); } },
      field('Inputs: shared tree paths or CIDs, one per line', 'textarea', { name: 'inputs', rows: '2', required: true, placeholder: 'mesh:/data/*.txt', spellcheck: 'false' }),
      field('Map command, run on each part of the input', 'input', { name: 'map', required: true, placeholder: 'grep -i error || true', spellcheck: 'false' }),
      field('Reduce command, run on the sorted map output (optional)', 'input', { name: 'reduce', placeholder: 'uniq -c', spellcheck: 'false' }),
      field('Name', 'input', { name: 'name', maxlength: '100' }),
      run.error && h('p', { class: 'box bad', role: 'alert' }, run.error),
      h('p', null, h('button', { disabled: run.busy }, run.busy ? 'Submitting…' : 'Run'))));
}

const ended = (j) => ['final', 'failed', 'cancelled'].includes(j.state);

function jobRow(j, mesh, names) {
  const took = j.started ? span((j.finished ? Date.parse(j.finished) : mesh.at) - Date.parse(j.started)) : '–';
  return h('tr', { key: j.job },
    h('th', { scope: 'row' }, h('a', { href: '#/job/' + j.job }, name(j.name || shortID(j.job))), j.name && h('small', { title: j.job }, ' ' + shortID(j.job)), j.person && !mesh.scripts[j.job] && h('small', null, ' · ', name(j.person))),
    h('td', null, pill(j, mesh.words[j.job])),
    h('td', null, mesh.scripts[j.job] ? scriptPhase(j, mesh.scripts[j.job], names) : progress(j)),
    h('td', null, took),
    h('td', { title: mesh.left[j.job] }, mesh.left[j.job]?.split(':')[0] || (ended(j) ? '' : '–')),
    h('td', null, j.started ? clock(j.started) : 'not yet'));
}

// pill is a job's state, by a sign, a word and a colour.
export function pill(j, word) {
  return [statePills(j, word), j.service && !ended(j) && servicePill(j.service)];
}

export function progress(j) {
  if (j.service) return h('div', { class: 'progress' }, h('span', null, ended(j) ? '' : serviceLead(j.service)));
  if (isRepeating(j)) return scheduleProgress(j);
  const [done, total] = j.items ? [j.items_done || 0, j.items] : j.commands ? [j.commands_done, j.parts] : [j.done, j.total];
  return h('div', { class: 'progress' },
    h('div', { class: 'bar ' + j.state, role: 'progressbar', 'aria-label': 'tasks done', 'aria-valuemin': '0', 'aria-valuemax': String(total), 'aria-valuenow': String(done) },
      h('i', { class: 'done', style: { width: percent(done - j.commands_failed, total) + '%' } }),
      j.commands_failed > 0 && h('i', { class: 'broken', style: { width: percent(j.commands_failed, total) + '%' } })),
    h('span', null, number(done) + ' of ' + number(total)));
}
