// One process of an application: the whole SDK, which a test can pause or delay responses to.
import { Cashe } from '@cashe/client';
import { createCaching, createCommands, Invalidations, Locks, Watches } from '@cashe/client/parts';
import { cacheGet } from '@cashe/codec/api';
import { type Caller, type Connector, type Core, createCore } from '@cashe/engine';
import { type CoreOptions, coreDefaults } from '@cashe/engine/api';
import { simConnector } from '../../../src/clients/session-link.js';
import { NodeClock } from '../../../src/environment/node-clock.js';
import type { Timer } from '../../../src/environment/virtual-time.js';
import type { Simulation } from '../../../src/run/simulation.js';

const LOOP_MS = 0.01;
const TIMEOUT_MS = 20_000;

export class Instance {
  readonly name: string;
  readonly cashe: Cashe;
  readonly clock: NodeClock;
  caching: ReturnType<typeof createCaching> | undefined;
  /** The outcomes of its sets with a load token. */
  readonly stores = { stored: 0, rejected: 0 };
  /** The responses to its lease requests, for one shard or all, arrive later than all others. */
  leaseDelay: { readonly ms: number; readonly group?: number | undefined } | undefined;
  readonly #simulation: Simulation;
  readonly #core: Core;
  readonly #ran: () => void;
  readonly #heldRequests = new Map<string, (() => void)[]>();
  #backlog: (() => void)[] | undefined;
  readonly #hangUps = new Set<(noticeMs: number) => void>();
  #clockRate = 1;
  #takeRead: ((deliver: () => void) => void) | undefined;

  /** `ran` is called after each event of the process, which may have settled promises. */
  constructor(
    simulation: Simulation,
    name: string,
    options: Pick<CoreOptions, 'breakAfterMs' | 'endpoints' | 'readFrom'>,
    ran: () => void,
  ) {
    this.name = name;
    this.#simulation = simulation;
    this.#ran = ran;
    const random = simulation.random.fork();
    this.clock = new NodeClock(simulation.time);
    const nowMs = (): number => this.clock.nowMs();
    const core = createCore(
      {
        clock: { nowMs },
        scheduler: {
          defer: (run) => void this.#after(LOOP_MS, run),
          schedule: (ms, run) => this.#after(ms, run),
          cancel: (timer) => (timer as Timer).cancel(),
        },
        random: { bytes8: () => random.bytes(8), fraction: () => random.fraction() },
        connector: this.#connector(),
      },
      { ...coreDefaults, ...options, linksMax: options.endpoints.length, clientName: name },
    );
    this.#core = core;
    this.#countStores(core);
    this.#delayLeases(core);
    const time = {
      nowMs,
      wallMs: () => this.clock.wallMs(),
      fraction: () => random.fraction(),
      after: (ms: number, run: () => void) => this.#after(ms, run).cancel,
    };
    const limits = { timeoutMs: TIMEOUT_MS, closeTimeoutMs: 0 };
    // Watches stay silent, so the waiters of a lock poll.
    const silent = { pause: () => undefined, resume: () => undefined, close: () => undefined };
    const watches = {
      core,
      connector: { open: () => silent },
      fraction: () => random.fraction(),
      time,
    };
    this.cashe = new Cashe(core, {
      ...limits,
      appVersion: '1',
      values: 'string',
      time,
      createWatches: () => new Watches(watches),
      createCommands,
      Invalidations,
      Locks,
      createCaching: (...args) => {
        this.caching = createCaching(...args);
        return this.caching;
      },
    });
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#after(ms, resolve));
  }

