/**
 * Evaluates requests in order over one write buffer (the overlay), so that each request sees the
 * writes of those before it. The store is not changed; the caller logs the buffered writes. See
 * docs/internals/commands.md.
 */
import {
  type Bytes,
  type CommandRequest,
  type CommandResult,
  type CommandUnit,
  type Crossing,
  type EffectList,
  type EncodedReply,
  encodeLargeReply,
  encodeReply,
  errorReply,
  type HeldReplies,
  isSmallReply,
  type LentReply,
  PIECE_DIGEST_BYTES,
  type ReplyMemory,
  ReplyShortener,
  type ScriptWrites,
  type StoredValue,
} from '@cashe/codec';
import { isWrite } from '../command.js';
import { CommandError, LimitError } from '../errors.js';
import { LOGGED_READ_BYTES_MAX, STEPS_MAX } from '../limits.js';
import { SCRIPT_KEYS } from '../scripts/invocation.js';
import type { Speculation } from '../scripts/speculation.js';
import { commandNamed, watchCommand } from '../table.js';
import { waiterIdOf } from '../woken.js';
import type { Environment, Publication } from './environment.js';
import { Evaluation, type KeyChange, OutputTooLarge, type RequestContext } from './evaluation.js';
import { runOnce } from './idempotent-unit.js';
import { OpUnit } from './op-unit.js';
import { Overlay, type Savepoint } from './overlay.js';
import { ForeignKey, misrouted, ownedBounds } from './owned-slots.js';
import { StagedUnit } from './staged-unit.js';
import { ADVICE, NeedsLongRun, shortLimit, type WorkLimit } from './work-limit.js';

export interface RequestBudget {
  /**
   * The bytes available for the request's replies and writes. Evaluation stops before a command or
   * transaction that does not fit.
   */
  readonly bytesLeft: number;
  /**
   * A command or transaction whose reply and writes exceed this can never fit, and gets an error.
   */
  readonly unitBytesMax: number;
  /** The part of `bytesLeft` that replies may use. */
  readonly replyBytesLeft: number;
  /** Limits the work of each command or transaction. The default is the short budget. */
  readonly workLimit?: WorkLimit | undefined;
  /** A larger reply is not cached for retries, so `replyBytesLeft` does not apply to it. */
  readonly keptReplyBytesMax?: number;
  /** Whether time is up. Checked between commands or transactions; the rest are not evaluated. */
  isOverdue(): boolean;
}

export interface EvaluatedRequest<Large extends Uint8Array = never> extends CommandResult<Large> {
  /** The writes of each command or transaction that wrote. Each item gets one revision. */
  readonly changes: readonly EffectList[];
  /** An upper bound on the encoded size of the replies and changes. */
  readonly bytes: number;
  /** Evaluation stopped before a command or transaction that needs a long run. */
  readonly needsLongRun: boolean;
  /** The last reply is the error of a unit that needs another shard, even without `crossing`. */
  readonly hasForeignKey?: boolean;
}

export interface ReserveClaim {
  /** Whether the unit has taken something from a queue. */
  readonly hasTaken: boolean;
  /**
   * If it has used the reserve only for `mayTakeElsewhere`, the error it gets without that.
   */
  readonly errorUnlessTaken: Bytes;
}

/** An upper bound on the encoding overhead of one command's reply and writes in a log entry. */
const FRAMING_BYTES = 12;
/**
 * A request's first reply is exempt from `replyBytesLeft` up to this size, so that ordinary writes
 * still succeed when there is little room for replies.
 */
