import { expect, it } from '@jest/globals';
import { WatchRegistry } from '../../src/commands/watch-registry.js';

function registryWith(keyCount: number, padding = '') {
  let listener: (kind: string, key: string) => void;
  const changes = {
    listen: (given) => {
      listener = given;
    },
  };
  // This store cannot tell anything.
  const keys = { view: () => ({ lookup: () => undefined }), layout: () => '0.0' };
  const registry = new WatchRegistry({ group: 0, term: 1, leads: true }, keys, changes, 0);
  const stamp = registry.register('first');
  const watchMore = (prefix: string) => {
    for (let at = 0; at < keyCount; at++) registry.register(prefix + at + padding);
  };
  watchMore('a');
  const state = () => registry.stateOf('first', stamp);
  return { registry, watchMore, state, change: () => listener('set', 'first') };
}

it('keeps a key among many others until it changes', () => {
  const { registry, state, change } = registryWith(100_000);
  registry.tick(61_000);
  registry.tick(122_000);
  expect(state()).toBe('unchanged');
  change();
  expect(state()).toBe('changed');
  registry.register('first');
  expect(state()).toBe('changed');
});

it.each([true, false])('keeps an old key among many only if watched again: %s', (isRenewed) => {
  const { registry, state, watchMore } = registryWith(66_000);
  registry.tick(61_000);
  if (isRenewed) registry.register('first');
  watchMore('b');
  registry.tick(62_000);
  expect(state()).toBe('unchanged');
  registry.tick(122_000);
  expect(state()).toBe(isRenewed ? 'unchanged' : 'unknown');
});

it('drops the oldest keys at its memory limit', () => {
  expect(registryWith(2200, 'x'.repeat(16_000)).state()).toBe('unknown');
});
