/** Runs a command or transaction (a unit) on the SDK's core, and keeps its ops in call order. */

import {
  asWoken,
  type Bytes,
  COORDINATOR_KEY,
  type CommandUnit,
  decodeCommandResult,
  decodeReply,
  errorTextOf,
  listOf,
  type Op,
  opFor,
  type Reply,
  RoutingKeys,
  SLOT_COUNT,
  textOfBinary,
  transferMs,
  unitOf,
  unlessMalformed,
} from '@cashe/codec';
import type { AnnouncedPauses, Core, OpCall, SlotRange } from '@cashe/engine';
import { CasheError, type Time, watchSignal, withoutKey } from '@cashe/engine/api';
import {
  hasCrossing,
  hasReply,
  JoinedWrites,
  KnownOwners,
  type ResendAfter,
  runUnit,
  type ScriptSource,
  type Shards,
  sendUnit,
} from '@cashe/engine/commands';
import { abortedError, type CallSpan, type StartSpan } from '../calls/callers.js';
import type { OwnWrites } from '../calls/own-writes.js';
import { warnerOf } from '../calls/warnings.js';
import { CommandCaller, type Deadline, type Order } from './command-caller.js';
import { infoOf } from './command-info.js';
import { CrossedScripts } from './crossed-scripts.js';
import { footprintOf } from './unit-footprint.js';

export interface CommandPorts {
  readonly core: Core;
  readonly time: Time;
  readonly timeoutMs: number;
  /** Pauses that nodes announce, which extend deadlines. Set only if `timeoutMs` is the default. */
  readonly pauses?: AnnouncedPauses | undefined;
  readonly ownWrites: OwnWrites;
  readonly startSpan?: StartSpan | undefined;
}

export interface UnitOptions {
  readonly database?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The Lua script that the command runs by its SHA-1 digest (EVALSHA). */
  readonly script?: ScriptSource | undefined;
  /** The name of the call's trace span. Default: `execute`. */
  readonly name?: string | undefined;
  /** A blocking command stops waiting after this time, even if its own timeout is longer. */
  readonly waitMsMax?: number | undefined;
  /**
   * If true, the timeout covers all attempts of a blocking command, and an abort ends the command
   * soon, even if a pop's outcome is then unknown. The command's wait is added to the default
   * timeout.
   */
  readonly endsOnTime?: boolean | undefined;
  readonly attempt?: Attempt | undefined;
  /**
   * Lets the leader recognize the pop of a waiter that it has woken, and delay other waiters' pops.
   */
  readonly waiterId?: Bytes | undefined;
  /** Sends a read-only command as a write, so that it cannot see this client's later writes. */
  readonly isAmongWrites?: boolean | undefined;
}

/** One attempt of a blocking command, which may take effect after later calls of the client. */
export interface Attempt {
  /** See `Caller.outcomeDeadlineMs`. */
  readonly outcomeDeadlineMs: number;
  /** Once this error is set, the attempt submits no further op. */
  readonly aborted: CasheError | undefined;
  submitted(call: OpCall): void;
}

/**
 * A script's source is sent with every call if it is at most this large. That costs less than the
 * extra round trip when the leader does not have the script.
 */
const INLINE_SCRIPT_BYTES_MAX = 1024;
/** Maximum entries in the client's record of which scripts each shard has loaded. */
const LOADED_SCRIPTS_MAX = 4096;

type SentUnit = Pick<Parameters<typeof sendUnit>[0], 'isReadOnly' | 'routingKey' | 'unit'>;
type Submit = Parameters<typeof sendUnit>[1];

/** What the ops of one command or transaction share. */
interface Run {
  readonly unit: CommandUnit;
  readonly deadline: Deadline;
  readonly trace: CallSpan | undefined;
  readonly options: UnitOptions;
  /**
   * When a write sends further ops after its first reply: if the reply covers only some slots
   * (`ifPartial`), or if the command needs other shards (both values but `never`). Later calls wait
   * for those ops.
   */
  readonly continues: 'ifPartial' | 'ifCrossing' | 'never';
  /** Placeholders that keep the position of those ops in the call order. */
  readonly places: OpCall[];
  /** Replaces the result of the op in flight; see `CrossedScripts`. */
  substitute?: Uint8Array | undefined;
}

export class UnitRunner {
  readonly warnOfEviction: (message: string) => void = warnerOf('CASHE_STREAM_EVICTABLE');
  readonly #ports: CommandPorts;
  readonly #routingKeys = new RoutingKeys();
  /** The scripts that the current leaders have run for this client, as `SHARD DIGEST`. */
  readonly #loaded = new Set<string>();
  readonly #revisions = new Map<number, number>();
  readonly #crossed = new CrossedScripts();
  readonly #joined = new JoinedWrites();
  #ranges: readonly SlotRange[];
  #owners: KnownOwners;
  #closing: AbortSignal | undefined;

