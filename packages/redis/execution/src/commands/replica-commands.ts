/**
 * One replica's support for Redis commands: creates their evaluators, and keeps the state that
 * spans log entries, such as WATCHed keys and blocked clients.
 */
import {
  type Bytes,
  binaryOf,
  bytesOfBinary,
  CodecError,
  type CommandRequest,
  type DecodedOp,
  type DerivedLimits,
  decodeCommandRequest,
  EffectKind,
  type EffectList,
  isCoordinated,
  KEEPS_LOCKS,
  type KeySpan,
  type KeyView,
  murmur3,
  type Origin,
  packSlots,
  SLOT_COUNT,
  SplitHold,
  slotOfKeyAt,
} from '@cashe/codec';
import {
  type Backlog,
  type Environment,
  Evaluator,
  firstKeyOf,
  type MemoryLoans,
  type Publication,
  type WorkLimit,
} from '@cashe/commands';
import {
  type AccessGuard,
  HandOffs,
  type KeyChangeListener,
  type KeyChanges,
  type KeyUseObserver,
  type LongRun,
  type LookupCounts,
  olderThan,
  ownsKey,
  type ReplicaCaching,
  type ReplicaView,
  type WallOffset,
} from '@cashe/host/executor';
import type { RecencyHints, StateMachine } from '@cashe/store';
import type { CommandContext } from '../command-ports.js';
import { ReadVersions } from './read-versions.js';
import { UnitLimit } from './unit-limit.js';
import { Waiters } from './waiters.js';
import { WatchRegistry } from './watch-registry.js';

type Context = Pick<
  CommandContext,
  | 'activity'
  | 'clock'
  | 'commands'
  | 'config'
  | 'holdSplits'
  | 'keyObserver'
  | 'longRuns'
  | 'members'
  | 'random'
>;

interface CommandsOwner extends ReplicaView<never, 'nextExpiryMs' | 'sessionBytesMax'> {
  readonly access: Pick<AccessGuard, 'authorizer'>;
  readonly caching: Pick<ReplicaCaching, 'keyChanges' | 'loads'>;
  readonly limits: DerivedLimits;
  readonly lookups: LookupCounts;
  readonly memory: MemoryLoans;
  readonly wallOffset: WallOffset;
}

export class ReplicaCommands {
  readonly versions: ReadVersions;
  #wasSettled = false;
  readonly waiters: Waiters;
  readonly watches: WatchRegistry;
  /** When this replica last evaluated a unit with thousands of keys. */
  manyKeysAtMs: number = Number.NEGATIVE_INFINITY;
  /** The number of ops in the rounds that this leader has appended and not yet applied. */
  opsInFlight = 0;
  readonly #replica: CommandsOwner;
  readonly #context: Context;
  readonly #backlog: Backlog;
  readonly #keyChanges: KeyChanges;
  readonly #handOffs: HandOffs;
  #knownLayout: { readonly state: object; readonly keys: object; readonly text: Bytes } | undefined;

