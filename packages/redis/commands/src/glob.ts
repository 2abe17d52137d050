/** Glob patterns as in KEYS, SCAN and PSUBSCRIBE: `*`, `?`, `[a-z]`, `[^a]` and `\` escapes. */
import type { Bytes } from '@cashe/codec';

/** The matcher reports its work to the `charge` callback after this many comparisons. */
const COMPARISONS_PER_CHARGE = 1024;
const COMPARISONS_PER_STEP = 16;

/**
 * Takes O(pattern × text) time at worst, because it only ever backtracks to the last `*`. `charge`
 * receives the work in steps, as for `CommandContext.charge`, and may throw to end the match.
 */
export function globMatches(pattern: Bytes, text: Bytes, charge: (steps: number) => void): boolean {
  let at = 0;
  let star = -1;
  let starText = 0;
  let work = 0;
  for (let textAt = 0; textAt < text.length; ) {
    if (++work >= COMPARISONS_PER_CHARGE) {
      charge(work / COMPARISONS_PER_STEP);
      work = 0;
    }
    if (pattern[at] === '*') {
      star = ++at;
      starText = textAt;
      continue;
    }
    const next = at < pattern.length ? matchOne(pattern, at, text[textAt]!) : 0;
    work += Math.max(0, Math.abs(next) - at);
    if (next > 0) {
      at = next;
      textAt++;
    } else if (star >= 0) {
      at = star;
      textAt = ++starText;
    } else {
      charge(work / COMPARISONS_PER_STEP);
      return false;
    }
  }
  for (; pattern[at] === '*'; work++) at++;
  charge(work / COMPARISONS_PER_STEP);
  return at === pattern.length;
}

/** Returns the end of the pattern's token at `start`, negated if the token does not match. */
function matchOne(pattern: Bytes, start: number, char: string): number {
  const token = pattern[start];
  if (token === '?') return start + 1;
  if (token === '[') return matchClass(pattern, start + 1, char);
  const at = token === '\\' && start + 1 < pattern.length ? start + 1 : start;
  return pattern[at] === char ? at + 1 : -(at + 1);
}

/** A class without its closing bracket extends to the end of the pattern. */
function matchClass(pattern: Bytes, start: number, char: string): number {
  const isNegated = pattern[start] === '^';
  let isMember = false;
  let at = isNegated ? start + 1 : start;
  for (; at < pattern.length && pattern[at] !== ']'; at++) {
    if (pattern[at] === '\\' && at + 1 < pattern.length) {
      if (pattern[++at] === char) isMember = true;
    } else if (pattern[at + 1] === '-' && at + 2 < pattern.length) {
      const [from, to] = [pattern[at]!, pattern[at + 2]!];
      if ((char >= from && char <= to) || (char >= to && char <= from)) isMember = true;
      at += 2;
    } else if (pattern[at] === char) isMember = true;
  }
  const end = Math.min(at + 1, pattern.length);
  return isMember !== isNegated ? end : -end;
}

/** Returns the only text that the pattern matches, or undefined if it has a wildcard. */
export function literalOf(pattern: Bytes): Bytes | undefined {
  let literal = '';
  for (let at = 0; at < pattern.length; at++) {
    const char = pattern[at]!;
    if (char === '*' || char === '?' || char === '[') return undefined;
    literal += char === '\\' && at + 1 < pattern.length ? pattern[++at] : char;
  }
  return literal;
}
