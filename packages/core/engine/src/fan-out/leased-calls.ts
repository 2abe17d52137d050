/**
 * Withholds the result of an invalidation or a clear while some client's lease may cover a value
 * that it has removed. The call has left the call order by then, so it holds up no other call. See
 * docs/internals/caching.md#client-leases.
 */
import { LEASE_TAGS_MAX, LEASE_WAIT_MS } from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import type { OpCall } from '../calls/op-call.js';
import type { LeaseRequests } from '../connections/lease-requests.js';
import { CasheError, type CasheErrorCode } from '../error.js';
import type { Ports, TimerHandle } from '../ports.js';

/** If more calls end in one iteration of the event loop, they share a request for all holders. */
const SEPARATE_CALLS_MAX = 64;

interface LeasedPorts extends Pick<Ports, 'clock' | 'scheduler'> {
  readonly ledger: CallLedger;
  readonly requests: LeaseRequests;
  /** The position of the client's latest call. */
  position(): number;
  onEnd(): void;
}

interface Withheld {
  readonly call: OpCall;
  /** The shards whose holders may still have older values. */
  readonly groups: Set<number>;
  /** A sync that is sent after the commit reports the change, so all older leases end by then. */
  readonly safeMs: number;
  timer: TimerHandle | undefined;
  notify(): void;
}

export class LeasedCalls {
  readonly #ports: LeasedPorts;
  /** Each shard's latest `leasedIndex`, and the client's latest call when that arrived. */
  readonly #leased = new Map<number, { readonly index: number; readonly position: number }>();
  readonly #withheld = new Map<OpCall, Withheld>();
  #unsent: Withheld[] = [];

  constructor(ports: LeasedPorts) {
    this.#ports = ports;
  }

  get size(): number {
    return this.#withheld.size;
  }

  /** Called with a response's `leasedIndex`, before its calls are settled. */
  note(group: number, leasedIndex: number): void {
    const index = Math.max(leasedIndex, this.#leased.get(group)?.index ?? 0);
    this.#leased.set(group, { index, position: this.#ports.position() });
  }

  /** Settles a call that has succeeded. `notify` reports that to its caller. */
  settle(call: OpCall, notify: () => void): void {
    const { clock, ledger, scheduler } = this.#ports;
    if (!ledger.succeeded(call)) return;
    const groups = new Set<number>();
    for (const [group, { position }] of this.#leased) {
      if (position >= call.position) groups.add(group);
    }
    if (groups.size === 0) {
      notify();
      return;
    }
    const safeMs = clock.nowMs() + LEASE_WAIT_MS;
    const withheld = { call, groups, safeMs, timer: undefined, notify };
    this.#withheld.set(call, withheld);
    if (this.#unsent.push(withheld) === 1) scheduler.defer(() => this.#send());
    // The last page of a clear still has the place of the first.
    if (call.caller.place !== undefined) ledger.written(call.caller.place, 0, false);
    this.#startTimer(withheld);
    call.caller.onCommitted?.();
  }

  #startTimer(withheld: Withheld): void {
    const { clock, scheduler } = this.#ports;
    const { call, safeMs } = withheld;
    const delayMs = Math.ceil(Math.min(safeMs, call.caller.deadlineMs) - clock.nowMs());
    withheld.timer = scheduler.schedule(Math.max(1, delayMs), () => {
      if (clock.nowMs() >= safeMs) this.#end(call)?.notify();
      else if (clock.nowMs() < call.caller.deadlineMs) this.#startTimer(withheld);
      else this.fail(call, 'UNKNOWN_OUTCOME', 'the deadline passed');
    });
  }

  #send(): void {
    const unsent = this.#unsent;
    this.#unsent = [];
    const isShared = unsent.length > SEPARATE_CALLS_MAX;
    for (const members of isShared ? [unsent] : unsent.map((one) => [one])) {
      const removed = removedBy(isShared ? undefined : members[0]!.call);
      for (const [group, { index }] of this.#leased) {
        if (!members.some(({ groups }) => groups.has(group))) continue;
        this.#ports.requests.wait(group, { index, ...removed }, (response) => {
          if (response === undefined) return;
          for (const { call, groups } of members) {
            if (groups.delete(group) && groups.size === 0) this.#end(call)?.notify();
          }
        });
      }
    }
  }

  /** Does nothing unless the call's result is withheld. */
  fail(call: OpCall, code: CasheErrorCode, reason: string): void {
    if (this.#end(call) === undefined) return;
    const message = `${reason} after the commit, while a client's lease may still cover old values`;
    const error = new CasheError(code, message, { outcome: 'unknown', key: call.op.key });
    call.caller.onFailed(call.index, error);
  }

  close(): void {
    for (const call of this.#withheld.keys()) this.fail(call, 'CLOSED', 'the client was closed');
  }

  /** The log indexes of a rebuilt cluster start again. */
  forgetIndexes(): void {
    for (const { groups } of this.#unsent) groups.clear();
    this.#leased.clear();
  }

  #end(call: OpCall): Withheld | undefined {
    const withheld = this.#withheld.get(call);
    if (withheld === undefined) return undefined;
    this.#withheld.delete(call);
    this.#ports.scheduler.cancel(withheld.timer!);
    this.#ports.onEnd();
    return withheld;
  }
}

/** Without a call, this is every key. */
function removedBy(call: OpCall | undefined): { tags: readonly string[]; prefix: string } {
  if (!call?.isInvalidation) return { tags: [], prefix: call?.op.key ?? '' };
  return { tags: call.invalidated.length > LEASE_TAGS_MAX ? [] : call.invalidated, prefix: '' };
}