  constructor(replica: CommandsOwner, context: Context) {
    this.#replica = replica;
    this.#backlog = { fillsCache: false, loans: replica.memory };
    this.#context = context;
    this.#keyChanges = replica.caching.keyChanges;
    this.#handOffs = new HandOffs(replica);
    this.versions = new ReadVersions(replica);
    this.watches = new WatchRegistry(
      replica,
      { view: () => replica.store.keyView(0), layout: () => this.#layout() },
      this.#keyChanges,
      context.config.payloadBytesDefault,
    );
    this.waiters = new Waiters({
      nowMs: () => this.nowMs(),
      leads: () => replica.leads,
      owns: (key, database) => this.ownsKey(key, database),
      layout: () => this.#layout(),
      mayRead: (origin, key) => replica.access.authorizer(origin)?.allows('read', key) ?? true,
      lookup: (key) => {
        const clusterTimeMs = replica.clusterClock.stamp(this.nowMs());
        return replica.store.keyView(clusterTimeMs, undefined).lookup(key, false);
      },
      listen: (isWanted) => this.#keyChanges.listen(this.waiters.keyChanged, isWanted),
      keysMax: context.config.waitedKeysMax,
    });
  }

  get keyObserver(): KeyUseObserver | undefined {
    return this.#context.keyObserver();
  }

  /** The limit on the reply and the effects of one command, transaction or script. */
  get unitBytesMax(): number {
    return this.#replica.limits.unitBytesMax;
  }

  /** Returns the limit on the work of each command in one of the client's batches. */
  workLimit(origin: Origin, longRun: LongRun | undefined): WorkLimit {
    return new UnitLimit(this.#context, origin, longRun);
  }

  nowMs(): number {
    return this.#context.clock.nowMs();
  }

  /** Returns an evaluator of the applied state at `clusterTimeMs`. */
  evaluator(clusterTimeMs: number, hints: RecencyHints | undefined, isSpan = false): Evaluator {
    return this.evaluatorOf(this.#replica.store.keyView(clusterTimeMs, hints), isSpan);
  }

  evaluatorOf(view: KeyView, isSpan = false): Evaluator {
    return new Evaluator(this.#environmentOf(view, isSpan));
  }

  /** Returns an evaluator that leaves no trace in the statistics or in the leader's decisions. */
  dryEvaluator(clusterTimeMs: number): Evaluator {
    const ignore = (): void => undefined;
    return new Evaluator({
      ...this.#environmentOf(this.#replica.store.keyView(clusterTimeMs, undefined), false),
      backlog: { fillsCache: false },
      wantsEvents: false,
      loads: undefined,
      describeCall: undefined,
      keyObserver: undefined,
      onSpannedSlots: undefined,
      onCrossSlot: ignore,
      onManyKeys: ignore,
      looked: ignore,
    });
  }

  /** Returns the coordinator's evaluator for a view of all shards. */
  gatheringEvaluator(own: Partial<Environment> & Pick<Environment, 'view'>): Evaluator {
    const keySlots = { groups: this.#replica.store.slots.keys.groups, isChanging: () => false };
    const backlog = { fillsCache: false };
    return new Evaluator({ ...this.#environmentOf(own.view, true), keySlots, backlog, ...own });
  }

  #environmentOf(view: KeyView, isSpan: boolean): Environment {
    const { group, store } = this.#replica;
    const { commandLog, digest, pubsub, scripts } = this.#context.commands;
    const { defaultTtlMs, valueBytesMax, splitHolds, autoSplit } = store.settings();
    const { map } = store.slots.state;
    // A span relies on the slots of its parts to tell which depend on each other.
    // The meta group has all slots again after a cancelled first split.
    const isSharded =
      group === 0
        ? store.groups().split !== undefined || store.groups().slots[0] !== 0
        : isSpan || !ownsEverything(store.slots);
    const isHeld = autoSplit === 'on' || (splitHolds & SplitHold.SPANNED_SLOTS) !== 0;
    return {
      view,
      group,
      layout: this.#layout,
      wallOffsetMs: this.#replica.wallOffset.ms(),
      defaultTtlMs,
      valueBytesMax,
      ownsSlot: isSharded ? (slot) => map[slot] === group : undefined,
      onSpannedSlots: isSharded || isHeld ? undefined : this.#holdSplits,
      keySlots: store.slots.keys,
      keyEpoch: store.slots.keys.epochOf(group),
      keyObserver: isSharded ? undefined : this.keyObserver,
      onCrossSlot: this.#countCrossSlot,
      onManyKeys: this.#noteManyKeys,
      scripts,
      digest,
      watches: this.watches,
      loads: this.#replica.caching.loads,
      backlog: this.#backlog,
      wantsEvents: pubsub?.wantsEvents === true,
      describeCall: commandLog?.describeCall,
      outdatedMember: this.#outdatedMember,
      subscribers: this.#subscribers,
      random: this.#context.random,
      looked: this.#looked,
    };
  }

  /**
   * Reports, for statistics, that the request's first `unitCount` commands or MULTI transactions
   * were evaluated.
   */
  evaluated(request: CommandRequest, unitCount: number): void {
    this.#context.activity?.evaluated(request, unitCount);
  }

  /** Reports the flushes among a client's changes, for the log. */
  noteFlushes(origin: Origin, changes: readonly EffectList[]): void {
    let databases: number[] | undefined;
    let keepsLocks = false;
    for (const effects of changes) {
      for (const effect of effects) {
        if (effect.kind !== EffectKind.FLUSH || databases?.includes(effect.first)) continue;
        databases = [...(databases ?? []), effect.first];
        keepsLocks ||= effect.second === KEEPS_LOCKS;
      }
    }
    if (databases === undefined) return;
    const { group, store } = this.#replica;
    const keptLocks = (keepsLocks && store.keyView(0).keptLocks?.().size) || 0;
    this.#context.activity?.flushing(origin, group, databases, keptLocks);
  }

  ownsKey(key: Bytes | undefined, database: number): boolean {
    return ownsKey(this.#replica, key, database);
  }

  /**
   * Returns the group to which the op must be redirected, if any. Its sender may not know the key
   * groups, so with those the request's first key decides, once the request has been decoded.
   */
  otherOwnerOf(op: DecodedOp, request?: CommandRequest): number | undefined {
    const { group, store } = this.#replica;
    const { count, isPartial, keys, state } = store.slots;
    if (!isPartial || count === SLOT_COUNT) return undefined;
    if (group === 0 && isCoordinated(op)) return undefined;
    if (keys.arePlain !== (request === undefined)) return undefined;
    const key = request && firstKeyOf(request);
    if (request !== undefined && key !== undefined) {
      const { database } = request;
      return this.ownsKey(key, database) ? undefined : state.map[keys.groups.slotOf(key, database)];
    }
    const owner = state.map[slotOfKeyAt(op.bytes, op.keyStart, op.keyEnd)];
    return owner === group && !(request && this.postpones(request)) ? undefined : owner;
  }

  /** A command on all shards is sent back while keys may be in neither shard of a move. */
  postpones({ units }: CommandRequest): boolean {
    const { isHandingOver } = this.#replica.store.slots.keys;
    return isHandingOver && units.some(({ commands }) => commands[0]?.[0] === 'cashe.shard');
  }

  /**
   * Publishes the messages and keyspace events of commands, once the leader has applied their
   * entry.
   */
  publish(publications: readonly Publication[]): void {
    const { commandLog, pubsub } = this.#context.commands;
    for (const one of publications) if (one.kind === 'call') commandLog?.called(one.line);
    pubsub?.publish(publications);
  }

  /** Reports that entries with messages or keyspace events may commit without being published. */
  readonly reportGap = (): void => this.#context.commands.pubsub?.reportGap();

  /** Whether a client would learn that the key, or without one any key, has been reclaimed. */
  awaitsExpiry(key: KeySpan | undefined): boolean {
    if (!this.#keyChanges.hasListeners) return false;
    if (key === undefined) return true;
    if (this.#context.commands.pubsub?.wantsEvents === true) return true;
    const stored = binaryOf(key.bytes, key.keyStart, key.keyEnd);
    return this.waiters.awaits(stored) || this.watches.has(stored);
  }

  /** Called after entries are applied. */
  applied(): void {
    this.waiters.applied();
    this.versions.applied(this.#loggedEvaluator);
    if (this.#handOffs.take()) this.watches.retain(this.#handOffs.isKept);
  }

  tick(nowMs: number): void {
    const { pubsub } = this.#context.commands;
    this.watches.tick(nowMs);
    this.waiters.tick(nowMs);
    this.versions.expire(nowMs);
    const { isSettled } = this.#replica;
    const publishesEvents = isSettled && pubsub?.wantsEvents === true;
    // A new leader has applied its first entries without publishing their events.
    if (publishesEvents && !this.#wasSettled) this.reportGap();
    this.#wasSettled = isSettled;
    this.#keyChanges.listen(this.#notify, publishesEvents);
  }

  stepDown(): void {
    this.watches.clear();
    this.versions.expire(Infinity);
    if (this.#context.commands.pubsub?.wantsEvents === true) this.reportGap();
    this.#keyChanges.listen(this.#notify, false);
  }

  readonly #layout = (): Bytes => {
    const { group, store } = this.#replica;
    const { keys, state } = store.slots;
    if (this.#knownLayout?.state !== state || this.#knownLayout.keys !== keys) {
      const moves = keys.moves.count > 0 ? ` ${keys.moves.count}` : '';
      const described = bytesOfBinary(`${packSlots(state.map)} ${keys.groups.layout}${moves}`);
      this.#knownLayout = { state, keys, text: `${group}.${murmur3(described, 0)}` };
    }
    return this.#knownLayout.text;
  };

  readonly #loggedEvaluator = (): Evaluator => this.evaluator(0, undefined);

  readonly #holdSplits = (): void => this.#context.holdSplits(SplitHold.SPANNED_SLOTS);

  readonly #countCrossSlot = (): void => {
    this.#replica.lookups.countCrossSlot();
  };

  readonly #outdatedMember = (format: number): string | undefined =>
    olderThan(this.#context.members(), format)?.nodeId;

  readonly #looked = (found: boolean, key: Bytes): void => {
    this.#replica.lookups.count(found);
    this.#context.activity?.looked(found, key);
  };

  readonly #noteManyKeys = (): void => {
    this.manyKeysAtMs = this.#context.clock.nowMs();
  };

  readonly #subscribers: Environment['subscribers'] = (channel, isSharded) =>
    this.#context.commands.pubsub?.subscribers(channel, isSharded) ?? 0;

  readonly #notify: KeyChangeListener = (kind, key, isEffect) => {
    if (!isEffect) this.#context.commands.pubsub?.keyChanged(kind, key);
  };
}

/** Whether merges have left the shard with all slots, and no split has begun to copy its keys. */
function ownsEverything({ count, state }: StateMachine['slots']): boolean {
  return count === SLOT_COUNT && !state.grant?.partner;
}

/** Returns the op's request, or undefined if it is malformed. */
export function requestOf(op: DecodedOp): CommandRequest | undefined {
  try {
    return op.request ?? decodeCommandRequest(op.bytes, op.valueStart, op.valueEnd);
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}
