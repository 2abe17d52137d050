/** The servers that the application's pool uses. See docs/internals/postgres.md#connections. */
import { realTimers } from '../real-timers.js';

/**
 * A server no longer counts once the pool has used only others for this long. Otherwise one
 * connection that listens there, or whose host has vanished, would end all hits.
 */
const UNUSED_MS = 10_000;
/** Each restart makes a replica a new server, so the oldest are forgotten. */
const REPLICAS_MAX = 256;

export class PoolServers {
  readonly #byConnection = new Map<object, string>();
  /** The servers that count, and when a statement has last ended on each. */
  readonly #usedMs = new Map<string, number>();
  /**
   * A replica may be the target of a switchover. If a later connection reaches the primary, it is
   * only behind the same load balancer, and has no commits that the log lacks.
   */
  readonly #replicas = new Map<string, 'suspect' | 'balanced'>();

  usesOnly(server: string): boolean {
    return this.#usedMs.size === 1 && this.#usedMs.has(server);
  }

  hasOtherThan(server: string): boolean {
    for (const other of this.#usedMs.keys()) {
      if (other !== server && this.#replicas.get(other) !== 'balanced') return true;
    }
    return false;
  }

  hasOtherPrimaryThan(server: string): boolean {
    return [...this.#usedMs.keys()].some((other) => other !== server && !this.#replicas.has(other));
  }

  /** Returns whether the server has been promoted. */
  noteRole(server: string, isReplica: boolean): boolean {
    const replicas = this.#replicas;
    if (!isReplica) return replicas.delete(server);
    if (!replicas.has(server)) replicas.set(server, 'suspect');
    if (replicas.size > REPLICAS_MAX) replicas.delete(replicas.keys().next().value!);
    return false;
  }

  notePrimaryReached(): void {
    for (const server of this.#replicas.keys()) this.#replicas.set(server, 'balanced');
  }

  /** Returns whether that server did not count before. */
  noteUse(connection: object, server: string): boolean {
    const [earlier, isNew] = [this.#byConnection.get(connection), !this.#usedMs.has(server)];
    const nowMs = realTimers.nowMs();
    this.#byConnection.set(connection, server);
    for (const [other, usedMs] of this.#usedMs) {
      if (other === server) continue;
      // Only a proxy such as PgBouncer moves an open connection, and it moves the others too.
      if (other === earlier) this.#usedMs.delete(other);
      else if (isNew) this.#usedMs.set(other, nowMs);
      else if (nowMs - usedMs > UNUSED_MS) this.#usedMs.delete(other);
    }
    this.#usedMs.set(server, nowMs);
    return isNew;
  }

  noteEnd(connection: object): void {
    const server = this.#byConnection.get(connection);
    if (server === undefined) return;
    this.#byConnection.delete(connection);
    if (![...this.#byConnection.values()].includes(server)) this.#usedMs.delete(server);
  }
}
