/** Completes command names and options from the command table. */

export interface CommandInfo {
  /** In lower case. */
  readonly name: string;
  readonly summary: string;
  readonly syntax: string;
  /** The name of its reply's type. */
  readonly reply?: string;
}

interface Suggestion {
  readonly word: string;
  readonly detail: string;
  /** The line with the word completed. */
  readonly line: string;
}

const SUGGESTIONS_MAX = 8;

export function commandOf(table: readonly CommandInfo[], line: string): CommandInfo | undefined {
  const name = /\S+/.exec(line)?.[0].toLowerCase();
  return table.find((command) => command.name === name);
}

export function usageOf({ name, syntax }: CommandInfo): string {
  return `${name.toUpperCase()} ${syntax}`.trim();
}

/** Suggests completions of the line's last word. */
export function suggestionsFor(table: readonly CommandInfo[], line: string): Suggestion[] {
  const start = line.search(/(?<!\S)\S*$/);
  const [before, typed] = [line.slice(0, start), line.slice(start).toUpperCase()];
  if (typed === '') return [];
  const isName = /^\s*(help\s+)?$/i.test(before);
  const options = new Set(commandOf(table, line)?.syntax.match(/\b[A-Z][A-Z_-]+\b/g));
  const candidates = isName
    ? table.map(({ name, syntax }) => ({ word: name.toUpperCase(), detail: syntax }))
    : [...options].map((word) => ({ word, detail: '' }));
  return candidates
    .filter(({ word }) => word.startsWith(typed))
    .sort((a, b) => (a.word < b.word ? -1 : 1))
    .slice(0, SUGGESTIONS_MAX)
    .map((candidate) => ({ ...candidate, line: `${before}${candidate.word} ` }));
}
