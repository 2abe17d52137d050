/** Reads and updates the Markdown table that holds the latest result of each mutant. */
import type { Verdict } from './hunt.js';
import type { Mutant } from './mutant.js';
import type { Trial } from './trial.js';

const HEAD = '| mutant | what breaks | stands for | seed | s | what the simulator says | test |';
const RULE = '|---|---|---|---|---|---|---|';
const NONE = '–';
const SAYS_CHARACTERS_MAX = 110;

/** Names of the mutants that the table records as killed, by a seed or by their current test. */
export function seenIn(document: string, mutants: readonly Mutant[]): string[] {
  const seen = rowsIn(document).filter((row) => {
    const [seed, , , test] = outcomeIn(row);
    const named = mutants.find(({ name }) => name === nameOf(row))?.test;
    return seed !== NONE || (named !== undefined && test === cell(named));
  });
  return seen.map(nameOf);
}

/** Returns the document with the rows for `trials` updated and rows of deleted mutants removed. */
export function withTrials(
  document: string,
  mutants: readonly Mutant[],
  trials: readonly Trial[],
): string {
  const old = rowsIn(document);
  const rows = new Map(old.map((row) => [nameOf(row), row]));
  for (const trial of trials) {
    const { name } = trial.mutant;
    rows.set(name, rowOf(trial, rows.get(name)));
  }
  const table = mutants.flatMap(({ name }) => rows.get(name) ?? []);
  const start = document.indexOf(HEAD);
  const end = start + [HEAD, RULE, ...old, ''].join('\n').length;
  return document.slice(0, start) + [HEAD, RULE, ...table, ''].join('\n') + document.slice(end);
}

/** Keeps the old cells for any part (seeds or test) that this trial did not run. */
function rowOf({ mutant, seeds, test }: Trial, before: string | undefined): string {
  const { name, breaks, standsFor } = mutant;
  const old = before === undefined ? [NONE, NONE, NONE, NONE] : outcomeIn(before);
  const seedCells = seeds === undefined ? old.slice(0, 3) : cellsOf(seeds);
  const seenBy = test === true ? cell(mutant.test ?? NONE) : NONE;
  const last = test === undefined ? old[3] : seenBy;
  return `| ${[`\`${name}\``, cell(breaks), standsFor, ...seedCells, last].join(' | ')} |`;
}

function cellsOf(seeds: Verdict): string[] {
  const seconds = String(Math.ceil(seeds.cpuMs / 1000));
  return seeds.kind === 'died'
    ? [String(seeds.seed), seconds, cell(seeds.says)]
    : [NONE, seconds, `nothing in ${seeds.seeds} seeds`];
}

function cell(text: string): string {
  const [line = ''] = text.split('\n');
  const escaped = line.replaceAll('|', '\\|').replaceAll('<', '&lt;');
  if (escaped.length <= SAYS_CHARACTERS_MAX) return escaped;
  return `${escaped.slice(0, SAYS_CHARACTERS_MAX - 1)}…`;
}

function rowsIn(document: string): string[] {
  const start = document.indexOf(HEAD);
  if (start < 0) throw new Error(`the document has no table with this header: ${HEAD}`);
  const lines = document.slice(start).split('\n').slice(2);
  const end = lines.findIndex((line) => !line.startsWith('|'));
  return end < 0 ? lines : lines.slice(0, end);
}

/** The result cells: seed, seconds, failure message and test. */
function outcomeIn(row: string): string[] {
  return row.slice(2, -2).split(' | ').slice(3);
}

function nameOf(row: string): string {
  return /^\| `([^`]+)`/.exec(row)?.[1] ?? '';
}
