/**
 * Polls a cluster for long-running commands. It reuses connections, prefers the node that responded
 * last, and polls immediately when that node reports a topology change.
 */
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { messageOf } from '../../connection/with-node.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

/** Polling is needed because topology events do not cover everything, such as replica progress. */
const POLL_INTERVAL_MS = 1_000;
/** Request timeout: the longest that an unresponsive node can delay a poll. */
const RESPONSE_MS = 1_000;

export class ClusterWatch {
  readonly #open: OpenCluster;
  readonly #options: CallOptions;
  /** Open connections by endpoint. Each successful poll closes those that it did not use. */
  readonly #connections = new Map<string, ClusterApi>();
  readonly #used = new Set<string>();
  /** Member addresses to try when none of the given endpoints responds. */
  #known: readonly string[] = [];
  #lastEndpoint = '';
  /** The endpoint whose topology stream is open; empty if there is none. */
  #streamEndpoint = '';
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

  /**
   * Runs `run` against one endpoint after another until it succeeds. Throws if no node responds, or
   * if a node rejects the request.
   */
  async poll<T>(run: (open: OpenCluster, options: CallOptions) => Promise<T>): Promise<T> {
    const timeoutMs = Math.min(this.#options.timeoutMs, RESPONSE_MS);
    const failures: string[] = [];
    const { endpoints } = this.#options;
    for (const endpoint of new Set([this.#lastEndpoint, ...endpoints, ...this.#known])) {
      if (endpoint === '') continue;
      try {
        const seen = await run(this.#connected, {
          ...this.#options,
          endpoints: [endpoint],
          timeoutMs,
        });
        this.#lastEndpoint = endpoint;
        this.#follow(endpoint);
        this.#closeUnused();
        return seen;
      } catch (error) {
        if (error instanceof CommandError && error.exitCode === exitCodes.refused) throw error;
        failures.push(messageOf(error));
      }
    }
    throw new CommandError(exitCodes.unavailable, failures.join('; '));
  }

  /** Sets the fallback endpoints. */
  learn(addresses: readonly string[]): void {
    this.#known = addresses;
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

  readonly #connected: OpenCluster = (endpoint, options) => {
    const api = this.#connections.get(endpoint) ?? this.#open(endpoint, options);
    this.#connections.set(endpoint, api);
    this.#used.add(endpoint);
    return { ...api, close: nothing };
  };

  #closeUnused(): void {
    for (const [endpoint, api] of this.#connections) {
      if (this.#used.has(endpoint)) continue;
      api.close();
      this.#connections.delete(endpoint);
    }
    this.#used.clear();
  }

  #follow(endpoint: string): void {
    if (this.#streamEndpoint === endpoint) return;
    this.#cancelStream();
    this.#streamEndpoint = endpoint;
    let isOver = false;
    const changed = (): void => {
      this.#isChanged = true;
      this.#wake();
    };
    const ended = (): void => {
      if (!isOver) this.#streamEndpoint = '';
    };
    const stop = this.#connected(endpoint, this.#options).watchTopology(changed, ended);
    this.#cancelStream = () => {
      isOver = true;
      stop();
    };
  }
}

function nothing(): void {}
