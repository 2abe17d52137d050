/** A shard's leases on a clock that the test sets, with barriers and entries that take no time. */
import {
  Code,
  Consistency,
  encodeLeaseRequest,
  FORMAT_VERSION,
  type LeaseRequest,
  type NearState,
  type Origin,
} from '@cashe/codec';
import { decodeNearState } from '@cashe/codec/api';
import { ClientLeases } from '../../src/caching/client-leases.js';

/** Empty until the leader has responded. */
type Outcome = { code?: Code; state?: NearState };

export class LeasingShard {
  nowMs = 0;
  readonly member = { formatVersionMax: FORMAT_VERSION };
  readonly store = { hasLeaseMark: false, appliedIndex: 1 };
  /** Each change is that of the key `row`. */
  changeCount = 0;
  /** If set, entries wait here until the test applies them. */
  unapplied: (() => void)[] | undefined;
  readonly warnings: unknown[] = [];
  readonly leases: ClientLeases;

  constructor() {
    const head = () => ({ group: 0, epoch: 'e', offset: this.changeCount, tags: [], changes: [] });
    const shard = {
      group: 0,
      term: 1,
      leads: true,
      isSettled: true,
      store: this.store,
      access: { authorizer: () => undefined, checkOpen: () => undefined },
      barrier: (_deadlineMs, done) => done(Code.OK, '') ?? true,
      proposeControl: ({ isMarked }, _deadlineMs, done) => {
        const apply = (): void => {
          this.store.hasLeaseMark = isMarked;
          done();
        };
        return (this.unapplied ? this.unapplied.push(apply) : apply()) !== 0;
      },
    };
    this.leases = new ClientLeases(shard, {
      feed: { follow: head, tagEnd: 0, at: () => ({ kind: 'set', database: 0, key: 'row' }) },
      reads: { head, changesFor: head, isSyncHeld: () => false },
      log: { warn: (message, fields) => this.warnings.push({ message, ...fields }) },
      members: () => [this.member],
      nowMs: () => this.nowMs,
    });
  }

  pass(ms: number): void {
    this.nowMs += ms;
    this.leases.tick(this.nowMs);
  }

  send(origin: Origin, request: Partial<LeaseRequest> | Uint8Array): Outcome {
    const isRaw = request instanceof Uint8Array;
    const ops = isRaw ? request : encodeLeaseRequest({ holder: 'h', sequence: 1, ...request });
    const numbers = { transmission: 1, group: 0, remainingMs: 1_000 };
    const batch = { kind: 'read', consistency: Consistency.LINEARIZABLE, ops, ...numbers } as const;
    const outcome: Outcome = {};
    this.leases.receive(batch, origin, ({ code, results: [result] }) => {
      Object.assign(outcome, { code, state: result?.near && decodeNearState(result.near) });
    });
    return outcome;
  }

  sync(origin: Origin, request: Partial<LeaseRequest> = {}, prefixes = ['row']): Outcome {
    const sync = { epoch: 'e', offset: this.changeCount, prefixes, usedKeys: [] };
    return this.send(origin, { sync, ...request });
  }

  wait(origin: Origin, index = 1): Outcome {
    return this.send(origin, { wait: { index, tags: ['tag'], prefix: '' } });
  }
}
