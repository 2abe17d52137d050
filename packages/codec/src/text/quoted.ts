import { printable } from './safe-text.js';

const LENGTH_MAX = 64;

/** A name or key in an error: cut, since a batch may be refused a thousand of them. */
export function quoted(text: string): string {
  if (text.length <= LENGTH_MAX) return printable(JSON.stringify(text));
  return `${printable(JSON.stringify(text.slice(0, LENGTH_MAX)))}…`;
}
