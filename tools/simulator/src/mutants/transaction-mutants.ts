/** Mutants of transactions and tag invalidation. */
import type { Mutant } from './mutant.js';

export const transactionMutants: readonly Mutant[] = [
  {
    name: 'transaction-in-parts',
    breaks: "a transaction's writes evict keys that it reads later",
    test: 'evicts other keys to fit its writes, never its own',
    find: "for (const step of ops) if (step.kind === 'get') engine.use(step);",
    put: '',
  },
  {
    name: 'tag-outlives',
    breaks: 'keys with an invalidated tag stay readable until their memory is reclaimed',
    test: 'hides its current keys from every kind of op',
    find: 'if (this.tags.isInvalid(record) || this.databases.isFlushed(record)) return true;',
    put: 'if (this.databases.isFlushed(record)) return true;',
  },
];
