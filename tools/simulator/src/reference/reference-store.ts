/**
 * The reference state machine of one group: applies committed entries and returns the expected
 * results.
 */
import {
  type AccessPolicy,
  type BatchEnvelope,
  binaryOf,
  bytesOfBinary,
  Code,
  type ControlOp,
  type Counted,
  changedSettings,
  countFrom,
  type DecodedOp,
  decodeEffects,
  decodeMovedKeys,
  decodeOpsForApply,
  decodeStep,
  decodeTransaction,
  type EntryPayload,
  EXTENDED_KEY_MARK,
  encodeTransactionResult,
  FeatureFormat,
  type KeySpan,
  keyText,
  type MovedKey,
  type OpException,
  type Previous,
  type Settings,
  type SpanPrepare,
  type StepResult,
  shardBytesMin,
  type Transaction,
} from '@cashe/codec';
import { type BatchResponse, decodeElements, decodeEntry, decodeRound } from '@cashe/store';
import { SimulationFailure } from '../run/failure.js';
import { ReferenceAccess } from './reference-access.js';
import {
  type Effect,
  IMPLIED_HOLDER,
  ReferenceCache,
  type ReferenceRecord,
} from './reference-cache.js';
import { applyEffects } from './reference-effects.js';
import { bytesOfElements, type Elements, withElement, withoutRanks } from './reference-elements.js';
import { ReferenceParts } from './reference-parts.js';
import { ReferenceSessions } from './reference-sessions.js';
import { ReferenceSlots, type SlotsBetween } from './reference-slots.js';

type MoveSlots = Extract<ControlOp, { kind: 'moveSlots' }>;
type MoveKeys = Extract<ControlOp, { kind: 'moveKeys' }>;
type ChangeSettings = Extract<ControlOp, { kind: 'changeSettings' }>;

/** The expected responses for one entry, and the expected statistics and settings after it. */
export interface ReferenceResult {
  readonly responses: readonly BatchResponse[];
  /**
   * Result code of the entry's control op, such as a settings change. Undefined if the entry
   * has none, or if the model ignores it, as it does membership changes.
   */
  readonly control: Code | undefined;
  readonly counts: ReferenceCounts;
  readonly settings: Settings;
  readonly settingsRevision: number;
  readonly accessRevision: number;
}

export interface ReferenceCounts {
  readonly entries: number;
  readonly bytes: number;
  readonly evictions: number;
  readonly expiries: number;
  readonly sessions: number;
  readonly revision: number;
  readonly clusterTimeMs: number;
}

/** A committed request of Redis commands that the leader ran, before its writes are applied. */
export interface EvaluatedOp {
  /** An encoded CommandResult. */
  readonly result: Uint8Array;
  /** How many of the request's commands and transactions wrote something. */
  readonly changeCount: number;
  readonly nowMs: number;
  readonly defaultTtlMs: number;
  /** Also returns a record that has expired but is not removed yet. */
  recordOf(key: string): ReferenceRecord | undefined;
  readonly principal: string;
  owns(key: string): boolean;
  applyEffects(): void;
}

interface ReferenceListener {
  onEffect(effect: Effect): void;
  /** Called when a batch executes. `tag` is the batch's unique nonce. */
  onExecuted(envelope: BatchEnvelope, tag: string): void;
  /** Called when a transaction takes effect. `result` is an encoded TransactionResult. */
  onTransaction(revision: number, result: Uint8Array): void;
  /** Called for each committed request of Redis commands. It must call `op.applyEffects`. */
  onEvaluated(op: EvaluatedOp): void;
  /** Called for each key of the slots that the group opens. */
  onArrived?(key: string): void;
  /** Called for a key that the source removes after the hand-off. Its watchers must get a gap. */
  onRemovedInTransit?(effect: Effect): void;
  onEarlyRound?(isAccepted: boolean): void;
  /** Called for each entry that meets a prepared span. */
  onHeld?(event: 'commits' | 'aborts' | 'voided'): void;
}

