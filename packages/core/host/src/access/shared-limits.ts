/**
 * Descriptions of the limits that clients share under fair-share quotas. A test checks that the
 * manual lists each one, and that one greedy client cannot exhaust it for others.
 */
export const sharedLimits = {
  connections: 'connections per listen address',
  handshakes: 'TLS handshakes in progress, per port',
  recentHandshakes: 'recently started TLS handshakes, per port',
  portStreams: 'HTTP/2 streams per port',
  portBytes: 'bytes of buffered input, per port',
  unaryCalls: 'unary and REST calls in flight',
  callBytes: 'bytes of ops in pending unary and REST calls',
  sessionStreams: 'Session streams',
  watchStreams: 'streams of one kind, such as watches or backups, per node',
  opBytes: 'bytes of ops in flight',
  uploadBytes: 'bytes of REST bodies being received',
  answerBytes: 'bytes of unsent REST responses',
  forwardedCalls: 'forwarded calls in flight, per peer',
  forwardedBytes: 'bytes of forwarded calls in flight, per peer',
  writeBatches: 'write batches in flight, per shard',
  writeBytes: 'bytes of write batches in flight, per shard',
  readBatches: 'read batches in flight, per shard',
  clusterWaits: 'calls waiting for a cluster change',
  sessionCalls: 'sessions being opened or closed, per shard',
  sessions: 'sessions per shard',
  sessionBytes: 'bytes of sessions and their cached responses, per shard',
  untakenBytes: 'bytes of unsent responses and watch events',
  changeBytes: 'bytes of watch history, per shard',
  subscriptions: 'subscriptions to channels, per node',
  patterns: 'subscriptions to patterns, per node',
  blockedCalls: 'blocked commands, per node',
  waitedKeys: 'keys that blocked commands wait for, per shard',
  leaseHolders: 'clients with a lease, per shard',
  leaseWaits: 'invalidations that wait for leases, per shard',
} as const;

export type SharedLimit = keyof typeof sharedLimits;
