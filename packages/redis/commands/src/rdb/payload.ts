/** The payloads of DUMP and RESTORE: RDB data, followed by its version and a checksum. */
import type { Bytes } from '@cashe/codec';
import type { CommandContext } from '../command.js';
import { Crc64 } from './crc64.js';
import { bigEndian, littleEndian, uintAt } from './integers.js';
import { LENGTH_32, LENGTH_64, RdbReader } from './reader.js';

const FOOTER_BYTES = 10;
/** Computing a checksum or expanding LZF costs one step of the work budget per this many bytes. */
const CODED_BYTES_PER_STEP = 32;
/** A listpack holds several elements, so it may be larger than the limit on one value. */
const PACKING_BYTES_MAX = 16 * 1024 * 1024;

export function rdbLength(length: number | bigint): Bytes {
  if (length < 0x40) return String.fromCharCode(Number(length));
  if (length < 0x4000)
    return String.fromCharCode(0x40 | (Number(length) >> 8), Number(length) & 0xff);
  const [head, width] = length < 2 ** 32 ? [LENGTH_32, 4] : [LENGTH_64, 8];
  return String.fromCharCode(head) + bigEndian(length, width);
}

export function rdbString(bytes: Bytes): Bytes {
  return rdbLength(bytes.length) + bytes;
}

export function counted<T>(items: readonly T[], encode: (item: T) => Bytes): Bytes {
  return rdbLength(items.length) + items.map(encode).join('');
}

/** A server accepts the payload if it reads RDB files of this version. */
export function sealPayload(context: CommandContext, body: Bytes, version: number): Bytes {
  context.charge(body.length / CODED_BYTES_PER_STEP);
  const signed = body + littleEndian(version, 2);
  return signed + new Crc64().update(signed).digest();
}

/** Returns undefined if the checksum is wrong. */
export function openPayload(
  context: Pick<CommandContext, 'charge' | 'valueBytesMax'>,
  payload: Bytes,
): { readonly reader: RdbReader; readonly version: number } | undefined {
  context.charge(payload.length / CODED_BYTES_PER_STEP);
  if (payload.length < FOOTER_BYTES) return undefined;
  if (new Crc64().update(payload.slice(0, -8)).digest() !== payload.slice(-8)) return undefined;
  const chunks = [payload.slice(0, -FOOTER_BYTES)];
  const reader = new RdbReader({
    pull: () => chunks.pop() ?? '',
    stringBytesMax: context.valueBytesMax + PACKING_BYTES_MAX,
    onExpand: (bytes) => context.charge(bytes / CODED_BYTES_PER_STEP),
  });
  return { reader, version: uintAt(payload, payload.length - FOOTER_BYTES, 2) };
}
