/** All fault kinds that the nemesis can inject. Each seed enables a subset. */
const networkFaultKinds = [
  'isolateAny',
  'isolateLeader',
  'halves',
  'bridge',
  'ring',
  'oneWay',
  'badNetwork',
  'clog',
  'dropClass',
  'staleReplay',
] as const;

const diskFaultKinds = [
  'slowDisk',
  'slowFollowers',
  'writeError',
  'syncError',
  'readError',
  'diskFull',
  'bitFlip',
  'truncation',
  'snapshotBitFlip',
  'rollBack',
] as const;

const processFaultKinds = [
  'crashAny',
  'crashLeader',
  'crashMajority',
  'crashAll',
  'powerLoss',
  'pause',
  'pauseLeader',
  'stall',
  'transfer',
] as const;

const clockFaultKinds = ['wallJump', 'wallFreeze', 'drift', 'suspend'] as const;

const momentFaultKinds = [
  'crashAfterVote',
  'crashNewLeader',
  'isolateNewLeader',
  'crashAfterAppend',
  'crashAfterAck',
  'pauseAfterReadAck',
  'lateReadAcks',
  'crashSnapshotSender',
  'crashSnapshotReceiver',
  'cutSnapshot',
  'crashAtHandOff',
  'crashBetweenParts',
  'faultInSpan',
  'strandLeader',
] as const;

export type NetworkFaultKind = (typeof networkFaultKinds)[number];
export type DiskFaultKind = (typeof diskFaultKinds)[number];
export type ProcessFaultKind = (typeof processFaultKinds)[number];
export type ClockFaultKind = (typeof clockFaultKinds)[number];
export type MomentFaultKind = (typeof momentFaultKinds)[number];

export type FaultKind =
  | NetworkFaultKind
  | DiskFaultKind
  | ProcessFaultKind
  | ClockFaultKind
  | MomentFaultKind;

export const faultKinds: readonly FaultKind[] = [
  ...networkFaultKinds,
  ...diskFaultKinds,
  ...processFaultKinds,
  ...clockFaultKinds,
  // These two are drawn separately.
  ...momentFaultKinds.filter((kind) => kind !== 'faultInSpan' && kind !== 'strandLeader'),
];
