/**
 * The replicated state machine of one group. Applying a log entry does the following, in order:
 *
 * 1. Advance cluster time. Apply a round's effects, or restart TTLs if the entry says so.
 * 2. Remove a bounded number of expired keys and hash fields.
 * 3. Evict a bounded number of keys and sessions, if a limit was lowered.
 * 4. Apply the recency hints.
 * 5. Execute the control op, or the batches' ops in order, each with the evictions it causes.
 * 6. Record the state digest.
 *
 * A part of a large entry is only staged, and the steps run for the whole entry at its last part.
 * From a prepared transaction until its decision, the shard is held, and no step runs.
 */

import {
  type AccessPolicy,
  BASE_FORMAT,
  binaryOf,
  Code,
  type CountPage,
  compareSpans,
  DATABASE_COUNT,
  type Declaration,
  type DecodedOp,
  type EntryPayload,
  FeatureFormat,
  type KeySpan,
  type KeyView,
  opRule,
  type ReadResult,
  type ScanPage,
  type Settings,
  SLOT_COUNT,
  type SpanPrepare,
  type StateDigest,
  validateSettings,
} from '@cashe/codec';
import { executeBatch } from './batch.js';
import { AccessTable } from './cluster/access-table.js';
import { DeclarationTable } from './cluster/declaration-table.js';
import { groupBudget, slotsFor, slotsPerNode, splitBudget } from './cluster/group-budget.js';
import { NodeTable } from './cluster/nodes.js';
import { SettingsTable } from './cluster/settings-table.js';
import { applyControl } from './control.js';
import { type ControlResponse, isMeta } from './control-response.js';
import { decodeCommitted } from './decoded-entry.js';
import { StateDigests } from './digest/state-digests.js';
import { Changes } from './engine/changes.js';
import { isExpiryUrgent } from './engine/due-keys.js';
import { applyChanges } from './engine/effects.js';
import { Engine } from './engine/engine.js';
import { expireFields } from './engine/field-expiry.js';
import type { KeyListener } from './engine/key-listener.js';
import { createKeyView } from './engine/key-view.js';
import { keyspaceOf } from './engine/keyspace.js';
import { serveRead } from './engine/ops.js';
import type { PageMemory } from './engine/page-memory.js';
import { rewritesString, rewrittenBytes } from './engine/patches.js';
import { compactRecords } from './engine/record-compaction.js';
import { NONE } from './engine/records.js';
import { valueBytesOf } from './engine/transaction.js';
import {
  expireBatch,
  maintain,
  nextExpiryMs,
  restartLeases,
  shrinkBatch,
} from './engine/upkeep.js';
import { StateMachineError } from './error.js';
import {
  EVICTIONS_PER_ENTRY_MAX,
  EXPIRE_PER_ENTRY_MAX,
  IDLE_RESULTS_PART_MAX,
  MISPLACED_PART_MAX,
  RECOUNTED_PER_TICK_MAX,
} from './limits.js';
import { StagedEntry } from './log/parts.js';
import type { DecodedOutcome } from './log/round.js';
import { ScratchTrials, scratchEngine } from './op-trials.js';
import { count, scan } from './order/scan.js';
import { premisesHold, RecordingEngineView } from './premises.js';
import type { RecencyHints } from './recency-hints.js';
import { applyRound, rejectRound } from './round.js';
import { TableAdmission } from './sessions/round-admission.js';
import { SessionTable } from './sessions/session-table.js';
import { KeyAges } from './slots/key-ages.js';
import { sampleKeys } from './slots/key-sample.js';
import { EngineWalk } from './slots/key-walk.js';
import { LostCopies } from './slots/lost-copies.js';
import { ReorderWalk } from './slots/reorder-walk.js';
import { beforeFlush, elsewhere, withSlots } from './slots/results.js';
import { noUsage, SlotTable } from './slots/slot-table.js';
import type {
  GroupsState,
  KeyReorder,
  KeyWalk,
  KeyWalkOptions,
  SampleVisitor,
  SlotState,
  Usage,
} from './slots/types.js';
import { SnapshotScan } from './snapshot/snapshot-scan.js';
import type { SpansView } from './spans/span-table.js';
import type {
  AppliedEntry,
  BatchResponse,
  ChangeObserver,
  DatabaseCounts,
  DecodedEntry,
  IdleSession,
  KeyRange,
  NodeRecord,
  NumberedBatch,
  OpTrials,
  PlacedReplica,
  RecordingView,
  RoundAdmission,
  ScanQuery,
  SessionPosition,
  SessionWatcher,
  StateMachine,
  StoreGenesis,
  StoreStats,
} from './types.js';

