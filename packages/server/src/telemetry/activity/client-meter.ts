/** The counters of one connection, stream or call. Its frontend only adds to them. */
import type { BatchSurveyor, Bytes, Origin } from '@cashe/codec';
import type { FlushLog } from './flush-log.js';

export type ClientProtocol = 'sdk' | 'grpc' | 'rest' | 'redis';

/** Who the client is at present, which AUTH or a new name can change. */
export interface MeteredClient {
  readonly caller: { readonly origin: Origin; readonly tokenSha256: string | undefined };
  readonly name: string;
  /** Stands in for an empty name. */
  readonly libraryName?: string;
  /** Brings the meter up to date, for a frontend that does not count as it goes. */
  measure?(): void;
}

const NAME_LENGTH_MAX = 128;

export class ClientMeter implements BatchSurveyor {
  ops = 0;
  receivedBytes = 0;
  sentBytes = 0;
  readonly protocol: ClientProtocol;
  readonly client: MeteredClient;
  readonly #flushes: FlushLog;

  constructor(protocol: ClientProtocol, client: MeteredClient, flushes: FlushLog) {
    this.protocol = protocol;
    this.client = client;
    this.#flushes = flushes;
  }

  get name(): string {
    return (this.client.name || this.client.libraryName || '').slice(0, NAME_LENGTH_MAX);
  }

  /** Logs the command if it is a flush. */
  noteCommand(name: Bytes): void {
    if ((name[0] !== 'f' && name[0] !== 'F') || name.length > 8) return;
    const command = name.toUpperCase();
    if (command === 'FLUSHALL' || command === 'FLUSHDB') this.#log(command);
  }

  noteClear(hasPrefix: boolean): void {
    this.#log(hasPrefix ? 'clear of a prefix' : 'clear');
  }

  #log(kind: Parameters<FlushLog['add']>[0]): void {
    const { address: source, principal } = this.client.caller.origin;
    this.#flushes.add(kind, principal, { source, client: this.name, protocol: this.protocol });
  }
}
