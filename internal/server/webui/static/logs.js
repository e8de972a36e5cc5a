// What a job's programs wrote to standard error: of runs that have ended, or as they write.

import { h, name } from './dom.js';
import { count, nanos } from './format.js';

const maxHeard = 64 << 10; // letters that are kept of what is followed

// logsView shows logs: a list, of which act.unfold opens one, or what is followed.
export function logsView(logs, names, act, ended) {
  const button = (text, what, busy) => h('button', { onclick: what, disabled: busy }, text);
  return h('section', { key: 'logs', 'aria-labelledby': 'logs' },
    h('h2', { id: 'logs' }, 'Logs'),
    h('p', null, button('All runs', () => act.logs(false), logs.busy), ' ', button('Failed runs', () => act.logs(true), logs.busy), ' ',
      !ended && button(logs.heard === undefined ? 'Follow' : 'Stop following', act.follow, logs.busy), logs.busy && ' Fetching logs…'),
    logs.error && h('p', { class: 'box bad', role: 'alert' }, logs.error),
    logs.heard !== undefined && h('pre', { key: 'heard', id: 'heard', role: 'log', tabindex: '0', 'aria-label': 'Live task output' }, logs.heard || 'No output yet.'),
    logs.list && !logs.list.length && h('p', { class: 'quiet' }, logs.failed ? 'No run has failed.' : 'Nothing was written to standard error.'),
    logs.list && logs.list.slice(0, logs.shown).map((e, i) => entry(e, i, names, act)),
    logs.list && logs.list.length > logs.shown && h('p', null, button('Show more', act.more)),
    logs.more && h('p', { class: 'quiet' }, 'To see the remaining logs, run ', h('code', null, 'meshnode job logs JOB')));
}

// entry has its text on the page only while it is open: there may be megabytes.
function entry(e, i, names, act) {
  return h('details', { key: 'log' + i, open: e.open, ontoggle: (event) => act.unfold(e, event.target.open) },
    h('summary', null, `${e.task} (`, name(e.stage), ') on ', name(names.short(e.worker)), ', ', nanos(e.took_ns), e.failed && h('span', { class: 'failed' }, ' failed'),
      e.commands_failed > 0 && h('span', { class: 'failed' }, ` ${count(e.commands_failed, 'command')} failed`), e.discarded && ' (does not count)'),
    e.open && e.failed && h('pre', { class: 'bad', tabindex: '0' }, names.in(e.failed)), e.open && e.log && h('pre', { tabindex: '0' }, e.log));
}

// hear adds a part of a log to what was heard, as meshnode job logs -f prints it.
export function hear(heard, part, names) {
  const who = `${part.task} ${names.short(part.worker)}: `;
  let text = part.text.replace(/\n$/, '').split('\n').filter((l) => l || part.text).map((l) => who + l + '\n').join('');
  if (part.failed) text += who + 'failed: ' + names.in(part.failed) + '\n';
  heard += text;
  return heard.length > maxHeard ? heard.slice(heard.indexOf('\n', heard.length - maxHeard) + 1) : heard;
}
