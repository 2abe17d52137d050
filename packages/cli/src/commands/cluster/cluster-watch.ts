/**
 * Polls a cluster for long-running commands. It reuses connections, and polls immediately when a
 * node reports a topology change.
 */
import { errorText } from '@cashe/server/calls';
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

/** Polling is needed because topology events do not cover everything, such as replica progress. */
const POLL_INTERVAL_MS = 1_000;
/** Request timeout: the longest that an unresponsive node can delay a poll. */
const RESPONSE_MS = 1_000;

export class ClusterWatch {
  readonly #open: OpenCluster;
  readonly #options: CallOptions;
  /** Open connections by their endpoints. Each successful poll closes those that it did not use. */
  readonly #connections = new Map<string, ClusterApi>();
  readonly #used = new Set<string>();
  /** Member addresses to try when none of the given endpoints responds. */
  #known: readonly string[] = [];
  /** The key of the connection whose topology stream is open; empty if there is none. */
  #streamKey = '';
  #cancelStream: () => void = nothing;
  #isChanged = false;
  #isClosed = false;
  #wake: () => void = nothing;

  constructor(open: OpenCluster, options: CallOptions) {
    this.#open = open;
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Throws if no node responds, or if a node rejects the request. */
  async poll<T>(run: (open: OpenCluster, options: CallOptions) => Promise<T>): Promise<T> {
    const endpoints = [...new Set([...this.#options.endpoints, ...this.#known])];
    const timeoutMs = Math.min(this.#options.timeoutMs, RESPONSE_MS);
    try {
      const seen = await run(this.#connected, { ...this.#options, endpoints, timeoutMs });
      this.#follow(endpoints);
      this.#closeUnused();
      return seen;
    } catch (error) {
      if (error instanceof CommandError) throw error;
      throw new CommandError(exitCodes.unavailable, errorText(error));
    }
  }

  /** Sets the fallback endpoints. */
  learn(addresses: readonly string[]): void {
    this.#known = addresses.filter((address) => address !== '');
  }

  /** Resolves when the next poll is due, or when the watch is closed. */
  async changed(): Promise<void> {
    if (!this.#isChanged && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, POLL_INTERVAL_MS);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    this.#wake = nothing;
    this.#isChanged = false;
  }

  close(): void {
    this.#isClosed = true;
    this.#wake();
    this.#cancelStream();
    for (const api of this.#connections.values()) api.close();
    this.#connections.clear();
  }

  readonly #connected: OpenCluster = (endpoints, options) => {
    const key = endpoints.join();
    const api = this.#connections.get(key) ?? this.#open(endpoints, options);
    this.#connections.set(key, api);
    this.#used.add(key);
    return { ...api, close: nothing };
  };

  #closeUnused(): void {
    for (const [key, api] of this.#connections) {
      if (this.#used.has(key)) continue;
      api.close();
      this.#connections.delete(key);
    }
    this.#used.clear();
  }

  #follow(endpoints: readonly string[]): void {
    if (this.#streamKey === endpoints.join()) return;
    this.#cancelStream();
    this.#streamKey = endpoints.join();
    let isOver = false;
    const changed = (): void => {
      this.#isChanged = true;
      this.#wake();
    };
    const ended = (): void => {
      if (!isOver) this.#streamKey = '';
    };
    const stop = this.#connected(endpoints, this.#options).watchTopology(changed, ended);
    this.#cancelStream = () => {
      isOver = true;
      stop();
    };
  }
}

function nothing(): void {}
