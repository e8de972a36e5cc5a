// Asks the server for news, once a second while somebody looks, and shows it.

import { inText, render, h, name } from './dom.js';
import { filesView } from './files.js';
import { jobView, scriptView, storyView } from './job.js';
import { JobSearch } from './jobsearch.js';
import { hear } from './logs.js';
import { meshView, nodeView, pill, progress } from './mesh.js';
import { ScriptPage } from './scriptpage.js';
import { ask, enter, events, save } from './server.js';
import { shortID } from './format.js';
import { Timeline } from './timeline.js';

const every = 1000; // milliseconds between two questions
const rarely = 10000; // of a job that has ended
const maxRuns = 20000; // that are drawn, as many as the server keeps
const folderEvery = 3000; // between two questions for the files of a folder
const logsAtOnce = 50; // that are listed, until somebody wants more
const speedOver = 10000; // how far back tasks a second are counted
const curveEvery = 3000; // between two points of their curve
const curveOver = 300000; // how far back it goes

const main = document.getElementById('main');
const dialog = document.getElementById('story');
const state = { mesh: null, error: '', job: null, folder: null, samples: [], speeds: [], run: {} };
const search = new JobSearch(show);
let timer = 0;
let drawn = ''; // the view that is on the page
let scrolled = 0; // in the first view, when it was left
// The first view stays as it was left, laid out but hidden: whoever comes back finds it at once.
const first = document.createElement('div');
const other = document.createElement('div');

const names = {
  known: new Map(),
  short: (id) => names.known.get(id) || shortID(id || '?'),
  of: (id) => (names.known.get(id) ? `${names.known.get(id)} (${shortID(id)})` : shortID(id || '?')),
  in: (text) => text.replace(/\b(12D3KooW|Qm)[1-9A-HJ-NP-Za-km-z]{44}\b/g, (id) => names.of(id)),
};

async function turn() {
  clearTimeout(timer);
  if (document.hidden) state.job?.script?.pause();
  if (document.hidden) return; // it is called again when somebody looks
  try {
    await Promise.all([askMesh(), askJob(), askFolder()]);
    state.error = '';
  } catch (e) {
    state.error = e.message;
  }
  clearTimeout(timer);
  timer = setTimeout(turn, every); // whatever becomes of what is shown now
  show();
}

async function askMesh() {
  if (drawn === 'mesh') search.update();
  state.mesh = await ask('/api/mesh');
  for (const p of state.mesh.peers || []) names.known.set(p.id, p.name && inText(p.name));
  const done = (state.mesh.jobs || []).reduce((n, j) => n + j.done, 0);
  if (!state.mesh.jobs) return;
  state.samples.push([state.mesh.at, done]);
  while (state.samples.length > 2 && state.mesh.at - state.samples[1][0] >= speedOver) state.samples.shift();
  const [last] = state.speeds.slice(-1);
  if (speed() !== null && !(last && state.mesh.at - last[0] < curveEvery)) state.speeds.push([state.mesh.at, speed()]);
  while (state.speeds.length && state.mesh.at - state.speeds[0][0] > curveOver) state.speeds.shift();
}

// speed is how many tasks were done in a second lately; null until it is known.
function speed() {
  const [first, last] = [state.samples[0], state.samples[state.samples.length - 1]];
  return first && last[0] > first[0] ? Math.max(0, last[1] - first[1]) / ((last[0] - first[0]) / 1000) : null;
}

// wanted is the job that the address names.
const wanted = () => (location.hash.startsWith('#/job/') ? location.hash.slice(6) : '');

// folder is the folder of the shared tree that the address names.
const folder = () => (location.hash.startsWith('#/files') ? location.hash.slice(7).split('/').map(decoded).join('/') || '/' : '');

// decoded is a part of the address, which somebody may have typed.
function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

async function askFolder() {
  const path = folder();
  if (!path) state.folder = null;
  else if (!state.folder || state.folder.path !== path) state.folder = { path };
  const f = state.folder;
  if (!f || Date.now() - (f.asked || 0) < folderEvery) return;
  f.asked = Date.now();
  try {
    Object.assign(f, await ask('/api/files?path=' + encodeURIComponent(path)), f.failed ? {} : { error: '' });
  } catch (e) {
    Object.assign(f, { error: e.message, files: f.files || [] });
  }
}

// mayStore asks before a file takes the place of another.
async function mayStore(path, name) {
  try {
    await ask('/api/file?path=' + encodeURIComponent(path));
  } catch (e) {
    if (e.status === 404) return true;
    throw e;
  }
  return confirm(`${inText(name)} already exists. Replace it?`);
}

// upload stores files in the folder that is shown, one after another.
async function upload(files) {
  const f = state.folder;
  f.error = '';
  f.failed = false;
  for (const [i, file] of files.entries()) {
    f.busy = `Uploading ${inText(file.name)}, ${i + 1} of ${files.length}…`;
    show();
    try {
      const path = f.path.replace(/\/$/, '') + '/' + file.name;
      if (await mayStore(path, file.name)) await ask('/api/files?path=' + encodeURIComponent(path), { method: 'PUT', body: file });
    } catch (e) {
      f.failed = true; // it stays to be read
      f.error = inText(file.name) + ': ' + e.message;
      break;
    }
  }
  f.busy = '';
  f.asked = 0;
  await turn();
}