const noResponses: readonly BatchResponse[] = Object.freeze([]);
const onlyStaged: AppliedEntry = Object.freeze({
  responses: noResponses,
  control: undefined,
  metaChanged: false,
  digest: undefined,
});

const held: ControlResponse = {
  code: Code.BUSY,
  message: 'the shard waits for the decision on a transaction',
};

/** Creates a group's initial state. Throws a StateMachineError if the settings are invalid. */
export function createStore(genesis: StoreGenesis, pageMemory?: PageMemory): StateMachine {
  return new Store(genesis, pageMemory);
}

export class Store implements StateMachine {
  appliedIndex = 0;
  /** See `StateMachine.loggedFormat`. */
  loggedFormat: number = BASE_FORMAT;
  readonly genesis: StoreGenesis;
  readonly engine: Engine;
  readonly sessions: SessionTable;
  readonly nodeTable: NodeTable;
  readonly settingsTable: SettingsTable;
  readonly accessTable: AccessTable;
  readonly declarationTable: DeclarationTable;
  readonly slots: SlotTable;
  readonly staged: StagedEntry = new StagedEntry();
  readonly digests: StateDigests;
  readonly ages: KeyAges = new KeyAges();
  private snapshotScan: SnapshotScan | undefined = undefined;
  private scratch: Engine | undefined = undefined;

  /** The tables that describe the cluster are taken over from `tables`, if that is given. */
  constructor(genesis: StoreGenesis, pageMemory?: PageMemory, tables?: Store) {
    const error = validateSettings(genesis.settings);
    if (error !== undefined) throw new StateMachineError(`settings: ${error}`);
    this.genesis = genesis;
    this.slots = tables?.slots ?? new SlotTable(genesis);
    const share = this.shareOf(genesis.settings);
    this.engine = new Engine(share, genesis.hashSeed, pageMemory);
    this.engine.idempotency.setLimits(share, genesis.settings);
    this.followSlots();
    this.engine.onFlush = (database) => beforeFlush(this, database);
    this.sessions = new SessionTable(share);
    this.nodeTable = tables?.nodeTable ?? new NodeTable(genesis);
    this.settingsTable = tables?.settingsTable ?? new SettingsTable(genesis.settings);
    this.accessTable = tables?.accessTable ?? new AccessTable(genesis.access);
    this.declarationTable = tables?.declarationTable ?? new DeclarationTable(genesis.declaration);
    this.digests = new StateDigests(this);
  }

  apply(index: number, data: Uint8Array, known: DecodedEntry | undefined): AppliedEntry {
    this.advanceTo(index);
    const decoded = known ?? decodeCommitted(data);
    const whole = this.staged.add(decoded.payload);
    if (decoded.payload.part === undefined) return this.applyWhole(index, index, decoded);
    if (whole !== undefined) {
      return this.applyWhole(index - whole.partCount + 1, index, decodeCommitted(whole.data));
    }
    this.digests.record(index);
    return onlyStaged;
  }

