/**
 * A node with `--rejoin`. A removal that began before its start has the same effect as one that had
 * also finished by then: the node starts over, and asks to join again.
 */
import type { Logger } from '@cashe/host';
import { describeFailure } from '../config/failure.js';
import type { ExitReason, RunningNode } from '../config/options.js';
import type { NodeRuntime } from './runtime.js';

export class RejoiningNode implements RunningNode {
  readonly id: string;
  readonly started: Promise<void>;
  readonly ready: Promise<void>;
  readonly closed: Promise<ExitReason>;
  #current: NodeRuntime;
  /** Never rejects. */
  #restart: Promise<unknown> | undefined;

  constructor(first: NodeRuntime, start: () => Promise<NodeRuntime>, log: Logger) {
    this.id = first.id;
    this.#current = first;
    this.started = first.started;
    let onReady = (): void => undefined;
    this.ready = new Promise((resolve) => {
      onReady = resolve;
    });
    void first.ready.then(onReady);
    this.closed = first.closed.then((reason) => {
      if (reason.kind !== 'removed' || !this.#current.isRemovalInherited) return reason;
      log.info('the removal began before this start: joining the cluster again');
      const restart = start().then((second) => {
        this.#current = second;
        void second.ready.then(onReady);
      });
      this.#restart = restart.catch(() => undefined);
      return restart.then(
        () => this.#current.closed,
        (error): ExitReason => {
          const { line: message, trace } = describeFailure(error);
          log.error('cannot start', { error: message, trace });
          return { kind: 'failed', message };
        },
      );
    });
  }

  async stop(): Promise<void> {
    if (this.#restart !== undefined) await this.#restart;
    await this.#current.stop();
  }

  async leave(): Promise<void> {
    if (this.#restart !== undefined) await this.#restart;
    await this.#current.leave();
  }

  get clientAddress(): string {
    return this.#current.clientAddress;
  }

  get raftAddress(): string {
    return this.#current.raftAddress;
  }

  get restAddress(): string | undefined {
    return this.#current.restAddress;
  }

  get metricsAddress(): string | undefined {
    return this.#current.metricsAddress;
  }

  get redisAddress(): string | undefined {
    return this.#current.redisAddress;
  }

  get redisClusterAddress(): string | undefined {
    return this.#current.redisClusterAddress;
  }

  get isLeaving(): boolean {
    return this.#current.isLeaving;
  }

  get isSharded(): boolean {
    return this.#current.isSharded;
  }
}