/** A group's initial state. */
export interface ReferenceGenesis {
  readonly group: number;
  readonly groupCount: number;
  readonly settings: Settings;
  readonly access: AccessPolicy;
  readonly between: SlotsBetween;
}

const TAG_BYTES = 8;

export class ReferenceStore {
  readonly access: ReferenceAccess;
  readonly slots: ReferenceSlots;
  readonly parts: ReferenceParts = new ReferenceParts();
  readonly #cache: ReferenceCache;
  readonly #sessions: ReferenceSessions;
  readonly #listener: ReferenceListener;
  readonly #genesis: ReferenceGenesis;
  #settings: Settings;
  /** The group's budget in slots, or 0 if it follows the slots that the group owns. */
  #granted = 0;
  /** What the import in progress has added to a group with a budget. It raises the limits. */
  #imported = { bytes: 0, entries: 0 };
  settingsRevision = 1;
  /**
   * Whether key groups and budgets may change. That depends on placement, which the model lacks.
   */
  mayRegroup = true;
  /** The revision of the last edit of the configuration. */
  #declaredRevision = 0;
  #prepared: SpanPrepare | undefined;
  #restartsLeases = false;

  constructor(genesis: ReferenceGenesis, listener: ReferenceListener) {
    const { settings, access, group, groupCount } = genesis;
    this.#genesis = genesis;
    this.#settings = settings;
    this.access = new ReferenceAccess(access, group);
    this.slots = new ReferenceSlots(group, groupCount, genesis.between);
    this.slots.regroup(settings);
    const share = this.#shareOf(settings);
    this.#cache = new ReferenceCache(share, (effect) => {
      // Clients do not see changes to keys in slots that this group does not serve.
      if (this.slots.has(effect.key)) listener.onEffect(effect);
      else if (['evict', 'expire', 'invalidate'].includes(effect.kind)) {
        if (this.slots.removed(effect.key)) listener.onRemovedInTransit?.(effect);
      }
    });
    this.#sessions = new ReferenceSessions(settings);
    this.#listener = listener;
  }

  apply(index: number, data: Uint8Array): ReferenceResult {
    const payload = decodeEntry(data);
    if (payload.part === undefined) return this.#applyWhole(index, index, payload);
    const whole = this.parts.add(index, payload.part);
    if (whole === undefined) return this.#resultOf([], undefined);
    return this.#applyWhole(whole.firstIndex, index, decodeEntry(whole.data));
  }

  #applyWhole(firstIndex: number, index: number, payload: EntryPayload): ReferenceResult {
    const { header, batches } = payload;
    const cache = this.#cache;
    const { span } = header;
    this.#restartsLeases ||= header.restartLeases;
    if (this.#prepared !== undefined && !this.#finish(this.#prepared, span)) {
      const busy = { code: Code.BUSY, firstRevision: 0, exceptions: [] };
      this.#listener.onHeld?.('voided');
      return this.#resultOf(
        header.envelopes.map(() => busy),
        header.control && Code.BUSY,
      );
    }
    cache.nowMs = Math.max(cache.nowMs, header.clusterTimeMs);
    const hasEffects = span?.kind === 'prepare' || header.evaluatedAfter !== undefined;
    cache.checksTtls = header.formatVersion >= FeatureFormat.checkedTtls;
    cache.checksTtlRemovals = header.formatVersion >= FeatureFormat.checkedTtlRemovals;
    cache.marksLoads = header.formatVersion >= FeatureFormat.loadMarks;
    cache.matchesWildcards = header.formatVersion >= FeatureFormat.wildcardTags;
    cache.hasTtlShare ||= hasEffects && header.formatVersion >= FeatureFormat.ttlShare;
    cache.hasTtlShare ||= header.formatVersion >= FeatureFormat.ttlShareWithoutCommands;
    if (span?.kind === 'prepare' && span.evaluatedAfter === firstIndex - 1) {
      this.#prepared = span;
      return this.#resultOf([], undefined);
    }
    const round =
      header.evaluatedAfter === undefined ? undefined : this.#round(firstIndex, payload);
    if (this.#restartsLeases) cache.restartLeases();
    this.#restartsLeases = false;
    cache.expire();
    cache.shrink();
    this.#sessions.trim(cache.nowMs);
    for (const key of header.recencyHints) cache.use(keyOf(key));
    const control = this.#execute(header.control, index);
    const responses =
      round ??
      header.envelopes.map((envelope, at) => {
        return this.#response(envelope, batches[at] ?? new Uint8Array(0));
      });
    return this.#resultOf(responses, control);
  }

  /** Returns false unless the step is the decision on what the shard has prepared. */
  #finish({ term, number, changes }: SpanPrepare, step: EntryPayload['header']['span']): boolean {
    if (step?.kind !== 'decision' || step.term !== term || step.number !== number) return false;
    const cache = this.#cache;
    const committed = changes.filter(({ length }, at) => length > 0 && step.committed.includes(at));
    this.#prepared = undefined;
    this.#listener.onHeld?.(committed.length > 0 ? 'commits' : 'aborts');
    cache.settle();
    for (const change of committed) applyEffects(cache, decodeEffects(change), () => undefined);
    if (committed.length > 0) cache.evictAfterRound(changes.length === 1);
    return true;
  }

  #resultOf(responses: readonly BatchResponse[], control: Code | undefined): ReferenceResult {
    const revisions = {
      settingsRevision: this.settingsRevision,
      accessRevision: this.access.revision,
    };
    return { responses, control, counts: this.counts(), settings: this.#settings, ...revisions };
  }

  counts(): ReferenceCounts {
    const { entries, bytes, evictions, expiries, revision, nowMs } = this.#cache;
    const sessions = this.#sessions.size;
    return { entries, bytes, evictions, expiries, sessions, revision, clusterTimeMs: nowMs };
  }

  /**
   * Applies a round: a log entry with the results and writes of Redis commands that the leader has
   * already run.
   */
  #round(index: number, payload: EntryPayload): BatchResponse[] {
    const { envelopes, evaluatedAfter } = payload.header;
    const busy = { code: Code.BUSY, firstRevision: 0, exceptions: [] };
    if (evaluatedAfter !== index - 1 || !this.#premisesHold(payload))
      return envelopes.map(() => busy);
    const cache = this.#cache;
    const { nowMs, revision: before } = cache;
    const outcomes = (decodeRound(payload).outcomes ?? []).map((ops) =>
      ops.map((op) => {
        if (op.omitted === undefined) return op;
        const result = op.omitted.reduceRight((text, { key, offset }) => {
          const record = cache.liveRecordOf(key);
          if (!record) throw new SimulationFailure('safety', `a result omits the missing ${key}`);
          return text.slice(0, offset) + record.value + text.slice(offset);
        }, binaryOf(op.result));
        return { ...op, result: bytesOfBinary(result) };
      }),
    );
    cache.settle();
    const evaluated = envelopes.map((envelope, at) => {
      const ops = outcomes[at] ?? [];
      if (ops.length === 0) return undefined;
      if (this.#sessions.admit(envelope, nowMs) !== undefined) {
        const which = `batch ${envelope.sequence} of session ${envelope.session}`;
        throw new SimulationFailure('safety', `${which} was evaluated but is not admissible`);
      }
      const { revision } = cache;
      const exceptions = ops.map(({ code, group, result, changes }, place): OpException => {
        if (code !== Code.OK) return { index: place, code, message: '', revision: group };
        this.#listener.onEvaluated({
          result,
          principal: envelope.principal,
          changeCount: changes.length,
          nowMs,
          defaultTtlMs: this.#settings.defaultTtlMs,
          recordOf: (key) => cache.recordOf(key),
          owns: (key) => this.slots.has(key),
          applyEffects: () => {
            for (const effects of changes)
              applyEffects(cache, effects, (database) => this.#beforeFlush(database));
          },
        });
        return { index: place, code, message: '', revision: 0, result };
      });
      const firstRevision = cache.revision > revision ? revision + 1 : 0;
      const response = { code: Code.OK, firstRevision, exceptions };
      this.#sessions.cacheResponse(envelope, response, nowMs);
      return response;
    });
    const isAlone = cache.revision === before + 1 && payload.header.premises === undefined;
    if (cache.revision > before) cache.evictAfterRound(isAlone);
    return envelopes.map((envelope, at) => {
      return evaluated[at] ?? this.#sessions.admit(envelope, nowMs) ?? busy;
    });
  }

  /** The command ledger notices if premises that hold have left out something that has changed. */
  #premisesHold({ header: { clusterTimeMs, envelopes, premises } }: EntryPayload): boolean {
    if (premises === undefined) return true;
    const cache = this.#cache;
    const areUnchanged = premises.keys.every((seen) => {
      const { revision = 0, expireAtMs = 0 } = cache.liveRecordOf(seen.key) ?? {};
      return revision === seen.revision && expireAtMs === seen.expireAtMs;
    });
    const hold =
      areUnchanged &&
      clusterTimeMs === cache.nowMs &&
      cache.hasRoom(premises.roomBytes, premises.roomEntries) &&
      this.#sessions.wouldExecute(envelopes);
    this.#listener.onEarlyRound?.(hold);
    return hold;
  }

  /** A flush aborts an import whose copies it deletes. */
  #beforeFlush(database: number): void {
    this.slots.flushed();
    if (this.#cache.keysOf(database).some((key) => this.slots.takes(key))) this.slots.dropImport();
  }

  #execute(control: ControlOp | undefined, index: number): Code | undefined {
    const { nowMs } = this.#cache;
    if (control?.kind === 'openSession') return this.#sessions.open(index, control.owner, nowMs);
    if (control?.kind === 'changeSettings') return this.#edit(control, index);
    if (control?.kind === 'setAccess') return this.access.set(control, index);
    if (control?.kind === 'moveSlots') return this.#moveSlots(control, index);
    if (control?.kind === 'moveKeys') return this.#importing(() => this.#moveKeys(control));
    if (control?.kind === 'setBudget')
      return this.#setBudget(control.slots, control.isSoft ? this.#keptSlots(0) : 0);
    if (control?.kind !== 'closeSession') return undefined;
    return this.#sessions.close(control.session, control.principal);
  }

  /** An edit of the configuration applies whole, and only to the state that it was planned for. */
  #edit(control: ChangeSettings, index: number): Code {
    if (control.declares === undefined) return this.#change(control);
    const { accessRevision, declaration, replacesPolicy, settingsRevision } = control.declares;
    const isOvertaken =
      settingsRevision !== this.settingsRevision ||
      accessRevision !== this.access.revision ||
      declaration.revision <= this.#declaredRevision;
    const code = isOvertaken ? Code.RETRY : this.#change(control);
    if (code !== Code.OK) return code;
    this.#declaredRevision = declaration.revision;
    if (!replacesPolicy) return code;
    const { policy } = declaration;
    return this.access.set({ kind: 'setAccess', policy, expectedRevision: accessRevision }, index);
  }

  /**
   * Applies a settings change, which the leader has already validated. A shard may receive a change
   * late or twice, so it ignores old revisions.
   */
  #change({ changes, revision }: ChangeSettings): Code {
    const { group } = this.#genesis;
    const regroups =
      (changes.keyGroups ?? changes.keyMoves ?? changes.nextKeyGroups ?? changes.shardBudgets) !==
      undefined;
    if (group === 0 && regroups && !this.mayRegroup) return Code.ABORTED;
    const isNew = group === 0 || revision > this.settingsRevision;
    const before = this.#settings;
    if (isNew) this.#settings = changedSettings(before, changes);
    if (group !== 0 && isNew) this.settingsRevision = revision;
    if (group === 0 && !isSame(before, this.#settings)) this.settingsRevision += 1;
    if (this.#settings.shardBudgets !== before.shardBudgets) this.#adoptPlan();
    this.slots.regroup(this.#settings, this.#cache.records);
    if (this.slots.count() > 0) {
      this.#cache.revision = Math.max(this.#cache.revision, this.#settings.revisionMin);
    }
    this.#cache.settings = this.#shareOf(this.#settings);
    this.#sessions.settings = this.#settings;
    return Code.OK;
  }

  #shareOf(settings: Settings): Settings {
    const { groupCount } = this.#genesis;
    if (this.slots.hasInitialSlots && settings.slotsPerNode === 0)
      return shareOf(settings, groupCount);
    const perNode = this.#slotsPerNode(settings);
    const share = partOf(settings, Math.min(this.#granted || this.slots.room, perNode), perNode);
    const { bytes, entries } = this.#imported;
    const entriesMax = share.entriesMax === 0 ? 0 : share.entriesMax + entries;
    return { ...share, bytesMax: share.bytesMax + bytes, entriesMax };
  }

  #slotsPerNode({ groupsPerNode, slotsPerNode }: Settings): number {
    const bootstrapped = Math.max(1, this.#genesis.groupCount - 1);
    return slotsPerNode || Math.ceil((1024 * (groupsPerNode || bootstrapped)) / bootstrapped);
  }

  get #budget(): number {
    return this.#granted || this.slots.count();
  }

  /** The memory in use, without the import in progress and what exceeds the limits so far. */
  #keptSlots(evicted: number): number {
    if (this.slots.count() === 0) return 0;
    const { bytesMax, entriesMax } = this.#settings;
    const perNode = this.#slotsPerNode(this.#settings);
    const slotsOf = (bytes: number, entries: number): number =>
      perNode *
      Math.max(
        (bytes - this.#imported.bytes) / bytesMax,
        (entries - this.#imported.entries) / (entriesMax || Infinity),
      );
    const { bytes, entries, settings: limits } = this.#cache;
    const within = slotsOf(
      bytes > leastBytesOf(this.#settings) ? Math.min(bytes, limits.bytesMax) : 0,
      entries > 1 ? Math.min(entries, limits.entriesMax || Infinity) : 0,
    );
    return Math.min(perNode, within, slotsOf(bytes, entries) - evicted) - 1e-9;
  }

  /** A soft plan takes no more of the memory in use than it says. */
  #adoptPlan(): void {
    const words = this.#settings.shardBudgets.split(' ');
    const own = words.find((one) => one.startsWith(`${this.#genesis.group}=`));
    const [, slots = this.#budget, evicted = 0] = own?.split(/[=-]/).map(Number) ?? [];
    const kept = words.includes('soft') ? this.#keptSlots(evicted) : 0;
    if (own !== undefined || kept > slots)
      this.#setBudget(slots === this.slots.count() ? 0 : slots, kept);
  }

  #setBudget(given: number, kept: number): Code {
    const slots = kept > (given || this.slots.count()) ? Math.ceil(kept) : given;
    this.slots.hasInitialSlots = false;
    this.#granted = slots;
    if (slots === 0) this.#imported = { bytes: 0, entries: 0 };
    this.#cache.settings = this.#shareOf(this.#settings);
    return Code.OK;
  }

  /** Runs `change`, and moves the limits of a group with a budget by the memory that it adds. */
  #importing(change: () => Code): Code {
    const cache = this.#cache;
    const before = { bytes: cache.bytes, entries: cache.entries };
    const code = change();
    if (this.#granted === 0) return code;
    for (const unit of ['bytes', 'entries'] as const) {
      const sum = this.#imported[unit] + cache[unit] - before[unit];
      this.#imported[unit] = Math.min(Math.max(sum, 0), cache[unit]);
    }
    cache.settings = this.#shareOf(this.#settings);
    return code;
  }

  /** Adds the memory of a finished import to the budget. */
  #endImport(): void {
    const { bytesMax, entriesMax } = this.#settings;
    const { bytes, entries } = this.#imported;
    const part = Math.max(bytes / bytesMax, entries / (entriesMax || Number.POSITIVE_INFINITY));
    this.#granted += Math.round(part * this.#slotsPerNode(this.#settings));
    this.#imported = { bytes: 0, entries: 0 };
  }

  #moveSlots(control: MoveSlots, index: number): Code {
    const cache = this.#cache;
    const lost = this.slots.lost(control, cache.records);
    const { wasFlushed, removedAtSource } = this.#genesis.between;
    const copies = [...cache.records.keys()].filter((key) => this.slots.takes(key));
    const code = this.slots.apply(control, index, cache.records);
    if (code !== Code.OK) return code;
    if (control.step === 'take' && control.revision > cache.revision) {
      throw new SimulationFailure('safety', `a target never had revision ${control.revision}`);
    }
    if (control.step === 'open') {
      // Otherwise a watcher that has caught up would miss the gap for the keys lost on the way.
      if (control.revision <= cache.revision) {
        throw new SimulationFailure(
          'safety',
          `slots opened at the used revision ${control.revision}`,
        );
      }
      cache.revision = control.revision;
      for (const key of copies) this.#listener.onArrived?.(key);
    }
    if (control.step === 'open' || control.step === 'clean') this.#endImport();
    // To clients, keys lost in the migration look like evictions that happen now.
    const { revision } = cache;
    for (const key of lost) {
      if (cache.evictions + cache.expiries === 0 && !wasFlushed && !removedAtSource.has(key)) {
        throw new SimulationFailure('safety', `${key} was lost in a migration without a reason`);
      }
      const isReported = removedAtSource.has(key);
      this.#listener.onEffect({ kind: 'evict', key, revision, record: undefined, isReported });
    }
    cache.settings = this.#shareOf(this.#settings);
    return code;
  }

  #moveKeys({ attempt, keys: encoded, portion }: MoveKeys): Code {
    const { gone, keys, nowMs, recency } = decodeMovedKeys(encoded);
    const cache = this.#cache;
    if (attempt === 0 && recency !== undefined) {
      for (const key of recency.reordered) cache.use(keyOf(key));
      return Code.OK;
    }
    if (attempt === 0) {
      if (!this.slots.mayDrop) return Code.ABORTED;
      for (const name of gone.map(keyOf)) if (!this.slots.has(name)) cache.forget(name);
      return Code.OK;
    }
    if (!this.slots.counts(attempt, portion)) return Code.ABORTED;
    for (const name of gone.map(keyOf)) if (this.slots.takes(name)) cache.forget(name);
    for (const key of keys) {
      const { bytes, expireAtMs, revision, tags, ttlMs, valueEnd, valueStart, version } = key;
      const leftMs = Math.max(1, expireAtMs - nowMs);
      if (!this.slots.takes(keyOf(key))) continue;
      const copy = key.isEdit ? cache.records.get(keyOf(key))?.elements : [];
      // This chunk edits a collection that an earlier chunk copied, but the copy is gone. In a
      // group that evicts, the key counts as evicted. Otherwise no key may be lost, so the import
      // fails.
      const { eviction } = this.#settings;
      const isEvictable = eviction === 'lru' || (eviction === 'volatile-lru' && ttlMs > 0);
      const isEvicting = isEvictable && cache.evictions > 0;
      if (copy === undefined && isEvicting) continue;
      if (copy === undefined) {
        this.slots.dropImport();
        return Code.ABORTED;
      }
      const elements = key.type === 0 ? undefined : movedElements(copy, key);
      const valueBytes = elements ? bytesOfElements(key.type, elements) : valueEnd - valueStart;
      const record = {
        value: elements ? '' : new TextDecoder().decode(bytes.subarray(valueStart, valueEnd)),
        elements,
        type: key.type,
        dataBytes: key.keyEnd - key.keyStart + valueBytes,
        revision,
        version,
        tags,
        ttlMs,
        expireAtMs: ttlMs === 0 ? 0 : cache.nowMs + leftMs,
        lockHolder: key.lock ? (key.isImplied ? IMPLIED_HOLDER : 0) : undefined,
      };
      cache.take(keyOf(key), record);
    }
    return Code.OK;
  }

  get settings(): Settings {
    return this.#settings;
  }

  #executeOp(op: DecodedOp): Code {
    const isElsewhere = !this.slots.hasInitialSlots && !this.slots.has(op.key);
    if (isElsewhere) return Code.WRONG_GROUP;
    const isWrongType = op.returnPrevious && this.#cache.recordOf(op.key)?.elements !== undefined;
    return isWrongType ? Code.INVALID_ARGUMENT : this.#cache.execute(op);
  }

  /** The result payload of an increment that succeeded or was out of bounds. */
  #countedBy(op: DecodedOp | undefined, code: Code): Counted | undefined {
    if (op?.kind !== 'increment' || (code !== Code.OK && code !== Code.CONDITION_FAILED)) return;
    const record = this.#cache.recordOf(op.key);
    const { expireAtMs = 0, value = decodeStep(op.value)?.initial } = record ?? {};
    const ttlMs = expireAtMs === 0 ? undefined : expireAtMs - this.#cache.nowMs;
    return { count: countFrom(BigInt(value ?? 0)), ttlMs };
  }

  #response(envelope: BatchEnvelope, bytes: Uint8Array): BatchResponse {
    const { nowMs } = this.#cache;
    const known = this.#sessions.admit(envelope, nowMs);
    if (known !== undefined) return known;
    const tag = bytes.subarray(bytes.length - TAG_BYTES).join();
    this.#listener.onExecuted(envelope, tag);
    this.#cache.session = envelope.session;
    const ops = decodeOpsForApply(bytes, envelope.opCount, envelope.rejections);
    const codes = new Map(envelope.rejections.map(({ index, code }) => [index, code]));
    let firstRevision = 0;
    const exceptions: OpException[] = [];
    for (const [index, op] of ops.entries()) {
      if (op?.kind === 'invalidateTag' && !this.slots.hasInitialSlots) {
        const code = this.#cache.execute(op);
        exceptions.push({ index, code, message: '', revision: 0, result: this.slots.reported() });
        if (firstRevision === 0) firstRevision = this.#cache.revision;
        continue;
      }
      if (op?.kind === 'transaction' && (this.slots.hasInitialSlots || this.slots.has(op.key))) {
        const done = transact(this.#cache, decodeTransaction(op));
        const result = typeof done === 'number' ? undefined : done;
        const { revision } = this.#cache;
        const code = typeof done === 'number' ? done : Code.OK;
        exceptions.push({ index, code, message: '', revision: 0, ...(result && { result }) });
        if (result !== undefined) this.#listener.onTransaction(revision, result);
        if (result !== undefined && firstRevision === 0) firstRevision = revision;
        continue;
      }
      const before = op?.returnPrevious ? this.#cache.recordOf(op.key) : undefined;
      const code = codes.get(index) ?? (op === undefined ? Code.OK : this.#executeOp(op));
      const isUnmet = code === Code.CONDITION_FAILED && op !== undefined;
      const revision = isUnmet ? this.#cache.revisionOf(op.key) : 0;
      const counted = this.#countedBy(op, code);
      const exception = { index, code, message: '', revision, ...(counted && { counted }) };
      if (counted !== undefined) exceptions.push(exception);
      else if (before !== undefined && (isUnmet || code === Code.OK)) {
        exceptions.push({ ...exception, previous: previousOf(before) });
      } else if (code !== Code.OK) exceptions.push(exception);
      if (code === Code.OK && firstRevision === 0) firstRevision = this.#cache.revision;
    }
    const response = { code: Code.OK, firstRevision, exceptions };
    this.#sessions.cacheResponse(envelope, response, nowMs);
    return response;
  }
}

