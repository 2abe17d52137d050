import { CodecError } from '@cashe/codec';
import type { SnapshotSink, TimerHandle } from '@cashe/host';
import { type InstallSnapshotHead, InstallSnapshotResponse as Reply } from '@cashe/proto';
import type { InstallSnapshotResponse, ReplicaId } from '@cashe/raft';
import { type handleClientStreamingCall, type sendUnaryData, status } from '@grpc/grpc-js';
import { errorText } from '../system/errors.js';
import type { CallRejection } from './errors.js';
import { shownName } from './hello.js';
import { type HelloExchange, isRejection } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import type { PeerRegistry } from './peer-registry.js';
import { asBuffer } from './raft-codec.js';
import { type IncomingUpload, malformed } from './service.js';
import { decodeChunk, messageOfHead } from './snapshot-codec.js';

const CHECKS_PER_TIMEOUT = 4;

/** Receives snapshots. Limits concurrent transfers, and writes one chunk at a time for each. */
export class SnapshotReceiver {
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #registry: PeerRegistry;
  readonly #uploads = new Set<Upload>();

  constructor(options: TransportOptions, hellos: HelloExchange, registry: PeerRegistry) {
    this.#options = options;
    this.#hellos = hellos;
    this.#registry = registry;
  }

  readonly onInstallSnapshot: handleClientStreamingCall<Buffer, Buffer> = (call, callback) => {
    if (this.#uploads.size >= this.#options.limits.snapshotsIncomingMax) {
      callback({ code: status.RESOURCE_EXHAUSTED, details: 'too many snapshots at once' });
      return;
    }
    const upload = new Upload(this.#options, call, callback, {
      begin: (head) => this.#begin(upload, head, call),
      ended: () => this.#uploads.delete(upload),
    });
    this.#uploads.add(upload);
  };

  /**
   * Sends the replica's response to the snapshot's sender. Returns false if no transfer is waiting
   * for that response.
   */
  respond(group: number, message: InstallSnapshotResponse): boolean {
    for (const upload of this.#uploads) {
      if (upload.isFrom(group, message.to, message.from)) return upload.respond(message);
    }
    return false;
  }

  close(): void {
    const stopping = { code: status.UNAVAILABLE, details: 'the node is stopping' };
    for (const upload of [...this.#uploads]) upload.fail(stopping);
  }

  #begin(upload: Upload, head: InstallSnapshotHead, call: object): SnapshotSink | CallRejection {
    const checked = this.#hellos.check(head.hello, call);
    if (isRejection(checked)) return checked;
    const message = messageOfHead(head);
    if (message instanceof CodecError) return malformed(message);
    const hello = head.hello!; // `check` rejects a missing hello.
    if (!this.#registry.mayCarry(hello, { group: head.group, replicaId: message.from })) {
      const details = `replica ${message.from} does not belong to node ${shownName(hello.nodeId)}`;
      return { code: status.FAILED_PRECONDITION, details };
    }
    for (const other of this.#uploads) {
      if (other === upload || !other.isFrom(head.group, message.from, message.to)) continue;
      other.fail({ code: status.ABORTED, details: 'replaced by a newer transfer' });
    }
    const sink = checked.handler.onSnapshot(head.group, message, head.sizeBytes);
    if (sink !== undefined) return sink;
    return {
      code: status.FAILED_PRECONDITION,
      details: 'the replica cannot accept a snapshot now',
    };
  }
}

interface UploadEvents {
  begin(head: InstallSnapshotHead): SnapshotSink | CallRejection;
  ended(): void;
}

/** One incoming snapshot transfer. */
class Upload {
  readonly #options: TransportOptions;
  readonly #call: IncomingUpload;
  readonly #callback: sendUnaryData<Buffer>;
  readonly #events: UploadEvents;
  readonly #checks: TimerHandle;
  #head: InstallSnapshotHead | undefined;
  #sink: SnapshotSink | undefined;
  #offset = 0;
  /** True while a write to the sink is in flight. An abort must wait for that write. */
  #sinkBusy = false;
  #finishing = false;
  /** The sink once it has been told to finish, and its progress at the last check. */
  #finishingSink: SnapshotSink | undefined;
  #progress = 0;
  #ended = false;
  #idleChecks = 0;

