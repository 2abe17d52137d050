/** Mutants (deliberate bugs) in how large entries are logged in parts, and large replies kept. */
import type { Mutant } from './mutant.js';

export const partMutants: readonly Mutant[] = [
  {
    name: 'parts-survive-term',
    breaks: 'staged parts outlive the no-op of a new leader',
    test: "is discarded by a new leader's no-op after",
    find: 'this.advanceTo(index); this.staged.discard();',
    put: 'this.advanceTo(index);',
    isSimulated: false,
  },
  {
    name: 'parts-not-in-snapshot',
    breaks: 'a replica that restores a snapshot taken between two parts loses the entry',
    test: 'is completed on a snapshot that was taken after',
    find: 'this.parts = [...source.staged.parts];',
    put: 'this.parts = [];',
  },
  {
    name: 'large-reply-not-kept',
    breaks: 'a reply that is too large to log is lost even without a failover',
    test: 'is returned, also to a retry, without being logged',
    find: 'if (unlogged.length > 0) round.queue.unlogged.keep(unlogged);',
    put: '',
    isSimulated: false,
  },
  {
    name: 'long-apply-unannounced',
    breaks: 'a very large change is applied without a pause, which causes an election',
    test: 'is applied in an announced pause on every node',
    find: 'if (effects <= EFFECTS_MAX && bytes < STALLING_BYTES_MIN) return true;',
    put: 'if (effects >= 0) return true;',
    isSimulated: false,
  },
];