// download has the browser fetch a file, which may be larger than its memory: by a link that
// works one time, since links carry no token.
async function download(path) {
  const f = state.folder;
  try {
    await save('/api/files/link?path=' + encodeURIComponent(path));
    f.failed = false;
    f.error = '';
  } catch (e) {
    f.failed = true;
    f.error = e.message;
  }
  show();
}

// submit runs what the form says, and shows the job.
async function submit(form) {
  const given = Object.fromEntries(new FormData(form));
  const program = (text) => (text.trim() && !/^(exec|func):/.test(text.trim()) ? 'exec:' + text : text.trim());
  state.run = { ...state.run, busy: true, error: '' };
  show();
  try {
    const spec = { name: given.name, map: program(given.map), reduce: program(given.reduce), inputs: given.inputs.split('\n').map((t) => t.trim()).filter(Boolean) };
    const { job } = await ask('/api/jobs', { method: 'POST', body: JSON.stringify(spec) });
    state.run = { jobs: state.run.jobs };
    location.hash = '#/job/' + job;
  } catch (e) {
    state.run = { ...state.run, busy: false, error: e.message };
    show();
  }
}

// cancel ends the job that is shown, once somebody has said so twice.
async function cancel(job) {
  if (!job.sure) {
    job.sure = true;
    show();
    return;
  }
  try {
    await ask(`/api/jobs/${encodeURIComponent(job.id)}/cancel`, { method: 'POST' });
    job.refused = '';
  } catch (e) {
    job.refused = e.message;
  }
  job.sure = false;
  await turn();
}

// retry runs the failed commands of a job again, and shows the new job.
async function retry(job) {
  job.retrying = true;
  show();
  try {
    const retried = await ask(`/api/jobs/${encodeURIComponent(job.id)}/retry`, { method: 'POST' });
    state.retried = retried;
    location.hash = '#/job/' + retried.job;
  } catch (e) {
    job.refused = e.message;
    job.retrying = false;
    show();
  }
}

async function askJob() {
  const id = wanted();
  if (state.job && state.job.id !== id) {
    stopFollowing(state.job);
    state.job.script?.pause();
  }
  if (!id) {
    state.job = null;
    return;
  }
  if (!state.job || state.job.id !== id) {
    const job = { id, heard: 0, runs: [], logs: {}, asked: 0 };
    job.timeline = new Timeline((task) => tell(job.id, task));
    state.job = job;
  }
  const job = state.job;
  const over = job.view && ['final', 'failed', 'cancelled'].includes(job.view.job.state);
  if (over && Date.now() - job.asked < rarely) return;
  let v = await ask(`/api/jobs/${encodeURIComponent(id)}?since=${job.heard}`);
  if (!v.job) return; // not known yet
  if (v.heard < job.heard) { // the server began anew
    job.runs = [];
    v = await ask(`/api/jobs/${encodeURIComponent(id)}?since=0`);
  }
  job.asked = Date.now();
  job.runs = job.runs.concat(v.ended).slice(-maxRuns);
  job.heard = v.heard;
  job.view = v;
  if (v.script && job === state.job) (job.script ||= new ScriptPage(id, names, show)).update(v.job);
}

function show() {
  const mesh = state.mesh;
  const silent = state.error || (mesh && mesh.silent);
  render(document.getElementById('top'), [
    h('a', { class: 'brand', href: '#/' }, h('img', { src: 'icon.svg', alt: '', width: '22', height: '22' }), ' meshnode'),
    mesh && mesh.status.name && h('span', { class: 'quiet' }, 'seen from ', name(mesh.status.name)),
    mesh && mesh.able && h('a', { href: '#/files/' }, 'Files'),
    h('span', { class: 'live ' + (silent ? 'off' : 'on'), role: 'status' }, silent ? 'not responding' : 'live'),
  ]);
  const id = wanted();
  const view = id || folder() || 'mesh';
  const turned = view !== drawn;
  if (turned) {
    if (!drawn) main.replaceChildren(first, other);
    if (drawn === 'mesh') scrolled = scrollY;
    first.className = view === 'mesh' ? '' : 'kept';
    other.replaceChildren();
    drawn = view;
  }
  const parts = [silent && h('p', { key: 'silent', class: 'box bad', role: 'alert' }, silent)];
  if (id && state.job && state.job.id === id && state.job.view) {
    parts.push(showJob(state.job));
  } else if (id && mesh && (mesh.jobs || []).some((j) => j.job === id)) { // what is known of it already
    const j = mesh.jobs.find((one) => one.job === id);
    parts.push(h('section', { key: 'head', class: 'head' }, h('h1', null, name(j.name || 'job ' + shortID(id)), ' ', pill(j, mesh.words[id])), progress(j)), h('p', { key: 'asking', class: 'quiet' }, 'Loading…'));
  } else if (folder() && state.folder && state.folder.path === folder()) {
    parts.push(filesView(state.folder, names, { upload, download, more: (n) => { state.folder.shown = n; show(); } }));
  } else if (!id && !folder() && mesh && (!mesh.silent || mesh.peers)) {
    parts.push(meshView(mesh, names, speed(), state.speeds.map((s) => s[1]), state.run, { submit, search, node: showNode, more: (n) => { state.run.jobs = n; show(); } }));
  } else {
    parts.push(h('h1', { key: 'title', class: 'unseen' }, id ? 'Job ' + shortID(id) : folder() ? 'Files' : 'Overview'));
    if (!silent) parts.push(h('p', { key: 'asking', class: 'quiet' }, 'Loading…'));
  }
  render(view === 'mesh' ? first : other, parts);
  if (turned) scrollTo(0, view === 'mesh' ? scrolled : 0);
  document.title = title(mesh, id);
}

