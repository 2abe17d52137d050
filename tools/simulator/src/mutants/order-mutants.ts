/** Mutants (deliberate bugs) in how the SDK keeps the order of its calls when some are resent. */
import type { Exchange, Mutant } from './mutant.js';

/** Without this edit, a write that another bug lets a later one overtake would merely fail. */
const resendsOvertaken: Exchange = {
  find: 'if (isOrderedWrite(call) && overtakers.includes(call, call.position)) {',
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
    name: 'sent-behind-skipped-command',
    breaks: 'a write is sent while an earlier command on its key may still be skipped',
    test: 'sends the skipped rest of a batch again, ahead of later calls',
    isSimulated: false,
    find: 'if (call.isForAll || usesOf(sent).includes(call)) return true;',
    put: '',
    also: resendsOvertaken,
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
    name: 'read-not-held',
    breaks: 'a read does not wait for the earlier writes of its key',
    test: 'holds a read until the redirected write has run',
    find: 'for (const key of keys) found ??= latest(this.#byKey.get(key), read);',
    put: '',
  },
  {
    name: 'read-passes-invalidation',
    breaks: 'a read does not wait for an earlier invalidation or clear',
    test: 'have the results of awaited ones through failovers',
    isSimulated: false,
    find: 'let found = latest(this.#spread, read, this.#spreadAffects);',
    put: 'let found = latest(undefined, read);',
  },
  {
    name: 'read-passes-transaction',
    breaks: 'a read does not wait for an earlier transaction, script or flush',
    test: 'have the results of awaited ones through failovers',
    isSimulated: false,
    find: 'if (this.#bySlot.size === 0) return found;',
    put: 'if (this.#bySlot.size >= 0) return found;',
  },
  {
    name: 'mixed-batch-runs-on',
    breaks: 'the leader runs the key-value writes that follow a skipped command',
    test: 'ends a mixed batch at a skipped command',
    isSimulated: false,
    find: 'if (write.isMixed && !isWhole) budget.exhaust();',
    put: '',
  },
  {
    name: 'invalidation-spares-written',
    breaks: 'later commands of a round see a written key whose tag was invalidated',
    test: 'have the results of awaited ones through failovers',
    isSimulated: false,
    find: 'for (const key of writtenKeys) this.set(key, null);',
    put: '',
  },
];
