/** Bugs of the SDK. */
import type { Mutant } from './mutant.js';

export const clientMutants: readonly Mutant[] = [
  {
    name: 'lost-batch-renumbered',
    breaks: 'a write that may have been executed is sent again in a new session',
    standsFor: 'B43, R15',
    test: 'gives batches that may have executed an unknown outcome',
    find: 'if (batch.isEveryTransmissionRejected) { batch.sequence = 0;',
    put: 'if (batch.pending >= 0) { batch.sequence = 0;',
  },
  {
    name: 'unknown-called-refused',
    breaks: 'a write without an answer is reported as not committed',
    standsFor: 'R29',
    test: 'with a response outstanding means an unknown outcome',
    find: 'const isRejected = batch.isEveryTransmissionRejected;',
    put: 'const isRejected = batch.pending >= 0;',
  },
  {
    name: 'abandoned-sent-again',
    breaks: 'a write whose caller was told "not committed" is sent all the same',
    standsFor: 'R15',
    test: 'reported as not committed holds back the later batches',
    find: "if (batch.sequence > last || batch.state === 'dead') break;",
    put: 'if (batch.sequence > last) break;',
  },
  {
    name: 'read-names-no-write',
    breaks: 'reads do not say which writes were called before them',
    standsFor: 'R13',
    test: 'is resent with only its pending ops',
    find: 'const afterSequence = session.lastLiveSequence(bound);',
    put: 'const afterSequence = 0 * bound;',
  },
  {
    name: 'settled-too-early',
    breaks: 'the SDK declares writes settled that it will send again',
    standsFor: 'R14',
    test: 'applies each op at most once, in order, and settles each in time',
    find: 'return this.outstanding[0]?.sequence ?? this.#nextSequence;',
    put: 'return this.outstanding.at(-1)?.sequence ?? this.#nextSequence;',
  },
  {
    name: 'lock-outlives',
    breaks: 'who gets a lock counts its time from the answer, not from when it asked',
    standsFor: 'B49',
    test: 'gets an aborted signal if the grant arrives after the TTL',
    find: 'const leftMs = sentMs + ttlMs * VALIDITY_FRACTION - time.nowMs();',
    put: 'const leftMs = ttlMs * VALIDITY_FRACTION + 0 * sentMs;',
    isSimulated: false,
  },
];
