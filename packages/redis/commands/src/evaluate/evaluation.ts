/**
 * Runs and checks the commands of one unit (a command or a transaction), and implements their
 * `CommandContext`.
 */
import {
  type Authorizer,
  BASE_FORMAT,
  type Bytes,
  binaryOfText,
  bytesOfBinary,
  type CommandArgs,
  type CommandUnit,
  DATABASE_COUNT,
  type Delivery,
  databaseOfStored,
  deliveryOfToken,
  EffectKind,
  encodeLibraries,
  errorReply,
  isArrayReply,
  KEY_BYTES_MAX,
  keyOfStored,
  type LentReply,
  type LibraryTable,
  murmur3,
  NULL_ARRAY,
  type Protocol,
  type Reply,
  SLOT_COUNT,
  STAMP_COMMAND,
  type StoredValue,
  storedKeyOf,
  withoutHiddenTag,
} from '@cashe/codec';
import { isCancelled } from '../collections/stream/cancellation.js';
import {
  type CallOptions,
  type Command,
  type CommandContext,
  type EventClass,
  isWrite,
  type Keyspace,
  keysOf,
} from '../command.js';
import { CommandError, execAbort, LimitError, NotTriedError, WATCH_LOST } from '../errors.js';
import { STEPS_MAX, STEPS_PER_CHECK, STEPS_PER_COMMAND } from '../limits.js';
import type { ScriptEngine } from '../scripts/script-engine.js';
import { Speculation } from '../scripts/speculation.js';
import { commandNamed, resolveCommand, watchCommand } from '../table.js';
import { runOnAllShards } from './all-shards.js';
import type { Environment, ShardView, WatchState } from './environment.js';
import { invalidatedBy, runsWritingScript } from './invalidations.js';
import { KeyScope } from './key-scope.js';
import { OverlayKeyspace } from './keyspace.js';
import { MemoryRoom } from './memory-room.js';
import { OpUnit } from './op-unit.js';
import type { KeyspaceUser, OpenCollection } from './open-collection.js';
import type { Overlay } from './overlay.js';
import { ForeignKey, ownedBounds } from './owned-slots.js';
import { inSmallerLayout, reserveCommand, roomReply, smallestCommand } from './restoring.js';
import { replay, StagedUnit } from './staged-unit.js';
import { isConditional, takes } from './taking.js';
import { NeedsLongRun, shortLimit, type WorkLimit } from './work-limit.js';

export interface RequestContext {
  /** Undefined if the caller may do everything. */
  readonly authorizer: Authorizer | undefined;
  /** Owns the request's idempotency records. */
  readonly principal?: string;
  /** The request came as a `query` op, which is not logged, so commands that write are rejected. */
  readonly isReadOnly: boolean;
  /** The writes will be discarded, so the replies are not logged either. */
  readonly isDryRun?: boolean;
  /**
   * Set while clients are blocked. Returns false if a unit with these changes would overtake one of
   * them; evaluation then stops before that unit. `waiterId` marks a blocked client's own attempt.
   */
  readonly admits?: ((changes: KeyChange[], waiterId: Bytes | undefined) => boolean) | undefined;
  /**
   * The unit is a part of a transaction that may take from a queue in another shard. It gets the
   * consumers' reserve, and the caller must check `Evaluator.reserveClaim` before it commits.
   */
  readonly mayTakeElsewhere?: boolean | undefined;
}

/** A key in its stored form, and its new value. */
export interface KeyChange {
  readonly key: Bytes;
  readonly value: StoredValue | undefined;
}

/** Ends a unit whose writes are already more than it may have. */
export class OutputTooLarge {}

/** MONITOR shows this much of the calls of one unit's scripts. They are held until it commits. */
const SHOWN_BYTES_MAX = 16 * 1024 * 1024;
const NON_LOCAL_KEY = 'ERR Script attempted to access a non local key in a cluster node';

