import { escaped } from './html.js';

export const PRODUCTS = ['kettle', 'mug', 'teapot'];
export const WRITERS = { a: 'Instance A', b: 'Instance B', sql: 'Plain SQL' };

export interface Change {
  id: string;
  price: number;
  writer: keyof typeof WRITERS;
}

export interface Visit {
  url: string;
  /** The content of the page, which its instance has escaped. */
  html: string;
  outcome: string;
  ms: number;
}

function option(value: string, label: string, selected: string): string {
  return `<option value="${value}"${value === selected ? ' selected' : ''}>${label}</option>`;
}

function form({ id = 'mug', price = 11, writer = 'a' }: Partial<Change>): string {
  const products = PRODUCTS.map((one) => option(one, one, id));
  const writers = Object.entries(WRITERS).map(([one, label]) => option(one, label, writer));
  return `<form method="post" action="/">
    <label>Product <select name="id">${products.join('')}</select></label>
    <label>New price <input name="price" type="number" min="0.01" max="1000000" step="0.01"
      value="${price.toFixed(2)}" required></label>
    <label>Write through <select name="writer">${writers.join('')}</select></label>
    <button>Change price</button>
    <a href="/">Reload pages</a>
  </form>`;
}

function notice({ writer }: Partial<Change>): string {
  if (writer === undefined) return 'Change a price, and see which pages are loaded again.';
  if (writer !== 'sql') return `${WRITERS[writer]} has saved the price with an ordinary UPDATE.`;
  return 'The UPDATE bypassed both instances. They show its price all the same.';
}

function column(visits: Visit[], index: number): string {
  const name = index === 0 ? WRITERS.a : WRITERS.b;
  const cards = visits.map(({ url, html, outcome, ms }) => {
    const path = escaped(new URL(url).pathname);
    return `<article aria-label="${path}" class="${escaped(outcome)}">
      <header><a href="${escaped(url)}">GET ${path}</a> <small>${ms.toFixed(1)} ms</small>
        <strong>${escaped(outcome)}</strong></header>
      ${html}
    </article>`;
  });
  return `<section aria-label="${name}"><h2>${name}</h2>${cards.join('')}</section>`;
}

export function renderDashboard(columns: Visit[][], change: Partial<Change>): string {
  return `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Cashe shop</title>
<link rel="stylesheet" href="/dashboard.css">
<main>
  <h1>Two instances, no invalidation code</h1>
  <p>Each instance caches this shop's pages for an hour. Cashe knows which rows they came from.</p>
  ${form(change)}
  <p role="status">${notice(change)}</p>
  <div class="instances">${columns.map(column).join('')}</div>
  <p>Hits run none of a page's queries. Instance A is visited first, so B can reuse its results.</p>
</main>`;
}
