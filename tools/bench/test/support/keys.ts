/** The first `count` keys of an infinite generator. */
export function first(count: number, keys: Iterable<string>): string[] {
  const taken: string[] = [];
  for (const key of keys) {
    if (taken.length === count) break;
    taken.push(key);
  }
  return taken;
}