const SMALL_REPLY_BYTES = 256;
/** A request ends after the command that takes its replies and writes above this size. */
const REQUEST_BYTES_TARGET = 4 * 1024 * 1024;
/** A large reply or change is copied several times after evaluation, which counts as its work. */
const ENCODED_BYTES_PER_STEP = 80;
const ENCODED_ITEMS_PER_STEP = 2;
const HASHED_BYTES_PER_STEP = 256;
/** The references to held replies may take this part of their size, beside the logged reads. */
const REFERENCES_PART = 1 / 16;
/** A result lists at most this many missing scripts. */
const MISSING_SCRIPTS_MAX = 16;
const DIGEST_BYTES = 42;
const BOUND_BYTES = 8;
const SCRIPT_MARK_BYTES = 8;
const ABORTED_STEPS = 2000;
/** The minimum cost of hashing and caching a script source, in steps of the work budget. */
const STEPS_PER_SOURCE = 20;
/** Arguments are counted instead of keys, which would have to be found first. */
const MANY_KEYS_MIN = 4096;
const none: readonly Bytes[] = Object.freeze([]);

export class Evaluator {
  readonly #environment: Environment;
  readonly #overlay: Overlay;
  readonly #evaluation: Evaluation;
  /** Set if the last unit has an idempotency token, whose record the overlay counts as output. */
  #keyedWrites: boolean | undefined;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#overlay = new Overlay(environment.view);
    this.#evaluation = new Evaluation(environment, this.#overlay);
  }

  /** The work done so far, in steps of about 0.2 µs. */
  get steps(): number {
    return this.#evaluation.stepsUsed;
  }

  /**
   * Whether a result treats a key as expired although the log's clock has not reached its expiry.
   */
  get metUnloggedExpiry(): boolean {
    return this.#environment.view.metUnloggedExpiry;
  }

  /** Whether other shards may have keys. */
  get isSharded(): boolean {
    return this.#evaluation.isSharded;
  }

  /** The log format that the entry with the writes must declare. */
  get format(): number {
    return this.#evaluation.format;
  }

  /** With at least this `bytesLeft` and `entriesLeft`, no result depends on the free memory. */
  get neededRoom(): { readonly bytes: number; readonly entries: number } {
    return this.#evaluation.memory.needed;
  }

  /** How the latest unit with a reply stands to the consumers' reserve. */
  get reserveClaim(): ReserveClaim {
    const { hasTaken, memory } = this.#evaluation;
    return { hasTaken, errorUnlessTaken: memory.errorUnlessTaken };
  }

  /** What to publish once all evaluated requests have committed. */
  get publications(): readonly Publication[] {
    return this.#overlay.publications;
  }

  /**
   * Evaluates as many of the request's commands and transactions as the budget allows, each of them
   * atomically. `isPart` marks one shard's part of a transaction, which cannot be sent again as a
   * query, and which another shard may still abort. With `memory`, which only a read-only caller
   * may pass, replies that have large values are bytes.
   */
  evaluate<Large extends Uint8Array = never>(
    request: CommandRequest,
    caller: RequestContext,
    budget: RequestBudget,
    isPart = false,
    memory?: ReplyMemory<Large>,
  ): EvaluatedRequest<Large> {
    const overlay = this.#overlay;
    const { protocol, units } = request;
    const replies: (Bytes | Large)[] = [];
    const changes: EffectList[] = [];
    let missingScripts = none;
    const isLogged = !caller.isReadOnly && !isPart && !caller.isDryRun;
    // The shortener replaces these bytes with a string, so the caller never sees them.
    const heldMemory = (
      isLogged && request.held?.keep ? request.replyMemory : undefined
    ) as typeof memory;
    let bytes = 0;
    let replyBytes = 0;
    let readBytesMax = LOGGED_READ_BYTES_MAX;
    let shortener: ReplyShortener | undefined;
    let needsLongRun = false;
    let hasForeignKey = false;
    const firstPublication = overlay.publications.length;
    let crossing: Crossing | undefined;
    let scriptWrites: ScriptWrites | undefined;
    for (const source of request.scripts) if (!budget.isOverdue()) this.#load(source);
    if (budget.workLimit?.beginRequest?.(request) === false) {
      needsLongRun = waitsForLongRun(units[0]!, units.length, caller);
      return { replies, missingScripts, changes, bytes, needsLongRun, hasForeignKey, crossing };
    }
    this.#evaluation.begin(caller, request.database, protocol, budget.workLimit ?? shortLimit);
    // Each part is evaluated by itself, so all would draw the same numbers.
    this.#evaluation.seed = isPart ? 0 : (request.seed ?? 0);
    let prefetched =
      caller.isReadOnly && units.length > 1 && request.database === 0 ? 0 : undefined;
    for (const unit of units) {
      if (replies.length === prefetched) prefetched = overlay.view.prefetch?.(units, prefetched);
      if (replies.length > 0 && (bytes > REQUEST_BYTES_TARGET || budget.isOverdue())) break;
      const mayList = bytes + MISSING_SCRIPTS_MAX * DIGEST_BYTES <= budget.bytesLeft;
      if (request.suppliesScripts && !mayList) break;
      if (request.suppliesScripts) missingScripts = this.#missingScripts(unit);
      // Stop before a WATCH, which the caller then sends again as a read-only query. If it were
      // registered now, applying the earlier writes of this log entry would count as a change.
      if (missingScripts.length > 0 || (!caller.isReadOnly && isWatch(unit))) break;
      if (units.length > 1 && this.#needsDriver(unit)) break;
      this.#evaluation.select(unit.otherDatabase ?? request.database);
      const savepoint = overlay.savepoint();
      // In a transaction, a later write could change a value that was lent.
      const lendsTo = memory ?? (unit.isTransaction ? undefined : heldMemory);
      let reply = this.#run(unit, caller, savepoint, budget, lendsTo);
      if (reply instanceof NeedsLongRun) {
        needsLongRun = waitsForLongRun(unit, units.length, caller);
        break;
      }
      if (reply === misrouted && replies.length > 0) break;
      if (reply === misrouted && !mayRunAcross(unit)) this.#environment.onCrossSlot?.();
      const isForeign = reply instanceof ForeignKey;
      if (reply instanceof ForeignKey) reply = encodeReply(errorReply(reply.message), protocol);
      if (
        reply.length > SMALL_REPLY_BYTES &&
        (typeof reply === 'string' || heldMemory) &&
        request.held &&
        !isPart
      ) {
        const { length } = reply;
        shortener ??= this.shortenerFor(request.held);
        reply = shortener.shorten(reply, replies.length);
        readBytesMax += REFERENCES_PART * (length - reply.length);
      }
      const isLarge = reply.length > SMALL_REPLY_BYTES;
      const unitBytes = FRAMING_BYTES + reply.length + overlay.outputBytes - savepoint.outputBytes;
      const isDeferred = isLarge && isLogged && isReadOnlyUnit(unit) && !(unit instanceof OpUnit);
      const isKept = reply.length <= (budget.keptReplyBytesMax ?? Number.POSITIVE_INFINITY);
      const replyBytesMax = Math.min(
        isKept ? budget.replyBytesLeft : Number.POSITIVE_INFINITY,
        isDeferred ? readBytesMax : Number.POSITIVE_INFINITY,
      );
      if (
        bytes + unitBytes > budget.bytesLeft ||
        ((isLarge || replies.length > 0) && replyBytes + reply.length > replyBytesMax)
      ) {
        overlay.rollBack(savepoint);
        break;
      }
      if (caller.admits !== undefined && !this.#isAdmitted(caller.admits, unit, savepoint)) {
        overlay.rollBack(savepoint);
        break;
      }
      const mayMove = isPart && unit instanceof StagedUnit;
      const outOfMemory = this.#evaluation.memory.reserve(savepoint, isPart, mayMove);
      if (outOfMemory !== undefined) {
        overlay.rollBack(savepoint);
        // More memory is about to be free, so the caller sends the unit again.
        if (overlay.isFlushing || this.#evaluation.memory.hasWithheld) break;
        this.#keyedWrites = undefined;
        shortener?.discard(replies.length);
        reply = encodeReply(errorReply(outOfMemory), protocol);
      }
      if (this.#evaluation.spansSlots) this.#environment.onSpannedSlots?.();
      bytes += Math.max(unitBytes, FRAMING_BYTES + reply.length);
      replyBytes += reply.length;
      replies.push(reply);
      const change = overlay.finishChange(savepoint);
      if (change !== undefined) changes.push(change);
      if (!isForeign) {
        // The output includes published messages.
        const hasWritten = this.#keyedWrites ?? overlay.outputBytes > savepoint.outputBytes;
        scriptWrites = this.scriptWrites(request, reply, hasWritten);
        if (scriptWrites !== undefined) bytes += SCRIPT_MARK_BYTES;
        continue;
      }
      // The caller sends the unit another way, and those after it must not run before that.
      hasForeignKey = true;
      crossing = this.#crossing();
      bytes += BOUND_BYTES * (2 + (crossing?.bounds.length ?? 0));
      break;
    }
    if (overlay.speculation && caller.isReadOnly && !isPart && !this.metUnloggedExpiry)
      this.takeSpeculation()?.settle(true);
    const isWhole = isLogged && replies.length === units.length && !hasForeignKey;
    const isSilent =
      isWhole && overlay.publications.length === firstPublication && this.#reportsSilence(request);
    if (isSilent && scriptWrites === undefined) bytes += SCRIPT_MARK_BYTES;
    return {
      replies,
      missingScripts,
      changes,
      bytes: bytes + missingScripts.length * DIGEST_BYTES,
      needsLongRun,
      hasForeignKey,
      crossing,
      scriptWrites,
      isSilent: isSilent || undefined,
    };
  }

  /** The node of a Redis connection does not know whether the code of a function publishes. */
  #reportsSilence({ connection, units }: CommandRequest): boolean {
    return Boolean(connection) && units.some(callsFunction);
  }

  /** Returns the shortener for one result. Its hashing counts as work. */
  shortenerFor(held: HeldReplies): ReplyShortener {
    const { digest } = this.#environment;
    if (digest === undefined || held.digests === '') return new ReplyShortener(held, undefined);
    this.#evaluation.stepsUsed += held.digests.length / PIECE_DIGEST_BYTES;
    return new ReplyShortener(held, (piece) => {
      this.#evaluation.stepsUsed += piece.length / HASHED_BYTES_PER_STEP;
      return digest(piece);
    });
  }

  /**
   * A pipeline's command on all keys can run here only if this shard has them all. Without a
   * scope, SCAN has the shard's own cursors, which lack its number and its key moves.
   */
  #needsDriver({ commands, isTransaction, scope }: CommandUnit): boolean {
    const { group, keyEpoch, ownsSlot } = this.#environment;
    if (isTransaction || (ownsSlot === undefined && !group && !keyEpoch)) return false;
    const command = commandNamed(commands[0]![0]!);
    return (
      command?.isGlobal === true &&
      (ownsSlot !== undefined || (command.name === 'scan' && scope === undefined))
    );
  }

  /** Returns `CommandResult.scriptWrites` for a request with this encoded reply. */
  scriptWrites(
    { units }: CommandRequest,
    reply: EncodedReply,
    hasWritten: boolean,
  ): ScriptWrites | undefined {
    if (units.length > 1 || !isScript(units[0]!) || reply[0] !== '-') return undefined;
    return hasWritten ? 'kept' : 'none';
  }

  /** The function calls so far, to be kept once their requests have committed. */
  takeSpeculation(): Speculation | undefined {
    const { speculation } = this.#overlay;
    this.#overlay.speculation = undefined;
    return speculation;
  }

  /** Removes and returns the publications, for requests that have no log entry. */
  takePublications(): Publication[] {
    return this.#overlay.publications.splice(0);
  }

  #crossing(): Crossing | undefined {
    const { group = 0, ownsSlot } = this.#environment;
    if (ownsSlot === undefined) return undefined;
    return { shard: group, bounds: ownedBounds(ownsSlot) };
  }

  /** Whether the last unit may use the consumers' reserve. */
  get mayUseReserve(): boolean {
    return this.#evaluation.hasTaken || this.#evaluation.isRestoring;
  }

  /** Returns the value of a stored key after the writes so far. */
  lookup(key: Bytes, isUse: boolean): StoredValue | undefined {
    return this.#overlay.lookup(key, isUse);
  }

  savepoint(): Savepoint {
    return this.#overlay.savepoint();
  }

  /**
   * Discards the writes since the savepoint, but not their accounting of memory. So evaluation may
   * go on only if they ran with `isPart`, which never counts the memory that they free.
   */
  rollBack(savepoint: Savepoint): void {
    this.#overlay.rollBack(savepoint);
  }

  /** Returns the encoded reply of a command or transaction, or what has stopped it. */
  #run<Large extends Uint8Array>(
    unit: CommandUnit,
    caller: RequestContext,
    savepoint: Savepoint,
    budget: RequestBudget,
    memory: ReplyMemory<Large> | undefined,
  ): Bytes | Large | NeedsLongRun | ForeignKey {
    const bytesMax = budget.unitBytesMax;
    const evaluation = this.#evaluation;
    const { keyspace, protocol } = evaluation;
    evaluation.outputBytesMax = savepoint.outputBytes + bytesMax;
    try {
      evaluation.beginUnit(unit);
      this.#keyedWrites = undefined;
      const reply =
        unit.idempotency === undefined
          ? memory === undefined
            ? this.#replyTo(unit)
            : this.#lentReplyTo(unit, memory, budget)
          : this.#keyedReplyTo(unit, caller);
      const bytes =
        FRAMING_BYTES + reply.length + this.#overlay.outputBytes - savepoint.outputBytes;
      if (bytes > bytesMax) throw new LimitError(tooLarge(bytesMax));
      if (typeof reply === 'string') this.#chargeCopies(bytes, budget);
      if (evaluation.wasChecked) budget.workLimit?.finished?.();
      return reply;
    } catch (error) {
      this.#keyedWrites = undefined;
      this.#overlay.rollBack(savepoint);
      if (error instanceof ForeignKey || error instanceof NeedsLongRun) return error;
      if (error instanceof OutputTooLarge || isStringTooLong(error)) {
        return encodeReply(errorReply(tooLarge(bytesMax)), protocol);
      }
      // Stopping a script resets the interpreter, which its step count does not show.
      if (error instanceof LimitError) {
        evaluation.stepsUsed += ABORTED_STEPS;
        return encodeReply(errorReply(error.message), protocol);
      }
      // A bug in a command must not crash the leader: the client's retry would crash the next
      // leader too.
      return encodeReply(errorReply(`ERR internal error: ${describe(error)}`), protocol);
    } finally {
      evaluation.keyspace = keyspace;
      if (evaluation.wasChecked && hasManyKeys(unit)) this.#environment.onManyKeys?.();
    }
  }

  #keyedReplyTo(unit: CommandUnit, caller: RequestContext): Bytes {
    const run = this.#replyTo.bind(this, unit);
    const { reply, hasWritten } = runOnce(this.#evaluation, caller, unit, isScript(unit), run);
    this.#keyedWrites = hasWritten;
    return reply;
  }

  #replyTo(unit: CommandUnit): Bytes {
    const evaluation = this.#evaluation;
    const { protocol } = evaluation;
    const result = evaluation.runUnit(unit);
    this.#chargeEncoding(result);
    return encodeReply(result, protocol);
  }

  #lentReplyTo<Large extends Uint8Array>(
    unit: CommandUnit,
    memory: ReplyMemory<Large>,
    budget: RequestBudget,
  ): Bytes | Large {
    const { protocol } = this.#evaluation;
    const result = this.#evaluation.runUnit(unit, true);
    this.#chargeEncoding(result);
    if (isSmallReply(result)) return encodeReply(result, protocol);
    return encodeLargeReply(result, protocol, (bytes) => {
      if (bytes > budget.unitBytesMax) throw new OutputTooLarge();
      this.#chargeCopies(FRAMING_BYTES + bytes, budget);
      return memory(bytes);
    });
  }

  #chargeCopies(bytes: number, { workLimit }: RequestBudget): void {
    if (bytes <= REQUEST_BYTES_TARGET || workLimit === undefined) return;
    this.#evaluation.charge(bytes / ENCODED_BYTES_PER_STEP);
  }

  /** Encoding cannot be interrupted, so it must not begin too close to the time limit. */
  #chargeEncoding(reply: LentReply): void {
    const count = this.#evaluation.wasChecked ? itemCountOf(reply) : 0;
    if (count > STEPS_MAX) this.#evaluation.charge(count / ENCODED_ITEMS_PER_STEP);
  }

  #isAdmitted(
    admits: NonNullable<RequestContext['admits']>,
    unit: CommandUnit,
    since: Savepoint,
  ): boolean {
    const overlay = this.#overlay;
    const changes: KeyChange[] = [];
    overlay.forEachChange(since, (key) => changes.push({ key, value: overlay.lookup(key, false) }));
    return changes.length === 0 || admits(changes, waiterIdOf(unit));
  }

  /** Caches a script source. If it cannot be loaded, the command that needs it gets NOSCRIPT. */
  #load(source: Bytes): void {
    this.#evaluation.stepsUsed += STEPS_PER_SOURCE + source.length / 4;
    try {
      this.#environment.scripts?.load(source);
    } catch (error) {
      if (!(error instanceof CommandError || error instanceof LimitError)) throw error;
    }
  }

  #missingScripts({ commands }: CommandUnit): readonly Bytes[] {
    let missing = none;
    for (const args of commands) {
      const digest = args.length > 1 ? commandNamed(args[0]!)?.scriptOf?.(args) : undefined;
      if (digest?.length !== 40 || missing.includes(digest)) continue;
      if (missing.length === MISSING_SCRIPTS_MAX) break;
      if (this.#environment.scripts?.has(digest) === false) missing = [...missing, digest];
    }
    return missing;
  }
}

