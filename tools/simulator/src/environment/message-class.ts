import type { PeerMessage } from '@cashe/host';

/** Classes of peer messages that a network fault can drop selectively. */
export type MessageClass =
  | 'votes'
  | 'appends'
  | 'acks'
  | 'heartbeats'
  | 'reads'
  | 'snapshots'
  | 'timeoutNow'
  | 'forwards'
  | 'other';

export const droppableClasses: readonly MessageClass[] = [
  'votes',
  'appends',
  'acks',
  'heartbeats',
  'reads',
  'snapshots',
  'timeoutNow',
  'forwards',
];

export function classOf(message: PeerMessage): MessageClass {
  switch (message.kind) {
    case 'requestVoteRequest':
    case 'requestVoteResponse':
      return 'votes';
    case 'appendEntriesRequest':
      return 'appends';
    case 'appendEntriesResponse':
      return 'acks';
    case 'heartbeatRequest':
    case 'heartbeatResponse':
      return message.readRound > 0 ? 'reads' : 'heartbeats';
    case 'readIndexRequest':
    case 'readIndexResponse':
      return 'reads';
    case 'installSnapshotRequest':
    case 'installSnapshotResponse':
      return 'snapshots';
    case 'timeoutNowRequest':
      return 'timeoutNow';
    case 'digestReport':
    case 'digestVerdict':
    case 'goneNotice':
    case 'groupNotice':
    case 'pauseNotice':
    case 'pauseResponse':
      return 'other';
  }
}
