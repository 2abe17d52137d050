import { randomFillSync } from 'node:crypto';
import { Cashe, CasheError, type ConnectOptions, type ValueFormat } from '@cashe/client';
import {
  checkedConnectOptions,
  coreOptionsOf,
  createCaching,
  createCommands,
  createServices,
  Invalidations,
  inProcessRpcs,
  Locks,
  Subscriptions,
  Watches,
} from '@cashe/client/parts';
import { parseKeyspaceEvents, settingRules } from '@cashe/codec';
import {
  type Connector,
  createCore,
  type Link,
  type LinkFailure,
  type LinkHandler,
} from '@cashe/engine';
import {
  checkedOptions,
  coreDefaults,
  numberRule,
  type OptionTable,
  realTimers,
  rule,
} from '@cashe/engine/api';
import { deferTask, TestClock } from './clock.js';
import { IdempotentResults } from './idempotent-results.js';
import { TestNode } from './node.js';
import type { Connection } from './waiters.js';

const ADDRESS = 'testing:1';
const timeoutMsDefault = 5_000;

export interface TestClusterOptions {
  /**
   * The maximum number of keys, beyond which the least recently used ones are evicted, with or
   * without a TTL. Default: no limit on their number, and only keys with a TTL can be evicted.
   */
  readonly capacity?: number | undefined;
  /**
   * The limit on one command or transaction, like `cache.max_command_ms`. It is judged by counted
   * work, so that a result does not depend on the machine. Default: 3,000.
   */
  readonly maxCommandMs?: number | undefined;
  /** The keyspace events to publish, in the letters of Redis, such as `KEA`. Default: none. */
  readonly notifyKeyspaceEvents?: string | undefined;
}

interface TestClientOptions<F extends ValueFormat> {
  /** These options work as in `connect` of `@cashe/client`. */
  readonly values?: F | undefined;
  readonly timeoutMs?: number | undefined;
  readonly failOpen?: boolean | undefined;
  readonly breakAfterMs?: number | undefined;
  readonly nearMaxBytes?: number | undefined;
  readonly metadata?: ConnectOptions['metadata'];
  /** Default: one version for all clients of the cluster. */
  readonly appVersion?: string | undefined;
}

const atLeastZero = numberRule('a number of at least 0', (value) => value >= 0);
const { max: commandMsMax } = settingRules.commandMsMax;
const commandMs = numberRule(`an integer from 0 to ${commandMsMax}`, (value) => {
  return Number.isInteger(value) && value >= 0 && value <= commandMsMax;
});
const eventLetters = rule('letters such as KEA', (value) => {
  return typeof value === 'string' && parseKeyspaceEvents(value) !== undefined;
});
const clusterTable: OptionTable = {
  name: 'TestCluster',
  rules: { capacity: atLeastZero, maxCommandMs: commandMs, notifyKeyspaceEvents: eventLetters },
  example: '{ capacity: 100 }',
};
/**
 * An in-memory cluster for tests. Its clients are real `@cashe/client` clients, and they talk to
 * the server's real state machine, without a network, Raft log or disk.
 */
export class TestCluster {
  readonly #clock = new TestClock();
  readonly #results = new IdempotentResults(this.#clock);
  readonly #node: TestNode;
  readonly #links: Set<TestLink> = new Set();
  readonly #clients: Cashe<ValueFormat>[] = [];
  #isStopped = false;

  constructor(options: TestClusterOptions = {}) {
    const checked = checkedOptions(options, clusterTable);
    const settings = {
      entriesMax: checked.capacity ?? 0,
      commandMsMax: checked.maxCommandMs ?? 0,
      notifyKeyspaceEvents: parseKeyspaceEvents(checked.notifyKeyspaceEvents ?? '') ?? 0,
    };
    this.#node = new TestNode(settings, this.#clock);
  }

