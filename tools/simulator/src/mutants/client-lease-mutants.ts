/** Mutants (deliberate bugs) in client leases. Only tests run the whole SDK. */
import type { Mutant } from './mutant.js';

const RANDOM = 'no leased hit is older than an invalidation that has returned';

export const clientLeaseMutants: readonly Mutant[] = [
  {
    name: 'lease-wait-in-call-order',
    breaks: "an invalidation that waits for leases holds up its client's other calls",
    test: RANDOM,
    find: 'if (!ledger.succeeded(call)) return;',
    put: 'const tell = notify; notify = () => void (ledger.succeeded(call) && tell());',
  },
  {
    name: 'lease-wait-needs-key',
    breaks: 'an invalidation that finds no key does not wait for its holders',
    test: RANDOM,
    find: "if ((kind === 'tag' || hasPrefix(key, this.#prefixes)) && this.#mayRead(key))",
    put: "if (kind === 'tag' && this.#mayRead(key))",
  },
  {
    name: 'lease-retry-unwaited',
    breaks: 'the retry of an invalidation gets its cached result, and does not wait',
    test: RANDOM,
    find: 'done(leasedIndex === undefined ? response',
    put: 'done(leasedIndex === undefined || response.firstRevision <= revision ? response',
    also: {
      find: 'const crc = context.crc32(batch.ops);',
      put: 'const crc = context.crc32(batch.ops); const { revision } = replica.store;',
    },
  },
  {
    name: 'lease-forgotten-in-failover',
    breaks: 'a new leader does not wait for the leases of the old one',
    test: RANDOM,
    find: '(store.hasLeaseMark ? LEASE_WAIT_MS : 0)',
    put: '0',
  },
  {
    name: 'lease-left-behind',
    breaks: 'slots leave a shard that still has leases',
    test: RANDOM,
    find: "step === 'give' ? replica.caching.leases.beginHandOff() : undefined;",
    put: '() => undefined;',
  },
  {
    name: 'lease-feeds-load',
    breaks: 'a load builds its result from a leased value, without a sync',
    test: RANDOM,
    find: 'Math.max(scopes.leasedSinceMs(), sinceMsMin), scopes.loadMs)',
    put: 'sinceMsMin, -Infinity)',
    also: { find: 'scopes.boundedCaches.add(this); return entry', put: 'return entry' },
  },
  {
    name: 'lease-covers-unstored',
    breaks: 'a lease covers a result that is not stored yet',
    test: RANDOM,
    find: 'if (entry?.shard === undefined || entry.tags.includes(HIDDEN_TAG)) return false;',
    put:
      'if (entry?.shard === undefined) return ' +
      'this.#shards.get(entry?.unstored?.group ?? -1)?.lease.covers(scopes.nowMs()) === true;',
  },
  {
    name: 'lease-ends-with-connection',
    breaks: 'a closed connection returns its leases',
    test: RANDOM,
    find: 'this.#waits?.cancel(); this.#options.onClosed();',
    put:
      "const all = { kind: 'read', transmission: 0, consistency: 0, remainingMs: 1 } as const;" +
      'for (let group = 0; group < 4; group++) this.#options.calls.read(' +
      '{ ...all, group, ops: new Uint8Array(0), isLease: true }, this.#options.origin, () => {});' +
      'this.#waits?.cancel(); this.#options.onClosed();',
    also: {
      find: 'const holder = this.#holders.get(name);',
      put:
        "if (id === '') for (const one of this.#holders.values()) " +
        'if (one.origin.address === origin.address) { one.release(); this.#take(one); }' +
        'const holder = this.#holders.get(name);',
    },
  },
  {
    name: 'lease-ignores-wall-clock',
    breaks: 'a lease goes on after its machine was suspended',
    test: RANDOM,
    find: 'const gainedMs = leadMs - this.#wallLeadMs;',
    put: 'const gainedMs = 0;',
  },
  {
    name: 'lease-outlives-wall-step',
    breaks: 'a step back of the wall clock hides that the machine was suspended',
    test: 'a lease ends in a suspension, even if the wall clock is set back meanwhile',
    find: 'if (this.#clockSteps !== this.#ports.clockSteps()) return false;',
    put: '',
  },
  {
    name: 'lease-without-margin',
    breaks: 'the wait for a lease allows for no drift of the clocks',
    test: RANDOM,
    find: 'export const LEASE_WAIT_MS = 550;',
    put: 'export const LEASE_WAIT_MS = 500;',
  },
  {
    name: 'lease-from-response',
    breaks: 'a client counts its lease from the response instead of the request',
    test: RANDOM,
    find: 'this.#untilMs = sentMs + LEASE_MS;',
    put: 'this.#untilMs = this.#ports.nowMs() + LEASE_MS;',
  },
  {
    name: 'lease-outlives-empty-clear',
    breaks: 'a clear that finds no key does not wait for leases',
    test: 'a clear that finds no key waits for a holder of that key',
    find: 'if (leasedIndex !== undefined) response.leasedIndex = leasedIndex;',
    put: '',
  },
  {
    name: 'lease-covers-new-prefix',
    breaks: 'a lease covers a function whose changes the leader does not report yet',
    test: 'a lease does not cover a function that is defined later',
    find: 'nowMs < this.#untilMs && this.#prefixes === this.#ports.prefixes();',
    put: 'nowMs < this.#untilMs;',
  },
  {
    name: 'lease-covers-hidden-tag',
    breaks: 'a lease covers a result with a tag that its client may not read',
    test: 'an invalidation waits only for clients that may read its tag',
    find: '|| entry.tags.includes(HIDDEN_TAG)) return false;',
    put: ') return false;',
  },
];
