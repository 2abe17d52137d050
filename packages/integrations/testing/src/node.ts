/** A single in-memory node, which applies entries to the real state machine without a Raft log. */
import { crc32 } from 'node:zlib';
import {
  BASE_FORMAT,
  type BatchEnvelope,
  bootstrapSettings,
  Code,
  type ControlOp,
  type DecodedOp,
  type DerivedLimits,
  decodeOps,
  deriveLimits,
  type EntryHeader,
  FORMAT_VERSION,
  formatVersionOf,
  isCommandWait,
  missedRead,
  type Op,
  OpsEncoder,
  Outcome,
  openPolicy,
  opRule,
  PAYLOAD_BYTES_DEFAULT,
  type ReadBatch,
  type ReadResponse,
  type ReadResult,
  type ServerHello,
  type SessionCallResponse,
  type SessionRequest,
  type SessionResponse,
  type Settings,
  type SettingsChanges,
  type WriteBatch,
  type WriteResponse,
} from '@cashe/codec';
import {
  CacheReads,
  ClientLeases,
  KeyChanges,
  KeyFeed,
  type LeasingShard,
  LoadMemory,
} from '@cashe/host/blocking';
import {
  type AppliedEntry,
  createStore,
  encodeEntry,
  type StateMachine,
  withAdvice,
} from '@cashe/store';
import { serveAdmin } from './admin.js';
import { TestChannels } from './channels.js';
import { type TestClock, TIMER_MS_MAX } from './clock.js';
import { TestCommands } from './commands.js';
import { CLUSTER_ID } from './stream-failure.js';
import { type Connection, TestWaiters } from './waiters.js';
import { TestWatches } from './watches.js';

const LOAD_TOKEN_BYTES_MAX: number = 64 * 1024 * 1024;
const NODE = 'testing';
const BATCHES_MAX = 256;
const BYTES_MAX = 16 * 1024 * 1024;
/** All clients share this principal. */
const PRINCIPAL = '';
const ORIGIN = { principal: PRINCIPAL, address: '' };
const LEASE_TICK_MS = 50;

type Clock = Pick<TestClock, 'nowMs' | 'after'>;

export class TestNode {
  readonly #store: StateMachine;
  readonly #settings: Settings;
  readonly #limits: DerivedLimits;
  readonly #clock: Clock;
  readonly #startMs: number;
  /** The cluster time for which the expiry timer is set. */
  #expiryTimerMs = Number.POSITIVE_INFINITY;
  #cancelExpiryTimer: (() => void) | undefined;
  readonly #caching: CacheReads;
  readonly #leases: ClientLeases;
  #hasLeaseTimer = false;
  readonly #commands: TestCommands;
  readonly watches: TestWatches;
  readonly waiters: TestWaiters;
  readonly channels: TestChannels;

