/** Mutants (deliberate bugs for mutation testing) in the SDK. */
import type { Mutant } from './mutant.js';

export const clientMutants: readonly Mutant[] = [
  {
    name: 'lost-batch-renumbered',
    breaks: 'a write that may have been executed is resent in a new session',
    test: 'gives batches that may have executed an unknown outcome',
    find: 'if (batch.isEveryTransmissionRejected) { batch.sequence = 0;',
    put: 'if (batch.pending >= 0) { batch.sequence = 0;',
  },
  {
    name: 'unknown-called-rejected',
    breaks: 'a write that got no response is reported as not committed',
    test: 'with a response outstanding means an unknown outcome',
    find: 'const isRejected = batch.isEveryTransmissionRejected;',
    put: 'const isRejected = batch.pending >= 0;',
  },
  {
    name: 'abandoned-sent-again',
    breaks: 'a write that was reported as not committed is still sent',
    test: 'reported as not committed holds back the later batches',
    find: "if (batch.sequence > last || batch.state === 'dead') break;",
    put: 'if (batch.sequence > last) break;',
  },
  {
    name: 'settled-too-early',
    breaks: 'the SDK acknowledges writes that it will still resend',
    test: 'applies each op at most once, in order, and settles each in time',
    find: 'return this.outstanding[0]?.sequence ?? this.#nextSequence;',
    put: 'return this.outstanding.at(-1)?.sequence ?? this.#nextSequence;',
  },
  {
    name: 'lock-outlives',
    breaks: 'a lock holder counts the TTL from the response instead of the request',
    test: 'gets an aborted signal if the grant arrives after the TTL',
    find: 'this.#validUntilMs = sentMs + ttlMs * VALIDITY_FRACTION;',
    put: 'this.#validUntilMs = time.nowMs() + ttlMs * VALIDITY_FRACTION + 0 * sentMs;',
    isSimulated: false,
  },
];