  /** Creates a client. All clients of a cluster see the same keys. */
  connect(options?: TestClientOptions<'string'>): Cashe;
  connect<F extends ValueFormat>(options: TestClientOptions<F>): Cashe<F>;
  connect(given: TestClientOptions<ValueFormat> = {}): Cashe<ValueFormat> {
    // A test can pass the options of its production client. Most of them have no effect here.
    const options = checkedConnectOptions(given);
    const clock = this.#clock;
    const random = {
      bytes8: (): Uint8Array => randomFillSync(new Uint8Array(8)),
      fraction: (): number => Math.random(),
    };
    const ports = { clock, scheduler: clock, random, connector: this.#connector() };
    const { breakAfterMs, endpoints, waitingBytesMax } = coreOptionsOf(options, [ADDRESS]);
    const core = createCore(ports, { ...coreDefaults, breakAfterMs, endpoints, waitingBytesMax });
    const streams = { core, time: clock, fraction: random.fraction };
    // Time that a test skips is not a watch's silence, which would make a lock's waiters poll.
    const watchTime = { nowMs: realTimers.nowMs, after: clock.after.bind(clock) };
    const cashe = new Cashe(core, {
      appVersion: options.appVersion || 'test',
      failOpen: options.failOpen,
      nearMaxBytes: options.nearMaxBytes,
      values: options.values ?? 'string',
      timeoutMs: options.timeoutMs ?? timeoutMsDefault,
      closeTimeoutMs: coreDefaults.closeTimeoutMs,
      time: clock,
      createCommands,
      createCaching,
      Invalidations,
      Locks,
      createServices,
      rpcs: inProcessRpcs((method, request) => this.#admin(method, request), this.#results.runOnce),
      createWatches: () =>
        new Watches({ ...streams, time: watchTime, connector: this.#node.watches }),
      loadSubscriptions: () =>
        Promise.resolve(new Subscriptions({ ...streams, connector: this.#node.channels })),
    });
    this.#clients.push(cashe);
    return cashe;
  }

  /** Closes all clients of the cluster. Call it at the end of a test. */
  async close(): Promise<void> {
    const closed = Promise.all(this.#clients.splice(0).map((client) => client.close()));
    // If the cluster is stopped, the clients wait for their close timeout, so skip past it.
    await this.advance(2 * coreDefaults.closeTimeoutMs);
    await closed;
  }

  /**
   * Advances the clock by `ms`. Key expiries, lock renewals and deadlines that become due happen in
   * order before the promise resolves. The clock also keeps running in real time.
   */
  async advance(ms: number): Promise<void> {
    await this.#clock.advance(ms);
    // Remove expired keys now, so that watches report them.
    this.#node.expire();
  }

  /** Simulates an outage: the cluster is unreachable until `start`. It keeps its keys. */
  stop(): void {
    this.#isStopped = true;
    for (const link of [...this.#links]) link.end(stopped);
    this.#node.watches.setFailure(stopped);
    this.#node.channels.setFailure(stopped);
  }

  /** Ends the outage that `stop` began. */
  start(): void {
    this.#isStopped = false;
    this.#node.watches.setFailure(undefined);
    this.#node.channels.setFailure(undefined);
  }

  #admin(method: string, request: unknown): object {
    if (!this.#isStopped) return this.#node.admin(method, request, ADDRESS);
    throw new CasheError('UNAVAILABLE', stopped.message, { outcome: 'notCommitted' });
  }

  #connector(): Connector {
    return {
      connect: (_address, handler) => {
        const link = new TestLink(this.#node, handler, () => this.#links.delete(link));
        this.#links.add(link);
        if (this.#isStopped) deferTask(() => link.end(stopped));
        return link;
      },
    };
  }
}

const stopped: LinkFailure = { code: 'UNAVAILABLE', message: 'the test has stopped the cluster' };

class TestLink implements Link {
  readonly writable = true;
  readonly #node: TestNode;
  readonly #handler: LinkHandler;
  readonly #onEnd: () => void;
  readonly #connection: Connection = {
    send: (response) => {
      if (this.#isOpen) this.#handler.onMessage(response);
    },
  };
  #isOpen = true;

  constructor(node: TestNode, handler: LinkHandler, onEnd: () => void) {
    this.#node = node;
    this.#handler = handler;
    this.#onEnd = onEnd;
  }

  send(request: Parameters<Link['send']>[0]): void {
    // Respond asynchronously, as over a network, and not at all if the link has closed by then.
    deferTask(() => {
      if (!this.#isOpen) return;
      const responses = this.#node.handle(request, ADDRESS, this.#connection);
      for (const response of responses) this.#handler.onMessage(response);
    });
  }

  /** The topology never changes: there is one node, and clients know its address. */
  watchTopology(): void {}

  close(): void {
    this.#isOpen = false;
    this.#node.waiters.disconnected(this.#connection);
    this.#onEnd();
  }

  end(failure: LinkFailure): void {
    if (!this.#isOpen) return;
    this.close();
    this.#handler.onClosed(failure);
  }
}
