/** Writes a state digest as a nested `StateDigest` message. */
import type { WireReader, WireWriter } from '@cashe/codec';
import type { Digest } from '@cashe/host';

export function writeDigest(writer: WireWriter, digest: Digest): void {
  writer.begin(1);
  writer.uint(1, digest.index);
  writer.fixed32(2, digest.high);
  writer.fixed32(3, digest.low);
  writer.end();
}

export function readDigest(reader: WireReader): Digest {
  const outer = reader.enter();
  let index = 0;
  let high = 0;
  let low = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) index = reader.uint();
    else if (tag === 21) high = reader.fixed32();
    else if (tag === 29) low = reader.fixed32();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { index, high, low };
}
