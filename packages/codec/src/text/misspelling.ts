import { editDistance } from './nearest.js';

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
