import {
  type AccessPolicy,
  type CloseSession,
  Code,
  decodeChangesQuery,
  decodeOps,
  deriveLimits,
  encodeScanPage,
  encodeWatchPart,
  type GroupLeader,
  initialSettings,
  type Op,
  type OpException,
  type OpenSession,
  type Origin,
  Outcome,
  openPolicy,
  type ReadBatch,
  type ReadResponse,
  type ReadResult,
  type SessionCallResponse,
  type Settings,
  type WriteBatch,
  type WriteResponse,
} from '@cashe/codec';
import type {
  AdminCall,
  AdminResponse,
  BackupResult,
  Calls,
  GroupView,
  HelloView,
  MemberView,
  NodeView,
  ReplicaPlace,
  TopologyView,
} from '@cashe/host';
import { SlotHistory } from '@cashe/host';

interface Stored {
  readonly value: Uint8Array;
  readonly revision: number;
  readonly version: number;
  readonly ttlMs: number | undefined;
}

export const clusterId = '0123456789abcdef0123456789abcdef';
export const nodeUid = 'fedcba9876543210fedcba9876543210';
const valueBytesMax = 1024 * 1024;
const derived = deriveLimits(valueBytesMax);

export const hello: HelloView = {
  clusterId,
  nodeId: 'raft0',
  nodeUid,
  groupCount: 1,
  limits: {
    valueBytesMax,
    keyBytesMax: derived.keyBytesMax,
    opBytesMax: derived.opBytesMax,
    batchBytesMax: derived.batchBytesMax,
    batchOpsMax: derived.batchOpsMax,
    sessionWindow: 64,
  },
  settingsHash: 42,
  slots: [],
};

export const leader: GroupLeader = {
  kind: 'leader',
  group: 0,
  term: 3,
  nodeId: 'raft0',
  clientAddress: '127.0.0.1:3000',
};

export const member: MemberView = {
  nodeId: 'raft0',
  nodeUid,
  clientAddress: '127.0.0.1:3000',
  raftAddress: '127.0.0.1:4000',
  replicaId: 1,
  role: 'voter',
  leaving: false,
  cordoned: false,
  zone: 'west',
  leader: true,
  matchIndex: 17,
};

export const place: ReplicaPlace = {
  group: 0,
  nodeId: 'raft0',
  replicaId: 1,
  role: 'voter',
  leaving: false,
  leader: true,
};

export const membersResponse: AdminResponse = {
  kind: 'admin',
  result: 'members',
  members: [member],
  replicas: [place],
  waitsFor: ['raft1 is taking in a replica'],
  slots: [],
  splitting: undefined,
  progress: { replicasInPlace: 5, replicasWanted: 6, slotsMoved: 0, slotsToMove: 0 },
};

const settings: Settings = { ...initialSettings, valueBytesMax };

function isMet({ ifAbsent, ifPresent, ifRevision }: Op, revision: number): boolean {
  if (ifRevision > 0) return revision === ifRevision;
  return !(ifAbsent && revision > 0) && !(ifPresent && revision === 0);
}

/** A fake host with a single group backed by a Map. Tests configure all other behaviour. */
export class FakeCalls implements Calls {
  helloView: HelloView | undefined = hello;
  defaultTtlMs: number | undefined;
  topologyView: TopologyView = {
    clusterId,
    appliedIndex: 17,
    groupCount: 1,
    members: [member],
    leaders: [leader],
    replicas: [place],
    slots: [1_024, 0],
  };
  policy: AccessPolicy = openPolicy;
  readonly stored: Map<string, Stored> = new Map();
  readonly principals: Set<string> = new Set();
  readonly adminCalls: { readonly call: AdminCall; readonly remainingMs: number }[] = [];
  /** The abort signal of each recorded admin call. */
  readonly adminSignals: (AbortSignal | undefined)[] = [];
  readonly writes: WriteBatch[] = [];
  readonly reads: ReadBatch[] = [];
  adminResponse: AdminResponse = membersResponse;
  /** If set, writes return this instead of executing. */
  writeRejection: Pick<WriteResponse, 'code' | 'outcome' | 'message'> | undefined;
  readRejection: Pick<ReadResponse, 'code' | 'message'> | undefined;
  /** Respond synchronously, as the host does for rejections and stale reads. */
  respondsSynchronously = false;
  readonly leaderListeners: Set<(leader: GroupLeader) => void> = new Set();
  readonly topologyListeners: Set<() => void> = new Set();
  readonly servingListeners: Set<(serving: boolean) => void> = new Set();
  #held: (() => void)[] | undefined;
  #onHeld: (() => void)[] = [];
  #revision = 0;
  #session = 0;
  #isServing = true;
  /** Deduplication table, keyed by session and sequence number. */
  readonly #responses: Map<string, WriteResponse> = new Map();