  /** Applies an entry that occupies the log from `firstIndex` to `index`. */
  private applyWhole(firstIndex: number, index: number, decoded: DecodedEntry): AppliedEntry {
    const { payload } = decoded;
    const { header } = payload;
    const { engine } = this;
    const { prepared } = engine.spans;
    if (prepared !== undefined && !this.finishSpan(prepared, payload)) {
      return this.applyHeld(index, payload);
    }
    engine.nowMs = Math.max(engine.nowMs, header.clusterTimeMs);
    this.ages.note(engine);
    this.loggedFormat = Math.max(this.loggedFormat, header.formatVersion);
    engine.checksTtls = header.formatVersion >= FeatureFormat.checkedTtls;
    engine.checksTtlRemovals = header.formatVersion >= FeatureFormat.checkedTtlRemovals;
    engine.matchesWildcards = header.formatVersion >= FeatureFormat.wildcardTags;
    engine.marksLoads = header.formatVersion >= FeatureFormat.loadMarks;
    const hasEffects = decoded.outcomes !== undefined || header.span?.kind === 'prepare';
    const shareFormat = hasEffects ? FeatureFormat.ttlShare : FeatureFormat.ttlShareWithoutCommands;
    if (header.formatVersion >= shareFormat) engine.capacity.hasTtlShare = true;
    if (header.span?.kind === 'prepare') {
      engine.spans.prepare(header.span, firstIndex);
      if (engine.spans.prepared !== undefined) return this.applyHeld(index, payload);
    }
    if (decoded.outcomes !== undefined && header.formatVersion >= FeatureFormat.stringEdits) {
      engine.edits.firstRevision ||= engine.revision + 1;
    }
    // The leader evaluated the entry's Redis commands against exactly this state, so their writes
    // are applied before anything expires or is evicted.
    const round = decoded.outcomes && this.applyRound(firstIndex, payload, decoded.outcomes);
    if (header.restartLeases || prepared?.restartsLeases) restartLeases(engine);
    maintain(engine);
    compactRecords(engine);
    expireBatch(engine, EXPIRE_PER_ENTRY_MAX);
    expireFields(engine, EXPIRE_PER_ENTRY_MAX);
    shrinkBatch(engine, EVICTIONS_PER_ENTRY_MAX);
    this.sessions.trim(engine.nowMs);
    this.ages.useReads(engine, payload);
    const { control } = header;
    const response =
      control === undefined ? undefined : applyControl(this, control, index, payload);
    const responses = round ?? this.applyBatches(decoded);
    this.digests.record(index);
    const metaChanged = response !== undefined && response.code === Code.OK && isMeta(control);
    return { responses, control: response, metaChanged, digest: header.digest };
  }

  /**
   * Applies the committed part of what was prepared, if the entry has its decision. Cluster time
   * has been paused since, so the effects meet exactly the state that they were evaluated against.
   */
  private finishSpan(prepared: SpanPrepare, { header: { span } }: EntryPayload): boolean {
    if (span?.kind !== 'decision' || compareSpans(span, prepared) !== 0) return false;
    const { engine } = this;
    engine.edits.firstRevision ||= engine.revision + 1;
    applyChanges(engine, engine.spans.finish(span, engine.revision));
    return true;
  }

  /** A new leader may log an entry before it knows that its shard is held. */
  private applyHeld(index: number, { header }: EntryPayload): AppliedEntry {
    if (header.restartLeases) this.engine.spans.deferRestart();
    this.digests.record(index);
    const responses = rejectRound(header.envelopes);
    const control = header.control && held;
    return { responses, control, metaChanged: false, digest: header.digest };
  }

  get spans(): SpansView {
    return this.engine.spans;
  }

  get hasLeaseMark(): boolean {
    return this.engine.hasLeaseMark;
  }

  get isStaging(): boolean {
    return this.staged.parts.length > 0;
  }

  rewrittenBytes({ outcomes }: DecodedEntry): number {
    const { prepared, preparedEffects } = this.spans;
    if (prepared !== undefined) return rewrittenBytes(this.engine, preparedEffects);
    const rewrites = ({ changes }: DecodedOutcome): boolean =>
      changes.some((effects) => effects.some(rewritesString));
    if (!outcomes?.some((batch) => batch.some(rewrites))) return 0;
    const changes = outcomes.flat().flatMap((outcome) => outcome.changes);
    return rewrittenBytes(this.engine, changes);
  }

  skip(index: number): void {
    this.advanceTo(index);
    this.staged.discard();
    this.digests.record(index);
  }

  read(op: DecodedOp, hideDueAtMs: number, hints?: RecencyHints): ReadResult {
    const atMs = Math.max(this.engine.nowMs, hideDueAtMs);
    const { slots } = this;
    const isRange = opRule(op.kind).isRange === true;
    if (slots.isPartial && !isRange && !slots.serves(op)) return elsewhere(slots.groupOf(op));
    const result = serveRead(this.engine, op, atMs, hints);
    return slots.isPartial && isRange ? withSlots(op.kind, result, slots) : result;
  }

  get hints(): RecencyHints {
    return this.engine.hints;
  }

  order(): boolean {
    return this.engine.order.complete() !== undefined;
  }

  scan(query: ScanQuery, hideDueAtMs: number): ScanPage | undefined {
    return scan(this.engine, query, Math.max(this.engine.nowMs, hideDueAtMs));
  }

  count(range: KeyRange, hideDueAtMs: number): CountPage | undefined {
    return count(this.engine, range, Math.max(this.engine.nowMs, hideDueAtMs));
  }

