/**
 * A client that always has a batch of increments under way, and follows its keys from group to
 * group (R41). Nobody else counts them: each answer has to be one more than the one before.
 */
import { Code, opFor, type WriteAnswer } from '@cashe/codec';
import { HostClient } from './host-client.js';
import type { HostCluster } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

/** What has no answer by then is sent again, with the same number. */
const AGAIN_MS = 100;
const THINK_MS = 15;
/** So a batch comes again that was executed, perhaps when its keys have gone to another group. */
const LOST_RESPONSE_EVERY = 5;

export class CountingClient {
  /** By key. */
  readonly acknowledged: Map<string, number> = new Map();
  /** Ops that were told another group. */
  redirected = 0;
  /** Who has a batch of it and has yet to answer. */
  waitsAt: SimNode | undefined;
  isIdle = false;
  readonly #sim: HostCluster;
  /** Where each key is looked for; the one whose turn it is comes first. */
  readonly #groups: Map<string, number>;
  readonly #sessions: Map<number, HostClient> = new Map();
  #isStopped = false;
  #answers = 0;

  constructor(sim: HostCluster, keys: readonly string[]) {
    this.#sim = sim;
    this.#groups = new Map(keys.map((key) => [key, 0]));
    this.#next();
  }

  /** It is idle once the batch that is under way has its answer. */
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
    this.#ask<WriteAnswer>(
      group,
      (node, done) => {
        this.waitsAt = node;
        client.send(node, ops, done, { sequence });
      },
      (answer) => this.#take(keys, group, answer),
    );
  }

  #open(group: number): void {
    const client = new HostClient(this.#sim, undefined, group);
    this.#ask<{ code: Code; session: number }>(
      group,
      (node, done) => client.sendOpen(node, done),
      ({ session }) => {
        client.session = session;
        this.#sessions.set(group, client);
      },
    );
  }

  #take(keys: readonly string[], group: number, { exceptions }: WriteAnswer): void {
    keys.forEach((key, at) => {
      const told = exceptions.find(({ index }) => index === at);
      this.#groups.delete(key);
      if (told?.code === Code.WRONG_GROUP) {
        this.redirected += 1;
        this.#groups.set(key, told.revision);
        return;
      }
      this.#groups.set(key, group);
      const count = (this.acknowledged.get(key) ?? 0) + 1;
      if (told?.counted?.count !== count) {
        throw new Error(`group ${group} answers ${JSON.stringify(told)}: ${key} is to be ${count}`);
      }
      this.acknowledged.set(key, count);
    });
  }

  /** Asks whoever leads the group until one of them has done it. */
  #ask<Reply extends { readonly code: Code }>(
    group: number,
    send: (node: SimNode, done: (answer: Reply) => void) => void,
    take: (answer: Reply) => void,
  ): void {
    const { nodes, time } = this.#sim;
    let isOver = false;
    const done = (answer: Reply): void => {
      if (isOver) return;
      this.waitsAt = undefined;
      this.#answers += 1;
      if (answer.code !== Code.OK || this.#answers % LOST_RESPONSE_EVERY === 0) return;
      isOver = true;
      // Outside of the node's turn, which would take what is thrown for a failure of its own.
      time.at(time.nowMs + THINK_MS, () => {
        take(answer);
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