export class Evaluation implements CommandContext, KeyspaceUser {
  readonly environment: Environment;
  readonly overlay: Overlay;
  readonly memory: MemoryRoom;
  readonly nowMs: number;
  readonly valueBytesMax: number;
  readonly scripts: ScriptEngine | undefined;
  keyspace: Keyspace;
  protocol: Protocol = 2;
  /** If above 0, the next random number derives from it. */
  seed = 0;
  /** The work of all commands evaluated so far, in steps of about 0.2 µs. */
  stepsUsed = 0;
  /** The size of the overlay's output above which the current unit cannot succeed. */
  outputBytesMax: number = Number.POSITIVE_INFINITY;
  /** The log format that the writes so far need. */
  format: number = BASE_FORMAT;
  /** Whether the current unit has taken something from a queue. */
  hasTaken = false;
  /** Whether one of its commands lacked a permission or its script. */
  hasUntried = false;
  /** Whether it restores a backup, and may use the reserve for that. */
  isRestoring = false;
  isKeyValueOp = false;
  /** Whether its reply may contain views of the store. That ends when it runs a script. */
  lendsValues = false;
  /** Whether its new collections get the plain layout. */
  isPlain = false;
  shards: readonly ShardView[] | undefined = undefined;
  /** The number of the overlay's effects when the current unit began. */
  #firstEffect = 0;
  readonly #databases: (Keyspace | undefined)[] = [];
  #caller: RequestContext = { authorizer: undefined, isReadOnly: true };
  #limit: WorkLimit = shortLimit;
  #unit: CommandUnit | undefined;
  /** `stepsUsed` when the current unit began, and the value at which it is checked next. */
  #firstStep = 0;
  #checkStep = 0;
  /** When the running command was first checked. Most end before that, and are never timed. */
  #checkedMs: number | undefined;
  #shownBytes = 0;
  readonly #keys: KeyScope;
  /**
   * The caller runs this command or transaction on every shard, so commands that cover a whole
   * database, such as KEYS, are allowed.
   */
  #isPerShard = false;
  #isReading = false;
  /** Set only while loads are registered. */
  #isInWritingScript = false;
  /**
   * A script of the current unit has met this. It gets an error reply instead, because an exception
   * would make the interpreter start afresh.
   */
  #foreignKey: ForeignKey | undefined;
  #edited: OpenCollection[] = [];
  /** While events are wanted: the current command's keys that did not exist when it began. */
  #absent: Set<Bytes> | undefined;

  constructor(environment: Environment, overlay: Overlay) {
    this.environment = environment;
    this.overlay = overlay;
    this.#keys = new KeyScope(environment);
    this.nowMs = environment.view.nowMs + environment.wallOffsetMs;
    this.valueBytesMax = environment.valueBytesMax;
    this.scripts = environment.scripts;
    this.keyspace = this.database(0);
    this.memory = new MemoryRoom(this);
  }

  speculate(): Speculation {
    this.overlay.speculation ??= new Speculation();
    this.overlay.speculation.calls++;
    return this.overlay.speculation;
  }

  get clusterTimeMs(): number {
    return this.environment.view.nowMs;
  }

  get mayTakeElsewhere(): boolean {
    return this.#caller.mayTakeElsewhere === true;
  }

