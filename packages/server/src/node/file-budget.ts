/**
 * Divides the limit on open files among a node's ports and its own needs. A node cannot go on if it
 * fails to open a log segment, and it never takes a connection back. So it plans for its largest
 * log from the start, and clients get the rest.
 */
import { ConfigError } from '../config/errors.js';
import { defaultTransportLimits } from '../rpc/index.js';
import type { StorageSizes } from './wiring/storage.js';

/** Below this, the shares would leave too little for a node's own files. */
export const FILES_MIN = 256;
/** The runtime's files, snapshots, backups, log files, certificates and name lookups. */
const BASE_FILES = 128;
const THREAD_FILES = 8;
/** Clients get this part of the limit even if that leaves too little for the largest log. */
const CLIENT_PART_MIN = 1 / 4;

interface FileNeeds {
  /** Infinity if the system has no limit. */
  readonly filesMax: number;
  /** The files that the process already has, such as those of an embedding program. */
  readonly openFiles: number;
  readonly memoryBytes: number;
  readonly ioThreads: number;
  readonly sizes: StorageSizes;
}

/** The most connections of each kind. */
export interface FileBudget {
  /** On the gRPC, REST and Redis ports together. */
  readonly clients: number;
  /** On the gRPC port, for administrative calls while the clients' share is used up. */
  readonly admins: number;
  /** On the Raft port. The node's connections to its peers get as many. */
  readonly peers: number;
  readonly metrics: number;
  /** What the node would keep from clients if the limit were high enough. */
  readonly reserve: number;
}

/** Throws a ConfigError if the limit is too low for any node. */
export function fileBudget(needs: FileNeeds): FileBudget {
  const { filesMax, ioThreads, memoryBytes, openFiles, sizes } = needs;
  if (filesMax < FILES_MIN) {
    const text = `the limit on open files is ${filesMax}, and a node needs at least ${FILES_MIN}`;
    throw new ConfigError({ key: 'ulimit -n' }, text);
  }
  const part = (divisor: number, least: number, most: number): number =>
    Math.min(most, Math.max(least, Math.floor(filesMax / divisor)));
  const admins = part(64, 8, 64);
  const peers = part(16, 24, defaultTransportLimits.connectionsMax);
  const metrics = part(64, 8, 256);
  const walBytes = Math.max(sizes.walBytesMax, memoryBytes * (sizes.walBytesPerDataByte ?? 0));
  const segments = Math.ceil(walBytes / sizes.segmentBytes);
  const own = openFiles + BASE_FILES + THREAD_FILES * ioThreads + segments;
  const reserve = own + admins + 2 * peers + metrics;
  const clients = Math.max(filesMax - reserve, Math.floor(filesMax * CLIENT_PART_MIN));
  return { clients, admins, peers, metrics, reserve };
}
