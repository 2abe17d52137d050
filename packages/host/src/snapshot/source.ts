/** The file of a snapshot as the stream that goes to a peer. */
import type { SnapshotSource } from '../ports.js';
import type { SnapshotReader } from '../storage-ports.js';

export function sourceOf(reader: SnapshotReader): SnapshotSource {
  return {
    sizeBytes: reader.bytes,
    read: (done) => reader.read(done),
    // A read-only file: there is nothing to do about an error on closing it.
    close: () => reader.close(ignoreCloseError),
  };
}

function ignoreCloseError(): void {}
