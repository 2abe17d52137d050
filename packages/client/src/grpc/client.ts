/** Turns the generated table of methods into functions, and owns their calls. */
import { quoted } from '@cashe/codec';
import { Metadata } from '@cashe/proto';
import { RpcError } from '../admin/rpc-error.js';
import { CasheError } from '../core/error.js';
import { checkedOptions, DELAY_MS_MAX, invalid } from '../core/option-check.js';
import { coreDefaults } from '../core/options.js';
import { realTimers } from '../core/real-timers.js';
import { timeoutMsDefault } from '../options/connect-options.js';
import { watchSignal } from '../platform/time.js';
import { type Attempt, Call } from './call.js';
import { callErrorOf, lossOf } from './failure.js';
import { methods } from './gen/methods.js';
import type { LinkSettings } from './node-link.js';
import { callTable } from './options.js';
import { Request } from './request.js';
import { Router } from './router.js';
import type { Method } from './schema.js';
import type { GrpcCallOptions, GrpcOptions, MetadataValues } from './types.js';
import { Window } from './window.js';

/** The shards share this many calls in flight, but each has the minimum. */
const [WINDOW, WINDOW_MIN] = [1024, 64];
/** Leaves a quarter of a connection's 2,048 streams to the other calls. */
const WAITS_MAX = 1536;
/** Headers of HTTP/1.1 that would make every attempt fail. */
const RESERVED: readonly string[] = [
  'connection',
  'content-length',
  'host',
  'http2-settings',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
];

export class Client {
  readonly #router: Router;
  readonly #options: GrpcOptions;
  /** The open calls, each with the function that stops watching its signal. */
  readonly #calls = new Map<Call, (() => void) | undefined>();
  readonly #windows = new Map<number, Window>();
  readonly #waits = new Window(() => WAITS_MAX);
  #closing: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;

  constructor(endpoints: readonly string[], settings: LinkSettings, options: GrpcOptions) {
    this.#router = new Router(endpoints, settings, options.clusterId);
    this.#options = options;
  }

  services(): object {
    const bound = (method: Method) => (request: unknown, options?: GrpcCallOptions) =>
      method.definition.responseStream
        ? this.#stream(method, request, options)
        : this.#unary(method, request, options);
    return mapValues(methods, (service) => mapValues(service, bound));
  }