  /** Returns the token of a load that begins now. Any value with a TTL counts as stale. */
  token(key: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const caller: Caller = {
        deadlineMs: this.#simulation.time.nowMs + TIMEOUT_MS,
        isStale: false,
        onRead: (_, { loadToken }) => (loadToken ? resolve(loadToken) : reject(new Error('a hit'))),
        onWritten: reject,
        onFailed: (_, error) => reject(error),
      };
      const query = { load: true, tags: [], staleWithinMs: 1e9, near: false };
      this.#core.submit(caller, cacheGet(key, query), 0);
    });
  }

  /** Its clock goes on, but its timers and responses wait. */
  pause(ms: number): void {
    if (this.#backlog !== undefined) return;
    const { time } = this.#simulation;
    const backlog: (() => void)[] = [];
    this.#backlog = backlog;
    const runNext = (): void => {
      backlog.shift()?.();
      this.#ran();
      if (backlog.length > 0) time.after(0, runNext);
      else this.#backlog = undefined;
    };
    time.after(ms, runNext);
  }

  /** Like `pause`, but its monotonic clock stops too, as in a suspended machine. */
  suspend(ms: number): void {
    if (this.#backlog !== undefined) return;
    this.clock.setRate(0);
    this.#simulation.time.after(ms, () => this.clock.setRate(this.#clockRate));
    this.pause(ms);
  }

  /** Its clocks and timers run at this rate from now on. */
  drift(rate: number): void {
    this.#clockRate = rate;
    this.clock.setRate(rate);
  }

  /** The nodes see its connections close, which the process notices only after this time. */
  hangUp(noticeMs: number): void {
    for (const hangUp of [...this.#hangUps]) hangUp(noticeMs);
  }

  /** Holds back the next response to a read, and resolves with a function that delivers it. */
  holdNextRead(): Promise<() => void> {
    return new Promise((resolve) => {
      this.#takeRead = (deliver) => {
        this.#takeRead = undefined;
        resolve(deliver);
      };
    });
  }

  /** Holds back the requests to one node, and returns a function that sends them. */
  holdRequestsTo(endpoint: string): () => void {
    const held: (() => void)[] = [];
    this.#heldRequests.set(endpoint, held);
    return () => {
      this.#heldRequests.delete(endpoint);
      for (const send of held) send();
    };
  }

  #enter(run: () => void): void {
    if (this.#backlog === undefined) run();
    else this.#backlog.push(run);
    this.#ran();
  }

  #after(ms: number, run: () => void): Timer {
    let isCancelled = false;
    const fire = (): void => this.#enter(() => isCancelled || run());
    const timer = this.#simulation.time.after(ms / this.#clockRate, fire);
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  #connector(): Connector {
    const connector = simConnector(this.#simulation, this.name);
    return {
      connect: (endpoint, handler) => {
        let isClosed = false;
        const enter = (run: () => void): void => this.#enter(() => isClosed || run());
        const link = connector.connect(endpoint, {
          onMessage: (response) => {
            const deliver = (): void => enter(() => handler.onMessage(response));
            if (response.kind === 'read' && this.#takeRead) enter(() => this.#takeRead?.(deliver));
            else deliver();
          },
          onDrain: () => enter(() => handler.onDrain()),
          onTopology: (topology) => enter(() => handler.onTopology(topology)),
          onClosed: (failure) => enter(() => handler.onClosed(failure)),
        });
        const hangUp = (noticeMs: number): void => {
          this.#hangUps.delete(hangUp);
          link.close();
          const failure = { code: 'UNAVAILABLE', message: 'the connection was reset' } as const;
          this.#after(noticeMs, () => isClosed || handler.onClosed(failure));
        };
        this.#hangUps.add(hangUp);
        return {
          writable: true,
          send: (request) => {
            if (!this.#hangUps.has(hangUp)) return;
            const held = this.#heldRequests.get(endpoint);
            if (held === undefined) link.send(request);
            else held.push(() => link.send(request));
          },
          watchTopology: () => link.watchTopology(),
          close: () => {
            isClosed = true;
            this.#hangUps.delete(hangUp);
            link.close();
          },
        };
      },
    };
  }

  #delayLeases({ leases }: Core): void {
    const renew = leases.renew.bind(leases);
    leases.renew = (group, sync, done) =>
      renew(group, sync, (response) => {
        const delay = this.leaseDelay;
        if (delay === undefined || (delay.group ?? group) !== group) done(response);
        else this.#after(delay.ms, () => done(response));
      });
  }

  #countStores(core: Core): void {
    const submit = core.submit.bind(core);
    core.submit = (caller, op, ...rest) => {
      if (op.loadToken === undefined) return submit(caller, op, ...rest);
      const onWritten = caller.onWritten.bind(caller);
      caller.onWritten = (index, revision, found, isApplied, ...others) => {
        if (isApplied) this.stores.stored += 1;
        // In the other cases, the set's condition may have failed.
        else if (!found && !op.ifRevision) this.stores.rejected += 1;
        onWritten(index, revision, found, isApplied, ...others);
      };
      return submit(caller, op, ...rest);
    };
  }
}
