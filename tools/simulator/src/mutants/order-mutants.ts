/** Mutants (deliberate bugs) in how the SDK keeps the order of its calls while slots migrate. */
import type { Exchange, Mutant } from './mutant.js';

/** Without this edit, a write that another bug lets a later one overtake would merely fail. */
const resendsOvertaken: Exchange = {
  find: 'if (call.isWrite && overtakers.haveOvertaken(call)) {',
  put: 'if (false) {',
};

export const orderMutants: readonly Mutant[] = [
  {
    name: 'rerouted-by-scan',
    breaks: 'a scan changes a route without holding later calls behind those at the old shard',
    test: 'holds later writes behind pending ones',
    find: 'this.learn(slot, requested.map[slot]!);',
    put: 'this.confirm(slot, requested.map[slot]!);',
    also: resendsOvertaken,
  },
  {
    name: 'overtaken-write-resent',
    breaks: 'after an aborted migration, a rejected write is resent although a later one has run',
    test: 'does not resend a write if a later one succeeds',
    ...resendsOvertaken,
  },
  {
    name: 'no-probe',
    breaks: 'writes are pipelined to a shard that may not serve their slot yet',
    test: 'redirects the rejected ops and the ops called after them',
    find: 'this.#unconfirmed.add(slot);',
    put: '',
    also: resendsOvertaken,
  },
  {
    name: 'early-read-returned',
    breaks: 'a read is not repeated although an earlier write was redirected',
    test: 'repeats a read that was served without the redirected write',
    find: '} else if (call.isEarly) {',
    put: '} else if (false) {',
    also: resendsOvertaken,
  },
];
