/** Mutants in key groups. */
import type { Mutant } from './mutant.js';

export const keyGroupMutants: readonly Mutant[] = [
  {
    name: 'regroup-serves-changing-keys',
    breaks: 'a key is written to its old shard after that shard has accepted new key groups',
    test: 'lets no write create a key in its old shard',
    find: 'return this.has(key) && !this.keys.isChangingAt(key);',
    put: 'return this.has(key);',
  },
  {
    name: 'regroup-strands-keys',
    breaks: 'the key groups change although a shard stores a key that they move',
    test: 'is accepted only if it moves no stored key',
    find: 'changingKeys: store.changingKeys(),',
    put: 'changingKeys: 0,',
  },
  {
    name: 'regroup-counts-twice',
    breaks: 'a key that is written during a recount is counted twice',
    test: 'keys that change during a recount are counted once',
    find: 'else if (!this.#recountsSlots) this.#add(key, by, 0);',
    put: 'else this.#add(key, by, by);',
  },
];
