// Numbers and times as people read them. What writes them is made once: making it takes a
// hundred times as long as using it, and a page has thousands of them.

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export function bytes(n) {
  let i = 0;
  while (n >= 1024 && i < units.length - 1) {
    n /= 1024;
    i++;
  }
  return (i === 0 || n >= 100 ? Math.round(n) : n.toFixed(1)) + ' ' + units[i];
}

const digits = new Intl.NumberFormat('en');
export const number = (n) => digits.format(n);

const order = new Intl.Collator('en', { numeric: true });
// inOrder sorts node9 before node10.
export const inOrder = (a, b) => order.compare(a, b);

export const count = (n, one, many) => number(n) + ' ' + (n === 1 ? one : many || one + 's');

// span writes a length of time, given in milliseconds.
export function span(ms) {
  if (ms < 1) return ms > 0 ? '<1 ms' : '0 s';
  if (ms < 1000) return Math.round(ms) + ' ms';
  const s = ms / 1000;
  if (s < 10) return s.toFixed(1) + ' s';
  if (s < 60) return Math.round(s) + ' s';
  if (s < 3600) return Math.floor(s / 60) + ' min ' + Math.floor(s % 60) + ' s';
  if (s < 86400) return Math.floor(s / 3600) + ' h ' + Math.floor((s % 3600) / 60) + ' min';
  return Math.floor(s / 86400) + ' d ' + Math.floor((s % 86400) / 3600) + ' h';
}

export const nanos = (ns) => span(ns / 1e6);

export const percent = (part, all) => (all > 0 ? Math.min(100, (100 * part) / all) : 0);

const timeOfDay = new Intl.DateTimeFormat([], { hour: '2-digit', minute: '2-digit', second: '2-digit' });
const date = new Intl.DateTimeFormat();

// clock is the time of day, with the date when that is not today's.
export function clock(text) {
  const d = new Date(text);
  return (d.toDateString() === new Date().toDateString() ? '' : date.format(d) + ' ') + timeOfDay.format(d);
}

// withClockTimes converts the times in a node's message to the browser's time zone. It leaves those in the names
// of jobs alone.
export function withClockTimes(text) {
  const quoteOrTime = /"(?:[^"\\]|\\.)*"|( (?:at|since|until) )(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)/g;
  return text.replace(quoteOrTime, (match, preposition, time) => (Date.parse(time) ? preposition + clock(time) : match));
}

export const shortID = (id) => id.slice(-8);
