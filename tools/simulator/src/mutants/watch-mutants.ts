/** Mutants (deliberate bugs for mutation testing) in the handling of watches. */
import type { Mutant } from './mutant.js';

export const watchMutants: readonly Mutant[] = [
  {
    name: 'watch-hears-twice',
    breaks: 'a watch receives the same change twice',
    test: 'reports each kind of change in its range, with the previous value',
    find: 'if (isTaken) this.#advance(end);',
    put: '',
  },
  {
    name: 'watch-hides-the-past',
    breaks: 'changes that are no longer in the watch history are skipped without a gap event',
    test: 'gets a gap if no replica has the missed changes, then continues',
    find: 'const isFeed = begun instanceof ChangeFeed;',
    put: 'const isFeed = begun instanceof ChangeFeed; begun = { revision: 1, ordinal: 0 };',
  },
  {
    name: 'watch-hides-slowness',
    breaks: 'changes that a slow watcher missed are skipped without a gap event',
    test: 'that is read too slowly gets a gap and stays within its quota',
    find: 'this.#since = behind(change);',
    put: '',
  },
  {
    name: 'watch-known-to-one',
    breaks: 'a watch starts before a second replica has registered its range',
    test: 'resumes elsewhere if its node fails right after it began',
    find: 'this.#registrations.share(feed, feed.readAtMs, () => this.#respondWithHead(read));',
    put: 'this.#respondWithHead(read);',
  },
  {
    name: 'watch-out-of-touch',
    breaks: 'a partitioned node keeps its watches open and reports no changes',
    test: 'ends on a node that has lost contact with the others',
    find: 'return (this.#replica.ageMs() ?? Infinity) <= AGE_MS_MAX;',
    put: 'return true;',
  },
  {
    name: 'watch-values-run-ahead',
    breaks: 'a watch sends a current value before the older changes of its key',
    test: 'with current values never goes back, and misses nothing',
    find: 'this.#watch.catchUp(() => (this.#page === page ? this.#sendPage(page) : this.#next()));',
    put: 'if (this.#page === page) this.#sendPage(page); else this.#next();',
  },
  {
    name: 'watch-values-lag',
    breaks: 'a watch sends a current value after a newer change of its key',
    test: 'with current values never goes back, and misses nothing',
    find: 'this.#page?.values.delete(idOf(key));',
    put: 'void key;',
  },
  {
    name: 'watch-after-revocation',
    breaks: 'a watch continues after its permission is revoked',
    test: 'end it when revoked, before another change is delivered',
    find: 'const denied = this.#denialOf(read); const gap = feed.gapAfter(after);',
    put: 'const denied = undefined as ReadResult | undefined; const gap = feed.gapAfter(after);',
  },
];