  prefetch(ops: readonly (DecodedOp | undefined)[], first: number): number {
    return this.engine.prefetch.next(ops, first, false);
  }

  isDue(op: DecodedOp, clusterTimeMs: number): boolean {
    const { engine } = this;
    const { heldKeys, holdsAll } = engine.spans;
    if (holdsAll) return true;
    if (heldKeys?.size) {
      const key = binaryOf(op.bytes, op.keyStart, op.keyEnd);
      if (opRule(op.kind).isRange || heldKeys.has(key)) return true;
    }
    const atMs = heldKeys === undefined ? clusterTimeMs : Math.max(clusterTimeMs, engine.nowMs);
    if (nextExpiryMs(engine) > atMs) return false;
    if (opRule(op.kind).isRange) return heldKeys !== undefined || engine.nowMs < clusterTimeMs;
    const record = engine.stored(op);
    if (record === NONE || !engine.isExpired(record, atMs)) return false;
    return !engine.isExpired(record, engine.nowMs) || engine.mayRevive(record);
  }

  nextExpiryMs(): number {
    return nextExpiryMs(this.engine);
  }

  isExpiryUrgent(clusterTimeMs: number, isAwaited: (key: KeySpan | undefined) => boolean): boolean {
    return isExpiryUrgent(this.engine, clusterTimeMs, isAwaited);
  }

  needsClock(): boolean {
    return this.engine.hasTtls || this.engine.fieldTtls.size > 0 || this.sessions.size > 0;
  }

  keyView(clusterTimeMs: number, hints?: RecencyHints): KeyView {
    return createKeyView(this.engine, Math.max(this.engine.nowMs, clusterTimeMs), hints);
  }

  opTrials(clusterTimeMs: number): OpTrials {
    this.scratch = scratchEngine(this.scratch, this.settings().defaultTtlMs);
    this.scratch.matchesWildcards = true;
    return new ScratchTrials(this, this.scratch, clusterTimeMs);
  }

  recordingView(clusterTimeMs: number, hints?: RecencyHints): RecordingView {
    return new RecordingEngineView(this.engine, Math.max(this.engine.nowMs, clusterTimeMs), hints);
  }

  get revision(): number {
    return this.engine.revision;
  }

  listenToKeys(listener: KeyListener | undefined): void {
    this.engine.keyListener = listener;
  }

  admitRound(): RoundAdmission {
    return new TableAdmission(this.sessions);
  }

  session(id: number): SessionPosition | undefined {
    return this.sessions.position(id);
  }

  settled(batch: NumberedBatch): BatchResponse | undefined {
    return this.sessions.settled(batch);
  }

  watchSessions(watcher: SessionWatcher | undefined): void {
    this.sessions.watch(watcher);
  }

  watchChanges(observer: ChangeObserver | undefined): void {
    this.engine.changes =
      observer && new Changes(this.engine, observer, new LostCopies(this.slots, observer));
  }

  settledBytes(session: number, first: number): number {
    return this.sessions.settledBytes(session, first);
  }

  hasRoomForIdleResults(): boolean {
    return this.sessions.bytes <= this.sessionBytesMax() * IDLE_RESULTS_PART_MAX;
  }

  sessionBytesMax(): number {
    return this.sessions.settings.sessionBytesMax;
  }

  valueBytes(op: DecodedOp): number {
    return valueBytesOf(this.engine, op);
  }

  idleSessions(nowMs: number, countMax: number): readonly IdleSession[] {
    return this.sessions.idle(nowMs, countMax);
  }

  settings(): Settings {
    return this.settingsTable.current;
  }

  settingsHash(): number {
    const { high, low } = this.settingsTable.hash;
    return (high ^ low) >>> 0;
  }

  settingsRevision(): number {
    return this.settingsTable.revision;
  }

  access(): AccessPolicy {
    return this.accessTable.policy;
  }

  accessRevision(): number {
    return this.accessTable.revision;
  }

  declaration(): Declaration | undefined {
    return this.declarationTable.current;
  }

  nodes(): readonly NodeRecord[] {
    return this.nodeTable.records;
  }

  placement(): readonly PlacedReplica[] {
    return this.nodeTable.placement.replicas;
  }

  bannedIds(): readonly string[] {
    return this.nodeTable.bannedIds;
  }

  groups(): GroupsState {
    return this.nodeTable.groups.state;
  }

  walkKeys(options: KeyWalkOptions): KeyWalk {
    return new EngineWalk(this.engine, this.ages, options);
  }