/**
 * Whether the command or transaction only reads, and so can be sent in a `query` op. An unknown
 * command counts as a read, because it only gets an error.
 */
export function isReadOnlyUnit({ commands, idempotency }: CommandUnit): boolean {
  if (idempotency !== undefined && idempotency.records !== 'none') return false;
  return commands.every((args) => {
    const command = commandNamed(args[0]!);
    return command === undefined || !isWrite(command, args);
  });
}

function isScript({ commands, isTransaction }: CommandUnit): boolean {
  return !isTransaction && commandNamed(commands[0]![0]!)?.keys === SCRIPT_KEYS;
}

function callsFunction({ commands }: CommandUnit): boolean {
  return commands.some((args) => commandNamed(args[0]!)?.name === 'fcall');
}

function isWatch({ commands, isTransaction }: CommandUnit): boolean {
  return !isTransaction && commandNamed(commands[0]![0]!) === watchCommand;
}

/** Whether the unit is expected to span shards, so that no key group is missing if it does. */
function mayRunAcross({ commands, isTransaction }: CommandUnit): boolean {
  const command = commandNamed(commands[0]?.[0] ?? '');
  return isTransaction || command?.fansOut === true || command?.name === 'msetnx';
}

function hasManyKeys(unit: CommandUnit): boolean {
  return (
    mayRunAcross(unit) && unit.commands.reduce((sum, args) => sum + args.length, 0) > MANY_KEYS_MIN
  );
}

function tooLarge(bytesMax: number): Bytes {
  return (
    `ERR the reply and the changes exceed ${bytesMax} bytes (cache.max_reply_bytes), ` +
    `so nothing has changed: ${ADVICE}`
  );
}

/** Checks the message, because `instanceof` fails for an error from another V8 context. */
function isStringTooLong(error: unknown): boolean {
  return (error as Partial<Error> | undefined)?.message === 'Invalid string length';
}

function describe(error: unknown): string {
  return String(error).replace(/[^ -~]/g, '?');
}

/** A long read among writes is sent again as a query instead, because its reply may be large. */
function waitsForLongRun(unit: CommandUnit, unitCount: number, caller: RequestContext): boolean {
  return caller.isReadOnly || unitCount === 1 || !isReadOnlyUnit(unit);
}

function itemCountOf(reply: LentReply): number {
  if (reply === null || typeof reply !== 'object') return 0;
  if (Array.isArray(reply)) return reply.length;
  return 'items' in reply ? reply.items.length : 0;
}
