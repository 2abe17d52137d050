/** Gives accepted sockets the `onread` option, which Node.js offers only to those that connect. */
import { Socket } from 'node:net';
import { Readable } from 'node:stream';

const TESTED_MAJOR_MAX = 26;
const isTested: boolean = Number.parseInt(process.versions.node, 10) <= TESTED_MAJOR_MAX;
/** Each read is copied out before any other code runs. */
const input: Buffer = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * Makes a plain TCP socket read into one shared buffer, because a new one per read costs more than
 * a small command. While it flows, its `data` events then have strings with one character per byte.
 * Any other socket stays as it is.
 */
export function shareInputBuffer(socket: object): void {
  if (!isTested || Object.getPrototypeOf(socket) !== Socket.prototype) return;
  const symbols = Object.getOwnPropertySymbols(socket);
  const buffer = symbols.find(({ description }) => description === 'kBuffer');
  const callback = symbols.find(({ description }) => description === 'kBufferCb');
  const handle: { useUserBuffer?(buffer: Buffer): void } | null = Reflect.get(socket, '_handle');
  if (!buffer || !callback || !handle?.useUserBuffer) return;
  // With `onread`, the socket's own methods stop reading at a pause, and so would miss its end.
  const { pause, read, resume } = Readable.prototype;
  Object.assign(socket, { [buffer]: input, [callback]: onRead, pause, read, resume });
  handle.useUserBuffer(input);
}

/** Returns whether the socket may go on reading. */
function onRead(this: Socket, bytes: number): boolean {
  if (!this.readableFlowing || this.readableLength > 0) {
    return this.push(Buffer.copyBytesFrom(input, 0, bytes));
  }
  this.emit('data', input.toString('latin1', 0, bytes));
  return true;
}
