/** Converts the `raft` configuration section to host and WAL settings. */

import { PAYLOAD_BYTES_DEFAULT } from '@cashe/codec';
import type { HostConfig } from '@cashe/host';
import type { RaftOptions } from '../../config/options.js';
import type { StorageSizes } from './storage.js';

/** Converts milliseconds to ticks. Validation has ensured that they are multiples of the tick. */
export function hostSettings(raft: RaftOptions): Partial<HostConfig> {
  const ticks = (ms: number): number => Math.round(ms / raft.tickMs);
  return {
    tickMs: raft.tickMs,
    heartbeatTicks: ticks(raft.heartbeatMs),
    stickinessTicks: ticks(raft.stickinessMs),
    electionTicksMin: ticks(raft.electionMsMin),
    electionTicksMax: ticks(raft.electionMsMax),
    electionTicksLimit: ticks(raft.electionMsLimit),
    spareMessagesMax: raft.spareMessagesMax,
    slowSyncMs: raft.slowSyncMs,
    proposalBytesMax: raft.proposalBytesMax,
    tailBytesMax: raft.tailBytesMax,
    snapshotTriggerBytes: raft.snapshotBytes,
    followerLogBytesMax: raft.followerLogBytesMax,
    changeBytesMax: raft.changeBytesMax,
    payloadBytesDefault: raft.payloadBytesDefault ?? PAYLOAD_BYTES_DEFAULT,
  };
}

export function storageSizes({ segmentBytes, walBytesMax }: RaftOptions): StorageSizes {
  return { segmentBytes, walBytesMax };
}