  needsReorder(): boolean {
    const isUpset = this.ages.misplaced > this.engine.entries * MISPLACED_PART_MAX;
    return isUpset && this.settings().eviction !== 'noeviction';
  }

  reorderKeys(): KeyReorder | undefined {
    if (!this.needsReorder() || this.engine.walk !== undefined) return undefined;
    return new ReorderWalk(this.engine, this.ages);
  }

  stats(): StoreStats {
    const { engine, sessions } = this;
    return {
      entries: engine.capacity.entries,
      bytes: engine.capacity.bytes,
      evictions: engine.evictions,
      evictedCollections: engine.evictedCollections,
      expiries: engine.expiries,
      fieldExpiries: engine.fieldTtls.expiries,
      sessions: sessions.size,
      sessionBytes: sessions.bytes,
      idempotencyBytes: engine.idempotency.bytes,
      idempotencyFullness: engine.idempotency.fullness,
      revision: engine.revision,
      clusterTimeMs: engine.nowMs,
    };
  }

  isWithinLimits(): boolean {
    return this.engine.capacity.isWithin;
  }

  hasRoomFor(added: Usage): boolean {
    const { bytes, entries, settings } = this.engine.capacity;
    if (bytes + added.bytes > settings.bytesMax) return false;
    return settings.entriesMax === 0 || entries + added.entries <= settings.entriesMax;
  }

  keyspace(): readonly DatabaseCounts[] {
    return keyspaceOf(this.engine);
  }

  keyCount(): number {
    let keys = 0;
    for (let at = 0; at < DATABASE_COUNT; at++) keys += this.engine.sizeOf(at);
    return keys;
  }

  changingKeys(): number | undefined {
    const { changing, isCounting } = this.engine.slotCounts;
    return isCounting && changing === 0 ? undefined : changing;
  }

  sampleKeys(visit: SampleVisitor): void {
    sampleKeys(this.engine, visit);
  }

  slotsNeeded(added: Usage = noUsage): number {
    const { bytes, entries } = this.engine.capacity;
    const imported = this.slots.state.grant?.imported ?? noUsage;
    return this.slotsOf(
      bytes + added.bytes - imported.bytes,
      entries + added.entries - imported.entries,
    );
  }

  slotsPinned(added: Usage = noUsage): number {
    const { pinnedBytes, pinnedEntries } = this.engine.capacity;
    return this.slotsOf(pinnedBytes + added.bytes, pinnedEntries + added.entries);
  }

  coldKeys(clusterTimeMs: number): { readonly ageMs: number; readonly warmSlots: number } {
    const { ageMs, bytes, entries } = this.ages.coldest(this.engine, clusterTimeMs);
    return { ageMs, warmSlots: this.slotsNeeded({ bytes: -bytes, entries: -entries }) };
  }

  slotsPerNode(): number {
    return slotsPerNode(this.settings(), this.genesis.groupCount);
  }

  private slotsOf(bytes: number, entries: number): number {
    return slotsFor(this.settings(), this.genesis.groupCount, { bytes, entries });
  }

  digest(): StateDigest {
    const { high, low } = this.digests.sum();
    return { index: this.appliedIndex, high: high >>> 0, low: low >>> 0 };
  }

  digestAt(index: number): StateDigest | undefined {
    return this.digests.at(index);
  }

  beginSnapshot(earlyAboveBytes: number = Number.POSITIVE_INFINITY): void {
    if (this.snapshotScan !== undefined)
      throw new StateMachineError('a snapshot is already in progress');
    this.engine.list.beginSnapshot();
    this.sessions.list.beginSnapshot();
    this.snapshotScan = new SnapshotScan(this, earlyAboveBytes);
  }

  get snapshotBytes(): number {
    return this.snapshotScan?.bytes ?? 0;
  }

  get snapshotProgress(): number {
    return this.snapshotScan?.progress ?? 1;
  }

  scanSnapshot(bytesMax: number): Uint8Array | undefined {
    if (this.snapshotScan === undefined) throw new StateMachineError('no snapshot is in progress');
    const bytes = this.snapshotScan.next(bytesMax);
    if (bytes === undefined) this.endSnapshot();
    return bytes;
  }

  endSnapshot(): void {
    this.snapshotScan?.end();
    this.snapshotScan = undefined;
    this.engine.list.endSnapshot();
    this.sessions.list.endSnapshot();
  }

