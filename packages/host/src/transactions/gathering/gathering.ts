/**
 * Evaluates the units of a span on the coordinator. It alternates between fetching from frozen
 * shards and a pass over the units, until a pass misses nothing. See
 * docs/internals/transactions.md#gathered-spans.
 */
import {
  type Bytes,
  type CommandRequest,
  encodeReply,
  errorReply,
  KEY_BYTES_MAX,
  type Origin,
  type SlotMap,
  type SpanId,
  storedKeyOf,
  watchedKeyOf,
} from '@cashe/codec';
import { type Authorizer, commandNamed, listedKeys } from '@cashe/commands';
import type { ReplicaContext } from '../../context/replica-context.js';
import type { LongRun, LongRunTicket } from '../../pauses/long-runs.js';
import type { SlotOwners } from '../division.js';
import type { FetchCall } from '../messages.js';
import type { Respond, SpanReplica } from '../span-role.js';
import { FetchedView, Footprint, type ViewPorts } from './fetched-view.js';
import { Fetches } from './fetches.js';
import { FREEZE_MS } from './freeze.js';
import { failure, movesTooMuch, Pass, type Source, type Unit } from './pass.js';
import { StagedPlan } from './staged-plan.js';

/** After this many passes, the span takes the units that are finished, or else only the first. */
const PASSES_TARGET = 6;
/** A unit may keep shards frozen for this many times `cache.max_command_ms`. */
const TIME_FACTOR = 2;
/** One round trip uses at most this share of that time. If it takes longer, a node has stalled. */
const ROUND_TRIP_SHARE_MAX = 1 / 4;
const KEEP_ALIVE_MS: number = FREEZE_MS / 4;

interface GatheringPorts extends Pick<ViewPorts, 'cache' | 'isUnreachable' | 'owners'> {
  readonly id: SpanId;
  readonly replica: SpanReplica;
  readonly context: Pick<
    ReplicaContext,
    'clock' | 'commands' | 'longRuns' | 'pauses' | 'random' | 'wake'
  >;
  readonly owners: SlotOwners;
  /** `done` gets undefined if the call fails or times out. Keep-alive calls omit `done`. */
  call(group: number, call: FetchCall, done?: Respond): void;
  learn(group: number, slots: SlotMap): void;
  /** Called once every source has its plans. `bytes` is the total size of their parts. */
  done(bytes: number): void;
}

export class Gathering {
  readonly fetches: Fetches = new Fetches();
  readonly sources: Source[] = [];
  readonly #ports: GatheringPorts;
  readonly #view: FetchedView;
  /** The time that counts against the limit: round trips, and the span's own long runs. */
  #spentMs = 0;
  /** When the current round trip began, on the unpaused clock. */
  #roundTripSinceMs: number;
  #units: Unit[] = [];
  #passes = 0;
  /** The unit that the last pass could not finish. */
  #unfinished: Pass['unfinished'];
  /** The shards whose responses the next pass waits for. */
  readonly #awaited = new Set<number>();
  #ticket: LongRunTicket | undefined;
  #keepAliveMs: number;
  #isOver = false;

  constructor(ports: GatheringPorts) {
    const { context, replica } = ports;
    this.#ports = ports;
    this.#roundTripSinceMs = context.pauses.unpausedClockMs();
    this.#keepAliveMs = this.#roundTripSinceMs + KEEP_ALIVE_MS;
    const local = replica.store.keyView(
      replica.clusterClock.stamp(context.clock.nowMs()),
      undefined,
    );
    const bytesMax = replica.commands.unitBytesMax;
    this.#view = new FetchedView({ ...ports, fetches: this.fetches, local, bytesMax });
  }

  /** Adds the request's first units, and asks for the keys that they list. */
  add(request: CommandRequest, origin: Origin, countMax: number): void {
    const authorizer = auditedOnce(this.#ports.replica.access.authorizer(origin));
    const { scripts } = request;
    const source: Source = { request, origin, authorizer, scripts, missingScripts: [], plans: [] };
    this.sources.push(source);
    for (const unit of request.units.slice(0, countMax)) {
      this.#units.push({ source, unit, randoms: [] });
      this.#view.footprint = new Footprint();
      for (const token of unit.watches)
        this.#prefetch(watchedKeyOf(token, request.database), source);
      for (const args of unit.commands) {
        for (const key of listedKeys(args))
          this.#prefetch({ key, database: request.database }, source);
        const digest = args.length > 1 ? commandNamed(args[0]!)?.scriptOf?.(args) : undefined;
        if (digest !== undefined && !request.suppliesScripts) this.#fetchScript(digest);
      }
    }
  }

  /** Called in each turn. */
  step(): void {
    if (this.#isOver) return;
    const nowMs = this.#ports.context.pauses.unpausedClockMs();
    if (nowMs >= this.#keepAliveMs) {
      this.#keepAliveMs = nowMs + KEEP_ALIVE_MS;
      for (const group of this.fetches.called) this.#ports.call(group, this.#callOf([]));
    }
    if (this.#awaited.size > 0 || this.#ticket !== undefined) return;
    if (this.fetches.groups.length > 0) this.#fetch();
    else this.#pass(undefined);
  }

  abandon(): void {
    this.#isOver = true;
    if (this.#ticket !== undefined) this.#ports.context.longRuns.cancel(this.#ticket);
  }

  #prefetch({ key, database }: { key: Bytes; database: number }, { authorizer }: Source): void {
    const mayUse = !authorizer || authorizer.allows('read', key) || authorizer.allows('write', key);
    if (mayUse && key.length <= KEY_BYTES_MAX) this.#view.groupOf(storedKeyOf(database, key));
  }

  /** SCRIPT LOAD reaches the leaders of the shards, but not the coordinator. */
  #fetchScript(digest: Bytes): void {
    const { context, isUnreachable, owners } = this.#ports;
    const { scripts } = context.commands;
    const [group = owners.groupOf(0)] = this.#view.footprint.groups;
    if (scripts?.has(digest) !== false || isUnreachable(group)) return;
    this.fetches.want(group, ['script', digest], 0, (source) => {
      if (typeof source === 'string') scripts.load(source);
    });
  }

  #callOf(items: FetchCall['items']): FetchCall {
    return { kind: 'fetch', id: this.#ports.id, timeMs: this.#view.nowMs, items };
  }

  #fetch(): void {
    const { fetches } = this;
    const { clock } = this.#ports.context;
    if (this.#exceedsLimits()) return;
    const earliestMs = clock.nowMs();
    for (const group of fetches.groups) {
      this.#awaited.add(group);
      this.#ports.call(group, this.#callOf(fetches.next(group)), (response) => {
        const wasFrozen = fetches.frozen.has(group);
        this.#awaited.delete(group);
        fetches.received(group, response, { earliestMs, latestMs: clock.nowMs() });
        const frozen = fetches.frozen.get(group);
        // The wait for a shard that has failed must not count against the units that go on.
        if (frozen === undefined) this.#restartTimeLimit();
        if (frozen !== undefined && !wasFrozen) this.#ports.learn(group, frozen.slots);
      });
    }
    this.#ports.context.wake();
  }

