/** One node of a host cluster: the real host, replicas and log, over ports the test controls. */
import { crc32 } from 'node:zlib';
import { Code } from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import { type FileWal, openSnapshotStore } from '@cashe/wal';
import { configurationCodec } from '../../../../server/test/support/encodings.js';
import { SteppedDisk } from '../../../wal/test/support/memory-disk.js';
import { append, openTestWal, randomBytes } from '../../../wal/test/support/wal.js';
import type { HostConfig } from '../../src/host-config.js';
import { type AuditEvent, Cluster, NodeCalls, noAudit } from '../../src/index.js';
import type {
  Clock,
  ForwardedCall,
  ForwardedResponse,
  Logger,
  PeerMessage,
  ReplicaAddress,
  Scheduler,
  SnapshotSource,
  TimerHandle,
  Transport,
} from '../../src/ports.js';
import type { NewExecutor } from '../../src/replica/executor-ports.js';
import { Replica } from '../../src/replica/replica.js';
import { notServed } from '../../src/requests/forward-rejections.js';
import type { SnapshotStore, Wal } from '../../src/storage-ports.js';
import type { AsyncTime } from './virtual-time.js';

/** How long a message between two nodes takes. */
export const LATENCY_MS = 1;
const FORWARD_LOST_MS = 2_000;
const LARGE_WAL = { blockBytesMax: 2 ** 19, segmentBytes: 2 ** 21, walBytesMax: 2 ** 28 };
const BLOCK_BYTES = 64 * 1024;
export const SEGMENT_BYTES = 512 * 1024;
const WALL_START_MS = 1_700_000_000_000;

/** What all nodes share: time, randomness, configuration, genesis and network. */
interface Surroundings {
  readonly time: AsyncTime;
  readonly random: () => number;
  readonly config: HostConfig;
  nodeOf(replica: ReplicaAddress): SimNode | undefined;
  identityOf(node: SimNode): Parameters<typeof Cluster.load>[0];
  readonly hasLargeBlocks: boolean;
  readonly executorsOf: ((node: SimNode) => NewExecutor) | undefined;
  readonly walBytesMax: number | undefined;
  firstRecords(replicaId: number): Parameters<typeof append>[1][];
  deliver(from: SimNode, to: SimNode | undefined, run: () => void): void;
  connected(from: SimNode, to: SimNode | undefined): boolean;
  readonly hidesCuts: boolean;
}

export class SimNode {
  readonly warnings: Set<string> = new Set();
  readonly audited: AuditEvent[] = [];
  readonly index: number;
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly sim: Surroundings;
  /** The node's replica id in group 0. A joining node has 0 until it is admitted. */
  replicaId: ReplicaId;
  disk: SteppedDisk = new SteppedDisk();
  /** Offset of this node's wall clock. A change takes effect immediately. */
  wallOffsetMs = 0;
  /** The latency of every WAL append. */
  syncMs = 0;
  /**
   * Counts calls of `Scheduler.soon`, with which the host runs its loop without waiting for I/O.
   */
  hurried = 0;
  /**
   * If false, calls that this node forwards fail with UNAVAILABLE. Raft messages are not affected.
   */
  reachesOthers = true;
  /** The end of the synchronous work that `block` has simulated. */
  blockedUntilMs = 0;
  /** The messages that commands have published on this node. */
  readonly published: unknown[] = [];
  publishGaps = 0;
  wantsEvents = false;
  freeBytes: () => number = () => Number.POSITIVE_INFINITY;
  calls: NodeCalls | undefined;
  cluster: Cluster | undefined;
  snapshots: SnapshotStore | undefined;
  failure: Error | undefined;
  removed = false;
  /** The callbacks queued while the process is paused. Undefined while it runs. */
  #stopped: (() => void)[] | undefined;
  #generation = 0;

  constructor(sim: Surroundings, index: number, replicaId: ReplicaId) {
    this.sim = sim;
    this.index = index;
    this.nodeId = `n${index}`;
    this.nodeUid = `${index}`.repeat(32);
    this.replicaId = replicaId;
  }

  get replica(): NonNullable<ReturnType<Cluster['host']['replicas']['get']>> {
    const replica = this.cluster?.host.replicas.get(0);
    if (replica === undefined) throw new Error(`${this.nodeId} is not running`);
    return replica;
  }