  constructor(settings: Partial<Settings>, clock: Clock) {
    this.#settings = bootstrapSettings(settings);
    this.#limits = deriveLimits(this.#settings.valueBytesMax, {
      requestBytesMax: this.#settings.requestBytesMax || PAYLOAD_BYTES_DEFAULT,
      replyBytesMax: this.#settings.replyBytesMax || PAYLOAD_BYTES_DEFAULT,
    });
    this.#clock = clock;
    this.#startMs = clock.nowMs();
    this.#store = createStore({
      groupId: 0,
      groupCount: 1,
      hashSeed: 1,
      settings: this.#settings,
      nodes: [],
      access: openPolicy,
    });
    this.watches = new TestWatches(this.#store, (op) => this.#readOwn(op));
    const changes = new KeyChanges(() => this.#store);
    this.channels = new TestChannels(() => this.#store.settings().notifyKeyspaceEvents, changes);
    this.waiters = new TestWaiters(this.#store, changes, () => this.#clusterTimeMs());
    const shard: LeasingShard = {
      group: 0,
      term: 1,
      leads: true,
      isSettled: true,
      store: this.#store,
      access: { authorizer: () => undefined, checkOpen: () => undefined },
      barrier: (_deadlineMs, done) => {
        done(Code.OK, '');
        return true;
      },
      proposeControl: (control, _deadlineMs, done) => {
        this.#apply({ control });
        done();
        return true;
      },
    };
    const ports = { feed: new KeyFeed(shard, changes), nowMs: () => clock.nowMs() };
    this.#caching = new CacheReads(shard, {
      ...ports,
      random: () => 0,
      memory: new LoadMemory(LOAD_TOKEN_BYTES_MAX, () => 0),
      unapplied: () => [],
    });
    const log = { warn: () => undefined };
    const leasing = { ...ports, reads: this.#caching, log, members: () => [] };
    this.#leases = new ClientLeases(shard, leasing);
    this.#commands = new TestCommands(
      this.#store,
      changes,
      this.#limits.unitBytesMax,
      this.channels,
      this.#caching.loads,
    );
  }

  /**
   * Removes expired keys as a real leader does: it applies empty log entries, each of which expires
   * a batch of keys.
   */
  expire(): void {
    while (this.#store.nextExpiryMs() <= this.#clusterTimeMs()) this.#apply({});
  }

  handle(
    request: SessionRequest,
    address: string,
    connection: Connection,
  ): readonly SessionResponse[] {
    if (request.kind === 'hello') {
      const leader = { group: 0, term: 1, nodeId: NODE, clientAddress: address };
      return [this.#hello(), { kind: 'leader', ...leader }];
    }
    if (request.kind === 'read' && request.isLease) {
      this.#leases.receive(request, ORIGIN, (response) => connection.send(response));
      this.#tickLeases();
      return [];
    }
    if (request.kind === 'write') return [this.#write(request)].map(this.#withLeasedIndex);
    if (request.kind === 'read') return this.#read(request, connection).map(this.#withLeasedIndex);
    const { transmission } = request;
    if (request.kind === 'terms') return [{ kind: 'terms', transmission, reports: [] }];
    if (request.kind === 'open') {
      return [this.#control({ kind: 'openSession', owner: PRINCIPAL }, transmission)];
    }
    const { session } = request;
    return [this.#control({ kind: 'closeSession', session, principal: PRINCIPAL }, transmission)];
  }

  readonly #withLeasedIndex = (response: ReadResponse | WriteResponse): SessionResponse => {
    const { leasedIndex } = this.#leases;
    return leasedIndex === undefined ? response : { ...response, leasedIndex };
  };

  /** Ticks only while a request is held, so that advancing the clock by days costs nothing. */
  #tickLeases(): void {
    this.#leases.tick(this.#clock.nowMs());
    if (this.#hasLeaseTimer || !(this.#leases.hasSyncs || this.#leases.hasWaits)) return;
    this.#hasLeaseTimer = true;
    this.#clock.after(LEASE_TICK_MS, () => {
      this.#hasLeaseTimer = false;
      this.#tickLeases();
    });
  }

  admin(method: string, request: unknown, clientAddress: string): object {
    this.expire();
    const changeSettings = (changes: SettingsChanges): void => this.#changeSettings(changes);
    const node = { nodeId: NODE, clientAddress, store: this.#store, changeSettings };
    return serveAdmin(node, method, request);
  }

  /** Each entry evicts a limited number of keys, so a lower limit can take several. */
  #changeSettings(changes: SettingsChanges): void {
    this.#logReads();
    this.#apply({ control: { kind: 'changeSettings', changes, revision: 0 } });
    for (let before = -1; before !== this.#store.stats().evictions; this.#apply({})) {
      before = this.#store.stats().evictions;
    }
  }

  #hello(): ServerHello {
    return {
      kind: 'hello',
      protocolVersion: 1,
      clusterId: CLUSTER_ID,
      nodeId: NODE,
      nodeUid: NODE,
      groupCount: 1,
      batchesMax: BATCHES_MAX,
      bytesMax: BYTES_MAX,
      limits: { ...this.#limits, sessionWindow: this.#settings.sessionWindow },
      settingsHash: this.#store.settingsHash(),
      slots: [],
      servesWaits: true,
      servesLeases: true,
      principal: PRINCIPAL,
    };
  }

  #logReads(): void {
    while (this.#store.hints.size > 0) this.#apply({});
  }

  #apply(fields: Partial<EntryHeader>, batches: readonly Uint8Array[] = []): AppliedEntry {
    const recencyHints = this.#store.hints.take(Infinity);
    const header = {
      formatVersion: formatVersionOf(fields.control),
      clusterTimeMs: this.#clusterTimeMs(),
      restartLeases: false,
      envelopes: [],
      recencyHints,
      digest: undefined,
      control: undefined,
      ...fields,
    };
    const data = encodeEntry({ header, batches });
    const applied = this.#store.apply(this.#store.appliedIndex + 1, data, undefined);
    this.#scheduleExpiry();
    this.waiters.applied();
    return applied;
  }

  /** Sets a timer for the next expiry, so that watches report it on time even without requests. */
  #scheduleExpiry(): void {
    const dueMs = this.#store.nextExpiryMs();
    if (dueMs === this.#expiryTimerMs) return;
    this.#cancelExpiryTimer?.();
    this.#expiryTimerMs = dueMs;
    const delayMs = dueMs - this.#clusterTimeMs() + 1;
    // Later expiries are handled when the test advances the clock.
    if (delayMs > TIMER_MS_MAX) return;
    this.#cancelExpiryTimer = this.#clock.after(delayMs, () => {
      this.#expiryTimerMs = Number.POSITIVE_INFINITY;
      this.expire();
      this.#scheduleExpiry();
    });
  }

  #clusterTimeMs(): number {
    return Math.floor(this.#clock.nowMs() - this.#startMs);
  }

  /**
   * Applies an open or close session control op. A session's id is the index of the entry that
   * opened it.
   */
  #control(control: ControlOp, transmission: number): SessionCallResponse {
    const { control: response } = this.#apply({ control });
    const { code, message } = response ?? { code: Code.OK, message: '' };
    return { kind: 'session', transmission, code, message, session: this.#store.appliedIndex };
  }

  #write(batch: WriteBatch): WriteResponse {
    const { firstOutstanding, ops, sequence, session, transmission } = batch;
    const response = { kind: 'write', transmission, message: '', firstRevision: 0 } as const;
    const rejected = { ...response, outcome: Outcome.NOT_COMMITTED, exceptions: [] };
    const decoded = decodeOps(ops, { kind: 'write', limits: this.#limits, nodeId: NODE });
    if (decoded.kind === 'rejected') {
      return { ...rejected, code: decoded.code, message: decoded.message };
    }
    const { rejections } = this.#caching.loads.check(decoded);
    // No other node has to read the entry, so it gets all the rules of this release.
    const formatVersion = FORMAT_VERSION;
    const opCount = decoded.ops.length;
    const numbers = { session, sequence, firstOutstanding, crc: crc32(ops) };
    const envelope = { ...numbers, principal: PRINCIPAL, opCount, rejections };
    this.#logReads();
    const { responses } = decoded.ops.some((op) => op?.kind === 'execute')
      ? this.#applyRound({ ...envelope, rejections: [] }, decoded.ops)
      : this.#apply({ formatVersion, envelopes: [envelope] }, [ops]);
    const [result] = responses;
    if (result?.code !== Code.OK) return { ...rejected, code: result?.code ?? Code.UNAVAILABLE };
    this.#caching.loads.applied(decoded.ops, result.exceptions);
    const exceptions = withAdvice(result.exceptions).map((one) => {
      const message = rejections.find(({ index }) => index === one.index)?.message;
      return { ...one, message: message ?? one.message };
    });
    const { firstRevision } = result;
    return { ...response, code: Code.OK, outcome: Outcome.COMMITTED, firstRevision, exceptions };
  }

  #applyRound(envelope: BatchEnvelope, ops: readonly (DecodedOp | undefined)[]): AppliedEntry {
    const clusterTimeMs = this.#clusterTimeMs();
    const outcomes = this.#commands.round(envelope, ops, clusterTimeMs, this.waiters.admission());
    const evaluatedAfter = this.#store.appliedIndex;
    const header = { formatVersion: BASE_FORMAT, clusterTimeMs, evaluatedAfter };
    return this.#apply({ ...header, envelopes: [envelope] }, [outcomes]);
  }

  /** A blocked client's poll gets its response later, through `connection`. */
  #read(batch: ReadBatch, connection: Connection): ReadResponse[] {
    const { ops, transmission } = batch;
    const response = { kind: 'read', transmission, message: '', ageMs: 0 } as const;
    const decoded = decodeOps(ops, { kind: 'read', limits: this.#limits, nodeId: NODE });
    if (decoded.kind === 'rejected') {
      const { code, message } = decoded;
      return [{ ...response, code, message, revision: 0, results: [] }];
    }
    this.expire();
    const [first] = decoded.ops;
    if (first?.kind === 'query' && isCommandWait(first.value)) {
      this.waiters.poll(batch, first, connection);
      return [];
    }
    this.#caching.loads.beginClears(decoded.ops);
    const results = decoded.ops.map((op) => this.#result(op));
    for (const { index, code, message } of decoded.rejections) {
      results[index] = { ...missedRead, code, message };
    }
    const { revision } = this.#store.stats();
    return [{ ...response, code: Code.OK, revision, results }];
  }

  #readOwn(op: Op): ReadResult {
    const encoder = new OpsEncoder();
    encoder.add(op);
    const decoded = decodeOps(encoder.finish(undefined), { kind: 'read', limits: this.#limits });
    this.expire();
    return this.#result(decoded.kind === 'rejected' ? undefined : decoded.ops[0]);
  }

  #result(op: DecodedOp | undefined): ReadResult {
    if (op === undefined) return missedRead;
    if (op.kind === 'query') {
      return { ...missedRead, found: true, value: this.#commands.query(op, this.#clusterTimeMs()) };
    }
    while (opRule(op.kind).isRange && !this.#store.order()) {}
    const result = this.#store.read(op, this.#clusterTimeMs(), this.#store.hints);
    if (op.cacheRead === undefined) return result;
    return this.#caching.complete(op, result, ORIGIN);
  }
}
