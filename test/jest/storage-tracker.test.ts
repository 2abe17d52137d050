import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from '@jest/globals';

const { trackStorages } = require('./storage-tracker.cjs');

it('disables the storages that were used, until they are used again', () => {
  class Storage extends AsyncLocalStorage<string> {}
  const disableStorages = trackStorages(Storage);
  const storage = new Storage();
  storage.run('first', () => {
    expect(storage.getStore()).toBe('first');
    disableStorages();
    expect(storage.getStore()).toBeUndefined();
  });
  expect(storage.run('second', () => storage.getStore())).toBe('second');
});
