/**
 * Decides which commands may have a long run. A run that reaches the time limit has paused the node
 * for nothing, so it is not repeated soon, and a client may waste only a share of the node's time.
 * See docs/internals.md#long-commands.
 */
import type { Bytes, CommandUnit, Origin } from '@cashe/codec';
import { commandNamed } from '@cashe/commands';
import { callerName } from '../access/quotas.js';

/** A command that reached the limit gets no long run for this many times the limit. */
const BAN_FACTOR = 10;
/** A client's debt grows by this many times the time that it wasted, and is paid off by waiting. */
const DEBT_FACTOR = 5;
/**
 * Debts, in multiples of the limit. Above the first, which takes three endless scripts in a row, a
 * client's scripts get no long run unless they have finished before. Above the second, none does.
 */
const NEW_SCRIPTS_DEBT_MAX = 10;
const DEBT_MAX = 20;
/**
 * Unrelated programs can count as one client, so those debts apply only to suspect connections.
 * This one applies to the others. Suspects alone cannot reach it.
 */
const BYSTANDERS_DEBT_MAX = 30;
const OFFENDERS_MAX = 64;
/** For this long after a command needed a long run, it is expected to need one again. */
const EXPECTED_MS = 2_000;
/** The limit on each table. The oldest row makes room. */
const ROWS_MAX = 4096;
const HASHED_COMMANDS_MAX = 8;
const HASHED_BYTES_MAX = 64 * 1024;

/** A unit, with its client. */
export interface Claim {
  readonly origin: Origin;
  readonly client: string;
  /** The id of a Redis connection, or else the client's address, which is '' for a unary call. */
  readonly connection: number | string;
  /** A hash of the principal, the script or command, and its first key. */
  readonly signature: number;
  /** A hash of the principal and the script. 0 if the unit has no script. */
  readonly script: number;
}

interface Debt {
  readonly paidAtMs: number;
  /** The connections that have added to it, the latest one last. */
  readonly offenders: readonly Claim['connection'][];
}

export function claimOf(origin: Origin, connectionId: number, { commands }: CommandUnit): Claim {
  const seed = hashed(0x811c9dc5, origin.principal);
  let signature = seed;
  for (const [name = '', first = '', keyCount, key = ''] of commands.slice(
    0,
    HASHED_COMMANDS_MAX,
  )) {
    signature = hashed(hashed(signature, name.toLowerCase()), first);
    if (isScripting(name) && keyCount !== '0') signature = hashed(signature, key);
  }
  const source = commands.find(([name = '']) => isScripting(name))?.[1];
  const script = source === undefined ? 0 : hashed(seed, source) || 1;
  const connection = connectionId || origin.address;
  return {
    origin,
    client: callerName(origin),
    connection,
    signature: signature >>> 0 || 1,
    script,
  };
}

function isScripting(name: Bytes): boolean {
  return commandNamed(name)?.group === 'scripting';
}

/** FNV-1a. */
function hashed(seed: number, text: Bytes): number {
  let hash = seed ^ text.length;
  const end = Math.min(text.length, HASHED_BYTES_MAX);
  for (let at = 0; at < end; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash;
}

export class LongRunQuota {
  readonly #nowMs: () => number;
  readonly #limitMs: () => number;
  /** By signature. A ban holds only while the limit is not raised. */
  readonly #bans = new Map<number, { readonly untilMs: number; readonly limitMs: number }>();
  readonly #expectedUntilMs = new Map<number, number>();
  readonly #finishedScripts = new Map<number, true>();
  /** By client. */
  readonly #debts = new Map<string, Debt>();

  constructor(nowMs: () => number, limitMs: () => number) {
    this.#nowMs = nowMs;
    this.#limitMs = limitMs;
  }

  /** Returns the error reply for a unit that may not have a long run now. */
  rejection({ client, connection, signature, script }: Claim): Bytes | undefined {
    const nowMs = this.#nowMs();
    const limitMs = this.#limitMs();
    const ban = this.#bans.get(signature);
    if (ban !== undefined && nowMs < ban.untilMs && limitMs <= ban.limitMs) {
      return rejected('it', limitMs, ban.untilMs - nowMs);
    }
    const debt = this.#debts.get(client);
    if (debt === undefined) return undefined;
    const isNewScript = script !== 0 && !this.#finishedScripts.has(script);
    const suspectsMax = isNewScript ? NEW_SCRIPTS_DEBT_MAX : DEBT_MAX;
    const debtMsMax = limitMs * (isSuspect(connection, debt) ? suspectsMax : BYSTANDERS_DEBT_MAX);
    const waitMs = debt.paidAtMs - nowMs - debtMsMax;
    return waitMs > 0 ? rejected('several commands of this client', limitMs, waitMs) : undefined;
  }

  /** Whether the unit needed a long run recently, so that a full short attempt would be wasted. */
  isExpected({ signature }: Claim): boolean {
    return this.#nowMs() < (this.#expectedUntilMs.get(signature) ?? Number.NEGATIVE_INFINITY);
  }

  setExpected({ signature }: Claim, isExpected: boolean): void {
    if (isExpected) put(this.#expectedUntilMs, signature, this.#nowMs() + EXPECTED_MS);
    else this.#expectedUntilMs.delete(signature);
  }

  finished({ script }: Claim): void {
    if (script !== 0) put(this.#finishedScripts, script, true);
  }

  /** Records a long run that was rolled back after `wastedMs`. */
  overran({ client, connection, script, signature }: Claim, wastedMs: number): void {
    const nowMs = this.#nowMs();
    const last = this.#debts.get(client);
    const debt =
      last !== undefined && last.paidAtMs > nowMs ? last : { paidAtMs: nowMs, offenders: [] };
    const others = debt.offenders.filter((other) => other !== connection);
    put(this.#debts, client, {
      paidAtMs: debt.paidAtMs + wastedMs * DEBT_FACTOR,
      offenders: [...others, connection].slice(-OFFENDERS_MAX),
    });
    this.#finishedScripts.delete(script);
    this.ban(signature);
  }

  /** Also called for a unit that reached the limit on another node, whose client may retry here. */
  ban(signature: number): void {
    const limitMs = this.#limitMs();
    put(this.#bans, signature, { untilMs: this.#nowMs() + limitMs * BAN_FACTOR, limitMs });
  }
}

/** Once an offender seems to reconnect, every connection that may be its next one is suspect. */
function isSuspect(connection: Claim['connection'], { offenders }: Debt): boolean {
  if (offenders.includes(connection)) return true;
  if (offenders.length === 1) return false;
  const latest = offenders.at(-1);
  if (typeof connection === 'string') return typeof latest === 'string';
  return typeof latest === 'number' && connection > latest;
}

function rejected(subject: string, limitMs: number, waitMs: number): Bytes {
  return (
    `ERR the command exceeds its work budget and has changed nothing: ${subject} recently ` +
    `reached a limit (cache.max_command_ms is ${limitMs}), so it gets no long run for ` +
    `another ${Math.ceil(waitMs / 1000)} s`
  );
}

function put<Key, Value>(table: Map<Key, Value>, key: Key, value: Value): void {
  table.delete(key);
  table.set(key, value);
  if (table.size > ROWS_MAX) table.delete(table.keys().next().value as Key);
}