  /** Whether the unit may acquire a lock: it takes a job, or may write a key only if absent. */
  get mayLock(): boolean {
    if (this.hasTaken || this.mayTakeElsewhere || this.#unit instanceof StagedUnit) return true;
    return this.#unit?.commands.some(isConditional) === true;
  }

  get bytesLeft(): number {
    return this.memory.bytesLeft;
  }

  get consumerBytesLeft(): number {
    return this.memory.consumerBytesLeft;
  }

  get evictsAnyKey(): boolean {
    return this.environment.view.evictsAnyKey;
  }

  get evictsOnlyTtls(): boolean {
    return this.environment.view.evictsOnlyTtls;
  }

  /** Whether the last command or transaction was atomic across several slots. */
  get spansSlots(): boolean {
    return this.#keys.spansSlots;
  }

  get libraries(): LibraryTable {
    return this.overlay.libraries ?? this.environment.view.libraries;
  }

  setLibraries(table: LibraryTable): void {
    this.overlay.libraries = table;
    this.overlay.record(EffectKind.LIBRARIES, '', '', encodeLibraries(table), 0, 0);
  }

  get isSharded(): boolean {
    return this.environment.ownsSlot !== undefined;
  }

  /** Whether the last command or transaction did enough work for its limit to be checked. */
  get wasChecked(): boolean {
    return this.#checkStep > this.#firstStep + STEPS_PER_CHECK;
  }

  begin(caller: RequestContext, database: number, protocol: Protocol, limit: WorkLimit): void {
    this.#limit = limit;
    this.#caller = caller;
    this.protocol = protocol;
    this.select(database);
  }

  /** Precedes `runUnit`, and the lookup of the unit's idempotency record. */
  beginUnit(unit: CommandUnit): void {
    this.#unit = unit;
    this.hasTaken = false;
    this.hasUntried = false;
    this.isRestoring = false;
    this.isKeyValueOp = false;
    this.isPlain = false;
    this.#shownBytes = 0;
    this.#edited.length = 0;
    this.#foreignKey = undefined;
    this.#firstEffect = this.overlay.effects.length;
    this.#firstStep = ++this.stepsUsed;
    this.#checkStep = this.#firstStep + STEPS_PER_CHECK;
  }

  /** Throws unless this shard serves the idempotency record. */
  useRecord(key: Bytes): void {
    this.#keys.beginUnit(false);
    this.#keys.beginCommand(true);
    this.useKey(keyOfStored(key), databaseOfStored(key));
  }

  /**
   * Runs one command or transaction. If it throws, the caller must roll back the writes in the
   * overlay.
   */
  runUnit(unit: CommandUnit): Reply;
  runUnit(unit: CommandUnit, lendsValues: true): LentReply;
  runUnit(unit: CommandUnit, lendsValues = false): LentReply {
    this.lendsValues = lendsValues;
    const { commands, isTransaction, watches } = unit;
    this.#isPerShard = !isTransaction || commands[0]?.[0] === 'cashe.shard';
    this.#keys.beginUnit(commands[0]?.[0] !== STAMP_COMMAND);
    if (unit instanceof OpUnit) {
      this.isKeyValueOp = true;
      this.#keys.beginUnit(false);
      this.#keys.beginCommand(true);
      this.#absent = undefined;
      return unit.run(this);
    }
    if (unit instanceof StagedUnit) {
      this.#keys.beginCommand(true);
      return replay(unit, this);
    }
    if (!isTransaction) {
      const args = commands[0]!;
      const command = resolveCommand(args);
      if (typeof command === 'string') return errorReply(command);
      if (command.fansOut) this.#keys.beginUnit(false);
      if (command.isGlobal && unit.scope !== undefined)
        return this.#runOnAllShards(command, args, unit.scope);
      return this.#runWhole(command, args, this.#caller.isReadOnly);
    }
    // Do not even check the commands of a transaction that is certain to exceed its budget.
    const stepsMin = commands.length * STEPS_PER_COMMAND;
    if (stepsMin > STEPS_MAX) this.#check(stepsMin);
    const resolved = commands.map((args) => this.#resolveQueued(args));
    let isUnknown = false;
    for (const token of watches) {
      const state = this.#watchStateOf(token);
      if (state === 'changed') return NULL_ARRAY;
      isUnknown ||= state === 'unknown';
    }
    // Libraries take a null for proof of a change, for example that a job exists already.
    if (isUnknown) return errorReply(execAbort(WATCH_LOST));
    const runAll = (isPlain: boolean): Reply => {
      this.isPlain = isPlain;
      return resolved.map((command, at) => this.#runWhole(command, commands[at]!, false));
    };
    const choosesLayout = resolved.at(-1) === smallestCommand;
    return choosesLayout ? inSmallerLayout(this.overlay, runAll) : runAll(false);
  }

  #runOnAllShards(command: Command, args: CommandArgs, scope: Bytes): Reply {
    const { isReadOnly } = this.#caller;
    this.needsAllShards(`CROSSSLOT '${command.name}' covers all shards`);
    if (command.name === 'swapdb') return this.#runWhole(command, args, isReadOnly);
    try {
      const reply = runOnAllShards(args, scope, this, (shards, own) => {
        this.shards = shards;
        return this.#runWhole(command, own, isReadOnly);
      });
      if (command.name === 'function' && isWrite(command, args)) this.#repairLibraries();
      return reply;
    } finally {
      this.shards = undefined;
    }
  }

  /** A change that does nothing may be the retry of one that has reached only some shards. */
  #repairLibraries(): void {
    if (this.environment.gathering === undefined || this.overlay.libraries !== undefined) return;
    const mayWrite = this.#caller.authorizer?.allows('write', '') ?? true;
    if (mayWrite && this.libraries.version > 0) this.setLibraries(this.libraries);
  }

  /** Runs a command of the client, as opposed to one of a script. */
  #runWhole(command: Command, args: CommandArgs, isReadOnly: boolean): Reply {
    this.#beginCommand(command);
    const reply = this.#run(command, args, isReadOnly);
    if (this.#foreignKey !== undefined) throw this.#foreignKey;
    this.#keys.endCommand();
    return reply;
  }

  #beginCommand(command: Command): void {
    const { fansOut = false, name } = command;
    const isWholeMsetnx = name === 'msetnx' && this.#unit?.isTransaction === false;
    this.#keys.beginCommand(fansOut || isWholeMsetnx);
  }