  get leads(): boolean {
    return this.cluster !== undefined && this.replica.leads;
  }

  start(): Promise<void> {
    return this.sim.time.settle(this.#start());
  }

  /** Starts the node in the background, so that the test can advance virtual time meanwhile. */
  launch(): void {
    this.#start().catch((error: Error) => {
      this.failure = error;
    });
  }

  async #start(): Promise<void> {
    this.#generation += 1;
    const { wal, snapshots } = await this.#openStorage();
    this.snapshots = snapshots;
    const calls = new NodeCalls({
      clock: this.#clock(),
      scheduler: this.#scheduler(),
      crc32: (bytes) => crc32(bytes),
      status: () => {
        throw new Error('not asked here');
      },
    });
    const cluster = await Cluster.load(this.sim.identityOf(this), {
      config: this.sim.config,
      clock: this.#clock(),
      scheduler: this.#scheduler(),
      log: { ...SILENT, warn: (message) => void this.warnings.add(message) },
      wal,
      snapshots,
      transport: this.#transport(),
      configurationCodec,
      calls,
      access: {
        tlsOn: false,
        audit: { ...noAudit, record: (event) => void this.audited.push(event) },
      },
      memory: { freeBytes: () => this.freeBytes() },
      newExecutor: this.sim.executorsOf?.(this),
      random: this.sim.random,
      fatal: (error) => {
        this.failure = error;
      },
      onRemoved: () => {
        this.removed = true;
      },
    });
    this.calls = calls;
    this.cluster = cluster;
    cluster.start();
  }

  /** Pauses the node like SIGSTOP: its timers and incoming messages are queued until `resume`. */
  pause(): void {
    this.#stopped = [];
  }

  /** Resumes the node like SIGCONT, running the queued callbacks in order. */
  resume(): void {
    const waiting = this.#stopped ?? [];
    this.#stopped = undefined;
    for (const run of waiting) this.sim.time.at(this.sim.time.nowMs, run);
  }

  /**
   * Simulates synchronous work. The node's clock jumps ahead, and it does nothing more until
   * the other nodes have reached that time.
   */
  block(ms: number): void {
    const { time } = this.sim;
    this.blockedUntilMs = Math.max(this.blockedUntilMs, time.nowMs) + ms;
    if (this.#stopped !== undefined) return;
    this.pause();
    const end = (): void => {
      if (time.nowMs < this.blockedUntilMs) time.at(this.blockedUntilMs, end);
      else this.resume();
    };
    end();
  }

  /**
   * Pauses or resumes the applying of committed entries in group 0, while the rest of the node
   * keeps running.
   */
  holdApplying(held: boolean): void {
    const { replica } = this;
    const { applyAndServe } = Replica.prototype;
    replica.applyAndServe = held ? () => false : () => applyAndServe.call(replica);
    this.cluster?.host.wake();
  }

  /** Runs the callback now, or on resume if the process is paused. */
  enter(run: () => void): void {
    if (this.#stopped === undefined) run();
    else this.#stopped.push(run);
  }

  /** Kills the node. The seed decides which unsynced pages survive. */
  crash(): void {
    this.cluster?.host.stop();
    this.cluster = undefined;
    this.calls = undefined;
    this.#generation += 1;
    this.disk = this.disk.crash(() => this.sim.random() < 0.5);
  }

  async #openStorage(): Promise<{ wal: FileWal; snapshots: SnapshotStore }> {
    const random = randomBytes(this.sim.random);
    const wal = await openTestWal(this.disk.root, {
      environment: { clock: this.#clock(), scheduler: this.#scheduler(), random },
      segmentBytes: SEGMENT_BYTES,
      blockBytesMax: BLOCK_BYTES,
      ...(this.sim.hasLargeBlocks && LARGE_WAL),
      ...(this.sim.walBytesMax && { walBytesMax: this.sim.walBytesMax }),
    });
    const snapshots = await openSnapshotStore(this.disk.root, random);
    const { replicaId } = this;
    if (wal.groupLog(0) === undefined) {
      for (const records of this.sim.firstRecords(replicaId)) await append(wal, records);
    }
    this.#delayAppends(wal);
    return { wal, snapshots };
  }

  #delayAppends(wal: Wal): void {
    const direct = wal.append.bind(wal);
    const alive = this.#alive();
    wal.append = (records, done) => {
      direct(records, (error) => {
        this.sim.time.at(this.sim.time.nowMs + this.syncMs, () => {
          if (alive()) done(error);
        });
      });
    };
  }

  #alive(): () => boolean {
    const generation = this.#generation;
    return () => generation === this.#generation;
  }

  #clock(): Clock {
    return {
      nowMs: () => Math.max(this.sim.time.nowMs, this.blockedUntilMs),
      wallMs: () => WALL_START_MS + this.sim.time.nowMs + this.wallOffsetMs,
    };
  }

  #scheduler(): Scheduler {
    const { time } = this.sim;
    const alive = this.#alive();
    const when = (run: () => void) => () => {
      this.enter(() => {
        if (alive()) run();
      });
    };
    return {
      defer: (run) => void time.at(time.nowMs, when(run)),
      soon: (run) => {
        this.hurried += 1;
        time.at(time.nowMs, when(run));
      },
      after: (ms, run) => time.at(time.nowMs + ms, when(run)),
      every: (ms, run) => {
        let timer: TimerHandle = { cancel: () => undefined };
        const again = (): void => {
          timer = time.at(time.nowMs + ms, when(again));
          run();
        };
        timer = time.at(time.nowMs + ms, when(again));
        return { cancel: () => timer.cancel() };
      },
    };
  }

  #transport(): Transport {
    const alive = this.#alive();
    const queue: { group: number; message: PeerMessage }[] = [];
    return {
      setPeers: () => undefined,
      isConnected: (replica) =>
        this.sim.hidesCuts || this.sim.connected(this, this.sim.nodeOf(replica)),
      send: (group, message) => void queue.push({ group, message }),
      flush: () => {
        for (const { group, message } of queue.splice(0)) {
          const target = this.sim.nodeOf({ group, replicaId: message.to });
          const receive = (): void => target?.cluster?.host.receive(group, message);
          this.enter(() => alive() && this.sim.deliver(this, target, receive));
        }
      },
      sendSnapshot: (group, message, source, done) => {
        const target = this.sim.nodeOf({ group, replicaId: message.to });
        const { sizeBytes } = source;
        const sink = target?.cluster?.host.receiveSnapshot(group, message, sizeBytes);
        if (sink === undefined || !this.sim.connected(this, target)) {
          source.close();
          this.sim.time.at(this.sim.time.nowMs + LATENCY_MS, () => alive() && done(false));
        } else pump(source, sink, (ok) => alive() && done(ok));
      },
      forward: (to, call, done) => this.#forward(this.sim.nodeOf(to), call, done),
      close: () => undefined,
    };
  }

  #forward(
    target: SimNode | undefined,
    call: ForwardedCall,
    done: (response: ForwardedResponse | undefined) => void,
  ): void {
    if (!this.reachesOthers) {
      done(notServed(call, Code.UNAVAILABLE, 'the node is not reachable'));
      return;
    }
    if (this.sim.time.nowMs < this.blockedUntilMs) {
      this.sim.time.at(this.blockedUntilMs, () => this.#forward(target, call, done));
      return;
    }
    let responded = false;
    const settle = (response: ForwardedResponse | undefined): void => {
      if (responded) return;
      responded = true;
      done(response);
    };
    this.sim.time.at(this.sim.time.nowMs + FORWARD_LOST_MS, () => settle(undefined));
    this.sim.deliver(this, target, () => {
      target?.calls?.forwarded(call, this, (response) =>
        this.sim.deliver(target, this, () => settle(response)),
      );
    });
  }
}

function pump(
  source: SnapshotSource,
  sink: { write: Writes; finish: Finish; abort(): void },
  done: (ok: boolean) => void,
): void {
  source.read((error, chunk) => {
    if (error !== undefined) {
      sink.abort();
      done(false);
    } else if (chunk === undefined) {
      sink.finish((finishError) => done(finishError === undefined));
    } else {
      sink.write(chunk, (writeError) => {
        if (writeError === undefined) pump(source, sink, done);
        else done(false);
      });
    }
  });
}
type Writes = (chunk: Uint8Array, done: (error: Error | undefined) => void) => void;
type Finish = (done: (error: Error | undefined) => void) => void;

function ignore(): void {}
const SILENT: Logger = { error: ignore, warn: ignore, info: ignore, debug: ignore };
