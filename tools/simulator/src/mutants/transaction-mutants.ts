/** Bugs of transactions and tags. */
import type { Mutant } from './mutant.js';

export const transactionMutants: readonly Mutant[] = [
  {
    name: 'transaction-in-parts',
    breaks: 'evictions for the first writes of a transaction take its later reads',
    standsFor: 'R13',
    test: 'evicts other keys to fit its writes, never its own',
    find: "for (const step of ops) if (step.kind === 'get') engine.use(step);",
    put: '',
  },
  {
    name: 'tag-outlives',
    breaks: 'keys whose tag was invalidated are there until their memory is given back',
    standsFor: 'R60',
    test: 'hides its current keys from every kind of op',
    find: 'if (this.tags.isInvalid(record)) return true;',
    put: '',
  },
];
