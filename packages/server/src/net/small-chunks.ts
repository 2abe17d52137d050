/**
 * A received chunk is a view of its network packet, or of a batch from another thread. Holding one
 * byte can thus pin 64 KiB that no quota counts, and one client could exhaust a node's memory with
 * messages that it never finishes.
 */
const SMALL_PACKET_BYTES = 512;
const PACKET_RATIO_MAX = 4;

/** Copies a chunk out of its packet, unless the packet is small or not much larger. */
export function copiedIfSmall(chunk: Buffer): Buffer {
  const packetBytes = chunk.buffer.byteLength;
  if (packetBytes <= SMALL_PACKET_BYTES || packetBytes <= PACKET_RATIO_MAX * chunk.length)
    return chunk;
  const copy = Buffer.allocUnsafeSlow(chunk.length);
  chunk.copy(copy);
  return copy;
}
