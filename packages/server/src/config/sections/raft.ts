/** The `raft` section: heartbeat and election timeouts, log retention, and slow-disk detection. */
import { hostConfig } from '@cashe/host';
import type { Defaulted } from '../option.js';
import { bytes, bytesText, integer, milliseconds } from '../values.js';

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;
const host = hostConfig();
const electionMsMax = 60_000;

const size = { format: bytesText };

export class RaftSection {
  readonly 'raft.tick_ms': Defaulted<number> = {
    schema: milliseconds(5, 1000),
    help: 'Raft tick length; the other Raft times must be multiples of it and equal on all nodes',
    fallback: host.tickMs,
  };
  readonly 'raft.heartbeat_ms': Defaulted<number> = {
    schema: milliseconds(5, electionMsMax),
    help: 'interval between the heartbeats of an idle leader',
    fallback: host.tickMs * host.heartbeatTicks,
  };
  readonly 'raft.stickiness_ms': Defaulted<number> = {
    schema: milliseconds(5, electionMsMax),
    help:
      'a follower rejects vote requests for this long after hearing from its leader; ' +
      'at least two heartbeats',
    fallback: host.tickMs * host.stickinessTicks,
  };
  readonly 'raft.election_ms_min': Defaulted<number> = {
    schema: milliseconds(5, electionMsMax),
    help: 'minimum of the randomized election timeout; at least stickiness_ms',
    fallback: host.tickMs * host.electionTicksMin,
  };
  readonly 'raft.election_ms_max': Defaulted<number> = {
    schema: milliseconds(5, electionMsMax),
    help: 'maximum of the randomized election timeout; at least election_ms_min plus a heartbeat',
    fallback: host.tickMs * host.electionTicksMax,
  };
  readonly 'raft.election_ms_limit': Defaulted<number> = {
    schema: milliseconds(5, electionMsMax),
    help:
      'upper limit of the election timeout, which grows while live nodes respond late; ' +
      'a value at or below election_ms_max turns adaptation off',
    fallback: host.tickMs * host.electionTicksLimit,
  };
  readonly 'raft.slow_sync_ms': Defaulted<number> = {
    schema: milliseconds(100, electionMsMax),
    help: 'a node transfers its leaderships when a log sync takes this long, plus 128 ms per MiB',
    fallback: host.slowSyncMs,
  };
  readonly 'raft.spare_messages_max': Defaulted<number> = {
    schema: integer(1, 1000),
    help:
      'messages per tick to a follower that the quorum does not need; the rest are batched. With ' +
      '1000, a stalling follower never delays a request, but every request costs more CPU',
    fallback: host.spareMessagesMax,
  };
  readonly 'raft.proposal_bytes_max': Defaulted<number> = {
    schema: bytes(MIB),
    help: 'bytes of write batches queued for proposal; further batches are rejected with BUSY',
    fallback: host.proposalBytesMax,
    ...size,
  };
  readonly 'raft.tail_bytes_max': Defaulted<number> = {
    schema: bytes(MIB),
    help:
      'recent log entries kept in memory for followers; at least proposal_bytes_max plus the ' +
      'largest entry',
    fallback: host.tailBytesMax,
    ...size,
  };
  readonly 'raft.snapshot_bytes': Defaulted<number> = {
    schema: bytes(MIB),
    help: 'take a snapshot after this much log, or after the size of the last snapshot if larger',
    fallback: host.snapshotTriggerBytes,
    ...size,
  };
  readonly 'raft.follower_log_bytes_max': Defaulted<number> = {
    schema: bytes(0),
    help:
      'log retained on disk for lagging followers, at most half of wal_bytes_max; followers ' +
      'that lag further get a snapshot',
    fallback: 2 * GIB,
    grows: true,
    defaultText: 'half of wal_bytes_max',
    example: '2GiB',
    ...size,
  };
  readonly 'raft.segment_bytes': Defaulted<number> = {
    schema: bytes(6 * MIB, GIB),
    help: 'size of each preallocated WAL segment file; a multiple of 4096',
    fallback: 64 * MIB,
    ...size,
  };
  readonly 'raft.wal_bytes_max': Defaulted<number> = {
    schema: bytes(64 * MIB),
    help: 'maximum WAL size on disk; writes wait while it is full and no segment can be deleted',
    fallback: 4 * GIB,
    grows: true,
    defaultText: "three times the node's data, and at least 4GiB",
    example: '4GiB',
    ...size,
  };
}