function previousOf({ revision, value }: ReferenceRecord): Previous {
  return { value: new TextEncoder().encode(value), revision };
}

/**
 * Decodes a key. An extended key (one that is empty, binary or outside database 0) is stored with a
 * prefix that is not valid UTF-8, so it is decoded as a binary string.
 */
function keyOf(key: KeySpan): string {
  const { bytes, keyEnd, keyStart } = key;
  return bytes[keyStart] === EXTENDED_KEY_MARK ? binaryOf(bytes, keyStart, keyEnd) : keyText(key);
}

function movedElements(copy: Elements, key: MovedKey): Elements {
  const { deleted } = key;
  let elements = copy;
  for (let at = 0; at < deleted.length; at += 2) {
    elements = withoutRanks(elements, deleted[at] ?? 0, deleted[at + 1] ?? 0);
  }
  const items = decodeElements(key.type, key);
  for (let at = 0; at < items.length; at += 2) {
    elements = withElement(elements, items[at] ?? '', items[at + 1] ?? '');
  }
  return elements;
}

/**
 * The settings with this group's share of the entry and byte limits. The session byte limit is not
 * divided, because simulations never reach it.
 */
function shareOf(settings: Settings, groupCount: number): Settings {
  if (groupCount === 1) return settings;
  // By default the limits are divided among all groups but the meta group, which stores no keys.
  const parts = settings.groupsPerNode === 0 ? groupCount - 1 : settings.groupsPerNode;
  return partOf(settings, 1, parts);
}