  constructor(ports: CommandPorts) {
    this.#ports = ports;
    this.#ranges = ports.core.status().topology?.slots ?? [];
    this.#owners = ownersIn(this.#ranges);
    ports.core.onRebuilt(() => {
      this.#revisions.clear();
      this.#ranges = [];
      this.#owners = ownersIn([]);
    });
    ports.core.onStatus((event) => {
      if (event.kind === 'leader') this.#loaded.clear();
      if (event.kind !== 'topology') return;
      this.#ranges = event.topology.slots;
      this.#owners = ownersIn(this.#ranges);
    });
  }

  get time(): Time {
    return this.#ports.time;
  }

  /** Aborted when the client closes. */
  get closing(): AbortSignal {
    if (this.#closing !== undefined) return this.#closing;
    const closing = new AbortController();
    this.#ports.core.onClosing(() => closing.abort());
    this.#closing = closing.signal;
    return closing.signal;
  }

  /** The shard that has the slot, as far as this client knows. */
  shardOf(slot: number): number {
    return this.#owners.shardOf(slot);
  }

  get isSharded(): boolean {
    return this.#ranges.length > 1;
  }

  /** Submits the first op synchronously, so that ops are queued in the order of the calls. */
  async run(unit: CommandUnit, options: UnitOptions): Promise<Reply> {
    const { core, time, timeoutMs, ownWrites, startSpan } = this.#ports;
    const { signal, script, attempt, waiterId, database = 0 } = options;
    if (signal?.aborted) throw abortedError(signal, undefined);
    const infos = unit.commands.map(infoOf);
    const isWrite = infos.some((info, at) => info.isWrite(unit.commands[at]!));
    const isGlobal = infos.some((info) => info.isGlobal);
    const written = isWrite ? writesOf(unit, isGlobal) : [];
    if (isWrite) ownWrites.onWrite?.();
    for (const op of written) ownWrites.started(op);
    const usesOthers = infos.some((info, at) => info.usesOtherKeys(unit.commands[at]!));
    if (isWrite && usesOthers) ownWrites.onUnknownKeys?.();
    const mayBeOvertaken = isWrite && attempt !== undefined;
    const isReadOnly = !isWrite && options.isAmongWrites !== true;
    // A later write must not overtake the check of a watched key.
    const comesFirst = !isReadOnly || unit.watches.length > 0;

    const deadlineMs = time.nowMs() + (options.timeoutMs ?? timeoutMs + transferMs(bytesOf(unit)));
    const pauses = options.timeoutMs === undefined ? this.#ports.pauses : undefined;
    const trace = startSpan?.(options.name ?? 'execute', unit.commands.length);
    const isInSequence = core.beginSequence();
    const deadline = { deadlineMs, pauses, pop: isWrite ? attempt : undefined, isInSequence };
    const continues = !isWrite
      ? 'never'
      : isGlobal && !unit.isTransaction
        ? 'ifPartial'
        : 'ifCrossing';
    const run: Run = { unit, deadline, trace, options, continues, places: [] };
    const send = (request: SentUnit, slot: number | undefined, submit: Submit): Promise<Reply> => {
      // Spreading the request would take a tenth of a command's CPU time.
      const { unit, routingKey, isReadOnly } = request;
      const whole = { unit, routingKey, isReadOnly, database, protocol: 3 } as const;
      if (script === undefined) return sendUnit(whole, submit);
      return this.#withScript(script, slot, (isLoaded) =>
        sendUnit({ ...whole, scripts: [script], isLoaded }, submit),
      );
    };
    const shards: Shards = {
      isSharded: this.isSharded,
      traitsOf: infoOf,
      slotOf: (key) => core.keyGroups.current.slotOf(key, database),
      owners: this.#owners,
      revisions: this.#revisions,
      coordinate: (whole) => {
        const footprint = footprintOf(unit, comesFirst, whole, undefined, shards);
        const order = { footprint, mayBeOvertaken };
        const request = { unit: whole, routingKey: COORDINATOR_KEY, isReadOnly: false };
        return send(request, undefined, (op, resendAfter) => {
          const sent = this.#submit(op, { ...order, place: run.places[0], resendAfter }, run);
          // The op now keeps the call order itself, so drop the placeholders and let later calls
          // share its two-phase commit. MSET keeps them, because it may fall back to one op per
          // shard.
          if (!infos[0]?.fansOut) for (const place of run.places.splice(0)) core.leavePlace(place);
          return sent;
        });
      },
      run: (part, slot) => {
        const routingKey = this.#routingKeys.ofSlot(slot);
        const footprint = footprintOf(unit, comesFirst, part, slot, shards);
        const place = run.places.find((kept) => kept.slots.includes(slot));
        const submit = (op: Op, resend: ResendAfter) => {
          const isScript = usesOthers && !isGlobal && !part.isTransaction;
          const ordered = isScript ? this.#following(resend, slot, run) : resend;
          const resendAfter = mayBeOvertaken || isReadOnly ? undefined : ordered;
          return this.#submit(op, { footprint, mayBeOvertaken, place, resendAfter }, run);
        };
        const sent = waiterId === undefined ? part : unitOf(asWoken(waiterId, part.commands[0]!));
        return send({ unit: sent, routingKey, isReadOnly }, slot, submit);
      },
    };
    const mayJoin = isWrite && shards.isSharded && !isGlobal && attempt === undefined;
    const start = () => (mayJoin ? this.#joined.run(unit, shards) : runUnit(unit, shards));
    try {
      const { mustHold } = core.keyGroups;
      // The core holds this command until it knows the key groups. Submit the remaining ops of
      // earlier multi-key writes now, or they would start after this command.
      if (mustHold) core.backlogs.submitAll();
      const reply = await (mustHold
        ? new Promise<Reply>((resolve) => core.keyGroups.hold(() => resolve(start()), deadlineMs))
        : start());
      trace?.ended(undefined);
      return reply;
    } catch (error) {
      trace?.ended(error instanceof CasheError ? error : undefined);
      throw error;
    } finally {
      for (const place of run.places) core.leavePlace(place);
      ownWrites.settled(written);
      if (isWrite && usesOthers) ownWrites.onUnknownKeys?.();
      if (isInSequence) core.endSequence();
    }
  }

  /**
   * Runs a script. A large source is included only until the shard's leader is known to have it.
   * Without a slot, the script runs on the transaction coordinator.
   */
  async #withScript(
    { digest, source }: ScriptSource,
    slot: number | undefined,
    send: (isLoaded: boolean) => Promise<Reply>,
  ): Promise<Reply> {
    if (source.length <= INLINE_SCRIPT_BYTES_MAX) return send(false);
    const name = `${slot === undefined ? 0 : this.#owners.shardOf(slot)} ${digest}`;
    const reply = await send(this.#loaded.has(name));
    if (this.#loaded.size >= LOADED_SCRIPTS_MAX) this.#loaded.clear();
    if (errorTextOf(reply) === undefined) this.#loaded.add(name);
    return reply;
  }

  #following(resend: ResendAfter, slot: number, run: Run): ResendAfter {
    const since = this.#crossed.count;
    return (result) => {
      run.substitute = this.#crossed.substitute(run.unit, slot, since, result);
      return run.substitute === undefined ? resend(result) : undefined;
    };
  }

  #submit(op: Op, order: Order, run: Run): Promise<Uint8Array> {
    const { continues, deadline, options, places, trace } = run;
    const { signal, attempt } = options;
    const { core } = this.#ports;
    let unwatch: (() => void) | undefined;
    return new Promise<Uint8Array>((resolve, reject) => {
      if (signal?.aborted) throw abortedError(signal, undefined);
      if (attempt?.aborted !== undefined) throw attempt.aborted;
      const received = (result: Uint8Array = new Uint8Array(0)): void => {
        const bytes = run.substitute ?? result;
        run.substitute = undefined;
        const isCrossing = hasCrossing(bytes);
        // The op succeeds even if its command did not run. Correct the outcome, because the core
        // orders later calls by whether this command took effect.
        if (isCrossing || !hasReply(bytes)) call.outcome = 'notCommitted';
        const hasMore =
          (continues !== 'never' && isCrossing) || (continues === 'ifPartial' && isPartial(bytes));
        if (hasMore && order.place === undefined) places.push(core.keepPlace(call));
        // The received bytes are valid only during the callback.
        resolve(new Uint8Array(bytes));
      };
      const failed = (error: CasheError): void => {
        const fallsBack = op.key === COORDINATOR_KEY && error.code === 'TOO_LARGE';
        if (fallsBack && order.place === undefined) places.push(core.keepPlace(call));
        reject(withoutKey(error));
      };
      const caller = new CommandCaller(deadline, order, trace, received, failed);
      const call = core.submit(caller, op, 0);
      attempt?.submitted(call);
      unwatch = signal && watchSignal(signal, () => core.abort(call, 'the call was aborted'));
    }).finally(() => unwatch?.());
  }
}

