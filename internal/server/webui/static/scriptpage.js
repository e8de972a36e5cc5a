// @ts-check
// The main sections of a single script's page: its log, its files, and what ran.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Job} Job */
/** @typedef {import('./types.js').Names} Names */
/** @typedef {import('./types.js').Recap} Recap */
/** @typedef {import('./types.js').ReturnedFile} ReturnedFile */

import { h, name } from './dom.js';
import { bytes, count, shortID } from './format.js';
import { ask, events, save } from './server.js';

/** The number of characters that are kept of a log. */
const maxLog = 256 << 10;
/** The milliseconds between two drawings of a growing log. */
const drawEvery = 200;
/** The number of files that are listed until the user asks for more. */
const filesAtOnce = 50;
/** The number of text files that are open at first. */
const maxOpenTexts = 4;
/** The milliseconds for which the page awaits the report of a script that was stopped. */
const stopWithin = 10 * 60 * 1000;
/** The number of characters of an ID that a command has. */
const idPrefix = 16;
/** The task that runs the script. The job's other task only assembles the result. */
const scriptTask = '0/0';

/** Fetches and shows what a person wants to know of a script. */
export class ScriptPage {
  #id;
  #changed;
  #names;

  #log = '';
  #isLogCut = false;
  #isLogComplete = false;
  #logError = '';
  /** @type {AbortController | null} */
  #following = null;

  /** @type {Recap | null} */
  #recap = null;
  #recapState = ''; // the job's state when the recap was requested
  #filesError = '';
  #filesShown = filesAtOnce;

  /**
   * @param {string} id of the job
   * @param {Names} names
   * @param {() => void} changed is called when the sections must be drawn again
   */
  constructor(id, names, changed) {
    this.#id = encodeURIComponent(id);
    this.#names = names;
    this.#changed = changed;
  }