function leastBytesOf({ bytesMax, shardBudgets, valueBytesMax }: Settings): number {
  const oneValue = shardBytesMin(valueBytesMax);
  const isDivided = shardBudgets.includes('soft') && bytesMax >= 3 * oneValue;
  return Math.min(oneValue, isDivided ? Math.floor(bytesMax / 128) : bytesMax);
}

function partOf(settings: Settings, share: number, parts: number): Settings {
  const { entriesMax, bytesMax } = settings;
  return {
    ...settings,
    entriesMax: entriesMax === 0 ? 0 : Math.max(1, Math.floor((entriesMax * share) / parts)),
    bytesMax: Math.max(leastBytesOf(settings), Math.floor((bytesMax * share) / parts)),
  };
}

function isSame(one: Settings, other: Settings): boolean {
  const names = Object.keys(one) as (keyof Settings)[];
  return names.every((name) => one[name] === other[name]);
}

/** Executes a transaction and returns its encoded result, or the code that rejects it. */
function transact(cache: ReferenceCache, request: Transaction): Uint8Array | Code {
  const { conditions, elseOps, ops } = request;
  const succeeded = conditions.every(({ key, revision, version }) =>
    version === undefined
      ? cache.revisionOf(key) === revision
      : (cache.recordOf(key)?.version ?? 0) === version,
  );
  const branch = succeeded ? ops : elseOps;
  const getsCollection = branch.some(
    ({ key }) =>
      branch.find((op) => op.key === key)?.kind === 'get' && cache.liveRecordOf(key)?.elements,
  );
  if (getsCollection) return Code.INVALID_ARGUMENT;
  const results: StepResult[] = [];
  const isDone = cache.atomically(branch, (op) => {
    if (op.kind === 'get') results.push(stepResultOf(cache.recordOf(op.key), cache.nowMs));
    else results.push({ ...emptyStepResult, found: cache.execute(op) === Code.OK });
  });
  if (!isDone) return Code.RESOURCE_EXHAUSTED;
  return encodeTransactionResult({ succeeded, revision: cache.revision, results });
}

const emptyStepResult: StepResult = {
  found: false,
  value: new Uint8Array(0),
  revision: 0,
  version: 0,
  ttlMs: undefined,
  count: undefined,
};

function stepResultOf(record: ReferenceRecord | undefined, nowMs: number): StepResult {
  if (record === undefined) return emptyStepResult;
  const { expireAtMs, revision, value, version } = record;
  const ttlMs = expireAtMs === 0 ? undefined : expireAtMs - nowMs;
  return {
    ...emptyStepResult,
    found: true,
    value: new TextEncoder().encode(value),
    revision,
    version,
    ttlMs,
  };
}
