/** Mutants (deliberate bugs) in how the leader runs Redis writes, Redis reads and WATCH. */
import type { Mutant } from './mutant.js';

export const commandMutants: readonly Mutant[] = [
  {
    name: 'round-before-applied',
    breaks: 'commands are evaluated before earlier entries are applied',
    test: 'waits until the writes that are already in the log are applied',
    find: 'if (lastIndex === store.appliedIndex) { if (this.#roundsLeft',
    put: 'if (true) { if (this.#roundsLeft',
  },
  {
    name: 'round-at-any-index',
    breaks: 'a round is applied although another entry came before it',
    test: 'is rejected whole if another entry gets into the log before it',
    find: 'if (header.evaluatedAfter !== index - 1) return rejectRound(header.envelopes);',
    put: '',
  },
  {
    name: 'round-overtakes-session',
    breaks: 'commands overtake an earlier plain batch of their session',
    test: 'keeps the order of plain batches and commands within a session',
    find: '&& !blocked.has(session) && !afterRound.has(session);',
    put: '&& !blocked.has(session);',
  },
  {
    name: 'round-repeats-retry',
    breaks: 'a retry in the same round is evaluated again',
    test: 'executes a batch once if its retry is in the same round or a later one',
    find: 'this.#pending.get(batch.session) ?? session;',
    put: 'session;',
  },
  {
    name: 'round-ignores-gap',
    breaks: 'a batch is evaluated although an earlier one of its session is missing',
    test: 'hides the writes of a batch that its session rejects from later commands',
    find: 'if (sequence > Math.max(appliedSequence + 1, first)) return false;',
    put: '',
  },
  {
    name: 'round-before-ttl-restart',
    breaks: 'commands are evaluated while TTLs are about to restart',
    test: 'does not run before TTLs have been restarted after a restart of all nodes',
    find: 'if (clusterClock.isProvisional) { // TTLs are about',
    put: 'if (false) { // TTLs are about',
  },
  {
    name: 'round-after-eviction',
    breaks: "a round's effects are applied after the entry has expired and evicted keys",
    test: 'edits a key that the same entry would evict after a limit was lowered',
    find: 'const round = decoded.outcomes &&',
    put: `expireBatch(engine, EXPIRE_PER_ENTRY_MAX);
      shrinkBatch(engine, EVICTIONS_PER_ENTRY_MAX);
      const round = decoded.outcomes &&`,
  },
  {
    name: 'round-evicts-midway',
    breaks: "a command's effects evict a key that a later command of the round has read",
    test: 'applies its effects before anything is evicted',
    find: 'const effects = changes[index]!; engine.revision++;',
    put: `const effects = changes[index]!;
      engine.endEffects(EVICTIONS_PER_ENTRY_MAX);
      engine.beginEffects();
      engine.revision++;`,
  },
  {
    name: 'round-overfills',
    breaks: 'a round ignores the memory that its earlier commands have taken',
    test: 'rejects only the command that does not fit under noeviction',
    find: 'this.#entriesLeft -= entries;',
    put: '',
  },
  {
    name: 'query-unlogged-expiry',
    breaks: 'a command reports an expiry that a later leader could undo',
    test: 'reports a key as expired only after the log has recorded that',
    find: "if (queries?.metUnloggedExpiry) return 'unloggedExpiry';",
    put: '',
  },
  {
    name: 'watch-misses-round',
    breaks: 'EXEC runs although a command earlier in its round changed a watched key',
    test: 'sees a change earlier in the same round',
    find: "if (this.overlay.hasVisibleChange(stored)) return 'changed';",
    put: '',
  },
  {
    name: 'watch-outlives-leader',
    breaks: "EXEC trusts another client's registration with a new leader",
    test: 'sees a change that a new leader has not registered',
    find: 'if (leadership === this.#leadership) {',
    put: 'if (leadership !== undefined) {',
  },
  {
    name: 'commit-of-old-delivery',
    breaks: 'a worker commits an entry that has been delivered again',
    test: 'commits writes with the acknowledgement only in the current delivery',
    find: 'if (!isArrayReply(entry) || String(entry[3]) !== deliveries) return false;',
    put: 'if (!isArrayReply(entry)) return false;',
  },
  {
    name: 'blocked-not-woken',
    breaks: 'a push does not wake the clients that wait for its key',
    test: 'are served in arrival order, one per element, also after several polls',
    find: 'for (const queue of queues.values()) this.#changed.add(queue);',
    put: 'return;',
  },
  {
    name: 'flush-spares-import',
    breaks: 'an import goes on although a flush has deleted its copies',
    test: 'in the target restarts the import if it deletes a copy',
    find: 'if (importer.engine.slotCounts.count(database, isImported) > 0) abortImport(importer);',
    put: '',
  },
  {
    name: 'flush-unseen-in-round',
    breaks: 'commands see the keys that an earlier command of their round has flushed',
    test: 'counts and lists keys across writes and a flush',
    find: 'if (shards === undefined) this.#flushed |= bits;',
    put: '',
  },
];
