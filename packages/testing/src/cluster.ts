import { randomFillSync } from 'node:crypto';
import { Cashe, type ValueFormat } from '@cashe/client';
import {
  breakAfterMsOf,
  type Connector,
  checkedOptions,
  coreDefaults,
  createCore,
  type Link,
  type LinkFailure,
  type LinkHandler,
  numberRule,
  type OptionTable,
  oneOf,
  timeoutRule,
} from '@cashe/client/core';
import { deferTask, TestClock } from './clock.js';
import { TestNode } from './node.js';

const ADDRESS = 'testing:1';
const timeoutMsDefault = 5_000;

export interface TestClusterOptions {
  /** Keys it holds before it evicts; default: as many as there is memory for. */
  readonly capacity?: number | undefined;
}

interface TestClientOptions<F extends ValueFormat> {
  /** As for `connect` of `@cashe/client`. */
  readonly values?: F | undefined;
  readonly timeoutMs?: number | undefined;
  readonly failOpen?: boolean | undefined;
  readonly breakAfterMs?: number | undefined;
}

const atLeastZero = numberRule('a number of at least 0', (value) => value >= 0);
const clusterTable: OptionTable = {
  name: 'TestCluster',
  rules: { capacity: atLeastZero },
  example: '{ capacity: 100 }',
};
/** The other options of the real `connect` are ignored, so a test can pass the real ones. */
const clientTable: OptionTable = {
  name: 'connect',
  rules: {
    values: oneOf('string', 'bytes'),
    timeoutMs: timeoutRule,
    failOpen: oneOf(true, false),
    breakAfterMs: atLeastZero,
  },
  example: '{ timeoutMs: 1000 }',
};

/**
 * A cluster in the memory of this process. Its clients are those of `@cashe/client`, with all they
 * do; they talk to the state machine that a node has, without network, log or disk.
 */
export class TestCluster {
  readonly #clock = new TestClock();
  readonly #node: TestNode;
  readonly #links: Set<TestLink> = new Set();
  readonly #clients: Cashe<ValueFormat>[] = [];
  #isStopped = false;

  constructor(options: TestClusterOptions = {}) {
    const { capacity } = checkedOptions(options, clusterTable);
    const settings = capacity === undefined ? {} : { entriesMax: capacity };
    this.#node = new TestNode(settings, this.#clock);
  }

  /** Another client of it; all see the same keys. */
  connect(options?: TestClientOptions<'string'>): Cashe;
  connect<F extends ValueFormat>(options: TestClientOptions<F>): Cashe<F>;
  connect(given: TestClientOptions<ValueFormat> = {}): Cashe<ValueFormat> {
    const options = checkedOptions(given, clientTable);
    const clock = this.#clock;
    const random = {
      bytes8: (): Uint8Array => randomFillSync(new Uint8Array(8)),
      fraction: (): number => Math.random(),
    };
    const ports = { clock, scheduler: clock, random, connector: this.#connector() };
    const breakAfterMs = breakAfterMsOf(options);
    const cashe = new Cashe(
      createCore(ports, { ...coreDefaults, breakAfterMs, endpoints: [ADDRESS] }),
      {
        failOpen: options.failOpen,
        values: options.values ?? 'string',
        timeoutMs: options.timeoutMs ?? timeoutMsDefault,
        closeTimeoutMs: coreDefaults.closeTimeoutMs,
        time: clock,
        watches: { connector: this.#node.watches, fraction: random.fraction },
      },
    );
    this.#clients.push(cashe);
    return cashe;
  }

  /** Closes all its clients, at the end of a test. */
  async close(): Promise<void> {
    const closed = Promise.all(this.#clients.splice(0).map((client) => client.close()));
    // With a cluster that was stopped they wait for it as long as they may.
    await this.advance(2 * coreDefaults.closeTimeoutMs);
    await closed;
  }

  /**
   * Puts the time forward, for keys, locks and deadlines: what is due by then happens, in order.
   * Resolves when it has happened. Beside that, time goes on as it does.
   */
  async advance(ms: number): Promise<void> {
    await this.#clock.advance(ms);
    // Watchers hear of what expired.
    this.#node.expire();
  }

  /** From now on nobody reaches it. It keeps its keys. */
  stop(): void {
    this.#isStopped = true;
    for (const link of [...this.#links]) link.end(stopped);
    this.#node.watches.refuse(stopped);
  }

  /** It can be reached again. */
  start(): void {
    this.#isStopped = false;
    this.#node.watches.refuse(undefined);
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
  #isOpen = true;

  constructor(node: TestNode, handler: LinkHandler, onEnd: () => void) {
    this.#node = node;
    this.#handler = handler;
    this.#onEnd = onEnd;
  }

  send(request: Parameters<Link['send']>[0]): void {
    // As over a network: never within the call, and not when the link is gone meanwhile.
    deferTask(() => {
      if (!this.#isOpen) return;
      for (const response of this.#node.answer(request, ADDRESS)) this.#handler.onMessage(response);
    });
  }

  /** There is one node, at the address that clients know. */
  watchTopology(): void {}

  close(): void {
    this.#isOpen = false;
    this.#onEnd();
  }

  end(failure: LinkFailure): void {
    if (!this.#isOpen) return;
    this.close();
    this.#handler.onClosed(failure);
  }
}