function title(mesh, id) {
  if (id && state.job && state.job.view) {
    const j = state.job.view.job;
    if (state.job.script) return `${j.name || 'job'} · meshnode`;
    return `${Math.floor((100 * j.done) / Math.max(1, j.total))} % ${j.name || 'job'} · meshnode`;
  }
  return (mesh && mesh.status.name ? mesh.status.name + ' · ' : '') + 'meshnode';
}

function showJob(job) {
  const v = job.view;
  const runs = job.runs.concat(v.running);
  const act = { story: (task) => tell(job.id, task), logs: (failed) => logs(job, failed), follow: () => follow(job) };
  act.more = () => { job.logs.shown += logsAtOnce; show(); };
  act.unfold = (entry, open) => {
    if (!!entry.open === open) return;
    entry.open = open;
    show();
  };
  if (state.mesh && state.mesh.able) Object.assign(act, { cancel: () => cancel(job), retry: () => retry(job), retrying: job.retrying, retried: state.retried?.job === job.id && state.retried, sure: job.sure, refused: job.refused });
  if (job.script) return scriptView(v, job.script, names, act, state.mesh);
  const parts = jobView(v, runs, names, job.timeline.box, job.logs, act, state.mesh);
  queueMicrotask(() => job.timeline.show({ // when it has its place, and so a width
    runs, stages: v.stages, names, peers: (state.mesh && state.mesh.peers) || [], from: v.job.started && Date.parse(v.job.started), now: v.at,
  }));
  return parts;
}

async function logs(job, failed) {
  stopFollowing(job);
  job.logs = { busy: true };
  show();
  try {
    const got = await ask(`/api/jobs/${job.id}/logs${failed ? '?failed=1' : ''}`);
    for (const e of got.logs.slice(0, 3)) e.open = true;
    job.logs = { list: got.logs, more: got.more, failed, shown: logsAtOnce };
  } catch (e) {
    job.logs = { error: e.message };
  }
  show();
}

// follow shows what tasks write as they write it, until it is called again.
async function follow(job) {
  if (stopFollowing(job)) {
    show();
    return;
  }
  const logs = { heard: '', following: new AbortController() };
  job.logs = logs;
  show();
  let due = false;
  const later = () => {
    due = false;
    const box = document.getElementById('heard');
    const atEnd = box && box.scrollTop + box.clientHeight > box.scrollHeight - 8;
    show();
    if (atEnd) box.scrollTop = box.scrollHeight;
  };
  try {
    for await (const part of events(`/api/jobs/${job.id}/logs/follow`, logs.following.signal)) {
      logs.heard = hear(logs.heard, part, names);
      if (!due) setTimeout(later, 200);
      due = true;
    }
  } catch (e) {
    if (!logs.following.signal.aborted) logs.error = e.message;
  }
  show();
}

// stopFollowing reports whether it was followed what the job's tasks write.
function stopFollowing(job) {
  const { following } = job.logs;
  if (!following) return false;
  following.abort();
  job.logs = {};
  return true;
}

// showNode tells all that is known of a node.
function showNode(p) {
  render(dialog, nodeView(p, () => dialog.close()));
  dialog.showModal();
}

// tell opens the story of a task.
async function tell(id, task) {
  const close = () => dialog.close();
  render(dialog, [h('p', { class: 'quiet' }, 'Loading…')]);
  if (!dialog.open) dialog.showModal();
  try {
    render(dialog, storyView(await ask(`/api/jobs/${id}/task?name=${encodeURIComponent(task)}`), names, close));
  } catch (e) {
    render(dialog, [h('p', { class: 'box bad' }, e.message), h('p', null, h('button', { onclick: close }, 'Close'))]);
  }
}

dialog.onclick = (e) => e.target === dialog && dialog.close();
document.onvisibilitychange = turn;
window.onhashchange = () => {
  show(); // what is known, until the nodes have answered
  enter().then(turn, turn);
};
enter().then(turn, (e) => {
  state.error = e.message;
  show();
});
