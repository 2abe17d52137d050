import { CodecError } from '@cashe/codec';
import type { SnapshotSource } from '@cashe/host';
import { type PeerHello, InstallSnapshotResponse as Reply } from '@cashe/proto';
import type { InstallSnapshotRequest, InstallSnapshotResponse } from '@cashe/raft';
import type { Client, ServiceError } from '@grpc/grpc-js';
import { plainReason } from '../net/plain-reason.js';
import { errorText } from '../system/errors.js';
import { createPeerClient, type DialTarget } from './dial.js';
import { tryDecode } from './errors.js';
import type { TransportOptions } from './options.js';
import { type OutgoingUpload, openUpload } from './service.js';
import { encodeChunk, snapshotHead } from './snapshot-codec.js';

/** A snapshot to send. */
interface SnapshotTransfer {
  readonly nodeId: string;
  readonly target: DialTarget;
  readonly hello: PeerHello;
  readonly group: number;
  readonly message: InstallSnapshotRequest;
  readonly source: SnapshotSource;
  /** Called once, with the follower's response, or with undefined if the transfer failed. */
  readonly done: (response: InstallSnapshotResponse | undefined) => void;
}

/**
 * Streams one snapshot over a dedicated connection, so that it cannot delay other messages. For
 * backpressure, it reads only a few chunks ahead of what the stream has sent.
 *
 * It has no timeout: the follower ends the call if the transfer or the restore makes no progress,
 * and the connection's keepalive ends it if the follower is gone.
 */
export class SnapshotSender {
  readonly #options: TransportOptions;
  readonly #transfer: SnapshotTransfer;
  readonly #client: Client;
  readonly #stream: OutgoingUpload;
  #headSent = false;
  #offset = 0;
  #aheadChunks = 0;
  #reading = false;
  #wroteAll = false;
  #ended = false;

  constructor(options: TransportOptions, transfer: SnapshotTransfer) {
    this.#options = options;
    this.#transfer = transfer;
    const { nodeId, target } = transfer;
    this.#client = createPeerClient(target, options, { nodeId });
    this.#stream = openUpload(this.#client, (error, bytes) => this.#onResponse(error, bytes));
    this.#stream.on('error', () => undefined); // The upload callback gets the same error.
  }

  start(): void {
    this.#read();
  }

  /** Aborts the transfer and calls `done` with undefined. */
  abort(reason: string): void {
    this.#end(undefined, reason);
  }

  #read(): void {
    if (this.#ended || this.#reading || this.#wroteAll) return;
    if (this.#aheadChunks >= this.#options.limits.snapshotWriteAheadChunksMax) return;
    this.#reading = true;
    this.#transfer.source.read((error, chunk) => {
      this.#reading = false;
      if (this.#ended) this.#transfer.source.close();
      else if (error !== undefined) this.abort(`cannot read the snapshot: ${errorText(error)}`);
      else this.#write(chunk);
    });
  }

  /** Writes `chunk`, or the end marker if `chunk` is undefined. */
  #write(chunk: Uint8Array | undefined): void {
    const { hello, group, message, source } = this.#transfer;
    const head = this.#headSent ? undefined : snapshotHead(hello, group, message, source.sizeBytes);
    this.#headSent = true;
    const data = chunk ?? new Uint8Array(0);
    const bytes = encodeChunk(head, this.#offset, data, chunk === undefined);
    this.#offset += data.length;
    this.#aheadChunks++;
    this.#stream.write(bytes, () => this.#onWritten());
    if (chunk !== undefined) {
      this.#read();
      return;
    }
    this.#wroteAll = true;
    this.#stream.end();
  }

  #onWritten(): void {
    this.#aheadChunks--;
    this.#read();
  }

  #onResponse(error: ServiceError | null, bytes: Buffer | undefined): void {
    if (error !== null || bytes === undefined) {
      this.#end(undefined, error === null ? 'no response' : plainReason(error.details));
      return;
    }
    const response = tryDecode(() => Reply.decode(bytes));
    if (response instanceof CodecError) {
      this.#end(undefined, response.message);
      return;
    }
    const { from, to } = this.#transfer.message;
    const { term, matchIndex } = response;
    this.#end({ kind: 'installSnapshotResponse', from: to, to: from, term, matchIndex }, '');
  }

  #end(response: InstallSnapshotResponse | undefined, reason: string): void {
    if (this.#ended) return;
    this.#ended = true;
    if (response === undefined) {
      const { nodeId, group } = this.#transfer;
      this.#options.logger.warn('snapshot not delivered', { nodeId, group, reason });
      this.#stream.cancel();
    }
    this.#client.close();
    // If a read is in flight, its callback closes the source.
    if (!this.#reading) this.#transfer.source.close();
    this.#transfer.done(response);
  }
}
