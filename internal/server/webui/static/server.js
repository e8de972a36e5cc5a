// Talks to the server of the page, with the token of the link that opened it.

let token = sessionStorage.getItem('token');

// ask is an answer of the server, or an error with what it said.
export async function ask(path, options = {}) {
  let reply;
  try {
    reply = await fetch(path, { ...options, headers: { Authorization: 'Bearer ' + token } }); // which no other website can send
  } catch {
    throw new Error('Cannot reach the server of this page. Run meshnode ui again and open the new link.');
  }
  const body = await reply.json();
  if (!reply.ok) throw Object.assign(new Error(body.error), { status: reply.status });
  return body;
}

// save requests a one-time link, and makes the browser download its file.
export async function save(path) {
  const { once } = await ask(path, { method: 'POST' });
  const link = document.createElement('a');
  link.href = '/api/download?once=' + encodeURIComponent(once);
  link.download = '';
  link.click();
}

// events are those that the server sends for as long as somebody wants them, one after
// another; the browser's own EventSource could not send the token.
export async function* events(path, signal) {
  const reply = await fetch(path, { signal, headers: { Authorization: 'Bearer ' + token, Accept: 'text/event-stream' } });
  if (!reply.ok) throw new Error((await reply.json()).error);
  const reader = reply.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const whole = (text + value).split('\n\n');
    text = whole.pop();
    for (const event of whole) yield JSON.parse(event.replace(/^data: /gm, ''));
  }
}

// enter takes the token of the link out of the address, so that it stays in no history.
export async function enter() {
  const given = new URLSearchParams(location.hash.slice(1));
  if (!given.has('token') && !given.has('once')) return;
  history.replaceState(null, '', '#' + (given.get('to') || '/')); // a link may name a job, too
  token = given.get('token') || (await ask('/api/enter', { method: 'POST', body: given.get('once') })).token;
  sessionStorage.setItem('token', token);
}