  constructor(
    options: TransportOptions,
    call: IncomingUpload,
    callback: sendUnaryData<Buffer>,
    events: UploadEvents,
  ) {
    this.#options = options;
    this.#call = call;
    this.#callback = callback;
    this.#events = events;
    const every = options.limits.snapshotIdleMsMax / CHECKS_PER_TIMEOUT;
    this.#checks = options.scheduler.every(every, () => this.#check());
    call.on('data', (bytes: Buffer) => this.#onChunk(bytes));
    call.on('error', () => undefined);
    call.on('cancelled', () => this.fail({ code: status.CANCELLED, details: 'cancelled' }));
    call.on('end', () => {
      if (!this.#finishing) this.fail(cutOff(this.#offset));
    });
  }

  isFrom(group: number, from: ReplicaId, to: ReplicaId): boolean {
    const head = this.#head;
    return head !== undefined && head.group === group && head.from === from && head.to === to;
  }

  /**
   * Sends the replica's response, which ends the call. Returns false without sending if the
   * snapshot is incomplete or the call has already ended.
   */
  respond(message: InstallSnapshotResponse): boolean {
    if (!this.#finishing || this.#ended) return false;
    this.#end();
    const { term, matchIndex } = message;
    this.#callback(null, asBuffer(Reply.encode({ term, matchIndex }).finish()));
    return true;
  }

  fail(rejection: CallRejection): void {
    if (this.#ended) return;
    this.#end();
    this.#call.removeAllListeners('data');
    this.#call.resume();
    this.#callback(rejection);
    if (!this.#sinkBusy) this.#abortSink();
  }

  #end(): void {
    this.#ended = true;
    this.#checks.cancel();
    this.#events.ended();
  }

  #abortSink(): void {
    const sink = this.#sink;
    this.#sink = undefined;
    sink?.abort();
  }

  #onChunk(bytes: Buffer): void {
    if (this.#ended) return;
    this.#idleChecks = 0;
    const chunk = decodeChunk(bytes, this.#options.limits.snapshotChunkBytesMax);
    if (chunk instanceof CodecError) {
      this.fail(malformed(chunk));
      return;
    }
    if (this.#sink === undefined && !this.#begin(chunk.head)) return;
    const after = this.#offset + chunk.data.length;
    const size = this.#head?.sizeBytes ?? 0;
    if (this.#finishing || chunk.offset !== this.#offset || after > size) {
      this.fail(malformed(new CodecError(`unexpected chunk at ${chunk.offset}`)));
    } else if (chunk.done && after !== size) {
      this.fail(cutOff(after));
    } else if (chunk.data.length > 0) {
      this.#write(chunk.data, chunk.done);
    } else if (chunk.done) {
      this.#finish();
    }
  }

  /** Asks the host for a sink to write the snapshot to. Returns false if it is rejected. */
  #begin(head: InstallSnapshotHead | undefined): boolean {
    if (head === undefined) {
      this.fail(malformed(new CodecError('the first chunk has no header')));
      return false;
    }
    const sink = this.#events.begin(head);
    if ('code' in sink) {
      this.fail(sink);
      return false;
    }
    this.#head = head;
    this.#sink = sink;
    return true;
  }

  #write(data: Uint8Array, done: boolean): void {
    this.#offset += data.length;
    this.#call.pause();
    this.#sinkBusy = true;
    this.#sink?.write(data, (error) => {
      this.#sinkBusy = false;
      this.#idleChecks = 0;
      if (this.#ended) this.#abortSink();
      else if (error !== undefined) this.fail(sinkFailed(error));
      else if (done) this.#finish();
      else this.#call.resume();
    });
  }

  #finish(): void {
    this.#finishing = true;
    this.#idleChecks = 0;
    this.#call.resume();
    const sink = this.#sink;
    this.#sink = undefined; // `finish` closes the sink even if it fails.
    this.#finishingSink = sink;
    sink?.finish((error) => {
      if (error !== undefined) this.fail(sinkFailed(error));
    });
  }

  #check(): void {
    const progress = this.#finishingSink?.progress ?? 0;
    this.#idleChecks = progress > this.#progress ? 0 : this.#idleChecks + 1;
    this.#progress = progress;
    const { snapshotIdleMsMax, snapshotFinishMsMax } = this.#options.limits;
    const every = snapshotIdleMsMax / CHECKS_PER_TIMEOUT;
    const idleMsMax = this.#finishing ? snapshotFinishMsMax : snapshotIdleMsMax;
    if (this.#idleChecks * every <= idleMsMax) return;
    this.fail({ code: status.DEADLINE_EXCEEDED, details: 'the snapshot transfer stalled' });
  }
}

function cutOff(bytes: number): CallRejection {
  return { code: status.INVALID_ARGUMENT, details: `the snapshot ends after ${bytes} bytes` };
}

function sinkFailed(error: Error): CallRejection {
  return { code: status.INTERNAL, details: `cannot store the snapshot: ${errorText(error)}` };
}
