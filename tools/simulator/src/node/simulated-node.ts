import type { Scheduler as ClientScheduler } from '@cashe/engine';
import type { Cluster, Quotas } from '@cashe/host';
import type { BootstrapHandler } from '@cashe/server/simulation';
import type { DamageKind } from '../environment/damage.js';
import type { DiskFaults } from '../environment/disk-faults.js';
import type { NodeClock } from '../environment/node-clock.js';
import type { SeededRandom } from '../environment/random.js';
import type { CheckedCalls } from '../invariants/checked-calls.js';

export type Replica = NonNullable<ReturnType<Cluster['host']['replicas']['get']>>;

/** The node interface used by the network, clients, checks and faults. */
export interface SimulatedNode {
  readonly nodeId: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  /** Empty until the process has joined a cluster. */
  readonly clusterId: string;
  /** 0 until the process has joined a cluster. */
  readonly replicaId: number;
  /** The data directory's unique id. Empty until the directory is first opened. */
  readonly nodeUid: string;
  readonly random: SeededRandom;
  readonly load: Quotas;
  /** Changes at each start and crash, so that callbacks of a dead process can be ignored. */
  readonly generation: number;
  /** Whether the node is an active member of a cluster. */
  readonly isUp: boolean;
  /** Whether the node has reported a fatal error and is about to stop. */
  readonly isEnding: boolean;
  /** Whether the process exists: it is up, bootstrapping, joining or shutting down. */
  readonly isRunning: boolean;
  /**
   * Whether the node is starting or leaving the cluster. That code uses promises, so the simulation
   * drains them between events.
   */
  readonly isBooting: boolean;
  /** Whether the data directory is marked as removed. Such a node can start only to rejoin. */
  readonly isRetired: boolean;
  /** Handles bootstrap requests from other initial members. */
  founders: BootstrapHandler | undefined;
  /** Client address of the member to join through. Takes effect at the next start. */
  joinThrough: string | undefined;
  rejoin: boolean;
  readonly calls: CheckedCalls | undefined;
  readonly cluster: Cluster | undefined;
  /** This node's replica of the meta group (group 0), which holds cluster metadata. */
  readonly replica: Replica | undefined;
  replicaOf(group: number): Replica | undefined;
  readonly clock: NodeClock;
  readonly diskFaults: DiskFaults;
  /** Describes injected corruption, if any. The node must refuse to start on that data. */
  readonly damagedBy: string | undefined;
  /** Extra latency added to every fsync. */
  slowSyncMs: number;
  /** How much longer this node may lead without a quorum, because the cluster stays slow. */
  slowQuorumTicks: number;
  start(): void;
  /** Like SIGSTOP: timers, messages and disk callbacks are held until `resume`. */
  pause(): void;
  /** Makes the running callback take `ms` longer. */
  work(ms: number): void;
  /** How long the running callback has taken so far. */
  readonly workMs: number;
  resume(): void;
  readonly isPaused: boolean;
  /** Whether the node is in the middle of slow work, such as applying a large entry. */
  readonly isBusy: boolean;
  /** Runs the callback now, or once the node is no longer paused or busy. */
  enter(run: () => void): void;
  /** Ends the process. What it has not synced stays in the page cache. */
  kill(): void;
  /**
   * Cuts the power. `survives` is called for each unsynced page and directory entry, and returns
   * whether to keep it.
   */
  crash(survives: () => boolean): void;
  /**
   * Corrupts a stopped node's data. Returns a description, or undefined if nothing was suitable.
   */
  damage(kind: DamageKind, random: SeededRandom): string | undefined;
  /** Undoes `damage`. */
  repair(): void;
  /**
   * Kills the process and copies its disk. Returns a function that kills it and restores the copy.
   */
  copyDisk(): () => void;
  /** Kills the process and erases its disk, so that it next starts as a new node. */
  wipe(): void;
  /** Calls `run` when this process ends. */
  onceEnded(run: () => void): void;
  /** Returns a function that reports whether the current process is still alive. */
  alive(): () => boolean;
  /** The current process's timers, adapted to the SDK's scheduler interface. */
  clientScheduler(): ClientScheduler;
}
