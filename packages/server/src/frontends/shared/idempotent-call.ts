/**
 * A unary or REST call with an idempotency key. The node keeps no state for the key: it attaches a
 * token to each write, and the shards decide. See docs/internals/requests.md#idempotency-keys.
 *
 * A record that has no write to carry it is stored by the internal op `record`. That applies to a
 * binding on another shard, to a call's further idempotency keys, and to the result of a `Clear` or
 * an `InvalidateTag`.
 */

import {
  BINDING_ELSEWHERE,
  type Bytes,
  binaryOf,
  binaryOfText,
  bindingAnchor,
  bytesOfBinary,
  Code,
  type CommandArgs,
  type CommandUnit,
  databaseOfStored,
  decodeReply,
  encodeIdempotencyToken,
  errorReply,
  errorTextOf,
  hashTag,
  type IdempotencyToken,
  idempotencyErrors,
  isWrite,
  KEY_BYTES_MAX,
  keyOfStored,
  type Op,
  opFor,
  opRule,
  type Reply,
  storedKeyOf,
  unitOf,
} from '@cashe/codec';
import { keysIn, runUnit, type Shards } from '@cashe/engine/commands';
import {
  CallError,
  type CallFailure,
  failureOf,
  invalidArgument,
  OpLimitError,
  rejectedCall,
  type SettledOp,
} from '@cashe/engine/handlers';
import type { CommandTarget, NodeShards } from '@cashe/frontend';
import type { DataCalls } from '@cashe/host';
import type { BindingGate } from './binding-gate.js';
import { fieldsOf, fingerprintOf, idsOf } from './idempotency-keys.js';

export interface IdempotencyHeaders {
  /** An array if the header was sent several times. */
  readonly idempotencyKey?: unknown;
  /** The client never reuses a key, so no shard needs to check for that. */
  readonly isKeyUnique?: boolean | undefined;
  /** Whatever else distinguishes two requests that begin with the same write. */
  readonly preconditions?: string | undefined;
}

interface CallNode {
  readonly calls: Pick<DataCalls, 'groupsWith'>;
  readonly limits: { readonly idempotencyTtlMs: number };
  readonly shards: NodeShards;
  readonly bindings: BindingGate;
}

type Placement = Pick<IdempotencyToken, 'anchor' | 'mustBind' | 'records' | 'step'> & {
  readonly id?: Bytes;
};
type RequestParts = (hasValues: boolean) => readonly (Bytes | Uint8Array)[];
type RunOps = (ops: readonly Op[]) => Promise<readonly SettledOp[]>;

/** A command or transaction of the call. */
export interface IdempotentUnit {
  /** Runs the unit, or one attempt of a blocking command. */
  run(unit: CommandUnit): Promise<Reply>;
  /** Whether any call with this key has recorded its result. */
  hasResult(): Promise<boolean>;
  /** Takes a blocking command's reply, and returns the one that all calls with this key get. */
  endWait(reply: Reply): Promise<Reply>;
}

/** The step of the records that link a call's further keys to its first. */
const LINK_STEP = 0xffff;
/**
 * Commands that do nothing, and only carry the token of a blocking command. Their replies, which no
 * pop has, stand for no record and a timeout.
 */
const [PROBE, NO_RECORD] = [['ping'], 'PONG'];
const [TIME_OUT, TIMED_OUT] = [['unwatch'], 'OK'];
const nameOf = ([name = '']: CommandArgs): Bytes => name;
const OTHERS_MAY_HAVE_RUN = 'other ops of the batch may have taken effect';

type Reason = keyof typeof idempotencyErrors;
/** The fixed responses with which a shard rejects the token of an op or of a command. */
const reasons: ReadonlyMap<string, Reason> = new Map(
  Object.entries(idempotencyErrors).flatMap(([reason, message]) =>
    ['', 'ERR ', 'OOM '].map((code) => [code + message, reason as Reason] as const),
  ),
);

export class IdempotentCall {
  readonly #node: CallNode;
  readonly #received: IdempotencyHeaders;
  readonly #remainingMs: number;
  /** The ids of the call's further keys, until they are linked. */
  #unlinked: Bytes[] = [];
  /** Set by the first write. */
  #request: { id: Bytes; readonly ttlMs: number; readonly parts: RequestParts } | undefined;
  #fingerprint: Bytes | undefined;
  #steps = 0;
  #isBound: boolean;

  static of(
    node: CallNode,
    received: IdempotencyHeaders,
    remainingMs: number,
  ): IdempotentCall | undefined {
    if (received.idempotencyKey === undefined) return undefined;
    return new IdempotentCall(node, received, remainingMs);
  }

