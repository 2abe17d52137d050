import { expect, it } from '@jest/globals';
import { WatchRegistry } from '../../src/commands/watch-registry.js';

function registryWith(keyCount: number, padding = '') {
  let listener: (kind: string, key: string) => void;
  const changes = {
    listen: (given) => {
      listener = given;
    },
  };
  const registry = new WatchRegistry({ group: 0, term: 1, leads: true }, changes, 0);
  const stamp = registry.register('first');
  const watchMore = (prefix: string) => {
    for (let at = 0; at < keyCount; at++) registry.register(prefix + at + padding);
  };
  watchMore('a');
  const isWatched = () => registry.isUnchanged('first', stamp);
  return { registry, watchMore, isWatched, change: () => listener('set', 'first') };
}

it('keeps a key among many others until it changes', () => {
  const { registry, isWatched, change } = registryWith(100_000);
  registry.tick(61_000);
  registry.tick(122_000);
  expect(isWatched()).toBe(true);
  change();
  expect(isWatched()).toBe(false);
  registry.register('first');
  expect(isWatched()).toBe(false);
});

it.each([true, false])('keeps an old key among many only if watched again: %s', (isRenewed) => {
  const { registry, isWatched, watchMore } = registryWith(66_000);
  registry.tick(61_000);
  if (isRenewed) registry.register('first');
  watchMore('b');
  registry.tick(62_000);
  expect(isWatched()).toBe(true);
  registry.tick(122_000);
  expect(isWatched()).toBe(isRenewed);
});

it('drops the oldest keys at its memory limit', () => {
  expect(registryWith(2200, 'x'.repeat(16_000)).isWatched()).toBe(false);
});
