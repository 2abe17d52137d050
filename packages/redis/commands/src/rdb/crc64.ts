/** The checksum of RDB files and DUMP payloads: CRC-64 with the Jones polynomial, reflected. */
import type { Bytes } from '@cashe/codec';

const POLYNOMIAL = 0x95ac9329ac4bc9b5n;

/** The low and the high half of the remainder of each byte. */
const table: Readonly<Int32Array> = Int32Array.from({ length: 512 }, (_, at) => {
  let crc = BigInt(at >> 1);
  for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ (crc & 1n ? POLYNOMIAL : 0n);
  return Number(BigInt.asIntN(32, at & 1 ? crc >> 32n : crc));
});

export class Crc64 {
  #low = 0;
  #high = 0;

  update(bytes: Bytes): this {
    let [low, high] = [this.#low, this.#high];
    for (let at = 0; at < bytes.length; at++) {
      const row = ((low ^ bytes.charCodeAt(at)) & 0xff) << 1;
      low = ((low >>> 8) | (high << 24)) ^ table[row]!;
      high = (high >>> 8) ^ table[row + 1]!;
    }
    [this.#low, this.#high] = [low, high];
    return this;
  }

  /** Eight bytes, little-endian. */
  digest(): Bytes {
    const bytes = [this.#low, this.#high].flatMap((half) =>
      [0, 8, 16, 24].map((shift) => (half >>> shift) & 0xff),
    );
    return String.fromCharCode(...bytes);
  }
}
