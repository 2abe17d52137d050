/**
 * The candidate that was probably meant, or undefined when nothing is close. Distance is
 * Levenshtein's, and two letters in the wrong order are one slip (`gte` is `get`); at most a third
 * of the word, and always one slip, may differ. Of equals the one that needs no other letters wins
 * (`--tll` is `--ttl`, not `--tls`); `del` is `delete`.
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

/** The only candidate that goes on from the word. */
function begunBy(word: string, candidates: readonly string[]): string | undefined {
  if (word.length < abbreviationCharactersMin) return undefined;
  const longer = candidates.filter((candidate) => candidate.toLowerCase().startsWith(word));
  return longer.length === 1 ? longer[0] : undefined;
}

const abbreviationCharactersMin = 3;

/** The distance costs the product of the lengths; nobody means a name with so long a word. */
const wordCharactersMax = 128;

/** `; did you mean X?` or nothing. */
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
