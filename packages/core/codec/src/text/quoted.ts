import { printable } from './safe-text.js';

const LENGTH_MAX = 64;

/** Quotes a name or key for an error message. Truncates it, as one batch can cause 1,024 errors. */
export function quoted(text: string): string {
  if (text.length <= LENGTH_MAX) return printable(JSON.stringify(text));
  return `${printable(JSON.stringify(text.slice(0, LENGTH_MAX)))}…`;
}
