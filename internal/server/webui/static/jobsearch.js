// @ts-check
// The search among the jobs of the overview.

/** @typedef {import('./types.js').Described} Described */
/** @typedef {import('./types.js').Found} Found */

import { h } from './dom.js';
import { count } from './format.js';
import { ask } from './server.js';

/** The milliseconds between a keystroke and its search. */
const typingDelay = 250;
/** The milliseconds after which a search is repeated. */
const repeatAfter = 5000;
/** The words of meshnode job ls --state, with their labels. */
const states = [
  ['', 'All states'], ['open', 'Not ended'], ['waiting', 'Waiting'], ['succeeded', 'Succeeded'], ['failed', 'Failed'], ['cancelled', 'Cancelled'],
];

/** Holds the user's search, and its latest result. */
export class JobSearch {
  #changed;
  #text = '';
  #state = '';
  #error = '';
  #timer = 0;
  #due = 0; // when to repeat the search
  /** @type {Found | null} null while all jobs are shown */
  found = null;

  /** @param {() => void} changed is called when the list must be drawn again */
  constructor(changed) {
    this.#changed = changed;
  }

  /** Repeats the search if that is due. */
  update() {
    if (this.found && Date.now() >= this.#due) void this.#search();
  }

  /** @returns {Described} */
  form() {
    /** @type {(event: Event) => string} */
    const valueOf = (event) => /** @type {HTMLInputElement} */ (event.target).value;
    /** @type {(event: Event) => void} */
    const typed = (event) => {
      this.#text = valueOf(event);
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#search(), typingDelay);
    };
    /** @type {(event: Event) => void} */
    const chosen = (event) => {
      this.#state = valueOf(event);
      void this.#search();
    };
    const unsearched = this.found?.unsearched || 0;
    return h('div', { key: 'search', class: 'search', role: 'search' },
      h('input', { type: 'search', placeholder: 'Search by name, owner or ID', 'aria-label': 'Search jobs', oninput: typed }),
      h('select', { 'aria-label': 'State', onchange: chosen }, states.map(([value, label]) => h('option', { value }, label))),
      this.#error && h('span', { class: 'failed', role: 'alert' }, this.#error),
      unsearched > 0 && h('span', { class: 'quiet' }, count(unsearched, 'older job was', 'older jobs were') + ' not searched'));
  }

  #query() {
    return new URLSearchParams({ text: this.#text.trim(), state: this.#state }).toString();
  }

  async #search() {
    const query = this.#query();
    this.#due = Infinity;
    let found = null;
    let error = '';
    try {
      if (this.#text.trim() || this.#state) found = await ask('/api/jobs?' + query);
    } catch (e) {
      found = { jobs: [], more: 0, unsearched: 0, scripts: {}, words: {} };
      error = e instanceof Error ? e.message : String(e);
    }
    if (query !== this.#query()) return; // a later search replaces this one
    this.found = found;
    this.#error = error;
    this.#due = Date.now() + repeatAfter;
    this.#changed();
  }
}