  tick(): void {
    this.engine.slotCounts.step(RECOUNTED_PER_TICK_MAX);
    this.engine.collections.reclaim();
  }

  releaseKeys(): void {
    this.endSnapshot();
    this.engine.pages.releaseAll();
    this.engine.collections.memory.releaseAll();
  }

  dropKeys(): StateMachine {
    this.releaseKeys();
    const standIn = new Store(this.genesis, undefined, this);
    standIn.appliedIndex = this.appliedIndex;
    standIn.engine.nowMs = this.engine.nowMs;
    standIn.engine.revision = this.engine.revision;
    standIn.share();
    return standIn;
  }

  /** Called by the restorer once the state is complete as of `index`. */
  finishRestore(index: number): void {
    this.appliedIndex = index;
    this.engine.finishRestore();
    this.engine.spans.marks.changedAll(this.engine.revision);
    this.engine.spans.arrivals.restored(this.spans.latest, this.engine.revision);
    this.digests.rehashNodes();
    this.digests.record(index);
  }

  private advanceTo(index: number): void {
    if (index !== this.appliedIndex + 1) {
      throw new StateMachineError(`entry ${index} does not follow entry ${this.appliedIndex}`);
    }
    this.appliedIndex = index;
  }

  share(): void {
    const share = this.shareOf(this.settings());
    this.engine.capacity.settings = share;
    const withoutLoans = { ...this.slots.state, grant: undefined };
    this.engine.idempotency.setLimits(this.shareOf(this.settings(), withoutLoans), this.settings());
    // The meta group has no slots, but caches the replies of the transactions that it coordinates.
    const coordinates = this.genesis.groupId === 0 && this.engine.spans.hash !== undefined;
    this.sessions.settings = coordinates ? this.settings() : share;
    this.followSlots();
  }

  /** Makes the engine tell its own keys from foreign ones, once a split affects this group. */
  private followSlots(): void {
    const { engine, slots } = this;
    if (!slots.isPartial) return;
    engine.isForeign ??= (key) => !slots.has(key);
    const { giving, hasStrays, taking } = slots.state;
    // Without foreign keys, DBSIZE need not finish the recount that follows a change of the groups.
    const hasOnlyOwn = slots.keys.moves.serial > 0 && !(giving || hasStrays || taking);
    if (slots.count === SLOT_COUNT || hasOnlyOwn) engine.ownsSlot = undefined;
    else engine.ownsSlot ??= (slot) => slots.owns(slot);
  }

  private shareOf(settings: Settings, slots: SlotState = this.slots.state): Settings {
    const { groupCount } = this.genesis;
    const isBootstrapped = !this.slots.isPartial && settings.slotsPerNode === 0;
    return isBootstrapped
      ? groupBudget(settings, groupCount)
      : splitBudget(settings, groupCount, slots);
  }

  restoreSpans(encoded: Uint8Array): void {
    this.engine.spans.restore(encoded);
    this.share();
  }

  restoreSlots(state: SlotState): void {
    this.slots.restore(state);
    this.share();
  }

  private applyRound(
    index: number,
    { header }: EntryPayload,
    outcomes: readonly (readonly DecodedOutcome[])[],
  ): readonly BatchResponse[] {
    if (header.evaluatedAfter !== index - 1) return rejectRound(header.envelopes);
    if (header.premises !== undefined && !premisesHold(this, header, header.premises, outcomes)) {
      return rejectRound(header.envelopes);
    }
    const responses = applyRound(this, header.envelopes, outcomes);
    if (header.span?.kind === 'decision') {
      const own = outcomes.flat().flatMap(({ changes }) => changes);
      this.engine.spans.decide(header.span, own, this.engine.revision);
      this.share();
    }
    return responses;
  }

  private applyBatches({ payload, ops }: DecodedEntry): readonly BatchResponse[] {
    const { envelopes } = payload.header;
    if (envelopes.length === 0) return noResponses;
    const responses: BatchResponse[] = [];
    for (let at = 0; at < envelopes.length; at++) {
      const envelope = envelopes[at]!;
      let response = this.sessions.admit(envelope, this.engine.nowMs);
      if (response === undefined) {
        response = executeBatch(this, envelope, ops[at]!, payload.header.formatVersion);
        const isWhole = this.sessions.cacheResponse(envelope, response, this.engine.nowMs);
        if (!isWhole) response = { ...response, hasUncachedValues: true };
      }
      responses.push(response);
    }
    return responses;
  }
}