  private constructor(node: CallNode, received: IdempotencyHeaders, remainingMs: number) {
    this.#remainingMs = remainingMs;
    this.#node = node;
    this.#received = received;
    this.#isBound = received.isKeyUnique === true;
  }

  /** A call may run several lists in turn, if each follows from the results of those before it. */
  async runOps(ops: readonly Op[], run: RunOps): Promise<readonly SettledOp[]> {
    const writes = ops.filter(({ kind }) => isWrite(kind) || opRule(kind).isRemoval);
    if (writes.length === 0) return run(ops);
    this.#identify((hasValues) =>
      hasValues ? ops.flatMap((op) => [fieldsOf(op), op.value]) : ops.map(({ kind }) => kind),
    );
    const runOne = async (op: Op): Promise<SettledOp> => (await run([op]))[0]!;
    const target = { database: 0, protocol: 3, run: runOne } as const;
    const { isForAll, isRemoval } = opRule(ops[0]!.kind);
    if (this.#unlinked.length > 0)
      await this.#link(storedKeyOf(0, hashTag(binaryOfText(writes[0]!.key))), target);
    if (isForAll || isRemoval) return [await this.#runOnAllShards(ops[0]!, target)];
    if (!writes.every(({ key }) => this.#bindsItself(binaryOfText(key)))) await this.#bind(target);
    const settled = await this.#runBound(ops, run, target);
    // Clients retry failed calls, but not the failed entries of a successful one.
    for (const one of settled) {
      const failure = one.kind === 'failed' ? failureOf(one.error) : undefined;
      if (failure === undefined) continue;
      if (reasonOf(failure) === 'IDEMPOTENCY_KEY_REUSED') throw new CallError(failure);
      if (ops.length > 1 && (failure.code === 'UNAVAILABLE' || failure.outcome === 'unknown')) {
        throw inDoubt(failure, OTHERS_MAY_HAVE_RUN);
      }
    }
    return settled.map(withLimitReason);
  }

  /** An op runs again if a split has parted it from its key's binding while it waited. */
  async #runBound(
    ops: readonly Op[],
    run: RunOps,
    target: CommandTarget,
  ): Promise<readonly SettledOp[]> {
    const steps = ops.map(({ kind }) => (isWrite(kind) ? ++this.#steps : 0));
    const withToken = (op: Op, at: number): Op => {
      if (!isWrite(op.kind)) return op;
      const place = { step: steps[at]!, records: 'all', anchor: '', mustBind } as const;
      return { ...op, idempotency: encodeIdempotencyToken(this.#token(place)) };
    };
    let mustBind = !this.#isBound;
    const lacksBinding = (op: SettledOp): boolean => errorOf(op) === BINDING_ELSEWHERE;
    const settled = await run(ops.map(withToken));
    const first = settled.findIndex(lacksBinding);
    if (first < 0) return settled;
    mustBind = false;
    try {
      await this.#bind(target);
      // Later reads must see the write. Later writes that have run return their recorded results.
      return [...settled.slice(0, first), ...(await run(ops.map(withToken).slice(first)))];
    } catch (error) {
      const failure = settled.every(lacksBinding) ? undefined : failureOf(error);
      throw failure ? inDoubt(failure, OTHERS_MAY_HAVE_RUN) : error;
    }
  }

  /** An invalidation or a clear has no single commit, so it is recorded once it has finished. */
  async #runOnAllShards(op: Op, target: CommandTarget): Promise<SettledOp> {
    const place = { step: ++this.#steps, anchor: bindingAnchor(this.#request!.id) };
    await this.#bind(target);
    let reply = checked(await this.#record('', { ...place, records: 'none' }, target));
    if (reply === null) {
      const settled = await target.run(op);
      if (settled.kind === 'failed') return settled;
      const result = settled.kind === 'read' ? binaryOf(settled.result.value) : '';
      try {
        reply = checked(await this.#record(result, { ...place, records: 'all' }, target));
      } catch (error) {
        const failure = failureOf(error);
        throw failure
          ? inDoubt(failure, 'the call ran, but recording its idempotency key failed')
          : error;
      }
    }
    const found = { found: true, revision: 0 };
    if (isWrite(op.kind)) return { kind: 'written', ...found, isApplied: true };
    const page = { value: bytesOfBinary(reply as Bytes), version: 0, ttlMs: undefined };
    return { kind: 'read', result: { ...found, ...page, code: Code.OK, message: '' }, ageMs: 0 };
  }

  unit(whole: CommandUnit, target: CommandTarget, isBlocking: boolean): IdempotentUnit {
    const { commands, isTransaction, watches } = whole;
    const shape = `${target.database} ${isTransaction} ${commands.map(({ length }) => length)}`;
    this.#identify((hasValues) =>
      hasValues ? [shape, ...commands.flat(), ...watches] : [shape, ...commands.map(nameOf)],
    );
    const shards = (): Shards => this.#node.shards.of(target);
    const [key] = keysIn(whole, shards());
    const anchor =
      key === undefined
        ? this.#node.shards.anchorOf(0)
        : storedKeyOf(target.database, hashTag(key).slice(0, KEY_BYTES_MAX));
    // A blocking command records no empty attempt, because it goes on waiting.
    const place = { step: ++this.#steps, anchor, records: isBlocking ? 'notNull' : 'all' } as const;
    const isGlobal = !isTransaction && shards().traitsOf(commands[0]!).isGlobal;
    return {
      run: async (unit) => {
        if (this.#unlinked.length > 0) await this.#link(anchor, target);
        return runUnit(unit, this.#withTokens(target, place, isGlobal));
      },
      hasResult: async () => {
        const reply = await this.#send(PROBE, { ...place, records: 'none' }, shards());
        return !isStatus(checked(reply), NO_RECORD);
      },
      endWait: async (reply) => {
        // Without a record, an earlier call that still waits could pop an element for nobody.
        const first = reply ?? (await this.#send(TIME_OUT, place, shards()));
        return isStatus(first, TIMED_OUT) ? null : first;
      },
    };
  }

  #withTokens(target: CommandTarget, place: Placement, isGlobal: boolean): Shards {
    const shards = this.#node.shards.of(target);
    let { step } = place;
    return {
      ...shards,
      // After a split a repeat would divide the keys differently, so the unit stays whole.
      traitsOf: (args) => ({ ...shards.traitsOf(args), fansOut: false }),
      run: async (unit, slot) => {
        // Copying the function libraries to the other shards can be repeated.
        if (isGlobal && unit.commands[1]?.[0] === 'cashe.libraries') return shards.run(unit, slot);
        // A flush has a record in each shard, with the slots that it covered. So a repeat visits
        // the same slots, also after a split.
        const anchor = isGlobal ? this.#node.shards.anchorOf(slot) : place.anchor;
        // Each pass over the shards starts at slot 0, and must not get the replies of the last one.
        if (isGlobal && slot === 0) step = ++this.#steps;
        if (!this.#bindsItself(anchor)) await this.#bind(target);
        const send = (mustBind: boolean): Promise<Reply> => {
          const idempotency = this.#token({ ...place, anchor, step, mustBind });
          return shards.run({ ...unit, idempotency }, slot);
        };
        const result = await send(!this.#isBound);
        if (errorTextOf(result) !== `ERR ${BINDING_ELSEWHERE}`) return result;
        await this.#bind(target);
        return send(false);
      },
      // A unit across shards is always gathered. Its whole reply is then known before the shards
      // prepare, and a repeat finds it however the keys are divided by then.
      coordinate: async (unit) => {
        await this.#bind(target);
        return shards.coordinate({ ...unit, idempotency: this.#token({ ...place, step }) });
      },
    };
  }

  /** Names the errors of idempotency keys, and lets clients retry an unknown outcome. */
  explain(error: unknown): unknown {
    const failure = failureOf(error);
    if (failure === undefined || this.#request === undefined) return error;
    if (failure.code === 'UNKNOWN_OUTCOME')
      return new CallError({ ...failure, code: 'UNAVAILABLE' });
    const reason = reasonOf(failure);
    if (reason === undefined) return error;
    const message = idempotencyErrors[reason];
    if (reason === 'IDEMPOTENCY_KEY_REUSED') return invalidArgument(message, { reason });
    return new CallError({ ...failure, code: 'RESOURCE_EXHAUSTED', message, details: { reason } });
  }

  #identify(parts: RequestParts): void {
    if (this.#request !== undefined) return;
    const { idempotencyKey: header } = this.#received;
    this.#unlinked = idsOf(Array.isArray(header) ? header : [header]);
    const { limits } = this.#node;
    this.#request = { id: this.#unlinked.shift()!, ttlMs: limits.idempotencyTtlMs, parts };
  }

  /**
   * An interceptor may add a random key before or after the caller's own. So each further key
   * records the id under which the call runs, and a repeat adopts the id that it finds there.
   */
  async #link(anchor: Bytes, target: CommandTarget): Promise<void> {
    for (const id of this.#unlinked) {
      const place = { id, step: LINK_STEP, records: 'all', anchor } as const;
      this.#request!.id = checked(await this.#record(this.#request!.id, place, target)) as Bytes;
    }
    this.#unlinked = [];
  }

  #token(place: Placement): IdempotencyToken {
    const { id, ttlMs, parts } = this.#request!;
    const isUnique = this.#received.isKeyUnique === true;
    this.#fingerprint ??= fingerprintOf([this.#received.preconditions ?? '', ...parts(!isUnique)]);
    return { id, ttlMs, fingerprint: this.#fingerprint, isUnique, ...place };
  }

  /** Whether the shard of this anchor can bind the key to the request in the write's own commit. */
  #bindsItself(anchor: Bytes): boolean {
    const { calls } = this.#node;
    const own = calls.groupsWith(this.#slotOf(anchor));
    const other = calls.groupsWith(this.#slotOf(bindingAnchor(this.#request!.id)));
    return own.length <= 1 && other.length <= 1 && own[0] === other[0];
  }

  async #bind(target: CommandTarget): Promise<void> {
    if (this.#isBound) return;
    const anchor = bindingAnchor(this.#request!.id);
    const reply = await this.#node.bindings.run(this.#slotOf(anchor), this.#remainingMs, () =>
      this.#record('', { step: 0, records: 'all', anchor }, target),
    );
    const error = errorTextOf(reply ?? null);
    if (error !== undefined && reasons.get(error) === 'IDEMPOTENCY_KEY_REUSED') {
      throw rejectedCall('INVALID_ARGUMENT', error);
    }
    this.#isBound = true;
  }

  /**
   * Stores a record that has no write to carry it. Returns the first result that was recorded, null
   * if there is none, or the token's rejection as an error reply.
   */
  async #record(result: Bytes, place: Placement, target: CommandTarget): Promise<Reply> {
    const { shards } = this.#node;
    const key = shards.routingKeyOf(keyOfStored(place.anchor), databaseOfStored(place.anchor));
    const token = encodeIdempotencyToken(this.#token(place));
    const settled = await target.run(opFor.record(key, bytesOfBinary(result), token));
    if (settled.kind === 'written' && settled.previous !== undefined)
      return decodeReply(binaryOf(settled.previous.value));
    if (settled.kind !== 'failed') return place.records === 'none' ? null : result;
    const error = errorOf(settled) ?? '';
    if (reasons.has(error)) return errorReply(error);
    throw settled.error;
  }

  #send(args: CommandArgs, place: Placement, shards: Shards): Promise<Reply> {
    const slot = this.#slotOf(place.anchor);
    const inSlot: Shards = { ...shards, run: (sent) => shards.run(sent, slot) };
    return runUnit({ ...unitOf(args), idempotency: this.#token(place) }, inSlot);
  }

  #slotOf(anchor: Bytes): number {
    return this.#node.shards.slotOf(keyOfStored(anchor), databaseOfStored(anchor));
  }
}

/**
 * A script can return any error, but a shard never reports these as `notCommitted` if they come
 * from a keyed script. No other command lets a client choose the whole of its error.
 */
function reasonOf({ message, outcome }: CallFailure): Reason | undefined {
  return outcome === 'notCommitted' ? reasons.get(message) : undefined;
}

/** A shard's rejection has only its fixed message. */
function withLimitReason(op: SettledOp): SettledOp {
  if (op.kind !== 'failed') return op;
  const failure = failureOf(op.error);
  const reason = failure && reasonOf(failure);
  if (reason === undefined || reason === 'IDEMPOTENCY_KEY_REUSED') return op;
  return { ...op, error: new OpLimitError(reason, idempotencyErrors[reason], op.error.key) };
}

/** Reports the whole call as unknown. `why` is added if the failed step itself had no effect. */
function inDoubt(failure: CallFailure, why: string): CallError {
  const message = failure.outcome === 'unknown' ? failure.message : `${failure.message}; ${why}`;
  return new CallError({ ...failure, outcome: 'unknown', message });
}

function errorOf(op: SettledOp): string | undefined {
  return op.kind === 'failed' ? failureOf(op.error)?.message : undefined;
}

function checked(reply: Reply): Reply {
  const error = errorTextOf(reply);
  if (error !== undefined) throw rejectedCall('UNAVAILABLE', error);
  return reply;
}

function isStatus(reply: Reply, text: Bytes): boolean {
  const hasKind = typeof reply === 'object' && reply !== null && 'kind' in reply;
  return hasKind && reply.kind === 'status' && reply.text === text;
}