  slotHistory(): SlotHistory {
    return SlotHistory.unsplit();
  }

  holds = 0;
  holdSplits(holds: number): void {
    this.holds |= holds;
  }
  leadership(): 'none' {
    return 'none';
  }
  keyFeed(): undefined {
    return undefined;
  }
  confirmLeadership(_group: number, _timeoutMs: number, done: (leads: boolean) => void): void {
    done(false);
  }

  groupsWith(): readonly number[] {
    return [0];
  }

  hello(): HelloView | undefined {
    return this.helloView;
  }

  write(batch: WriteBatch, { principal }: Origin, done: (response: WriteResponse) => void): void {
    this.principals.add(principal);
    this.writes.push(batch);
    this.#later(() => done(this.#executeWrite(batch)));
  }

  read(batch: ReadBatch, { principal }: Origin, done: (response: ReadResponse) => void): void {
    if (batch.ownOps !== undefined) {
      done({ code: Code.NOT_LEADER, results: [] });
      return;
    }
    this.principals.add(principal);
    this.reads.push(batch);
    this.#later(() => done(this.#executeRead(batch)));
  }

  backup(_group: number, _origin: Origin, _ms: number, done: (response: BackupResult) => void) {
    done({ kind: 'rejected', code: Code.UNAVAILABLE, message: 'there is nothing to save' });
    return () => undefined;
  }

  open(open: OpenSession, _origin: Origin, done: (response: SessionCallResponse) => void): void {
    this.#session += 1;
    const { transmission } = open;
    const session = this.#session;
    setImmediate(() =>
      done({ kind: 'session', transmission, code: Code.OK, message: '', session }),
    );
  }

  close(close: CloseSession, _origin: Origin, done: (response: SessionCallResponse) => void): void {
    const { transmission, session } = close;
    setImmediate(() =>
      done({ kind: 'session', transmission, code: Code.OK, message: '', session }),
    );
  }

  admin(
    call: AdminCall,
    { principal }: Origin,
    remainingMs: number,
    done: (response: AdminResponse) => void,
    signal?: AbortSignal,
  ): void {
    this.principals.add(principal);
    this.adminCalls.push({ call, remainingMs });
    this.adminSignals.push(signal);
    this.#later(() => done(this.adminResponse));
  }

  access(): AccessPolicy {
    return this.policy;
  }

  checkView(): undefined {
    return undefined;
  }

  checkNodeAdmin(): undefined {
    return undefined;
  }

  status(): NodeView {
    return {
      clusterId: this.helloView?.clusterId ?? '',
      nodeId: 'raft0',
      nodeUid,
      clientAddress: '127.0.0.1:3000',
      raftAddress: '127.0.0.1:4000',
      formatVersionMax: 1,
      waitingFor: this.helloView === undefined ? 'founder raft1' : '',
      groups: this.helloView === undefined ? [] : [groupView],
      members: [member],
      replicas: [place],
      settings: this.helloView === undefined ? undefined : settings,
      uptimeMs: 1234.5,
    };
  }

  topology(): TopologyView {
    return this.topologyView;
  }

  serving(): boolean {
    return this.#isServing;
  }

  leaderlessReason(): string {
    return 'no leader is known for shard 0';
  }

  seemsAvailable(): boolean {
    return true;
  }

  leaders(): readonly GroupLeader[] {
    return [leader];
  }