  /** Checks a command of a transaction before any of them runs. */
  #resolveQueued(args: CommandArgs): Command {
    const command = resolveCommand(args);
    if (typeof command !== 'string') this.#beginCommand(command);
    const error =
      typeof command === 'string'
        ? command
        : this.#rejection(command, args, this.#caller.isReadOnly);
    if (error === undefined) return command as Command;
    throw new LimitError(execAbort(error));
  }

  /**
   * Returns a WATCH token: the registration's id, a space, 1 or 0 for whether the key exists, and
   * the key in its stored form.
   */
  watch(key: Bytes): Bytes {
    const exists = this.keyspace.type(key) === undefined ? 0 : 1;
    const stored = storedKeyOf(this.keyspace.index, key);
    return `${this.environment.watches.register(stored)} ${exists}${stored}`;
  }

  /** Runs a read that is not the client's. */
  readInternally(args: CommandArgs): Reply {
    const reply = this.call(args, { protocol: this.protocol, isReadOnly: true, isInternal: true });
    if (this.#foreignKey !== undefined) throw this.#foreignKey;
    return reply;
  }

  #isCurrent({ key, group, consumer, id, deliveries }: Delivery): boolean {
    const listed = this.readInternally(['xpending', key, group, id, id, '1', consumer]);
    const [entry = null] = isArrayReply(listed) ? listed : [];
    if (!isArrayReply(entry) || String(entry[3]) !== deliveries) return false;
    return !isCancelled(this, key, group, String(entry[0]));
  }

  #watchStateOf(token: Bytes): WatchState {
    this.#beginCommand(watchCommand);
    const delivery = deliveryOfToken(token);
    if (delivery !== undefined) return this.#isCurrent(delivery) ? 'unchanged' : 'changed';
    const space = token.indexOf(' ');
    const stored = token.slice(space + 2);
    this.charge(STEPS_PER_COMMAND);
    // Stop if the watched key is in another shard. Its token could never match here, and the client
    // would retry the aborted transaction forever.
    this.useKey(keyOfStored(stored), databaseOfStored(stored));
    if (!this.mayRead(keyOfStored(stored))) {
      const missing = this.#caller.authorizer?.check('read', keyOfStored(stored));
      throw new LimitError(execAbort(`NOPERM ${missing}`));
    }
    const state = this.environment.watches.stateOf(stored, token.slice(0, space));
    if (this.overlay.hasVisibleChange(stored)) return 'changed';
    // The registry of watched keys sees neither removals nor expiries that are yet to be reclaimed.
    const value = this.overlay.lookup(stored, false);
    const isAlike =
      !value?.hasExpiredFields && (value === undefined) === (token[space + 1] === '0');
    return isAlike ? state : 'changed';
  }

  call(args: CommandArgs, options: CallOptions, isProtected = false): Reply {
    const { protocol, isReadOnly } = options;
    this.lendsValues = false;
    if (commandNamed(args[0] ?? '') === undefined) {
      return errorReply('ERR Unknown Redis command called from script');
    }
    const command = resolveCommand(args);
    if (typeof command === 'string') {
      return errorReply('ERR Wrong number of args calling Redis command from script');
    }
    if (command.isNoScript) return errorReply('ERR This Redis command is not allowed from script');
    if (isReadOnly && isWrite(command, args)) {
      return errorReply('ERR Write commands are not allowed from read-only scripts.');
    }
    const isOptional = isProtected && command.name === 'del' && args.length === 2;
    if (this.#foreignKey || (isOptional && !this.#keys.tryKey(args[1]!, this.keyspace.index))) {
      this.charge(STEPS_PER_COMMAND);
      return errorReply(NON_LOCAL_KEY);
    }
    if (this.environment.describeCall !== undefined && !options.isInternal) this.#show(args);
    const outer = this.protocol;
    this.#isPerShard = false;
    this.protocol = protocol;
    try {
      const { gathering } = this.environment;
      if (gathering === undefined) return this.#run(command, args, this.#caller.isReadOnly);
      const run = this.#run.bind(this, command, args, this.#caller.isReadOnly);
      return gathering.call(args, run, this.charge.bind(this));
    } catch (error) {
      if (!(error instanceof ForeignKey)) throw error;
      this.#foreignKey = error;
      this.#edited.length = 0;
      return errorReply(NON_LOCAL_KEY);
    } finally {
      this.protocol = outer;
    }
  }

  #show(args: CommandArgs): void {
    if (this.#shownBytes > SHOWN_BYTES_MAX) return;
    const describe = this.environment.describeCall!;
    let line = describe(this.keyspace.index, args);
    this.#shownBytes += line.length;
    if (this.#shownBytes > SHOWN_BYTES_MAX)
      line = describe(this.keyspace.index, ['... (more calls)']);
    this.overlay.publish({ kind: 'call', line });
  }

  #run(command: Command, args: CommandArgs, isReadOnly: boolean): Reply {
    this.charge(STEPS_PER_COMMAND + args.length / 4);
    const rejection = this.#rejection(command, args, isReadOnly);
    this.hasUntried ||= rejection !== undefined;
    if (rejection !== undefined) return errorReply(rejection);
    const savepoint = this.overlay.savepoint();
    this.#isReading = command.access === 'read';
    if (this.environment.loads?.hasLoads) this.#voidLoads(command, args);
    if (this.environment.wantsEvents && !this.#isReading) {
      this.#absent = new Set(keysOf(command, args).filter((key) => !this.#exists(key)));
    }
    const scriptCheckedMs = this.#checkedMs;
    this.#checkedMs = undefined;
    try {
      // It has views only with `lendsValues`, and then goes unread to the caller of `runUnit`.
      const reply = command.run(this, args) as Reply;
      if (this.#edited.length > 0) this.#finishCollections();
      const { effectCount } = savepoint;
      if (this.overlay.effects.length > effectCount) {
        this.hasTaken ||= takes(command.name, effectCount === this.#firstEffect);
      } else if (command === reserveCommand) {
        this.isRestoring = true;
      }
      return reply;
    } catch (error) {
      // The command is timed when it runs again.
      if (error instanceof NeedsLongRun) this.#checkedMs = undefined;
      if (!(error instanceof CommandError)) throw error;
      this.hasUntried ||= error instanceof NotTriedError;
      this.#edited.length = 0;
      this.overlay.rollBack(savepoint);
      return errorReply(error.message);
    } finally {
      if (command.group === 'scripting') this.#isInWritingScript = false;
      if (this.#checkedMs !== undefined) this.#limit.ran?.(args, this.#checkedMs);
      this.#checkedMs = scriptCheckedMs ?? this.#checkedMs;
    }
  }

  /**
   * A key that is being loaded is usually missing, so a script may skip the write that would have
   * invalidated it. A script that may write thus voids the keys that it lists or finds missing.
   */
  #voidLoads(command: Command, args: CommandArgs): void {
    const { authorizer, isReadOnly } = this.#caller;
    const writes = isWrite(command, args);
    if (isReadOnly || !(writes || this.#isInWritingScript)) return;
    if (command.group === 'scripting') {
      this.#isInWritingScript = runsWritingScript(command, args, this);
      if (!this.#isInWritingScript) return;
    }
    for (const key of invalidatedBy(command, args, this)) {
      // Only the keys of a command that writes them itself have been checked.
      if (authorizer?.allows('write', key) === false) continue;
      if (writes || !this.#exists(key)) this.environment.loads?.written(key);
    }
  }

  #exists(key: Bytes): boolean {
    if (key.length > KEY_BYTES_MAX) return false;
    return this.overlay.lookup(storedKeyOf(this.keyspace.index, key), false) !== undefined;
  }

  #finishCollections(): void {
    for (const collection of this.#edited) {
      if (!collection.finish()) continue;
      const { storedKey } = collection;
      this.notify('g', 'del', keyOfStored(storedKey), databaseOfStored(storedKey));
    }
    this.#edited.length = 0;
  }

  /** Returns an error if the caller may not run the command. Throws if its slots are wrong. */
  #rejection(command: Command, args: CommandArgs, isReadOnly: boolean): Bytes | undefined {
    const writes = isWrite(command, args);
    if (writes && isReadOnly) return `READONLY '${command.name}' writes, so it cannot be a query`;
    const { authorizer } = this.#caller;
    const { isSharded } = this;
    const isScript = command.group === 'scripting';
    if (command.isGlobal && !this.#isPerShard) this.#coverAllShards(command, writes);
    // Some commands return before they have used all their keys, as BRPOP may.
    const mayHaveSeveral =
      command.keys.find !== undefined || command.keys.first !== command.keys.last;
    const declares = isSharded || (mayHaveSeveral && command.fansOut !== true);
    if (authorizer === undefined && !declares) return undefined;
    const keys = keysOf(command, args);
    // Check the declared keys first, so that a misrouted script does not start.
    if (declares) this.#keys.declare(this.#declarable(keys), this.keyspace.index, isScript);
    // The commands that a script calls are checked one by one.
    if (authorizer === undefined || isScript) return undefined;
    const needsRead = !writes || command.isBlind?.(args) !== true;
    for (const key of command.isGlobal && writes ? [''] : keys) {
      const missing =
        (writes ? authorizer.check('write', key) : undefined) ??
        (needsRead ? authorizer.check('read', key) : undefined);
      if (missing !== undefined) return `NOPERM ${missing}`;
    }
    return undefined;
  }

  /** A caller must not teach the cluster to group keys to which it has no access. */
  #declarable(keys: readonly Bytes[]): readonly Bytes[] {
    const { authorizer } = this.#caller;
    if (authorizer === undefined || (this.isSharded && !this.environment.gathering)) return keys;
    return keys.filter((key) => authorizer.allows('read', key) || authorizer.allows('write', key));
  }

  /** A span carries flushes and changes of functions only as units of their own. */
  #coverAllShards({ group, name }: Command, writes: boolean): void {
    const needsOneShard = writes && name !== 'swapdb';
    const error = `CROSSSLOT '${name}' covers all shards, so it cannot be atomic`;
    if (!this.isSharded && needsOneShard) {
      this.#keys.coversAllShards(`${name} in a script or transaction: it covers all shards`);
    } else if (group !== 'scripting' || this.environment.gathering !== undefined) {
      if (needsOneShard) throw new LimitError(error);
      this.needsAllShards(error);
    }
  }

  needsAllShards(error: Bytes): void {
    if (this.isSharded && this.environment.gathering === undefined) throw new ForeignKey(error);
    this.#keys.coversAllShards();
  }

  useKey(key: Bytes, database: number): void {
    this.#keys.use(key, database);
  }

  database(index: number): Keyspace {
    if (!(index >= 0 && index < DATABASE_COUNT)) {
      throw new CommandError('ERR DB index is out of range');
    }
    this.#databases[index] ??= new OverlayKeyspace(this, index);
    return this.#databases[index];
  }

  select(index: number): void {
    this.keyspace = this.database(index);
  }

  describe(key: Bytes): Reply {
    if (this.keyspace.type(key) === undefined) return null;
    const value = this.overlay.lookup(storedKeyOf(this.keyspace.index, key), false)!;
    const { revision, tags } = value.metadata?.() ?? { revision: 0, tags: [] };
    const ttlMs = value.expireAtMs === 0 ? -1 : value.expireAtMs - this.environment.view.nowMs;
    const reader = this.#caller.authorizer;
    const shown = withoutHiddenTag(tags)
      .map(binaryOfText)
      .filter((tag) => reader?.allows('read', tag) ?? true);
    return [value.type, revision, value.dataBytes, ttlMs, ...shown];
  }

  unchangedSince(state: Bytes, keys: readonly Bytes[]): [count: number, state: Bytes] {
    const { changedAt = 0, revision = 0 } = this.environment.view.stampOf?.([]) ?? {};
    // Revisions are comparable only within one shard, and while it has the same keys.
    const layout = `${this.environment.layout?.()} `;
    const known = state.startsWith(layout) ? Number(state.slice(layout.length)) : -1;
    let count = 0;
    if (changedAt <= known && known <= revision) {
      while (count < keys.length && this.#changedAt(keys[count]!) <= known) count++;
    }
    return [count, layout + revision];
  }

  #changedAt(key: Bytes): number {
    this.charge(2);
    return this.environment.view.changedAt?.(storedKeyOf(this.keyspace.index, key)) ?? Infinity;
  }

  shard(): number[] {
    const { group = 0, keyEpoch, ownsSlot } = this.environment;
    // The epoch has the form of an empty range, which released SDKs ignore.
    const epoch = keyEpoch ? [keyEpoch, keyEpoch] : [];
    if (ownsSlot === undefined) return [group, 0, SLOT_COUNT, ...epoch];
    this.charge(SLOT_COUNT / 4);
    return [group, ...ownedBounds(ownsSlot), ...epoch];
  }

  arrival(tags: readonly Bytes[], revision: number): Reply {
    for (const tag of tags) this.#authorizeWrite(tag);
    this.charge(tags.length);
    const { before, arrival } = this.environment.view.arrivalOf?.(tags, revision) ?? {};
    return [this.shard(), ...[before, arrival].map((id) => (id ? [id.term, id.number] : []))];
  }

  room(key: Bytes): Reply {
    return roomReply(this.overlay, storedKeyOf(this.keyspace.index, key), this.bytesLeft);
  }

  stamp(): Reply {
    const { group = 0, view } = this.environment;
    const { commands } = this.#unit as CommandUnit;
    const keys = commands.flatMap((args) => keysOf(resolveCommand(args) as Command, args));
    this.charge(commands.length + keys.length);
    const { revision = 0, changedAt = 0, span = '' } = view.stampOf?.(keys) ?? {};
    return [group, revision, changedAt, span];
  }

  random(): number {
    if (this.seed === 0) return this.environment.random();
    return murmur3(bytesOfBinary(`${this.seed++}`), 0) / 2 ** 32;
  }

  charge(steps: number): void {
    if (this.stepsUsed + steps > this.#checkStep) this.#check(steps);
    this.stepsUsed += steps;
  }

  expectReply(bytes: number): void {
    if (this.overlay.outputBytes + bytes > this.outputBytesMax) throw new OutputTooLarge();
  }

  beforeStall(): void {
    this.#limit.beforeStall?.();
  }

  #check(pendingSteps: number): void {
    const steps = this.stepsUsed + pendingSteps;
    this.#checkedMs ??= this.#limit.nowMs?.();
    if (this.#foreignKey !== undefined) throw this.#foreignKey;
    if (this.overlay.outputBytes > this.outputBytesMax) throw new OutputTooLarge();
    this.#limit.check(this.#unit as CommandUnit, steps - this.#firstStep, pendingSteps);
    this.#checkStep = steps + STEPS_PER_CHECK;
  }

  notify(
    eventClass: EventClass,
    event: string,
    key: Bytes,
    database: number = this.keyspace.index,
  ): void {
    if (!this.environment.wantsEvents) return;
    // A created key's first event follows `new`, which RENAME and the like report themselves.
    if (this.#absent?.delete(key) && eventClass !== 'n' && this.#exists(key))
      this.notify('n', 'new', key);
    this.overlay.publish({ kind: 'event', eventClass, event, database, key });
  }

  /** Channels are authorized like keys of the same name. */
  publish(channel: Bytes, message: Bytes, isSharded: boolean): number {
    this.#authorizeWrite(channel);
    this.overlay.publish({ kind: 'message', channel, message, isSharded });
    return this.environment.subscribers(channel, isSharded);
  }

  requireFormat(format: number, feature: string): void {
    if (format <= this.format) return;
    const member = this.environment.outdatedMember?.(format);
    if (member !== undefined) {
      throw new CommandError(
        `ERR node ${binaryOfText(member)} runs a release without ${feature}: upgrade it first`,
      );
    }
    this.format = format;
  }

  /** Like `requireFormat`, for a feature that is left out while some member lacks it. */
  useFormatIfKnown(format: number): boolean {
    if (format > this.format && this.environment.outdatedMember?.(format) !== undefined)
      return false;
    this.format = Math.max(this.format, format);
    return true;
  }

  authorizeGlobalWrite(): void {
    this.#authorizeWrite('');
  }

  #authorizeWrite(key: Bytes): void {
    const missing = this.#caller.authorizer?.check('write', key);
    if (missing !== undefined) throw new NotTriedError(`NOPERM ${missing}`);
  }

  looked(found: boolean, storedKey: Bytes): void {
    if (this.#isReading) this.environment.looked(found, storedKey);
  }

  mayRead(key: Bytes): boolean {
    return this.#caller.authorizer?.allows('read', key) ?? true;
  }

  edited(collection: OpenCollection): void {
    this.#edited.push(collection);
  }
}
