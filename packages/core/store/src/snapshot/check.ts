import { StateMachineError } from '../error.js';
import { SnapshotField } from './format.js';
import { readHeader, type SnapshotHeader } from './header.js';

const LENGTH_DELIMITED = 2;
const LENGTH_BITS_MAX = 28;
const HEADER_BYTES_MAX = 64 * 1024;

/**
 * Checks a snapshot's outline as it streams by, in constant memory: that this release can read its
 * header, and that it consists of whole messages with as many records as the header declares.
 */
export class SnapshotCheck {
  private readonly headerBytes: number[] = [];
  private header: SnapshotHeader | undefined = undefined;
  private records = 0;
  /** The bits of a length prefix that have been read, or -1 outside a prefix. */
  private shift = -1;
  /** The bytes left of the current message. */
  private left = 0;

  /** Throws if the bytes cannot be part of a snapshot. */
  push(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; ) {
      if (this.shift >= 0) this.readLength(bytes[at++]!);
      else if (this.left === 0) this.readTag(bytes[at++]!);
      else {
        const end = Math.min(bytes.length, at + this.left);
        this.left -= end - at;
        if (this.header === undefined) this.collectHeader(bytes.subarray(at, end));
        at = end;
      }
    }
  }

  /** Throws unless the snapshot is complete and was taken at `appliedIndex`. */
  finish(appliedIndex: number): void {
    const { header } = this;
    if (header === undefined) throw damaged('it has no header');
    if (this.shift >= 0 || this.left > 0) throw damaged('it ends inside a message');
    if (header.appliedIndex !== appliedIndex) {
      throw damaged(`it was taken at index ${header.appliedIndex}, not ${appliedIndex}`);
    }
    if (this.records !== header.entries) {
      throw damaged(`it holds ${this.records} records, not ${header.entries}`);
    }
  }

  private readTag(tag: number): void {
    if (tag % 8 !== LENGTH_DELIMITED || tag >= 0x80) {
      throw damaged(`byte ${tag} is not the start of a message`);
    }
    if (this.header === undefined && tag >>> 3 !== SnapshotField.header) {
      throw damaged('it does not begin with its header');
    }
    if (tag >>> 3 === SnapshotField.record) this.records++;
    this.shift = 0;
  }

  private readLength(byte: number): void {
    if (this.shift === LENGTH_BITS_MAX) throw damaged('the length prefix of a message is too long');
    this.left += (byte & 0x7f) << this.shift;
    this.shift = byte >= 0x80 ? this.shift + 7 : -1;
  }

  private collectHeader(part: Uint8Array): void {
    if (this.headerBytes.length + part.length + this.left > HEADER_BYTES_MAX) {
      throw damaged('its header is too large');
    }
    for (const byte of part) this.headerBytes.push(byte);
    if (this.left === 0) this.header = readHeader(Uint8Array.from(this.headerBytes));
  }
}

export function damaged(why: string): StateMachineError {
  return new StateMachineError(`snapshot: ${why}`);
}