  onLeader(listener: (leader: GroupLeader) => void): () => void {
    this.leaderListeners.add(listener);
    return () => this.leaderListeners.delete(listener);
  }

  onTopology(listener: () => void): () => void {
    this.topologyListeners.add(listener);
    return () => this.topologyListeners.delete(listener);
  }

  pause(_request: unknown, work: () => void): void {
    setImmediate(work);
  }
  isPaused(): boolean {
    return false;
  }
  unpausedClockMs(): number {
    return performance.now();
  }
  deadlineClockMs(): number {
    return performance.now();
  }
  silenceLeftMs(): number {
    return 0;
  }
  onSilence(): () => void {
    return () => undefined;
  }
  onPaused(): () => void {
    return () => undefined;
  }
  onServing(listener: (serving: boolean) => void): () => void {
    this.servingListeners.add(listener);
    return () => this.servingListeners.delete(listener);
  }

  pushLeader(next: GroupLeader): void {
    for (const listener of this.leaderListeners) listener(next);
  }

  setServing(serving: boolean): void {
    this.#isServing = serving;
    for (const listener of this.servingListeners) listener(serving);
  }

  setTopology(next: TopologyView): void {
    this.topologyView = next;
    for (const listener of this.topologyListeners) listener();
  }

  /** Clears the stored keys and restores the default response to admin calls. */
  reset(): void {
    this.stored.clear();
    this.#revision = 0;
    this.adminResponse = membersResponse;
  }

  /** Holds back the responses to reads, writes and admin calls until `release` is called. */
  hold(): void {
    this.#held ??= [];
  }

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const run of held) run();
  }

  get heldCount(): number {
    return this.#held?.length ?? 0;
  }

  /** Resolves once a response is being held back. */
  async held(): Promise<void> {
    if (this.heldCount > 0) return;
    await new Promise<void>((resolve) => this.#onHeld.push(resolve));
  }

  #later(run: () => void): void {
    if (this.#held === undefined) {
      if (this.respondsSynchronously) run();
      else setImmediate(run);
      return;
    }
    this.#held.push(run);
    const waiting = this.#onHeld;
    this.#onHeld = [];
    for (const resolve of waiting) resolve();
  }

  #executeWrite(batch: WriteBatch): WriteResponse {
    const { transmission } = batch;
    const rest = { kind: 'write', transmission, firstRevision: 0, exceptions: [] } as const;
    if (this.writeRejection !== undefined) return { ...rest, ...this.writeRejection };
    const number = `${batch.session}/${batch.sequence}`;
    const known = this.#responses.get(number);
    if (known !== undefined) return { ...known, transmission };
    const decoded = decodeOps(batch.ops, { kind: 'write', limits: derived });
    if (decoded.kind === 'rejected') {
      const { code, message } = decoded;
      return { ...rest, code, message, outcome: Outcome.NOT_COMMITTED };
    }
    const exceptions: OpException[] = [];
    const firstRevision = this.#revision + 1;
    decoded.ops.forEach((op, index) => {
      const rejection = decoded.rejections.find((one) => one.index === index);
      const there = op === undefined ? undefined : this.stored.get(op.key);
      if (op !== undefined && !isMet(op, there?.revision ?? 0)) {
        const revision = there?.revision ?? 0;
        exceptions.push({ index, code: Code.CONDITION_FAILED, message: '', revision });
      } else if (rejection !== undefined) exceptions.push({ ...rejection, revision: 0 });
      else if (op?.kind === 'set') this.#set(op);
      else if (op !== undefined && !(op.kind === 'touch' ? this.#touch(op) : this.#delete(op))) {
        exceptions.push({ index, code: Code.NOT_FOUND, message: '', revision: 0 });
      }
    });
    const outcome = Outcome.COMMITTED;
    const response = { ...rest, code: Code.OK, outcome, message: '', firstRevision, exceptions };
    this.#responses.set(number, response);
    return response;
  }

  #set({ key, value, ttlMs, keepTtl, noTtl }: Op): void {
    const before = this.stored.get(key);
    this.#revision += 1;
    this.stored.set(key, {
      value: Uint8Array.from(value),
      revision: this.#revision,
      version: (before?.version ?? 0) + 1,
      ttlMs: keepTtl ? before?.ttlMs : ttlMs || (noTtl ? undefined : this.defaultTtlMs),
    });
  }

  #delete({ key }: Op): boolean {
    if (!this.stored.delete(key)) return false;
    this.#revision += 1;
    return true;
  }

  #touch({ key, ttlMs }: Op): boolean {
    const stored = this.stored.get(key);
    if (stored === undefined) return false;
    this.#revision += 1;
    this.stored.set(key, { ...stored, ttlMs: ttlMs || undefined });
    return true;
  }

  #executeRead(batch: ReadBatch): ReadResponse {
    const { transmission } = batch;
    const rest = { kind: 'read', transmission, revision: this.#revision, ageMs: 0 } as const;
    if (this.readRejection !== undefined) return { ...rest, ...this.readRejection, results: [] };
    const decoded = decodeOps(batch.ops, { kind: 'read', limits: derived });
    if (decoded.kind === 'rejected') return { ...rest, ...decoded, kind: 'read', results: [] };
    const results = decoded.ops.map((op) => (op === undefined ? miss : this.#get(op)));
    return { ...rest, code: Code.OK, message: '', results };
  }

  #get({ key, kind, value }: Op): ReadResult {
    if (kind === 'scan') return this.#scan(key);
    if (kind === 'changes') return this.#changes(value);
    const stored = this.stored.get(key);
    if (stored === undefined) return miss;
    if (kind === 'has') return { ...miss, found: true };
    return { ...miss, ...stored, found: true };
  }

  /**
   * Serves a watch's first poll with no changes and rejects the next, so a watch starts and then
   * ends.
   */
  #changes(query: Uint8Array): ReadResult {
    const { after } = decodeChangesQuery(query);
    if (after !== undefined) return { ...miss, code: Code.INVALID_ARGUMENT, message: 'a fake' };
    const positions = [{ group: 0, revision: this.#revision + 1, ordinal: 0 }];
    const value = encodeWatchPart({ changes: [], positions, gap: undefined });
    return { ...miss, found: true, value };
  }

  /** Returns all keys with the prefix in a single page. */
  #scan(prefix: string): ReadResult {
    const keys = [...this.stored]
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, stored]) => ({ ...stored, key: Buffer.from(key), isFolder: false }));
    return { ...miss, found: true, value: encodeScanPage({ keys, cursor: undefined }) };
  }
}

