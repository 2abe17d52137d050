/** Mutants in key groups. The simulator's clients use none, so only the named tests find them. */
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
    find: 'changingKeys: store.changingKeys() || undefined,',
    put: 'changingKeys: undefined,',
  },
  {
    name: 'regroup-loses-counts',
    breaks: 'a change of the key groups forgets how many keys each slot has',
    test: 'a snapshot keeps the groups and a change in progress',
    find: 'this.slotCounts.change(pages.peek(record), 1);',
    put: 'pages.peek(record);',
  },
];
