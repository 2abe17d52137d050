/**
 * The replicas of this node, each on its own: what one's state cannot go on with ends that replica,
 * and the others go on (R49). Group 0 has the members and the permissions, so that the node ends
 * with its replica, as it does with the last one.
 */
import type { Logger, PeerMessage, Transport } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface ReplicaFaultPorts {
  readonly log: Logger;
  readonly transport: Pick<Transport, 'send'>;
  /** The node cannot go on, either. */
  readonly fatal: (error: Error) => void;
  /** Nothing of the replica may reach the disk any more. */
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
  /** Of this turn: a replica that fails in it says nothing to others. */
  #outgoing: Outgoing[] = [];

  constructor(ports: ReplicaFaultPorts) {
    this.#ports = ports;
  }

  get all(): ReadonlyMap<number, Replica> {
    return this.#running;
  }

  /** Why a group has no replica here that runs, by group. */
  get failures(): ReadonlyMap<number, string> {
    return this.#failures;
  }

  add(replica: Replica): void {
    this.#running.set(replica.group, replica);
  }

  /** One step of every replica; true when it was for one of them. */
  each(step: (replica: Replica) => boolean): boolean {
    let isAny = false;
    for (const replica of this.#running.values()) isAny = this.#try(replica, step) || isAny;
    return isAny;
  }

  /** One step of the group's replica, if it still runs. */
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

  /** A broken invariant, or a state that differs: nothing it does from here on can be trusted. */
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

  /** Its group has let it go, whether it still runs or not (R44). */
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
  }

  /** Leaves with `release`. */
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
