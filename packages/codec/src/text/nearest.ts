/**
 * Returns the candidate that the user probably meant, or undefined if none is close. Uses the edit
 * distance, with a transposition as one edit (`gte` matches `get`), and allows up to a third of the
 * word's length or at least one edit. Ties go to the candidate that needs no new letters (`--tll`
 * matches `--ttl`, not `--tls`). A unique abbreviation also matches (`del`, `delete`).
 */
export function nearest(word: string, candidates: Iterable<string>): string | undefined {
  if (word.length > wordCharactersMax) return undefined;
  let best: string | undefined;
  let bestDistance = Math.max(1, Math.floor(word.length / 3)) + 1;
  const letters = new Set(word.toLowerCase());
  const all = [...candidates];
  for (const candidate of all) {
    const other = candidate.toLowerCase();
    const hasOtherLetters = [...other].some((letter) => !letters.has(letter));
    const distance = editDistance(word.toLowerCase(), other) + (hasOtherLetters ? 0.5 : 0);
    if (distance >= bestDistance) continue;
    best = candidate;
    bestDistance = distance;
  }
  return best ?? begunBy(word.toLowerCase(), all);
}

/** Returns the candidate that starts with the word, if there is exactly one. */
function begunBy(word: string, candidates: readonly string[]): string | undefined {
  if (word.length < abbreviationCharactersMin) return undefined;
  const longer = candidates.filter((candidate) => candidate.toLowerCase().startsWith(word));
  return longer.length === 1 ? longer[0] : undefined;
}

const abbreviationCharactersMin = 3;

/** Edit distance takes quadratic time, and a longer word cannot be a misspelled name. */
const wordCharactersMax = 128;

/** Returns `; did you mean X?`, or '' if no candidate is close. */
export function didYouMean(word: string, candidates: Iterable<string>): string {
  const candidate = nearest(word, candidates);
  return candidate === undefined ? '' : `; did you mean ${candidate}?`;
}

export function editDistance(from: string, to: string): number {
  let before: readonly number[] = [];
  let row = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let i = 1; i <= from.length; i += 1) {
    const next = [i];
    for (let j = 1; j <= to.length; j += 1) {
      const replaced = (row[j - 1] ?? 0) + (from[i - 1] === to[j - 1] ? 0 : 1);
      const isSwapped = i > 1 && from[i - 1] === to[j - 2] && from[i - 2] === to[j - 1];
      const swapped = isSwapped ? (before[j - 2] ?? 0) + 1 : replaced;
      next.push(Math.min(replaced, swapped, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    before = row;
    row = next;
  }
  return row[to.length] ?? 0;
}
