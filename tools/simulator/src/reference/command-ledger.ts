/**
 * Checks Redis commands by replaying them on `RedisModel` in log order. The log carries replies and
 * effects but not requests, so each request starts with an ECHO of its unique id, by which it is
 * recognized. All shards share one instance, which also checks that a key keeps its value when its
 * slot migrates.
 */
import {
  type Bytes,
  type CommandUnit,
  databaseOfStored,
  decodeCommandResult,
  decodeReply,
  encodeReply,
  hashTag,
  keyOfStored,
  NULL_ARRAY,
  type Reply,
  storedKeyOf,
} from '@cashe/codec';
import { fail } from '../run/failure.js';
import { type ModelValue, RedisModel } from './redis-model.js';
import type { Effect } from './reference-cache.js';
import { PACKED_BYTES_MAX } from './reference-elements.js';
import type { EvaluatedOp } from './reference-store.js';

/** Prefix of the keys that the simulated clients use for Redis commands. */
const COMMAND_PREFIX = '{of-commands-';

export function tagOf(number: number): string {
  return `${COMMAND_PREFIX.slice(1)}${number}`;
}

export function isCommandKey(stored: Bytes): boolean {
  return keyOfStored(stored).startsWith(COMMAND_PREFIX);
}

/** A family is all keys with one hash tag in one database. A request uses only one family. */
export interface Family {
  readonly database: number;
  readonly tag: string;
}

/** A key on which a client ran WATCH and then a read, both in one request. */
export interface WatchedRead {
  readonly key: Bytes;
  readonly read: CommandUnit;
  readonly reply: Bytes;
  /** How many times the key had changed when the reply arrived. */
  readonly changes: number;
}

export interface CommandCall {
  readonly family: Family;
  /** The request's commands and transactions, without the leading ECHO that carries its id. */
  readonly units: readonly CommandUnit[];
  readonly watched: WatchedRead | undefined;
}

type State = ReadonlyMap<string, ModelValue>;

/**
 * The errors with which a whole command or transaction may be rejected, given the run's memory
 * limits and access policies.
 */
const REJECTED = /^-(OOM|NOPERM|EXECABORT .*(NOPERM|cannot tell whether a watched key))/;
const ABORTED: Bytes = encodeReply(NULL_ARRAY, 2);

export class CommandLedger {
  /** How often each kind of event was checked, so that tests can tell what a run covered. */
  readonly counts = {
    units: 0,
    reads: 0,
    directReads: 0,
    rejected: 0,
    watched: 0,
    aborted: 0,
    trees: 0,
    moved: 0,
    scripts: 0,
    scriptsMissed: 0,
    flushes: 0,
    woken: 0,
    long: 0,
    overBudget: 0,
    earlyRounds: 0,
    rejectedRounds: 0,
  };
  readonly #calls: Map<string, CommandCall> = new Map();
  /** The logged result of each call, or undefined if it was reported as not committed. */
  readonly #results: Map<string, Uint8Array | undefined> = new Map();
  /** The history of each family (the keys that share a hash tag and database), oldest first. */
  readonly #states: Map<string, State[]> = new Map();
  readonly #changes: Map<Bytes, number> = new Map();
  /** The shard that last executed a request on each family of keys. Used to count migrations. */
  readonly #groups: Map<State[], number> = new Map();

  called(id: string, call: CommandCall): void {
    this.#calls.set(id, call);
  }

  /** Checks that the client received the result that the log has. */
  returned(id: string, result: Uint8Array): void {
    const logged = this.#results.get(id);
    const isUndone = decodeCommandResult(result).replies.length === 0;
    if (logged === undefined ? isUndone : Buffer.compare(logged, result) === 0) return;
    fail(`${id} returned a result that the log does not have`);
  }

