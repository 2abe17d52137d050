/**
 * Runs this node's replicas with fault isolation: an error in one shard's replica stops only that
 * replica. A failure of the meta group's replica, which holds membership and permissions, stops the
 * node. So does a failure of the only replica.
 */
import type { Logger, PeerMessage, Transport } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface ReplicaFaultPorts {
  readonly log: Logger;
  readonly transport: Pick<Transport, 'send'>;
  /** Stops the whole node. */
  readonly fatal: (error: Error) => void;
  /** Discards the replica's pending disk writes. */
  readonly forget: (replica: Replica) => void;
}

interface Outgoing {
  readonly group: number;
  readonly message: PeerMessage;
}

export class RunningReplicas {
  readonly #ports: ReplicaFaultPorts;
  readonly #running: Map<number, Replica> = new Map();
  readonly #failures: Map<number, string> = new Map();
  /**
   * Messages queued until the end of this loop iteration's Raft step, so that a replica that fails
   * meanwhile sends nothing.
   */
  #outgoing: Outgoing[] = [];

  constructor(ports: ReplicaFaultPorts) {
    this.#ports = ports;
  }

  get all(): ReadonlyMap<number, Replica> {
    return this.#running;
  }

  /** The error that stopped each failed replica, by group. */
  get failures(): ReadonlyMap<number, string> {
    return this.#failures;
  }

  add(replica: Replica): void {
    this.#running.set(replica.group, replica);
  }

  /** Runs `step` on every replica. Returns whether any call returned true. */
  each(step: (replica: Replica) => boolean): boolean {
    let isAny = false;
    for (const replica of this.#running.values()) isAny = this.#try(replica, step) || isAny;
    return isAny;
  }

  /** Runs `step` on the group's replica, if it is still running. */
  one(group: number, step: (replica: Replica) => void): void {
    const replica = this.#running.get(group);
    if (replica === undefined) return;
    this.#try(replica, (running) => {
      step(running);
      return false;
    });
  }

  #try(replica: Replica, step: (replica: Replica) => boolean): boolean {
    try {
      return step(replica);
    } catch (error) {
      this.fail(replica.group, error as Error);
      return false;
    }
  }

  /** Stops a replica that broke an invariant or diverged, since it can no longer be trusted. */
  fail(group: number, error: Error): void {
    const replica = this.#running.get(group);
    if (replica === undefined) return;
    if (group === 0 || this.#running.size === 1) {
      this.#ports.fatal(error);
      return;
    }
    this.#end(replica);
    this.#failures.set(group, error.message);
    this.#ports.log.error('replica stopped, the others go on: restart the node to start it again', {
      group,
      error: error.message,
    });
  }

  /** Forgets a replica that was removed from its group, whether it is running or has failed. */
  retire(group: number): void {
    const replica = this.#running.get(group);
    if (replica !== undefined) this.#end(replica);
    this.#failures.delete(group);
  }

  #end(replica: Replica): void {
    this.#running.delete(replica.group);
    this.#ports.forget(replica);
    replica.abandonCalls();
    replica.changes.end();
    replica.snapshots.rejectWanted();
    replica.snapshots.install.stop();
  }

  /** Queues a message until `release`. */
  send(group: number, message: PeerMessage): void {
    this.#outgoing.push({ group, message });
  }

  release(): void {
    const outgoing = this.#outgoing;
    if (outgoing.length === 0) return;
    this.#outgoing = [];
    for (const { group, message } of outgoing) {
      if (this.#running.has(group)) this.#ports.transport.send(group, message);
    }
  }
}
