/** Makes unary calls to one node with the generated gRPC client and records them in the history. */
import { KVClient } from '@cashe/proto';
import type { HistoryOutcome, HistoryResult } from '@cashe/simulator';
import { type CallOptions, credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import type { Call, Recorder } from '../check/recorder.js';

type Done<T> = (error: ServiceError | null, response: T) => void;
type Start<T> = (metadata: Metadata, options: Partial<CallOptions>, done: Done<T>) => unknown;

/** Statuses that faults can cause. Any other status is a violation. */
const expectedStatuses: readonly status[] = [
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.UNKNOWN,
  status.ABORTED,
  status.CANCELLED,
];

export class UnaryCaller {
  readonly #client: KVClient;
  readonly #timeoutMs: number;

  constructor(address: string, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#client = new KVClient(address, credentials.createInsecure(), {
      'grpc.enable_http_proxy': 0,
      'grpc.enable_retries': 0,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.initial_reconnect_backoff_ms': 50,
      'grpc.max_reconnect_backoff_ms': 200,
    });
  }

  /** Returns true if the call succeeded. */
  async call(recorder: Recorder, call: Call): Promise<boolean> {
    const id = recorder.begin(call);
    try {
      recorder.settle(id, 'ok', await this.#result(call));
      return true;
    } catch (error) {
      const { code, metadata, message } = error as ServiceError;
      recorder.settle(id, outcomeOf(call, metadata));
      recorder.failed(status[code] ?? String(code));
      if (!expectedStatuses.includes(code)) {
        recorder.anomaly(`unary ${call.kind} ${call.key}: ${message}`);
      }
      return false;
    }
  }

  close(): void {
    this.#client.close();
  }

  async #result({ kind, key, value = '', ttlMs }: Call): Promise<HistoryResult> {
    const client = this.#client;
    switch (kind) {
      case 'set': {
        const request = { key, value: Buffer.from(value), ttlMs, keepTtl: false };
        const { revision } = await this.#request<{ revision: number }>((...rest) =>
          client.set(request, ...rest),
        );
        return { revision };
      }
      case 'delete': {
        const { found, revision } = await this.#request<{ found: boolean; revision: number }>(
          (...rest) => client.delete({ key }, ...rest),
        );
        return { found, revision: found ? revision : undefined };
      }
      case 'has':
        return this.#request<{ found: boolean }>((...rest) =>
          client.has({ key, consistency: 0 }, ...rest),
        );
      case 'get':
        return this.#get(key);
    }
  }

  async #get(key: string): Promise<HistoryResult> {
    const { found, value, revision, version } = await this.#request<{
      readonly found: boolean;
      readonly value: Uint8Array;
      readonly revision: number;
      readonly version: number;
    }>((...rest) => this.#client.get({ key, consistency: 0 }, ...rest));
    return found ? { value: Buffer.from(value).toString(), revision, version } : {};
  }

  #request<T>(start: Start<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + this.#timeoutMs };
      start(new Metadata(), options, (error, response) => {
        if (error === null) resolve(response);
        else reject(error);
      });
    });
  }
}

/** Without a `cashe-outcome` trailer, a write's outcome is unknown. */
function outcomeOf({ kind }: Call, metadata: Metadata | undefined): HistoryOutcome {
  const reported = metadata?.get('cashe-outcome')[0]?.toString();
  const isRead = kind === 'get' || kind === 'has';
  if (reported === 'not_committed' || isRead) return 'notCommitted';
  return reported === 'committed' ? 'ok' : 'unknown';
}
