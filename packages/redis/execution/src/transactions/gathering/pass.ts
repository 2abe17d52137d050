/**
 * One evaluation of a span's units, in order, against what has been fetched. A unit that misses
 * something runs on, as do those after it, so that one round trip can fetch what all of them lack.
 */
import {
  type Authorizer,
  type Bytes,
  type CommandArgs,
  type CommandRequest,
  type CommandUnit,
  databaseOfStored,
  EffectKind,
  type EffectList,
  encodeReply,
  errorReply,
  hashTag,
  isShardWide,
  keyOfStored,
  type Origin,
  type Reply,
  type ScriptWrites,
  type UsedKey,
} from '@cashe/codec';
import {
  type Evaluator,
  groupAdvice,
  isReadOnlyUnit,
  LimitError,
  NeedsLongRun,
  type Publication,
  STEPS_MAX,
  type WorkLimit,
} from '@cashe/commands';
import type { LongRun } from '@cashe/host/executor';
import { BatchBudget } from '../../commands/work-budget.js';
import { ANY_SLOT } from '../division.js';
import { HELD_BYTES_MAX, SPAN_READ_BYTES_MAX } from '../span.js';
import type { SpanReplica } from '../span-role.js';
import { EffectRoutes } from './effect-routes.js';
import { FETCH_BYTES_TARGET, sizeOf } from './fetch-items.js';
import { type FetchedView, Footprint } from './fetched-view.js';
import type { Fetches } from './fetches.js';
import { KeyGuesser } from './key-guesser.js';
import { PassClock } from './pass-clock.js';
import { ReplyPredictor } from './reply-predictor.js';
import { globalNameOf, loadedScriptOf } from './scoped-units.js';
import { StagedPlan } from './staged-plan.js';

/** One client request. Its units take effect in order, up to the first that gets no plan. */
export interface Source {
  readonly request: CommandRequest;
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly authorizer: Authorizer | undefined;
  /** The sources that have yet to be loaded. */
  scripts: readonly Bytes[];
  missingScripts: readonly Bytes[];
  readonly plans: StagedPlan[];
}

export interface Unit {
  readonly source: Source;
  readonly unit: CommandUnit;
  /** Every pass draws the same numbers. Otherwise SPOP would miss other elements each time. */
  readonly randoms: number[];
  /** Set once it has reached a limit of the span. It gets this error instead of running. */
  error?: Bytes;
}

export interface Unfinished {
  readonly unit: Unit;
  readonly footprint: Footprint;
}

interface Finished extends Unit {
  readonly reply: Bytes;
  readonly scriptWrites: ScriptWrites | undefined;
  readonly effects: EffectList;
  readonly publications: readonly Publication[];
  readonly footprint: Footprint;
  readonly mayUseReserve: boolean;
}

interface PassPorts {
  readonly replica: SpanReplica;
  readonly view: FetchedView;
  readonly fetches: Fetches;
  /** Whether scripts get predicted replies to the calls that miss something. */
  readonly predicts: boolean;
  /** Whether the span may go on for this unit. If not, its client must send it again. */
  mayWaitFor(unit: Unit): boolean;
  random(): number;
}

/** The cost of passing a predicted reply to a script. */
const PREDICTED_BYTES_PER_STEP = 32;
const FIRST_SCRIPT_ARGUMENT = 3;
const COVERS_ALL = 'CROSSSLOT the command covers all shards, so it cannot be atomic';

export class Pass {
  /** The units before the first that has missed something or needs a long run. */
  readonly finished: Finished[] = [];
  /** That unit, if there is one. */
  unfinished: Unfinished | undefined;
  needsLongRun = false;
  /** Guesses the keys that follow the first miss. */
  guessKeys: (() => Bytes[]) | undefined;
  readonly #ports: PassPorts;
  readonly #evaluator: Evaluator;
  readonly #routes: EffectRoutes;
  readonly #lookups = { hits: 0, misses: 0 };
  /** For each unit, the keys of its last command that used several slots. */
  readonly #together = new Map<Footprint, readonly UsedKey[]>();
  #current: Unit | undefined;
  #predictor: ReplyPredictor | undefined;
  #guesser: KeyGuesser | undefined;
  #drawn = 0;
  /** The size of the replies that their senders probably hold. */
  #heldBytes = 0;

