/** The wire format of InstallSnapshot: a header, then CRC-checked chunks. */
import { crc32 } from 'node:zlib';
import { CodecError } from '@cashe/codec';
import {
  InstallSnapshotRequest as Chunk,
  type InstallSnapshotHead,
  type PeerHello,
} from '@cashe/proto';
import type { InstallSnapshotRequest } from '@cashe/raft';
import { fromGroupConfiguration, toGroupConfiguration } from './configuration-codec.js';
import { tryDecode } from './errors.js';
import { asBuffer } from './raft-codec.js';

export function snapshotHead(
  hello: PeerHello,
  group: number,
  message: InstallSnapshotRequest,
  sizeBytes: number,
): InstallSnapshotHead {
  const { from, to, term, snapshot, clusterTime } = message;
  return {
    hello,
    group,
    from,
    to,
    term,
    lastIncludedIndex: snapshot.lastIncludedIndex,
    lastIncludedTerm: snapshot.lastIncludedTerm,
    configuration: toGroupConfiguration(snapshot.configuration),
    sizeBytes,
    clusterTimeMs: clusterTime,
  };
}

/** Converts a snapshot header to a Raft message. Returns a CodecError if it is incomplete. */
export function messageOfHead(head: InstallSnapshotHead): InstallSnapshotRequest | CodecError {
  const { from, to, term, lastIncludedIndex, lastIncludedTerm, configuration } = head;
  if (from === 0 || to === 0) return new CodecError('the snapshot has no replica ids');
  if (lastIncludedIndex === 0) return new CodecError('the snapshot has no log index');
  if (configuration === undefined) return new CodecError('the snapshot has no configuration');
  return tryDecode(() => ({
    kind: 'installSnapshotRequest' as const,
    from,
    to,
    term,
    snapshot: {
      lastIncludedIndex,
      lastIncludedTerm,
      configuration: fromGroupConfiguration(configuration),
    },
    clusterTime: head.clusterTimeMs,
  }));
}

export function encodeChunk(
  head: InstallSnapshotHead | undefined,
  offset: number,
  data: Uint8Array,
  done: boolean,
): Buffer {
  return asBuffer(Chunk.encode({ head, offset, data, crc: crc32(data), done }).finish());
}

/** Decodes a chunk and verifies its size and CRC. The returned data is a view of `bytes`. */
export function decodeChunk(bytes: Buffer, dataBytesMax: number): Chunk | CodecError {
  const chunk = tryDecode(() => Chunk.decode(bytes));
  if (chunk instanceof CodecError) return chunk;
  if (chunk.data.length > dataBytesMax) return new CodecError('the chunk is too large');
  if (crc32(chunk.data) !== chunk.crc) {
    return new CodecError(`CRC of the chunk at ${chunk.offset} does not match`);
  }
  return chunk;
}
