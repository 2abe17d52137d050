/**
 * Represents an unbatched call in the core. The call thus gets the same order as its batched form,
 * and the core's limits, circuit breaker and `close` apply to it.
 */
import { type Op, opFor } from '@cashe/codec';
import { type Caller, type Core, type Footprint, idleCaller, OpCall } from '@cashe/engine';
import { CasheError, type Failure, withoutKey } from '@cashe/engine/api';
import type { Turn, WaitingCall } from '../calls/rpc/types.js';
import { infoOf } from '../commands/command-info.js';
import { footprintOf } from '../commands/unit-footprint.js';
import type { Work } from './data-calls.js';

interface LoneRequest {
  readonly work: Work;
  /** The key that routes the request. */
  readonly key: string;
  readonly bytes: Uint8Array;
  /** Whether a node may hold the request, as it does a blocking pop. */
  readonly waits: boolean;
}

/** The error codes that do not prove that the shard is responding. */
const UNANSWERED = /^(UNAVAILABLE|DEADLINE_EXCEEDED|UNKNOWN_OUTCOME|ABORTED|CLOSED)$/;
/** Ends a turn so that the circuit breaker counts neither a response nor a timeout. */
const leftWaiting: Failure = { code: 'UNAVAILABLE', message: 'the call waits', outcome: 'unknown' };

export class CoreTurn implements Caller, Turn {
  state: Turn['state'] = 'waiting';
  readonly isStale: boolean;
  readonly footprint: Footprint;
  readonly committed: Turn['committed'];
  readonly onWritten: Caller['onWritten'] = idleCaller.onWritten;
  readonly onRead: Caller['onRead'] = idleCaller.onRead;
  readonly #core: Core;
  readonly #waiting: WaitingCall;
  readonly #waits: boolean;
  readonly #call: OpCall;
  /** A placeholder that blocks later calls between the pages of a write. */
  #place: OpCall | undefined;

  constructor(core: Core, { work, key, bytes, waits }: LoneRequest, waiting: WaitingCall) {
    this.#core = core;
    this.#waiting = waiting;
    this.#waits = waits;
    this.isStale = 'ops' in work && work.isStale;
    const kind = 'ops' in work ? work.ops[0]?.kind : undefined;
    this.committed = kind === 'invalidateTag' || kind === 'clear' ? () => this.end() : undefined;
    const used = 'ops' in work ? footprintOfOps(work.ops) : footprintOfUnit(work, () => 0);
    this.footprint = {
      ...used,
      // A blocking call counts as a read, so that it cannot delay the later call that would unblock
      // it.
      access: waits ? 'read' : used.access,
      // Computed on demand, because the key groups may change before the core orders the call.
      get slots(): readonly number[] {
        const groups = core.keyGroups.current;
        if ('ops' in work) return [...new Set(work.ops.map((op) => groups.slotOfText(op.key)))];
        return footprintOfUnit(work, (name) => groups.slotOf(name, work.database)).slots;
      },
    };
    this.#call = core.submit(this, { ...opFor.has(key), value: bytes }, 0);
  }

  get deadlineMs(): number {
    return this.#waiting.deadlineMs;
  }

  readonly onTurn = (): void => this.#enter('due');

  onFailed(_index: number, error: CasheError): void {
    if (this.state === 'waiting') this.#enter(withoutKey(error));
  }

  sent(): void {
    if (this.#waits) this.#core.settleAlone(this.#call, leftWaiting);
    else this.#core.sentAlone(this.#call);
  }

  /** Must be called after a page's response, before the next page is sent. */
  forNextPage(): this {
    if (this.#call.holdsOthers) this.#place ??= this.#core.keepPlace(this.#call);
    this.#core.settleAlone(this.#call);
    return this;
  }

  /** Ends the turn, which unblocks the client's later calls. */
  end(error?: unknown): void {
    if (this.#place !== undefined) this.#core.leavePlace(this.#place);
    this.#place = undefined;
    const isUnanswered = error instanceof CasheError && UNANSWERED.test(error.code);
    this.#core.settleAlone(this.#call, isUnanswered ? error : undefined);
  }

  #enter(state: Turn['state']): void {
    this.state = state;
    this.#waiting.wake();
  }
}

/** If a request has several ops, all are of one kind, and each uses only its own key. */
function footprintOfOps(ops: readonly Op[]): Omit<Footprint, 'slots'> {
  const calls = ops.map((op) => new OpCall(idleCaller, op, 0, 0));
  const [first] = calls;
  if (first === undefined) return { access: 'read', scope: 'nothing', keys: [] };
  // The key of an invalidation is a tag.
  if (first.isInvalidation) return { access: 'write', scope: 'everything', keys: [] };
  return {
    access: first.access === 'read' ? 'read' : 'write',
    scope: first.scope,
    keys: [...new Set(calls.flatMap(({ keys }) => keys))],
    tags: calls.flatMap(({ tags }) => tags),
  };
}

function footprintOfUnit(
  { unit }: Extract<Work, { unit: unknown }>,
  slotOf: (key: string) => number,
): Footprint {
  const isWrite = unit.commands.some((args) => infoOf(args).isWrite(args));
  const comesFirst = isWrite || unit.watches.length > 0;
  return footprintOf(unit, comesFirst, unit, undefined, { traitsOf: infoOf, slotOf });
}