  notCommitted(id: string): void {
    if (this.#results.has(id)) fail(`${id} was executed but reported as not committed`);
    this.#results.set(id, undefined);
  }

  /** The index of the current state of these keys in the list of all states that they have had. */
  positionOf(family: Family): number {
    return this.#statesOf(family).length - 1;
  }

  has(family: Family, key: Bytes): boolean {
    return this.#statesOf(family).at(-1)?.has(key) === true;
  }

  changesOf({ database }: Family, key: Bytes): number {
    return this.#changes.get(storedKeyOf(database, key)) ?? 0;
  }

  /**
   * Checks that a read's reply matches a state that the keys had at or after index `from` of their
   * history. Returns the index of the first matching state.
   */
  read(family: Family, unit: CommandUnit, reply: Bytes, from: number): number {
    if (this.#isRejected(unit, reply)) return from;
    this.counts.reads += 1;
    const states = this.#statesOf(family).slice(from);
    const replies = states.map((state) => replyOf(new RedisModel(state, 0, 0), unit));
    if (replies.includes(reply)) return from + replies.indexOf(reply);
    return fail(`${textOf(unit)} returned ${brief(reply)}, expected one of ${brief(...replies)}`);
  }

  /**
   * Called for every change to a key that Redis commands use. Only expiry and eviction update the
   * model here, because `evaluated` replays the changes that commands make.
   */
  changed({ key: stored, kind, record }: Effect): void {
    if (kind === 'restart') return;
    this.#changes.set(stored, (this.#changes.get(stored) ?? 0) + 1);
    if ((record?.dataBytes ?? 0) > stored.length + PACKED_BYTES_MAX) this.counts.trees += 1;
    if (kind !== 'expire' && kind !== 'evict') return;
    const key = keyOfStored(stored);
    const states = this.#statesOf({ database: databaseOfStored(stored), tag: hashTag(key) });
    states.push(new Map([...(states.at(-1) ?? [])].filter(([other]) => other !== key)));
  }

  /**
   * Replays one committed request of Redis commands on the model, and compares the replies, keys
   * and expiry times with those that the log produces.
   */
  evaluated(group: number, op: EvaluatedOp): void {
    const [echo, ...replies] = decodeCommandResult(op.result).replies;
    if (echo === undefined) {
      if (op.changeCount > 0) fail('an op that was left undone has effects');
      return;
    }
    const id = String(decodeReply(echo));
    const call = this.#calls.get(id) ?? fail(`the log has the unknown request ${brief(echo)}`);
    if (this.#results.has(id)) fail(`${id} was executed twice, or reported as not committed`);
    this.#results.set(id, op.result);
    if (!op.owns(`{${call.family.tag}}`)) {
      this.#misrouted(id, call, replies, op);
      return;
    }
    const states = this.#statesOf(call.family);
    if ((this.#groups.get(states) ?? group) !== group) this.counts.moved += 1;
    this.#groups.set(states, group);

    const before = states.at(-1) ?? new Map();
    const recordOf = (key: Bytes) => op.recordOf(storedKeyOf(call.family.database, key));
    const model = new RedisModel(before, op.nowMs, op.defaultTtlMs);
    // Restarts and slot migrations shift expiry times, which the Redis model does not track. Copy
    // the current ones from the reference cache.
    for (const key of before.keys()) {
      const { expireAtMs } = recordOf(key) ?? fail(`${key} is lost in group ${group}`);
      if (expireAtMs > op.nowMs) model.expiries.set(key, expireAtMs);
      else if (expireAtMs > 0) model.values.delete(key);
    }
    for (const [at, reply] of replies.entries()) {
      const flush = call.units[at]?.commands[0]?.[0];
      if (flush?.startsWith('FLUSH') !== true) this.#replay(id, call, model, at, reply);
      else if (reply === '+OK\r\n') this.#flush(flush, call.family, model, op);
      else if (!REJECTED.test(reply)) fail(`${id}: ${flush} returned ${brief(reply)}`);
    }

    op.applyEffects();
    const after = new Map(model.values);
    for (const key of new Set([...before.keys(), ...after.keys()])) {
      const expireAtMs = recordOf(key)?.expireAtMs;
      const isDue = expireAtMs !== undefined && expireAtMs > 0 && expireAtMs <= op.nowMs;
      const expected = model.values.has(key) ? (model.expiries.get(key) ?? 0) : undefined;
      if ((isDue ? undefined : expireAtMs) === expected) continue;
      fail(`after ${id}, ${key} has the expiry ${expireAtMs}, expected ${expected}`);
    }
    states.push(after);
  }

  /** The ECHO has no key, so it also runs in a shard that regrouped keys have just left. */
  #misrouted(id: string, call: CommandCall, replies: readonly Bytes[], op: EvaluatedOp): void {
    for (const [at, reply] of replies.entries()) {
      const unit = call.units[at] ?? fail(`${id} has more replies than units`);
      const name = unit.commands[0]?.[0] ?? '';
      const isAborted = unit.watches.length > 0 && reply === ABORTED;
      if (isAborted || this.#isRejected(unit, reply)) continue;
      if (!name.startsWith('FLUSH')) fail(`${id}: ${name} ran in the wrong shard: ${brief(reply)}`);
      this.#flush(name, call.family, new RedisModel(new Map(), 0, 0), op);
    }
    op.applyEffects();
  }

  /**
   * Only a long script may exceed its budget: it may be endless, or share a ban with one that was.
   */
  #isRejected({ commands }: CommandUnit, reply: Bytes): boolean {
    const [name, , , , , workMs] = commands[0] ?? [];
    if (REJECTED.test(reply)) return true;
    if (workMs === undefined || name?.startsWith('EVAL') !== true) return false;
    const isOverBudget = reply.startsWith('-ERR the command exceeds its work budget');
    this.counts[isOverBudget ? 'overBudget' : 'long'] += 1;
    return isOverBudget;
  }

  #replay(id: string, call: CommandCall, model: RedisModel, at: number, reply: Bytes): void {
    const unit = call.units[at] ?? fail(`${id} has more replies than units`);
    const watched = unit.watches.length > 0 ? call.watched : undefined;
    if (this.#isRejected(unit, reply)) this.counts.rejected += 1;
    else if (watched !== undefined && reply === ABORTED) this.counts.aborted += 1;
    else if (!isPopOfNothing(unit, reply)) {
      if (watched !== undefined) this.#checkUnchanged(id, call.family, model, watched);
      this.counts.units += 1;
      if (unit.commands[0]?.[0]?.startsWith('EVAL')) this.counts.scripts += 1;
      const expected = replyOf(model, unit);
      if (reply === expected) return;
      fail(`${id}: ${textOf(unit)} returned ${brief(reply)}, expected ${brief(expected)}`);
    }
  }

  /**
   * Empties the families that the shard owns. `model` has the state of the request's own family.
   */
  #flush(command: Bytes, own: Family, model: RedisModel, op: EvaluatedOp): void {
    this.counts.flushes += 1;
    model.values.clear();
    model.expiries.clear();
    for (const [name, states] of this.#states) {
      const [database, tag] = name.split('/');
      const isCovered = command === 'FLUSHALL' || Number(database) === own.database;
      if (isCovered && op.owns(`{${tag}}`)) states.push(new Map());
    }
  }

  #checkUnchanged(id: string, family: Family, model: RedisModel, watched: WatchedRead): void {
    const { key, read, reply, changes } = watched;
    this.counts.watched += 1;
    if (this.changesOf(family, key) === changes && replyOf(model, read) === reply) return;
    fail(`${id} was executed although the watched key ${key} had changed`);
  }

  #statesOf({ database, tag }: Family): State[] {
    const name = `${database}/${tag}`;
    const states = this.#states.get(name) ?? [new Map()];
    this.#states.set(name, states);
    return states;
  }
}

/** A blocking pop may leave an element that the leader has reserved for an earlier waiter. */
function isPopOfNothing({ commands }: CommandUnit, reply: Bytes): boolean {
  return reply === ABORTED && commands[0]?.includes('BLPOP') === true;
}

function replyOf(model: RedisModel, { commands, isTransaction }: CommandUnit): Bytes {
  const replies: Reply[] = commands.map((args) => model.run(args));
  return encodeReply(isTransaction ? replies : (replies[0] ?? null), 2);
}

function textOf({ commands }: CommandUnit): string {
  return brief(commands.map((args) => args.join(' ')).join('; '));
}

/** Shortens texts for an error message: collapses the `_` padding and truncates the rest. */
function brief(...texts: readonly Bytes[]): string {
  return texts.map((text) => JSON.stringify(text.replace(/_+/g, '_').slice(0, 400))).join(', ');
}