const miss: ReadResult = {
  found: false,
  value: new Uint8Array(0),
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: Code.UNSPECIFIED,
  message: '',
};

const configuration = { voters: [1], votersOutgoing: [], learners: [], replicaIdMax: 1 };

const groupView: GroupView = {
  group: 0,
  raft: {
    replicaId: 1,
    role: 'leader',
    currentTerm: 3,
    votedFor: 1,
    leaderId: 1,
    leaderSilentTicks: 0,
    patienceTicks: 0,
    promisedTicks: 0,
    commitIndex: 18,
    appliedIndex: 17,
    persistedIndex: 18,
    firstIndex: 1,
    lastIndex: 19,
    tailBytes: 100,
    ownTermCommitted: true,
    configuration,
    configurationIndex: 0,
    configurationCommitted: configuration,
    removed: false,
    transferTarget: 0,
    handingOver: false,
    transferTicksMax: 0,
    hasSentTimeoutNow: false,
    progress: [],
  },
  leader,
  digest: { index: 17, high: 0xab, low: 0xffffffff },
  snapshotIndex: 5,
  arriving: { receivedBytes: 3, sizeBytes: 7 },
  stats: {
    entries: 2,
    bytes: 300,
    evictions: 4,
    expiries: 5,
    sessions: 6,
    sessionBytes: 7,
    evictedCollections: 0,
    revision: 8,
    clusterTimeMs: 9,
  },
  hits: 10,
  misses: 11,
  watchedBytes: 12,
  slots: 1_024,
};