  constructor(ports: PassPorts) {
    const { fetches, replica, view } = ports;
    const ownWallMs = view.nowMs + replica.wallOffset.ms();
    view.beginPass(new PassClock(fetches.frozen, replica.commands.nowMs(), ownWallMs));
    this.#ports = ports;
    this.#routes = new EffectRoutes(view);
    this.#evaluator = replica.commands.gatheringEvaluator({
      view,
      wallOffsetMs: view.clock.wallMs - view.nowMs,
      ownsSlot: (slot) => view.footprint.slots.add(slot).size > 0,
      watches: {
        register: () => 'stale',
        stateOf: (key, stamp) => view.watchStateOf(key, stamp),
      },
      loads: { hasLoads: true, written: (key) => view.name(key) },
      random: () => (this.#current!.randoms[this.#drawn++] ??= ports.random()),
      looked: (found) => void (found ? this.#lookups.hits++ : this.#lookups.misses++),
      keyObserver: {
        groups: replica.store.slots.keys.groups,
        usedTogether: (keys) => this.#together.set(view.footprint, keys),
        needsOneShard: () => undefined,
      },
      gathering: {
        shards: () => view.shards(),
        call: (args, run, charge) => this.#call(args, run, charge),
        copied: (effect, value, charge) => {
          const bytesMax = replica.commands.unitBytesMax;
          if (this.#routes.copied(effect, value, charge, bytesMax)) return;
          const { key, argument } = effect.strings;
          throw new LimitError(movesTooMuch(replica, [key, argument]));
        },
      },
    });
  }

  run(units: readonly Unit[], run: LongRun | undefined): void {
    const { commands, limits } = this.#ports.replica;
    const shared = new BatchBudget(this.#evaluator, commands, limits.roundBytesMax, Infinity);
    const stopped = new Set<Source>();
    for (const unit of units) {
      const bytes =
        limits.roundBytesMax -
        shared.bytesLeft +
        this.#routes.copiedBytes -
        Math.min(this.#heldBytes, HELD_BYTES_MAX);
      const hasBegun = this.finished.length > 0 || this.unfinished !== undefined;
      if (this.needsLongRun || (hasBegun && (bytes > FETCH_BYTES_TARGET || shared.isOverdue())))
        break;
      if (this.unfinished !== undefined && !this.#ports.mayWaitFor(unit)) break;
      if (!stopped.has(unit.source) && !this.#evaluate(unit, shared, run)) stopped.add(unit.source);
    }
    this.#ports.view.endPass();
  }

  /** Gives each finished unit its plan, and returns the size of their parts. */
  stage(): number {
    const { fetches, replica, view } = this.#ports;
    const { groups } = replica.store.slots.keys;
    const { format } = this.#evaluator;
    let followsWideWrite = false;
    let bytes = 0;
    for (const finished of this.finished) {
      const { source, unit, reply, effects, publications, footprint, mayUseReserve } = finished;
      const written = new Set<number>();
      for (const key of writtenKeys(effects)) {
        written.add(groups.slotOf(keyOfStored(key), databaseOfStored(key)));
      }
      this.#reportKeys(footprint);
      if (effects.some(isShardWide)) {
        written.add(ANY_SLOT);
        followsWideWrite = true;
      }
      // Even a unit without keys may have called a function that the span has changed.
      if (followsWideWrite && footprint.slots.size === 0) footprint.slots.add(ANY_SLOT);
      const plan = new StagedPlan(source.request, reply, { used: footprint.slots, written });
      const parts = this.#routes.divide(effects, footprint);
      plan.publishLater(publications);
      const changed = writtenKeys(effects.filter(({ kind }) => kind !== EffectKind.EXPIRE));
      const named = [...footprint.named].filter((key) => !changed.has(key));
      const script = loadedScriptOf(unit, reply);
      // The shards that were only read take part too, because their freeze may have been lost.
      for (const group of publications.length > 0
        ? [0, ...footprint.groups]
        : [...footprint.groups]) {
        if (plan.parts.has(group)) continue;
        const frozenMs = fetches.frozen.get(group)?.clusterTimeMs ?? view.nowMs;
        const rules = {
          ttlShiftMs: view.clock.lagOf(group, 'key'),
          clockShiftMs: view.nowMs - frozenMs - view.clock.lagOf(group, 'field'),
          format,
          mayUseReserve,
          script,
          named,
        };
        bytes += plan.addPart(group, parts.get(group) ?? [], rules);
      }
      plan.scriptWrites = finished.scriptWrites;
      source.plans.push(plan);
      replica.commands.evaluated({ ...source.request, units: [unit] }, 1);
    }
    replica.lookups.add(this.#lookups.hits, this.#lookups.misses);
    return bytes;
  }

  /** Listed keys count although they were not read, because they bring a command here too. */
  #reportKeys(footprint: Footprint): void {
    const { commands, store } = this.#ports.replica;
    const keys = this.#together.get(footprint);
    if (keys === undefined) return;
    const owners = new Set(Array.from(footprint.slots, (slot) => store.groups().slots[slot]));
    if (owners.size > 1) commands.keyObserver?.usedTogether(keys);
  }

  #call(args: CommandArgs, run: () => Reply, charge: (steps: number) => void): Reply {
    const { fetches } = this.#ports;
    const { misses, newMisses } = fetches;
    const reply = run();
    if (fetches.misses === misses) {
      this.#predictor?.learn(args, reply);
      if (this.guessKeys === undefined) this.#guesser?.learn(reply);
      return reply;
    }
    this.guessKeys ??= this.#guesser?.keysAfter.bind(this.#guesser, args[1] ?? '');
    const predicted = this.#predictor?.predict(args, fetches.newMisses > newMisses);
    if (predicted === undefined) return reply;
    charge(sizeOf(predicted) / PREDICTED_BYTES_PER_STEP);
    return predicted;
  }

  #fail(unit: Unit, error: Bytes): void {
    const reply = encodeReply(errorReply(error), unit.source.request.protocol);
    const nothing = {
      scriptWrites: undefined,
      effects: [],
      publications: [],
      mayUseReserve: false,
    };
    this.finished.push({ ...unit, ...nothing, reply, footprint: new Footprint() });
  }

  /** Returns false if the later units of its request must not run. */
  #evaluate(current: Unit, shared: BatchBudget, run: LongRun | undefined): boolean {
    const { fetches, replica, view } = this.#ports;
    const { error, source, unit } = current;
    if (error !== undefined) {
      this.#fail(current, error);
      return true;
    }
    const evaluator = this.#evaluator;
    const { misses } = fetches;
    const isCertain = this.unfinished === undefined;
    const footprint = new Footprint();
    const hasMissed = (): boolean => fetches.misses > misses || footprint.isBlocked;
    const mayWait = this.#ports.mayWaitFor(current);
    const limit = replica.commands.workLimit(source.origin, mayWait ? run : undefined);
    const guarded = untilMissed(limit, () => !isCertain || hasMissed());
    const budget = new BatchBudget(
      evaluator,
      replica.commands,
      shared.bytesLeft,
      Infinity,
      guarded,
    );
    // Every node logs the replies while the shards are held. A pipeline can send a read again.
    if (source.request.units.length > 1 && isReadOnlyUnit(unit)) {
      budget.replyBytesLeft = SPAN_READ_BYTES_MAX;
    }
    const savepoint = evaluator.savepoint();
    this.#current = current;
    this.#predictor = this.#ports.predicts && mayWait ? new ReplyPredictor() : undefined;
    this.#guesser = this.#predictor && new KeyGuesser();
    for (const args of unit.commands) this.#guesser?.learn(args.slice(FIRST_SCRIPT_ARGUMENT));
    this.#drawn = 0;
    view.footprint = footprint;
    const globalName = globalNameOf(unit);
    if (globalName === 'function') view.useNewestLibraries();
    const request = { ...source.request, units: [unit], scripts: source.scripts };
    const caller = {
      authorizer: source.authorizer,
      principal: source.origin.principal,
      isReadOnly: false,
    };
    const evaluated = evaluator.evaluate(request, caller, budget, true);
    let [reply] = evaluated.replies;
    let [effects = []] = evaluated.changes;
    source.scripts = [];
    source.missingScripts = evaluated.missingScripts;
    if (globalName === undefined && effects.some(isShardWide)) {
      evaluator.rollBack(savepoint);
      [reply, effects] = [encodeReply(errorReply(COVERS_ALL), request.protocol), []];
    }
    // A write that has read nothing needs its shard too.
    for (const key of writtenKeys(effects)) view.groupOf(key);
    if (footprint.isBlocked || (!mayWait && (hasMissed() || evaluated.needsLongRun))) {
      evaluator.rollBack(savepoint);
      return false;
    }
    shared.bytesLeft -= evaluated.bytes;
    this.needsLongRun = evaluated.needsLongRun && isCertain && !hasMissed();
    if (hasMissed() || this.needsLongRun) this.unfinished ??= { unit: current, footprint };
    if (reply === undefined) return false;
    if (effects.length > 0) view.keepFlushes();
    else if (request.held?.digests || request.held?.keep) this.#heldBytes += reply.length;
    if (this.unfinished === undefined) {
      const publications = evaluator.publications.slice(savepoint.publicationCount);
      const { mayUseReserve } = evaluator;
      this.finished.push({
        ...current,
        reply,
        scriptWrites: evaluated.scriptWrites,
        effects,
        publications,
        footprint,
        mayUseReserve,
      });
    }
    return true;
  }
}

function writtenKeys(effects: EffectList): Set<Bytes> {
  const keys = new Set<Bytes>();
  for (const effect of effects) {
    if (isShardWide(effect)) continue;
    const { kind, strings } = effect;
    keys.add(kind === EffectKind.COPY ? strings.argument : strings.key);
  }
  return keys;
}

/**
 * A unit that has missed something may loop for ever on what it has assumed. So it is stopped at
 * twice the steps that it had taken before the miss, or at the short budget if that is more.
 */
function untilMissed(limit: WorkLimit, hasMissed: () => boolean): Required<WorkLimit> {
  let certainSteps = 0;
  return {
    beginRequest: (request) => hasMissed() || (limit.beginRequest?.(request) ?? true),
    beforeStall: () => limit.beforeStall?.(),
    finished: () => limit.finished?.(),
    nowMs: () => limit.nowMs?.() ?? 0,
    ran: (args, sinceMs) => {
      if (!hasMissed()) limit.ran?.(args, sinceMs);
    },
    check: (unit, steps, pendingSteps) => {
      if (!hasMissed()) {
        certainSteps = steps;
        limit.check(unit, steps, pendingSteps);
      } else if (steps > Math.max(STEPS_MAX, 2 * certainSteps)) throw new NeedsLongRun();
    },
  };
}

export function movesTooMuch(replica: SpanReplica, keys: Iterable<Bytes>): Bytes {
  const limit = `${replica.commands.unitBytesMax} bytes (cache.max_reply_bytes)`;
  return failure(`must move more than ${limit} between shards`, replica, keys);
}

/** `keys` are in their stored form. */
export function failure(cause: string, { store }: SpanReplica, keys: Iterable<Bytes>): Bytes {
  const used = Array.from(keys, (key) => {
    return { tag: hashTag(keyOfStored(key)), database: databaseOfStored(key) };
  });
  const advice =
    used.length < 2 ? 'work incrementally' : groupAdvice(used, store.slots.keys.groups);
  return `ERR the command ${cause}, so nothing has changed: ${advice}`;
}
