// @ts-check
/// <reference types="lunr" />

// The site's search worker. hooks.py puts it, after lunr, in the place of the theme's worker, which suits
// keywords but not questions: it does not stem a query, reads "-k" as "without k", and favors long sections.

/**
 * A section of a page, with HTML in its title and text. The location of a page's first section has no anchor.
 * @typedef {{location: string, title: string, text: string, boost?: number}} Section
 * @typedef {Section & {score: number, terms: Record<string, boolean>}} Hit
 */

// The types of the theme's messages.
const [SETUP, READY, QUERY, RESULT] = [0, 1, 2, 3];

const MAX_HITS = 30;
const EXCERPT_WORDS = 40;

// What other matches count, compared with a word of the question in a section's text.
const TITLE_WEIGHT = 0.6;
const PAGE_TITLE_WEIGHT = 0.2;
const SYNONYM_WEIGHT = 0.85;
const PREFIX_WEIGHT = 0.5;
const PAIR_WEIGHT = 0.15;
const VOCABULARY_WEIGHT = 1.3; // a word with synonyms is likelier to be the question's subject
const CORNER_CASE_WEIGHT = 0.6;

// In a section with this many terms, a word must occur twice as often to count as much as in a tiny one.
const LONG_SECTION_TERMS = 70;

// Unlike lunr's list, this one keeps words such as "get", "after" and "all", which name commands and flags.
const STOP_WORDS = new Set(`
  a able about actually afterward afterwards already also am an and any anything are as at be been being best
  between but by can could currently d did didn do does doesn don during easiest else ever everything exactly
  existing for from give got had happen happens has have having he her here him his how i if in into is isn it
  its just let like ll m make may me meshnode middle might moment more much must my need now of on one ones only
  onto or other our please possible re really right s same she should so some somehow something still sure t
  take than that the their them then there these they thing this those to too us use using ve very want was way
  we were what when where whether which while why will with won would yet you your`.trim().split(/\s+/));

// Each group has words that readers use for the same thing.
const SYNONYMS = [
  'node machine computer server pc workstation desktop box worker',
  'mesh cluster',
  'job script task experiment training',
  'script program code',
  'member user colleague people person someone somebody coworker teammate student friend anyone everyone',
  'lab team group',
  'cancel stop kill abort terminate shut shutdown',
  'remove delete retire kick revoke ban decommission erase',
  'add join invite connect onboard enroll',
  'upgrade update newer',
  'version release',
  'fail failure crash die dies died dead lost broken',
  'fail error wrong',
  'damaged corrupt',
  'repair fix',
  'wait queued queue pending stuck hang',
  'after chain depend',
  'finish done complete succeeded',
  'retry rerun resubmit again',
  'resume continue checkpoint',
  'pause suspend temporarily',
  'drain maintenance',
  'log output stdout stderr print',
  'result output produced generated',
  'fetch get download retrieve return collect',
  'send sent upload copy transfer ship',
  'see show find watch view follow tail check list monitor look know tell',
  'status progress state',
  'load busy usage utilization',
  'reserve request ask allocate require',
  'choose pick select specific particular certain',
  'limit cap restrict maximum quota hog',
  'timeout walltime deadline',
  'priority urgent prioritize important',
  'directory folder',
  'data dataset file',
  'disk space storage drive',
  'free clean reclaim',
  'keep kept retain',
  'leave left quit',
  'exclude ignore skip omit',
  'image container docker podman singularity apptainer',
  'secret password credentials',
  'package dependency library pip numpy',
  'environment venv virtualenv conda',
  'schedule cron nightly daily weekly hourly periodic recurring regularly',
  'notify notice notification alert email slack webhook',
  'memory ram oom',
  'gpu gpus cuda nvidia vram',
  'cpu cpus core processor',
  'boot startup autostart systemd',
  'reboot restart',
  'close lid sleep',
  'background detach logout',
  'shell ssh interactive login',
  'ui dashboard gui browser',
  'network internet',
  'offline disconnected outage drop',
  'nat router home',
  'tailscale vpn',
  'cloud aws ec2 azure gcp',
  'head master central',
  'root sudo',
  'health healthy doctor diagnose',
  'admin administrator',
  'config configuration settings',
  'later delay postpone tonight tomorrow',
  'different compare versus vs',
  'role permission rights',
  'security safe protect trust',
  'sandbox isolate',
  'array sweep grid hyperparameter',
  'service serve deploy',
  'jupyter notebook',
  'macos mac macbook',
  'slow slower faster speed performance',
  'large big huge',
  'several multiple many two hundreds thousands',
].map((group) => group.split(' ').map(stem));

// The first word of a term's first group. Later entries of a map replace earlier ones.
const CANONICAL = new Map([...SYNONYMS].reverse().flatMap((group) => group.map((term) => [term, group[0]])));