  /**
   * Fetches what may have changed with the job's latest status.
   * @param {Job} job
   */
  update(job) {
    // A canceled script runs on for its grace period, and its last lines and files arrive after that.
    const endedLately = Date.now() - Date.parse(job.finished || '') < stopWithin;
    const mayBeStopping = endedLately && job.state !== 'final' && !this.#recap?.files;
    if (!this.#following && !this.#isLogComplete) void this.#follow(Boolean(job.finished) && !mayBeStopping);
    if (this.#recapState !== job.state || mayBeStopping) void this.#fetchRecap(job.state);
  }

  /** Stops following the log until the next update. A browser opens only a few connections to one server. */
  pause() {
    this.#following?.abort();
  }

  /**
   * @param {Job} job
   * @returns {(Described | null)[]}
   */
  sections(job) {
    return [this.#logSection(job), this.#filesSection(job), setupSection(job, this.#recap, this.#names)];
  }

  /**
   * Reads the log from its start until the job ends.
   * @param {boolean} hasEnded
   */
  async #follow(hasEnded) {
    const following = new AbortController();
    this.#following = following;
    let log = '';
    let worker = '';
    let timer = 0;
    const draw = () => {
      timer = 0;
      this.#log = log;
      this.#changed();
    };
    try {
      for await (const part of events(`/api/jobs/${this.#id}/logs/follow`, following.signal)) {
        if (part.task !== scriptTask) continue;
        const isNextRun = log !== '' && part.worker !== worker && part.text;
        if (isNextRun) log += `\n== run on ${this.#names.short(part.worker)}${part.discarded ? ', does not count' : ''}\n`;
        if (part.text) worker = part.worker;
        log = appendPart(log, part.text);
        if (part.failed) log += `\n== ${this.#names.in(part.failed)}\n`;
        if (part.ended) worker = '';
        if (log.length > maxLog) {
          log = log.slice(-maxLog);
          this.#isLogCut = true;
        }
        timer ||= setTimeout(draw, drawEvery);
      }
      this.#isLogComplete = hasEnded;
      this.#logError = '';
    } catch (e) {
      if (!following.signal.aborted) this.#logError = messageOf(e);
    }
    clearTimeout(timer);
    this.#following = null;
    log ||= this.#log;
    draw();
  }

  /** @param {string} state of the job */
  async #fetchRecap(state) {
    this.#recapState = state;
    try {
      /** @type {Recap} */
      const recap = await ask(`/api/jobs/${this.#id}/script`);
      if (this.#recapState !== state) return;
      this.#recap = recap;
      this.#filesError = recap.files_error;
    } catch (e) {
      this.#filesError = messageOf(e);
    }
    if (this.#filesError) this.#recapState = ''; // the next update tries again
    this.#changed();
  }

  /** @param {number} index of a returned file */
  async #download(index) {
    try {
      await save(`/api/jobs/${this.#id}/files/link?file=${index}`);
      this.#filesError = '';
    } catch (e) {
      this.#filesError = messageOf(e);
    }
    this.#changed();
  }

  /**
   * @param {Job} job
   * @returns {Described}
   */
  #logSection(job) {
    let placeholder = job.running > 0 ? 'No output yet.' : 'The script has not started.';
    if (job.finished) placeholder = this.#following ? 'Loading…' : 'The script has printed nothing.';
    return h('section', { key: 'log', 'aria-labelledby': 'log' },
      h('h2', { id: 'log' }, 'Log'),
      this.#logError && h('p', { class: 'box bad', role: 'alert' }, this.#logError),
      h('div', { key: 'text', class: 'log', role: 'log', tabindex: '0', 'aria-labelledby': 'log' }, h('pre', null, this.#log || placeholder)),
      this.#isLogCut && h('p', { class: 'quiet help' }, 'For the start of the log, run ', command('logs', job)));
  }

  /**
   * @param {Job} job
   * @returns {Described | null}
   */
  #filesSection(job) {
    const recap = this.#recap;
    const files = recap?.files || [];
    if (!files.length && !recap?.is_cut && !this.#filesError) return null;

    /** @type {(file: ReturnedFile) => Described[]} */
    const label = (file) => [
      h('button', { class: 'link', title: 'Download', onclick: () => this.#download(files.indexOf(file)) }, name(file.name)),
      h('small', null, ' ' + bytes(file.size)),
    ];
    const pictures = files.filter((file) => file.picture).map((file) => h('figure', { key: file.picture },
      h('img', { src: file.picture, alt: 'Picture ' + file.name }),
      h('figcaption', null, label(file))));
    const others = files.filter((file) => !file.picture);
    const opened = others.filter((file) => file.text).slice(0, maxOpenTexts);
    const items = others.slice(0, this.#filesShown).map((file) => h('li', null,
      label(file),
      file.text && h('details', { open: opened.includes(file) },
        h('summary', null, 'Content'),
        h('pre', { tabindex: '0' }, file.text))));
    const showMore = () => {
      this.#filesShown += filesAtOnce;
      this.#changed();
    };

    return h('section', { key: 'returned', 'aria-labelledby': 'returned' },
      h('h2', { id: 'returned' }, 'Returned files'),
      this.#filesError && h('p', { class: 'box bad', role: 'alert' }, this.#filesError),
      recap?.is_stopped && h('p', { class: 'box warn' }, 'The script was stopped, so these files may be incomplete.'),
      h('div', { key: 'pictures', class: 'pictures' }, pictures),
      items.length > 0 && h('ul', { key: 'others', class: 'returned' }, items),
      others.length > items.length && h('p', null, h('button', { onclick: showMore }, 'Show more')),
      h('p', { class: 'quiet help' },
        recap?.is_cut && 'The result is large, so there may be more files. ',
        'To fetch them all, run ', command('result', job, ' --files .')));
  }
}

/**
 * Adds a part to a log. A carriage return between them replaces the log's unfinished line; see plainPart.
 * @param {string} log
 * @param {string} part
 * @returns {string}
 */
function appendPart(log, part) {
  const text = part.replace(/^\r/, '');
  const redraws = (part.startsWith('\r') || log.endsWith('\r')) && /^[^\r\n]/.test(text);
  return redraws ? log.slice(0, log.lastIndexOf('\n') + 1) + text : log + part;
}

/**
 * @param {Job} job
 * @param {Recap | null} recap
 * @param {Names} names
 * @returns {Described}
 */
function setupSection(job, recap, names) {
  const setup = recap?.setup;
  const rows = [
    ['command', setup?.command && h('code', null, name(setup.command))],
    ['project', setup?.project && name(setup.project)],
    ['Git commit', setup?.commit && name(setup.commit + (setup.has_changes ? ', with uncommitted changes' : ''))],
    ['image', job.image?.reference && name(job.image.reference)],
    ['environment', setup?.environment && name(setup.environment)],
    ['resources', name(names.in(resources(job)))],
    ['retry of', job.retry_of && h('a', { href: '#/job/' + job.retry_of }, shortID(job.retry_of))],
  ];
  return h('section', { key: 'setup', 'aria-labelledby': 'setup' },
    h('h2', { id: 'setup' }, 'What ran'),
    h('dl', { class: 'facts' }, rows.filter(([, value]) => value).map(([label, value]) => [h('dt', null, label), h('dd', null, value)])));
}

/**
 * Says what a script reserves. It omits the labels with which the mesh selects nodes of a suitable release.
 * @param {Job} job
 * @returns {string}
 */
function resources(job) {
  const need = job.require || {};
  const parts = [
    count(need.cores || 1, 'CPU'),
    need.memory && bytes(need.memory) + ' of memory',
    need.milli_gpus && count(need.milli_gpus / 1000, 'GPU'),
    need.gpu_memory && bytes(need.gpu_memory) + ' of GPU memory',
    ...(need.resources || []).map((amount) => `${amount.n} ${amount.name}`),
    ...(need.labels || []).filter((label) => !label.startsWith('meshnode/')).map((label) => 'label ' + label),
    need.nodes?.length && 'on ' + need.nodes.join(' or '),
  ];
  return parts.filter(Boolean).join(', ');
}

/**
 * @param {string} verb of meshnode job
 * @param {Job} job
 * @param {string} [flags]
 * @returns {Described}
 */
function command(verb, job, flags = '') {
  return h('code', { class: 'command' }, `meshnode job ${verb} ${job.job.slice(0, idPrefix)}${flags}`);
}

/**
 * @param {unknown} error
 * @returns {string}
 */
function messageOf(error) {
  return error instanceof Error ? error.message : String(error);
}
