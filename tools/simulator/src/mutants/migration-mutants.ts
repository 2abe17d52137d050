/** Mutants in each step of the slot migration, which carries out merges and splits. */
import type { Mutant } from './mutant.js';

export const migrationMutants: readonly Mutant[] = [
  {
    name: 'import-over-strays',
    breaks: 'an import begins although the copies of an aborted one remain',
    test: 'cannot be opened with a chunk missing',
    find: 'isIdle && !hasStrays && end > first',
    put: 'isIdle && end > first',
  },
  {
    name: 'import-serves-early',
    breaks: 'the target serves slots that it is still importing',
    test: 'arrive with the final state of their keys',
    find: 'this.#with(first, end, group), taking: begun',
    put: 'this.#with(first, end, this.#own), taking: begun',
  },
  {
    name: 'hand-off-keeps-serving',
    breaks: 'the source serves slots that it has handed off',
    test: 'arrive with the final state of their keys',
    find: '...this.#assigned(given, group), giving: given',
    put: '...state, giving: given',
  },
  {
    name: 'open-before-hand-off',
    breaks: 'the target opens slots that the source still serves',
    test: 'open in the turn of the last chunk',
    find: 'source.store.slots.state.giving?.attempt === attempt;',
    put: 'true;',
  },
  {
    name: 'open-without-chunk',
    breaks: 'the target opens slots although a chunk of their keys is missing',
    test: 'cannot be opened with a chunk missing',
    find: 'taking?.attempt !== attempt || taking.portions !== portions',
    put: 'taking?.attempt !== attempt',
  },
  {
    name: 'open-lowers-revision',
    breaks: "a key's revision falls when its slot moves",
    test: 'arrive with the final state of their keys',
    find: 'store.engine.revision = Math.max(store.engine.revision, control.revision);',
    put: '',
  },
  {
    name: 'clean-up-skipped',
    breaks: 'the source keeps old copies, which revive when their slots return',
    test: 'is followed by a clean-up',
    find: 'if (hasStrays) return this.#sweep(source);',
    put: "if (hasStrays) return this.#take(source, 'clean', nothing);",
  },
  {
    name: 'abort-skips-target',
    breaks: 'the source takes back slots that the target can still open',
    test: 'is dropped in the target first',
    find: "if (taking !== undefined) return this.#take(target, 'drop', taking);",
    put: '',
  },
  {
    name: 'abort-after-open',
    breaks: 'the source takes back slots that the target has opened',
    test: 'is completed if the target has opened',
    find: "isOpen ? 'gone' : 'keep'",
    put: "'keep'",
  },
  {
    name: 'abort-orphans-slots',
    breaks: 'no shard owns the slots of an aborted migration',
    test: 'returns its slots once the target',
    find: "isOpen ? 'gone' : 'keep'",
    put: "'gone'",
  },
];
