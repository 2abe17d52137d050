/**
 * Descriptions of the limits that clients share under fair-share quotas. A test checks that the
 * manual lists each one, and that one greedy client cannot exhaust it for others.
 */
export const sharedLimits = {
  connections: 'connections per listen address',
  handshakes: 'TLS handshakes under way, per port',
  recentHandshakes: 'TLS handshakes begun of late, per port',
  portStreams: 'HTTP/2 streams per port',
  portBytes: 'bytes received and not handed on, per port',
  unaryCalls: 'unary and REST calls in flight',
  callBytes: 'bytes of ops that unary and REST calls wait for',
  sessionStreams: 'Session streams',
  watchStreams: 'streams of Watch, WatchTopology, health Watch and reflection, each',
  opBytes: 'bytes of ops in flight',
  uploadBytes: 'bytes of REST bodies being received',
  answerBytes: 'bytes of REST answers not taken yet',
  forwardedCalls: 'forwarded calls in flight, per peer',
  forwardedBytes: 'bytes of forwarded calls in flight, per peer',
  writeBatches: 'write batches in flight, per group',
  writeBytes: 'bytes of write batches in flight, per group',
  readBatches: 'read batches in flight, per group',
  clusterWaits: 'calls that wait for a change of the cluster',
  sessionCalls: 'sessions being opened or closed, per group',
  sessions: 'sessions per group',
  sessionBytes: 'bytes of sessions and their remembered answers, per group',
  untakenBytes: 'bytes of changes that watchers have not taken',
  changeBytes: 'bytes of changes remembered for watches, per group',
} as const;

export type SharedLimit = keyof typeof sharedLimits;
