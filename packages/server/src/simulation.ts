/**
 * Internal exports for the simulator and the host's tests, which run the real WAL, snapshots,
 * bootstrap and Session streams on a simulated disk and network. They may change in any release.
 */
export type { Founder } from './config/options.js';
export { type BlockedCall, BlockingCommands } from './frontends/shared/commands/blocking.js';
export { defaultSessionLimits } from './frontends/shared/limits.js';
export { localConnector } from './frontends/shared/local-link.js';
export { type SessionSink, SessionStream } from './frontends/shared/session-stream.js';
export {
  type Admission,
  type AdmissionContext,
  AdmissionError,
  clusterIdentity,
  type Pausing,
} from './node/bootstrap/admission.js';
export { type AdmissionPorts, admit, existingAdmission } from './node/bootstrap/admit.js';
export { BootstrapResponder, foundersHash } from './node/bootstrap/bootstrap.js';
export { type MemberClient, MemberRefusal } from './node/bootstrap/join.js';
export { type Genesis, newGenesisRecord, readGenesis } from './node/bootstrap/records.js';
export { keepRecordCurrent } from './node/membership.js';
export { Storage } from './node/wiring/storage.js';
export type { BootstrapHandler } from './rpc/bootstrap-rpc.js';
export { configurationCodec } from './rpc/configuration-codec.js';
export { decodeFrame, encodeFrame } from './rpc/raft-codec.js';
export { BLOCK_HEADER_BYTES, blockBytes, checkBlock, peekBlock } from './wal/block.js';
export { openDataDirectory } from './wal/data-directory.js';
export { completed, type Directory, type DiskFile, type FileDone } from './wal/disk.js';
export { AssertionFailure, StorageError, systemError } from './wal/errors.js';
export { FileWal } from './wal/file-wal.js';
export { openWal } from './wal/open-wal.js';
export { parseSegmentName } from './wal/segment.js';
export { openSnapshotStore } from './wal/snapshot-store.js';
export type { OpenedStorage } from './wal/storage.js';