/** Whether the encoded result of `queryShard` leaves slots to be visited. */
function isPartial(result: Uint8Array): boolean {
  const reply = unlessMalformed(() => decodeReply(decodeCommandResult(result).replies[0] ?? ''));
  if (reply === undefined) return true;
  const [shard, start, end] = listOf(listOf(reply)[0] ?? null).map(Number);
  return shard !== undefined && !(start === 0 && end === SLOT_COUNT);
}

function ownersIn(ranges: readonly SlotRange[]): KnownOwners {
  return new KnownOwners((slot) => ranges.find(({ end }) => slot < end)?.group ?? 0);
}

/**
 * Describes a write command as stand-in ops on the same keys. They are never sent, and only serve
 * to invalidate this client's near caches and running `getOrSet` loads.
 */
export function writesOf({ commands }: CommandUnit, isGlobal: boolean): Op[] {
  if (isGlobal) return [opFor.clear('')];
  const keys = commands.flatMap((args) => infoOf(args).keysOf(args));
  return keys.flatMap((key) => textOfBinary(key) ?? []).map((key) => opFor.delete(key));
}

function bytesOf({ commands }: CommandUnit): number {
  let bytes = 0;
  for (const args of commands) for (const arg of args) bytes += arg.length;
  return bytes;
}
