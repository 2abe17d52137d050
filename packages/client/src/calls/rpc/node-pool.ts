/**
 * Runs every call that does not travel on a `Session` stream, and limits how many are open.
 *
 * A quiet connection is tested with health checks. HTTP/2 pings would not be enough, because a
 * proxy acknowledges them even if the node behind it hangs. The pool sends a write that cannot be
 * repeated only after the node has passed a health check.
 */
import { transferMs } from '@cashe/codec';
import type { AnnouncedPauses } from '@cashe/engine';
import { CasheError, coreDefaults, realTimers, watchSignal } from '@cashe/engine/api';
import { endable } from '../iterators.js';
import { Call } from './call.js';
import { type NodeSettings, Nodes } from './nodes.js';
import type { RpcMethod, RpcOptions, Rpcs } from './types.js';
import { Window } from './window.js';

/**
 * The most calls in flight to one shard. Each `WEIGHT_BYTES` of a request count as one more call.
 */
const WINDOW = 256;
const WEIGHT_BYTES = 64 * 1024;
/** The most calls in flight that block at a node, such as blocking pops. */
const WAITS_MAX = 1_536;

interface PoolSettings extends NodeSettings {
  readonly timeoutMs: number;
  /** Pauses that nodes announce, which extend deadlines. Set only if `timeoutMs` is the default. */
  readonly pauses?: AnnouncedPauses | undefined;
  /** Raises the limit on open calls. A value below the core's default has no effect. */
  readonly waitingOpsMax?: number;
  readonly closeTimeoutMs: number;
}

export class NodePool implements Rpcs {
  readonly #settings: PoolSettings;
  readonly #nodes: Nodes;
  /** The open calls, each with the function that stops watching its signal. */
  readonly #calls = new Map<Call, (() => void) | undefined>();
  readonly #streams = new Set<Call>();
  readonly #windows = new Map<number, Window>();
  readonly #waits = new Window(WAITS_MAX);
  readonly #closeCalled = new AbortController();
  readonly closing: AbortSignal = this.#closeCalled.signal;
  #closing: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;

  /** The pool opens no connection before the first call, and closes when the core closes. */
  constructor(settings: PoolSettings) {
    this.#settings = settings;
    this.#nodes = new Nodes(settings);
    settings.core?.onClosing(() => void this.close());
    settings.core?.onStatus((event) => {
      if (event.kind !== 'leader') return;
      for (const call of this.#calls.keys()) if (call.group === event.group) call.wake();
    });
  }

  async unary(method: RpcMethod, request: Uint8Array, options: RpcOptions): Promise<Uint8Array> {
    const call = this.#begin(method, options, request.length);
    // Blocking calls have a separate window, so that they cannot keep out the call that would
    // unblock them.
    const window = options.waitMs ? this.#waits : this.#windowOf(call.group);
    const weight = 1 + Math.floor(request.length / WEIGHT_BYTES);
    try {
      return await call.unary(request, window, weight, options.takeTurn?.(call, request, options));
    } finally {
      this.#end(call);
    }
  }

  stream(
    method: RpcMethod,
    request: Uint8Array,
    options: RpcOptions,
  ): AsyncIterableIterator<Uint8Array> {
    return endable((ended) => {
      const call = this.#begin(method, options, 0);
      this.#streams.add(call);
      watchSignal(ended.signal, () => this.#cancel(call, 'ABORTED'));
      return call.stream(request);
    });
  }

  /** Resolves when a node has responded. */
  async ready(options: RpcOptions): Promise<void> {
    const call = this.#begin({ path: '', effect: 'write' }, options, 0);
    await call.reach().finally(() => this.#end(call));
  }

  /** Ends the streams, gives the other calls `closeTimeoutMs`, and closes the connections. */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      const { closeTimeoutMs } = this.#settings;
      this.#closeCalled.abort();
      for (const call of this.#streams) this.#cancel(call, 'CLOSED');
      const finish = (): void => {
        cancelTimer();
        for (const call of this.#calls.keys()) call.cancel('CLOSED');
        this.#nodes.close();
        resolve();
      };
      const cancelTimer = realTimers.after(closeTimeoutMs, finish, true);
      this.#onIdle = finish;
      if (this.#calls.size === 0 || closeTimeoutMs === 0) finish();
    });
    return this.#closing;
  }

  #begin(method: RpcMethod, options: RpcOptions, bytes: number): Call {
    const { signal, waitMs = 0 } = options;
    const timeoutMs = options.timeoutMs ?? this.#settings.timeoutMs + waitMs + transferMs(bytes);
    const pauses = options.timeoutMs === undefined ? this.#settings.pauses : undefined;
    const call = new Call(method, options, timeoutMs, this.#nodes, pauses);
    if (this.#closing !== undefined) call.cancel('CLOSED');
    if (signal?.aborted) call.cancel('ABORTED', signal.reason);
    call.throwIfCancelled();
    if (
      this.#calls.size >= Math.max(coreDefaults.waitingOpsMax, this.#settings.waitingOpsMax ?? 0)
    ) {
      const message = `the client already has ${this.#calls.size} open calls`;
      throw new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted' });
    }
    const unwatch =
      signal && watchSignal(signal, () => this.#cancel(call, 'ABORTED', signal.reason));
    this.#calls.set(call, unwatch);
    return call;
  }

  #cancel(call: Call, code: 'ABORTED' | 'CLOSED', cause?: unknown): void {
    call.cancel(code, cause);
    this.#end(call);
  }

  #end(call: Call): void {
    this.#calls.get(call)?.();
    this.#streams.delete(call);
    if (this.#calls.delete(call) && this.#calls.size === 0) this.#onIdle?.();
  }

  #windowOf(group: number): Window {
    if (!this.#windows.has(group)) this.#windows.set(group, new Window(WINDOW));
    return this.#windows.get(group)!;
  }
}