/**
 * Expressions that mean something other than their words, each with a word for it.
 * @type {[RegExp, string][]}
 */
const IDIOMS = [
  [/\b(?:every|each|once an?) (?:\d+ )?(?:minute|hour|day|night|morning|evening|week|month|\w+day)s?\b/g, 'schedule'],
  [/\b(?:go|goes|went) down\b/g, 'fail'],
  [/\b(?:shut|turn|switch)\w* (?:down|off)\b/g, 'stop'],
  [/\b(?:get rid of|kick out|take out)\b/g, 'remove'],
  [/\b(?:find|figure) out\b/g, 'see'],
  [/\b(?:free|clean) up\b/g, 'free'],
  [/\bends? up\b/g, 'result'],
  [/\b(?:a|my|the) run\b/g, 'job'],
  [/\b(?:see|reach|find|talk to) each other\b/g, 'connect'],
  [/\b(?:can|won|doesn)['’]t\b/g, 'cannot'],
  [/\b(?:hook up|plug in)\b/g, 'add'],
  [/\b\d+ ?[gt]b\b/g, 'large'],
  [/^(where d.*) go\b/g, '$1 result'],
  [/\bhow far(?: along)?\b/g, 'status'],
  [/\bfile ?systems?\b/g, 'filesystem'],
  [/\bback up\b/g, 'backup'],
  [/\bset(?:ting)? up\b/g, 'setup'],
  [/\blog in(?:to)?\b/g, 'login'],
  [/\blog (?:out|off)\b/g, 'logout'],
  [/\b(?:graphics|video) cards?\b/g, 'gpu'],
  [/\b(?:api|access) (?:key|token)s?\b/g, 'secret'],
  [/\bweb (?:interface|page)\b/g, 'ui'],
];

/** @param {string} word */
function stem(word) {
  return lunr.stemmer(new lunr.Token(word, {})).toString();
}

/** @param {string} html */
function withoutTags(html) {
  return html.replace(/<\/?code>/g, '').replace(/<[^>]*>/g, ' ');
}

/**
 * Returns the search terms of a text. A name such as --python-env counts both whole and in parts.
 * @param {string} text
 */
function termsOf(text) {
  const plain = text.toLowerCase().replace(/&#?\w+;/g, ' ');
  const names = plain.match(/\B--?[a-z][\w-]*|\b[a-z\d]+(?:[-_.][a-z\d]+)+/g) ?? [];
  const literal = IDIOMS.reduce((rest, [idiom, word]) => rest.replace(idiom, word), plain);
  const words = literal.match(/[a-z\d]+/g) ?? [];
  return [...names, ...words.filter((word) => !STOP_WORDS.has(word)).map(stem)];
}

/**
 * Returns a term for each two neighbors, so that a phrase beats its scattered words.
 * @param {string[]} terms
 */
function pairsOf(terms) {
  const canonical = terms.map((term) => CANONICAL.get(term) ?? term);
  return canonical.slice(1).map((term, i) => [canonical[i], term].sort().join(' '));
}

/** @param {string} location */
function pageOf(location) {
  return location.split('#')[0];
}

/**
 * Returns the passage of some HTML that has the most of the terms, and marks them.
 * @param {string} html
 * @param {Set<string>} terms
 */
function excerpt(html, terms) {
  const words = withoutTags(html).trim().split(/\s+/);
  const found = words.map((word) => termsOf(word).find((term) => terms.has(term)));
  let best = { start: 0, count: 0 };
  for (let start = 0; start < words.length; start += EXCERPT_WORDS / 4) {
    const count = new Set(found.slice(start, start + EXCERPT_WORDS).filter(Boolean)).size;
    if (count > best.count) best = { start, count };
  }

  const end = best.start + EXCERPT_WORDS;
  const passage = words.map((word, i) => (found[i] ? `<mark>${word}</mark>` : word)).slice(best.start, end);
  if (best.start > 0) passage.unshift('…');
  if (end < words.length) passage.push('…');
  return passage.join(' ');
}

/**
 * Returns how strongly a section is about each of its terms. Repetitions count less and less, as in BM25.
 * @param {string[]} body
 * @param {string[]} heading
 * @param {string[]} page the terms of the page's title
 */
function strengths(body, heading, page) {
  /** @type {Map<string, number>} */
  const counts = new Map([...heading, ...page].map((term) => [term, 0]));
  for (const term of body) counts.set(term, (counts.get(term) ?? 0) + 1);

  const damping = 1 + body.length / LONG_SECTION_TERMS;
  /** @type {Map<string, number>} */
  const result = new Map();
  for (const [term, count] of counts) {
    let strength = count / (count + damping);
    if (heading.includes(term)) strength += TITLE_WEIGHT;
    if (page.includes(term)) strength += PAGE_TITLE_WEIGHT;
    result.set(term, strength);
  }
  return result;
}

class SiteSearch {
  /** @param {Section[]} sections */
  constructor(sections) {
    this.sections = Object.fromEntries(sections.map((section) => [section.location, section]));
    this.size = sections.length;
    /** @type {Map<string, {weight: number, title: Set<string>, text: Set<string>}>} */
    this.summaries = new Map();
    /** @type {Map<string, Map<string, number>>} each term's strength in each section that has it */
    this.index = new Map();

    let cornerCasesOf = '';
    for (const { location, title, text, boost = 1 } of sections) {
      // Sections come in order, and the corner cases reach to the end of their page.
      if (location.endsWith('#corner-cases')) cornerCasesOf = pageOf(location);
      const weight = pageOf(location) === cornerCasesOf ? CORNER_CASE_WEIGHT : 1;
      const heading = termsOf(withoutTags(title));
      const body = termsOf(withoutTags(text));
      const page = termsOf(withoutTags(this.sections[pageOf(location)].title));
      for (const [term, strength] of strengths(body, heading, page)) {
        const places = this.index.get(term) ?? new Map();
        places.set(location, strength);
        this.index.set(term, places);
      }
      this.summaries.set(location, {
        weight: boost * weight,
        title: new Set(pairsOf(heading)),
        text: new Set(pairsOf(body)),
      });
    }
  }

  /** @param {number} count the sections that have a term */
  rarity(count) {
    return Math.log(1 + this.size / (count + 1));
  }

  /**
   * Returns each section's best score for a term or one of its synonyms. The term may be an unfinished word.
   * @param {string} term
   * @param {boolean} isLast whether the reader may still be typing it
   * @param {Set<string>} matched receives the terms that were found
   */
  scores(term, isLast, matched) {
    const synonyms = SYNONYMS.filter((group) => group.includes(term)).flat();
    const weights = new Map(synonyms.map((synonym) => [synonym, SYNONYM_WEIGHT]));
    weights.set(term, 1);
    if (isLast) {
      const completions = [...this.index.keys()].filter((known) => known.startsWith(term) && !weights.has(known));
      completions.forEach((completion) => weights.set(completion, PREFIX_WEIGHT));
    }
    const withAny = new Set([...weights.keys()].flatMap((variant) => [...(this.index.get(variant)?.keys() ?? [])]));
    // A rare word for a common thing, such as "computer" for "node", says no more than the common word.
    const importance = this.rarity(withAny.size) * (synonyms.length > 0 ? VOCABULARY_WEIGHT : 1);

    /** @type {Map<string, number>} */
    const best = new Map();
    for (const [variant, weight] of weights) {
      const places = this.index.get(variant);
      if (!places) continue;
      matched.add(variant);
      for (const [location, strength] of places) {
        best.set(location, Math.max(best.get(location) ?? 0, strength * weight * importance));
      }
    }
    return best;
  }

  /**
   * Returns the best sections, first to last. A section gains by having more of the question's terms.
   * @param {string} question
   * @returns {Hit[]}
   */
  hits(question) {
    const terms = [...new Set(termsOf(question))];
    const unfinished = /\w$/.test(question) ? terms.at(-1) : undefined;
    /** @type {Set<string>} */
    const matched = new Set();
    const scores = terms.map((term) => this.scores(term, term === unfinished, matched));

    const pairs = pairsOf(terms);
    const hits = [];
    for (const [location, { weight, title, text }] of this.summaries) {
      const found = scores.flatMap((ofTerm) => ofTerm.get(location) ?? []);
      if (found.length === 0) continue;
      const sum = found.reduce((a, b) => a + b);
      const phrases = pairs.filter((pair) => title.has(pair)).length + pairs.filter((pair) => text.has(pair)).length;
      const score = weight * sum * (1 + PAIR_WEIGHT * phrases);
      hits.push({ ...this.sections[location], score, terms: {} });
    }
    hits.sort((a, b) => b.score - a.score);
    return hits.slice(0, MAX_HITS).map((hit) => ({
      ...hit,
      title: excerpt(hit.title, matched),
      text: `<p>${excerpt(hit.text, matched)}</p>`,
    }));
  }

  /**
   * Returns a group for each hit, because the theme folds away all but the best hit of a group. The theme needs
   * the page's first section in each group, as its heading.
   * @param {string} question
   * @returns {Hit[][]}
   */
  results(question) {
    return this.hits(question).map((hit) => {
      const page = pageOf(hit.location);
      if (hit.location === page) return [hit];
      return [hit, { ...this.sections[page], text: '', score: 0, terms: {} }];
    });
  }
}

let siteSearch = new SiteSearch([]);

addEventListener('message', ({ data: message }) => {
  if (message.type === SETUP) {
    siteSearch = new SiteSearch(message.data.docs);
    postMessage({ type: READY });
  } else if (message.type === QUERY) {
    postMessage({ type: RESULT, data: { items: siteSearch.results(message.data) } });
  }
});
