import { StateMachineError } from '../error.js';
import { RESTORE_BUFFER_BYTES_MAX, RESTORE_MESSAGE_BYTES_MAX } from '../limits.js';

const LENGTH_DELIMITED = 2;
const LENGTH_BYTES_MAX = 4;

export interface SnapshotMessage {
  readonly field: number;
  /** The buffer that contains the message, which may be a chunk passed to `push`. */
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export function bodyOf({ bytes, start, end }: SnapshotMessage): Uint8Array {
  return bytes.subarray(start, end);
}

/** Splits a byte stream that arrives in arbitrary chunks into its top-level messages. */
export class MessageBuffer {
  /** Unread bytes: the total length of the chunks minus `offset`. */
  bytes = 0;
  private readonly chunks: Uint8Array[] = [];
  /** Bytes already consumed from the first chunk. */
  private offset = 0;

  push(chunk: Uint8Array): void {
    if (this.bytes + chunk.length > RESTORE_BUFFER_BYTES_MAX) {
      throw new StateMachineError('the snapshot restore buffer is full: call step() first');
    }
    if (chunk.length === 0) return;
    this.chunks.push(chunk);
    this.bytes += chunk.length;
  }

  /** Returns the next message, or undefined if it has not arrived completely. */
  take(): SnapshotMessage | undefined {
    const tag = this.byteAt(0);
    if (tag === undefined) return undefined;
    if (tag % 8 !== LENGTH_DELIMITED || tag >= 0x80) {
      throw new StateMachineError(`snapshot: byte ${tag} is not the start of a message`);
    }
    let length = 0;
    for (let at = 1; ; at++) {
      if (at > LENGTH_BYTES_MAX)
        throw new StateMachineError('snapshot: the length prefix of a message is too long');
      const byte = this.byteAt(at);
      if (byte === undefined) return undefined;
      length += (byte & 0x7f) << (7 * (at - 1));
      if (byte >= 0x80) continue;
      return this.takeBody(tag >>> 3, at + 1, length);
    }
  }

  private takeBody(field: number, prefix: number, length: number): SnapshotMessage | undefined {
    if (length > RESTORE_MESSAGE_BYTES_MAX) {
      throw new StateMachineError(`snapshot: a message of ${length} bytes is too large`);
    }
    if (this.bytes < prefix + length) return undefined;
    const first = this.chunks[0];
    const end = this.offset + prefix + length;
    this.bytes -= prefix + length;
    if (first === undefined || end >= first.length) {
      const bytes = this.gather(prefix + length);
      return { field, bytes, start: prefix, end: bytes.length };
    }
    this.offset = end;
    return { field, bytes: first, start: end - length, end };
  }

  private byteAt(position: number): number | undefined {
    let at = this.offset + position;
    const first = this.chunks[0];
    if (first !== undefined && at < first.length) return first[at];
    for (const chunk of this.chunks) {
      if (at < chunk.length) return chunk[at];
      at -= chunk.length;
    }
    return undefined;
  }

  /** Copies out bytes that reach the end of the first chunk or span several chunks. */
  private gather(length: number): Uint8Array {
    const whole = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const chunk = this.chunks[0];
      if (chunk === undefined) throw new StateMachineError('snapshot: bytes are missing');
      const part = chunk.subarray(this.offset, this.offset + length - filled);
      whole.set(part, filled);
      filled += part.length;
      this.offset += part.length;
      if (this.offset === chunk.length) {
        this.chunks.shift();
        this.offset = 0;
      }
    }
    return whole;
  }
}
