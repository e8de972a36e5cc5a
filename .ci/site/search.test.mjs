// Tests the search worker and the index of a built site: node .ci/site/search.test.mjs SITE_DIR
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import test from 'node:test';
import { runInThisContext } from 'node:vm';

const site = process.argv[2];
const workers = `${site}/assets/javascripts/workers`;
const worker = readdirSync(workers).find((name) => name.endsWith('.js'));

let receive, reply;
globalThis.addEventListener = (_, listener) => (receive = listener);
globalThis.postMessage = (message) => (reply = message);
runInThisContext(readFileSync(`${workers}/${worker}`, 'utf8'));
receive({ data: { type: 0, data: JSON.parse(readFileSync(`${site}/search/search_index.json`, 'utf8')) } });

function firstPages(question) {
  receive({ data: { type: 2, data: question } });
  return reply.data.items.slice(0, 3).map(([best]) => best.location.split('#')[0]);
}

for (const [name, question, page] of [
  ['a question', 'Which ports do I need to open in the firewall?', 'manual/networks.html'],
  ['other word forms', 'closing laptops', 'manual/laptops.html'],
  ['a synonym', 'RAM?', 'reference/resources.html'],
  ['an idiom', 'every Tuesday', 'reference/schedules.html'],
  ['a flag', '--after-any', 'reference/schedules.html'],
  ['an unfinished word', 'snakem', 'reference/snakemake.html'],
]) {
  test(`${name} finds its page`, () => {
    const pages = firstPages(question);
    assert.ok(pages.includes(page), `"${question}" found ${pages}, but not ${page}`);
  });
}

test('a section is not hidden behind another of its page', () => {
  const pages = firstPages('tailscale firewall');
  assert.deepEqual(pages.slice(0, 2), ['manual/networks.html', 'manual/networks.html']);
});

test('stop words and punctuation find nothing', () => {
  for (const question of ['', 'how do I', '-- ^"*:']) {
    assert.deepEqual(firstPages(question), []);
  }
});
