/**
 * What the leaders of groups of keys say of them. Each node tells all others of the groups that it
 * leads, at once when something changes and once a second besides, since a notice may be lost. So a
 * node knows where to send calls for groups it has no replica of, and the leader of group 0 what to
 * decide by (R43). Who leads, answers and is full is a hint; what is committed stays so.
 */
import type { Configuration, ReplicaId } from '@cashe/raft';
import type { SlotState } from '@cashe/store';
import type { GroupNotice, GroupState, ReplicaAddress } from '../ports.js';
import type { ReplicaView } from '../replica/replica-context.js';

export interface ReportedGroup extends GroupState {
  readonly term: number;
  readonly heardMs: number;
  /** Who told, by its node's replica of group 0. */
  readonly from: ReplicaId;
}

export interface Leadership {
  readonly term: number;
  /** 0: nobody is known. */
  readonly leaderId: ReplicaId;
  /** A replica on the leader's node: its own may be newer than the table of replicas here. */
  readonly address: ReplicaAddress;
}

/** By the replica here, unless there is none or its group has told of a newer leader. */
export function leadershipOf(
  group: number,
  here: Pick<ReplicaView, 'leaderId' | 'term'> | undefined,
  heard: ReportedGroup | undefined,
): Leadership {
  const { term = 0, leaderId = 0 } = here ?? {};
  if (heard === undefined || heard.term < term || (heard.term === term && leaderId !== 0)) {
    return { term, leaderId, address: { group, replicaId: leaderId } };
  }
  const address = { group: 0, replicaId: heard.from };
  return { term: heard.term, leaderId: heard.leaderId, address };
}

const REPEAT_MS = 1000;

interface OpPayload {
  readonly text: string;
  readonly atMs: number;
}

interface HeartbeatPorts {
  readonly nowMs: () => number;
  /** This node's replica of group 0, and those of all others. */
  readonly self: ReplicaId;
  readonly others: () => readonly ReplicaId[];
  readonly send: (notice: GroupNotice) => void;
  /** Another replica leads a group than was known. */
  readonly onLeader: (group: number) => void;
  /** A group has other members than were known, or other parts for them. */
  readonly onConfiguration: () => void;
}

export class GroupHeartbeats {
  readonly #ports: HeartbeatPorts;
  readonly #told: Map<number, OpPayload> = new Map();
  /** One for each group at the most. */
  readonly #heard: Map<number, ReportedGroup> = new Map();
  #groupCount = 0;

  constructor(ports: HeartbeatPorts) {
    this.#ports = ports;
  }

  /** So many groups there are at least. */
  get groupCount(): number {
    return this.#groupCount;
  }

  /** The newest there is of the group, however old. */
  of(group: number): ReportedGroup | undefined {
    return this.#heard.get(group);
  }

  /** Somebody is there who may have heard nothing yet: all is told again. */
  repeat(): void {
    this.#told.clear();
  }

  /** Tells of a group that this node leads, if there is something new or it is time. */
  tell(replica: ReplicaView): void {
    const { nowMs, self, others, send } = this.#ports;
    const about = stateOf(replica);
    const { term } = replica;
    const text = JSON.stringify([term, about]);
    const last = this.#told.get(replica.group);
    if (last?.text === text && nowMs() - last.atMs < REPEAT_MS) return;
    this.#told.set(replica.group, { text, atMs: nowMs() });
    const notice = { kind: 'groupNotice', from: self, term, about } as const;
    for (const to of others()) send({ ...notice, to });
    this.hear({ ...notice, to: self });
  }

  hear({ from, term, about }: GroupNotice): void {
    const known = this.#heard.get(about.group);
    if (known !== undefined && known.term > term) return;
    this.#heard.set(about.group, { ...about, from, term, heardMs: this.#ports.nowMs() });
    this.#groupCount = Math.max(this.#groupCount, about.group + 1);
    if (known?.term !== term) this.#ports.onLeader(about.group);
    else if (!isSame(known.configuration, about.configuration)) this.#ports.onConfiguration();
  }
}

function isSame(one: Configuration, other: Configuration): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

/** Whether a slot is on its way to the group or from it, or keys of one are left (R41). */
export function isMoving({ giving, hasStrays, taking }: SlotState): boolean {
  return giving !== undefined || taking !== undefined || hasStrays;
}

function stateOf({ group, replicaId, raft, store }: ReplicaView): GroupState {
  const caughtUp = raft.ablePeers().filter((peer) => peer.state === 'replicate');
  return {
    group,
    leaderId: replicaId,
    configuration: raft.status().configurationCommitted,
    caughtUp: [replicaId, ...caughtUp.map((peer) => peer.replicaId)].sort((a, b) => a - b),
    accessRevision: store.accessRevision(),
    settingsRevision: store.settingsRevision(),
    isWithinLimits: store.isWithinLimits(),
    slots: store.slots.count,
    isMovingSlots: isMoving(store.slots.state),
  };
}