  /**
   * Checks the limits on time and fetched bytes. A single unit that exceeds them fails. If there
   * are several, the span continues with only the first.
   */
  #exceedsLimits(): boolean {
    const { context, replica } = this.#ports;
    const { fetches } = this;
    const msMax = TIME_FACTOR * context.longRuns.limitMs;
    const nowMs = context.pauses.unpausedClockMs();
    this.#spentMs += Math.min(nowMs - this.#roundTripSinceMs, ROUND_TRIP_SHARE_MAX * msMax);
    this.#roundTripSinceMs = nowMs;
    const isSlow = this.#spentMs > msMax;
    if (!isSlow && fetches.bytes + fetches.wantedBytes <= replica.commands.unitBytesMax)
      return false;
    const unfinished = this.#unfinished;
    if (this.#units.length > 1 || unfinished === undefined) {
      this.#goOnWith(this.#units.slice(0, 1));
      return true;
    }
    const { keys } = unfinished.footprint;
    const tooSlow = `needs more than ${msMax} ms to fetch its keys from their shards`;
    const text = isSlow ? failure(tooSlow, replica, keys) : movesTooMuch(replica, keys);
    const { plans, request } = unfinished.source;
    const slots = { used: new Set<number>(), written: new Set<number>() };
    plans.push(new StagedPlan(request, encodeReply(errorReply(text), request.protocol), slots));
    this.#end(0);
    return true;
  }

  /** Forgets what the other units have cost or asked for, so that this one cannot fail for that. */
  #goOnWith(units: Unit[]): void {
    this.#units = units;
    this.fetches.dropWanted();
    this.fetches.bytes = 0;
    this.#restartTimeLimit();
    this.#ports.context.wake();
  }

  #restartTimeLimit(): void {
    this.#spentMs = 0;
    this.#roundTripSinceMs = this.#ports.context.pauses.unpausedClockMs();
  }

  #pass(run: LongRun | undefined): void {
    const { context, replica } = this.#ports;
    const { fetches } = this;
    const pass = new Pass({ replica, view: this.#view, fetches, random: context.random });
    const sinceMs = context.clock.nowMs();
    pass.run(this.#units, run);
    if (run !== undefined) this.#spentMs += context.clock.nowMs() - sinceMs;
    const { finished, needsLongRun, unfinished } = pass;
    const isLate = ++this.#passes >= PASSES_TARGET || run !== undefined;
    this.#unfinished = unfinished;
    if (unfinished === undefined || (isLate && finished.length > 0)) {
      this.#end(pass.stage());
      return;
    }
    if (isLate && this.#units.length > 1) {
      this.#goOnWith(this.#units.filter(({ unit }) => unit === unfinished.unit));
    }
    if (needsLongRun) this.#requestLongRun(unfinished.source.origin);
    else if (fetches.groups.length > 0) this.#fetch();
  }

  #requestLongRun(origin: Origin): void {
    this.#ticket = {
      group: 0,
      origin,
      poll: () => 'ready',
      start: (run) => {
        this.#ticket = undefined;
        if (!this.#isOver) this.#pass(run);
      },
    };
    this.#ports.context.longRuns.request(this.#ticket);
  }

  #end(bytes: number): void {
    this.#isOver = true;
    this.#ports.done(bytes);
  }
}

/** Each pass repeats the checks, which the audit log must show only once. */
function auditedOnce(authorizer: Authorizer | undefined): Authorizer | undefined {
  if (authorizer === undefined) return undefined;
  const checked = new Map<string, Bytes | undefined>();
  return {
    allows: (permission, key) => authorizer.allows(permission, key),
    check: (permission, key) => {
      const name = `${permission} ${key}`;
      if (!checked.has(name)) checked.set(name, authorizer.check(permission, key));
      return checked.get(name);
    },
  };
}
