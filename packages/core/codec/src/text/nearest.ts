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

function editDistance(from: string, to: string): number {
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

const unit = /(?:ms|millis|milliseconds|secs?|seconds)$/;

/**
 * Returns the option that `name` is almost certainly a misspelling of. A match is a reason to
 * reject a call, so this is stricter than `nearest`: unrelated properties must not match.
 */
export function misspelledOption(name: string, options: Iterable<string>): string | undefined {
  const word = normalized(name);
  const stem = word.replace(unit, '');
  for (const option of options) {
    const other = normalized(option);
    if (isTypo(word, other)) return option;
    // Also match a duration with the wrong unit or none: `timeoutSeconds` or `timeout` for
    // `timeoutMs`.
    if (option.endsWith('Ms') && isTypo(stem, other.slice(0, -2))) return option;
  }
  return undefined;
}

function normalized(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, '');
}

function isTypo(word: string, option: string): boolean {
  if (word === option) return true;
  const editsMax = option.length >= 10 && word[0] === option[0] ? 2 : 1;
  if (Math.abs(word.length - option.length) > editsMax) return false;
  // Be stricter with short names, which are often one edit apart by chance: `block` and `lock`,
  // `mix` and `max`.
  if (option.length < 7 && word[0] !== option[0]) return false;
  if (option.length < 4 && word !== `${option}s` && sorted(word) !== sorted(option)) return false;
  return editDistance(word, option) <= editsMax;
}

function sorted(word: string): string {
  return [...word].sort().join('');
}
