/** Adapts a snapshot file to the stream that is sent to a peer. */
import type { SnapshotSource } from '../ports.js';
import type { SnapshotReader } from '../storage-ports.js';

export function sourceOf(reader: SnapshotReader): SnapshotSource {
  return {
    sizeBytes: reader.bytes,
    read: (done) => reader.read(done),
    // The file is read-only, so an error on closing it can be ignored.
    close: () => reader.close(ignoreCloseError),
  };
}

function ignoreCloseError(): void {}
