// The view of a folder of the shared tree, into which files can be dropped.

import { h, name } from './dom.js';
import { bytes, clock, count, number } from './format.js';

const filesAtOnce = 200; // that are listed, until somebody wants more

// filesView shows a folder; act.upload stores files in it.
export function filesView(folder, names, act) {
  return [
    h('p', { key: 'back', class: 'back' }, h('a', { href: '#/' }, '← Overview')),
    h('section', { key: 'head', class: 'head' }, h('h1', null, 'Files'), crumbs(folder.path)),
    folder.error && h('p', { key: 'error', class: 'box bad', role: 'alert' }, folder.error),
    h('section', {
      key: 'drop', class: 'drop', 'aria-label': 'Upload files',
      ondragover: (e) => e.preventDefault(),
      ondrop: (e) => { e.preventDefault(); act.upload([...e.dataTransfer.files]); },
    },
    h('label', null, 'Drop files here, or choose files: ', h('input', { type: 'file', multiple: true, onchange: (e) => { act.upload([...e.target.files]); e.target.value = ''; } })),
    folder.busy && h('p', { role: 'status' }, folder.busy)),
    folder.files ? table(folder, names, act) : h('p', { key: 'asking', class: 'quiet' }, 'Loading…'),
  ];
}

const link = (path) => '#/files' + path.split('/').map(encodeURIComponent).join('/');

function crumbs(path) {
  const parts = path.split('/').filter(Boolean);
  return h('nav', { 'aria-label': 'Folder' }, h('a', { href: link('/') }, 'root'),
    parts.map((p, i) => [' / ', h('a', { href: link('/' + parts.slice(0, i + 1).join('/')) }, name(p))]));
}

function table(folder, names, act) {
  const shown = folder.shown || filesAtOnce;
  if (!folder.files.length) return !folder.error && h('p', { key: 'none', class: 'quiet' }, 'This folder is empty.');
  const row = (f) => {
    const last = f.path.slice(f.path.lastIndexOf('/') + 1);
    const held = f.segments ? f.segments.copies : (f.holders || []).length;
    const wanted = (f.segments || f).copies_wanted;
    const where = f.segments ? Object.entries(f.segments.holders).map(([id, n]) => names.short(id) + ' has ' + n + ' of ' + f.segments.count + ' segments')
      : (f.holders || []).map(names.short);
    return h('tr', { key: f.path },
      h('th', { scope: 'row' }, f.kind === 'folder' ? h('a', { href: link(f.path) }, name(last + '/'))
        : f.kind === 'file' ? h('button', { class: 'link', title: 'Download', onclick: () => act.download(f.path) }, name(last)) : name(last)),
      h('td', null, f.kind === 'file' ? bytes(f.size) : f.kind === 'link' ? ['→ ', name(f.target)] : ''),
      h('td', { class: held < wanted ? 'failed' : '', title: where.join(', ') }, f.kind === 'file' ? number(held) + (held < wanted ? ' of ' + wanted : '') + (f.segments ? ', spread' : '') : ''),
      h('td', null, clock(f.mod_time)));
  };
  return h('section', { key: 'list', 'aria-label': 'Folder contents' },
    h('div', { class: 'scroll' }, h('table', null,
      h('thead', null, h('tr', null, ['name', 'size', 'copies', 'modified'].map((t) => h('th', { scope: 'col' }, t)))),
      h('tbody', null, folder.files.slice(0, shown).map(row)))),
    folder.files.length > shown && h('p', null, h('button', { onclick: () => act.more(shown + filesAtOnce) }, 'Show more')),
    folder.more > 0 && folder.files.length <= shown && h('p', { class: 'quiet' }, count(folder.more, 'more', 'more') + ': ', h('code', null, 'meshnode fs ls')),
    h('p', { class: 'quiet help' }, 'Click a file to download it. To download a folder, run ', h('code', null, 'meshnode fs get PATH')));
}