  /** Resolves when a node has responded. */
  ready(): Promise<void> {
    const router = this.#router;
    const { connectTimeoutMs = timeoutMsDefault } = this.#options;
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        cancelTimer();
        router.listeners.delete(check);
        if (router.ready.length === 0) {
          reject(callErrorOf(router.outage().failure, 'notCommitted'));
          router.close();
        } else resolve();
      };
      const check = (): void => {
        if (router.ready.length > 0 || router.outage().isFinal) settle();
      };
      const cancelTimer = realTimers.after(connectTimeoutMs, settle, true);
      router.listeners.add(check);
    });
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      const { closeTimeoutMs = coreDefaults.closeTimeoutMs } = this.#options;
      const finish = (): void => {
        cancelTimer();
        for (const call of this.#calls.keys()) call.cancel('CLOSED');
        this.#router.close();
        resolve();
      };
      const cancelTimer = realTimers.after(closeTimeoutMs, finish, true);
      for (const call of this.#calls.keys()) {
        if (!call.method.definition.responseStream) continue;
        call.cancel('CLOSED');
        this.#end(call);
      }
      this.#onIdle = finish;
      if (this.#calls.size === 0) finish();
    });
    return this.#closing;
  }

  async #unary(method: Method, request: unknown, options?: GrpcCallOptions): Promise<unknown> {
    const call = this.#begin(method, request, options);
    const { path, requestSerialize, responseDeserialize } = method.definition;
    const { message } = call.request;
    const beganMs = realTimers.nowMs();
    const attempt: Attempt<unknown> = (channel, metadata, leftMs) => {
      const delayMs = Math.floor(realTimers.nowMs() - beganMs);
      let settle: (error: unknown, response: unknown) => void;
      const result = new Promise((resolve, reject) => {
        settle = (error, response) => (error ? reject(error) : resolve(delayed(response, delayMs)));
      });
      const codec = [path, requestSerialize, responseDeserialize] as const;
      const limits = { deadline: Date.now() + Math.min(leftMs, DELAY_MS_MAX) };
      const sent = channel.makeUnaryRequest(...codec, message, metadata, limits, settle!);
      return { result, cancel: () => sent.cancel() };
    };
    try {
      return await call.runWithin(this.#window(call), attempt);
    } finally {
      this.#end(call);
    }
  }

  /** Retries until the first message. After that, only the caller knows where to resume. */
  async *#stream(method: Method, request: unknown, options?: GrpcCallOptions): AsyncGenerator {
    const call = this.#begin(method, request, options);
    const { path, requestSerialize, responseDeserialize } = method.definition;
    try {
      const { first, rest } = await call.run((channel, metadata, leftMs) => {
        const codec = [path, requestSerialize, responseDeserialize] as const;
        const stream = channel.makeServerStreamRequest(...codec, call.request.message, metadata);
        // The iterator reports errors, but stops listening before a cancelled stream's last one.
        const rest = stream.on('error', () => undefined)[Symbol.asyncIterator]();
        const cancel = (): void => stream.cancel();
        const timedOut = new RpcError(call.address, 'DEADLINE_EXCEEDED', 'timed out');
        const cancelTimer = realTimers.after(leftMs, () => {
          stream.destroy(timedOut);
          cancel();
        });
        const result = rest.next().then((first) => ({ first, rest }));
        return { result: result.finally(cancelTimer), cancel };
      });
      const fail = (error: unknown): never => {
        call.throwIfCancelled();
        throw call.errorOf(lossOf(error, call.address));
      };
      for (let next = first; !next.done; next = await rest.next().catch(fail)) {
        call.throwIfCancelled();
        yield next.value;
      }
    } finally {
      call.interrupt();
      this.#end(call);
    }
  }

  #begin(method: Method, request: unknown, given: GrpcCallOptions = {}): Call {
    const { metadata, signal, timeoutMs } = checkedOptions(given, callTable);
    const call = new Call(method, new Request(method, request), this.#router, {
      metadata: metadataOf(metadata),
      timeoutMs,
      defaultTimeoutMs: this.#options.timeoutMs ?? timeoutMsDefault,
    });
    const abort = (): void => call.cancel('ABORTED', signal?.reason);
    if (this.#closing !== undefined) call.cancel('CLOSED');
    if (signal?.aborted) abort();
    call.throwIfCancelled();
    if (this.#calls.size >= coreDefaults.waitingOpsMax) {
      const message = `the client already has ${this.#calls.size} open calls`;
      throw new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted' });
    }
    this.#calls.set(call, signal && watchSignal(signal, abort));
    return call;
  }

  #end(call: Call): void {
    this.#calls.get(call)?.();
    if (this.#calls.delete(call) && this.#calls.size === 0) this.#onIdle?.();
  }

  #window({ request }: Call): Window {
    // A call that waits must not keep out the call that would end its wait.
    if (request.waitMs > 0) return this.#waits;
    const group = this.#router.groupOf(request);
    if (!this.#windows.has(group)) {
      this.#windows.set(
        group,
        new Window(() => Math.max(WINDOW / this.#router.shardCount, WINDOW_MIN)),
      );
    }
    return this.#windows.get(group)!;
  }
}

/** A node counts a lock's `validMs` from the attempt, but the caller counts from the call. */
function delayed(response: unknown, delayMs: number): unknown {
  const { validMs } = response as { readonly validMs?: number };
  return validMs === undefined ? response : { ...(response as object), validMs: validMs + delayMs };
}

function metadataOf(given: GrpcCallOptions['metadata'] = {}): Metadata {
  const metadata = new Metadata();
  const values = (typeof given.toJSON === 'function' ? given.toJSON() : given) as MetadataValues;
  for (const [name, value = []] of Object.entries(values)) {
    if (RESERVED.includes(name.toLowerCase())) throw invalid(`the metadata ${name} is reserved`);
    try {
      for (const one of [value].flat()) {
        if (typeof one !== 'string' && !Buffer.isBuffer(one)) throw new TypeError(name);
        // A proxy, or a node on Node.js 20, would drop a value with spaces around it.
        metadata.add(name, typeof one === 'string' ? one.replace(/^ +| +$/g, '') : one);
      }
    } catch {
      // The error of grpc-js quotes the value, which may be a secret.
      const rule = 'printable ASCII text, or a Buffer if its name ends with -bin';
      throw invalid(`the metadata ${quoted(name)} needs a name of a-z 0-9 _ . - and ${rule}`);
    }
  }
  return metadata;
}

function mapValues<T>(object: Readonly<Record<string, T>>, map: (value: T) => unknown): object {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, map(value)]));
}
