/**
 * A client that sends one batch of increments after another, and follows its keys to new groups
 * after a split. It is their only writer, so each result must be one more than the previous one.
 */
import { Code, opFor, type WriteResponse } from '@cashe/codec';
import { HostClient } from './host-client.js';
import type { HostCluster } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

/** A batch with no response after this time is resent with the same sequence number. */
const AGAIN_MS = 100;
const THINK_MS = 15;
/**
 * Dropping responses forces executed batches to be resent, possibly after their keys have migrated.
 */
const LOST_RESPONSE_EVERY = 5;

export class CountingClient {
  /** The last acknowledged count of each key. */
  readonly acknowledged: Map<string, number> = new Map();
  /** The number of ops that were redirected to another group. */
  redirected = 0;
  /** The node that has this client's batch in flight. */
  waitsAt: SimNode | undefined;
  isIdle = false;
  readonly #sim: HostCluster;
  /**
   * The group believed to own each key. The first key's group gets the next batch, and its keys
   * then move to the end.
   */
  readonly #groups: Map<string, number>;
  readonly #sessions: Map<number, HostClient> = new Map();
  #isStopped = false;
  #responses = 0;

  constructor(sim: HostCluster, keys: readonly string[]) {
    this.#sim = sim;
    this.#groups = new Map(keys.map((key) => [key, 0]));
    this.#next();
  }

  /** Stops the client once the batch in flight has its response. */
  stop(): void {
    this.#isStopped = true;
  }

  #next(): void {
    this.isIdle = this.#isStopped;
    if (this.isIdle) return;
    const [group = 0] = this.#groups.values();
    const client = this.#sessions.get(group);
    if (client === undefined) {
      this.#open(group);
      return;
    }
    const keys = [...this.#groups.keys()].filter((key) => this.#groups.get(key) === group);
    const ops = keys.map((key) => opFor.increment(key, {}));
    const sequence = client.sequence + 1;
    this.#send<WriteResponse>(
      group,
      (node, done) => {
        this.waitsAt = node;
        client.send(node, ops, done, { sequence });
      },
      (response) => this.#take(keys, group, response),
    );
  }

  #open(group: number): void {
    const client = new HostClient(this.#sim, undefined, group);
    this.#send<{ code: Code; session: number }>(
      group,
      (node, done) => client.sendOpen(node, done),
      ({ session }) => {
        client.session = session;
        this.#sessions.set(group, client);
      },
    );
  }

  #take(keys: readonly string[], group: number, { exceptions }: WriteResponse): void {
    keys.forEach((key, at) => {
      const reported = exceptions.find(({ index }) => index === at);
      this.#groups.delete(key);
      if (reported?.code === Code.WRONG_GROUP) {
        this.redirected += 1;
        this.#groups.set(key, reported.revision);
        return;
      }
      this.#groups.set(key, group);
      const count = (this.acknowledged.get(key) ?? 0) + 1;
      if (reported?.counted?.count !== count) {
        throw new Error(
          `group ${group} answers ${JSON.stringify(reported)}: ${key} is to be ${count}`,
        );
      }
      this.acknowledged.set(key, count);
    });
  }

  /** Retries at the group's current leader until the request succeeds. */
  #send<Reply extends { readonly code: Code }>(
    group: number,
    send: (node: SimNode, done: (response: Reply) => void) => void,
    take: (response: Reply) => void,
  ): void {
    const { nodes, time } = this.#sim;
    let isOver = false;
    const done = (response: Reply): void => {
      if (isOver) return;
      this.waitsAt = undefined;
      this.#responses += 1;
      if (response.code !== Code.OK || this.#responses % LOST_RESPONSE_EVERY === 0) return;
      isOver = true;
      // Run from a timer. Inside the node's callback, the node would catch a thrown error as its
      // own failure.
      time.at(time.nowMs + THINK_MS, () => {
        take(response);
        this.#next();
      });
    };
    const attempt = (): void => {
      if (isOver) return;
      time.at(time.nowMs + AGAIN_MS, attempt);
      const leader = nodes.find(({ cluster }) => cluster?.host.replicas.get(group)?.leads);
      if (leader !== undefined) send(leader, done);
    };
    attempt();
  }
}
