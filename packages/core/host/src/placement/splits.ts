/**
 * Coordinates shard splits on the meta group's leader: decides when to split, records the new
 * shards, and records the end of a split or merge. slot-migration.ts moves the data.
 */
import {
  Code,
  type ControlOp,
  isOpenPolicy,
  quantity,
  SLOT_COUNT,
  type SlotMap,
  type TargetShard,
} from '@cashe/codec';
import {
  type GroupsState,
  isKeyMove,
  mergeTarget,
  type NodeRecord,
  namedShard,
  retiredGroups,
  type Split,
  shardsOf,
} from '@cashe/store';
import { rejection } from '../control/rejection.js';
import { runControl } from '../control/run-control.js';
import type { NodeMemory } from '../node-memory.js';
import type { AdminResponse, Clock, Logger, MoveProgress, SplitRequest } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import { isMoving, type ReportedGroup, settledReport } from './group-heartbeats.js';
import { JoinWait, waitingJoiners } from './joining-nodes.js';
import { hostsOf } from './replica-hosts.js';
import { shardsMin } from './shard-choice.js';
import { HoldRecorder } from './split-holds.js';
import { copyError, keyGroupsFor, planSplit } from './split-plan.js';

interface SplitCall extends SplitRequest {
  readonly isAutomatic?: true;
}

interface SplitParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly wasBootstrappedOpen: boolean;
  readonly splitAfterMs: number;
  readonly memory: NodeMemory;
  /** The replicas running on this node. */
  readonly replicas: () => Iterable<Replica>;
  readonly reported: (group: number) => ReportedGroup | undefined;
}

interface Progress {
  readonly moved: number;
  readonly all: number;
  readonly isOver: boolean;
}

/** Deadline for recording an automatic split. */
const RECORD_MS = 10_000;

export class Splits {
  readonly #parts: SplitParts;
  readonly #meta: Replica;
  readonly #joiningNodes: JoinWait;
  readonly #holds: HoldRecorder;
  #isEnding = false;
  /**
   * The members that may host shards and have been seen to respond, and since when that set is
   * unchanged. A node stays in it while it lags, or a busy cluster would never split.
   */
  #hosts: readonly string[] = [];
  #sinceMs = 0;
  /** Whether the split that is due cannot start, because a slot is too large to copy. */
  #lacksRoom = false;

  /** `meta` is this node's replica of the meta group. */
  constructor(parts: SplitParts, meta: Replica) {
    this.#parts = parts;
    this.#meta = meta;
    this.#joiningNodes = new JoinWait(meta);
    this.#holds = new HoldRecorder(meta, parts.log);
  }

  /** Blocks automatic splits. `holds` is a bit set of `SplitHold` reasons. */
  hold(holds: number): void {
    this.#holds.add(holds);
  }

  /** Whether joining nodes must wait for their meta group snapshot until that group is split. */
  get delaysJoiningNodes(): boolean {
    return this.#joiningNodes.isOn;
  }

  /** A human-readable status while a split or merge is in progress, or a split is imminent. */
  get waitsFor(): readonly string[] {
    const { split } = this.#meta.store.groups();
    if (split === undefined || isKeyMove(split)) {
      const next = this.#comingGroup();
      return next === undefined ? [] : [`shard ${next} will be split to use the new nodes`];
    }
    const { all, moved } = this.#progress(split);
    if (split.cancelId !== undefined) {
      const change = mergeTarget(this.#meta.store.groups()) === undefined ? 'split' : 'merge';
      return [
        `the ${change} of shard ${split.group} is cancelled: ` +
          `${quantity(moved, 'slot has', 'slots have')} to return`,
      ];
    }
    return [
      `${describeMigration(this.#meta.store.groups())}: ` +
        `${moved} of ${quantity(all, 'slot has', 'slots have')} moved`,
    ];
  }

  /** The slot counts of the split or merge in progress, or undefined if there is none. */
  get progress(): Pick<MoveProgress, 'slotsMoved' | 'slotsToMove'> | undefined {
    const { split } = this.#meta.store.groups();
    if (split === undefined || isKeyMove(split)) return undefined;
    // The slots of a cancelled one return, and `waitsFor` counts them.
    if (split.cancelId !== undefined) return { slotsMoved: 0, slotsToMove: 0 };
    const { all, moved } = this.#progress(split);
    return { slotsMoved: moved, slotsToMove: all };
  }

  /** Starts or ends a split if one is due. `isMoving` is true while replica moves are pending. */
  step(isMoving: boolean): void {
    this.#holds.step();
    const { split } = this.#meta.store.groups();
    const isComing = (split?.group ?? this.#comingGroup()) === 0 && split?.cancelId === undefined;
    const { clock, wasBootstrappedOpen } = this.#parts;
    // Do not delay the snapshot for joining nodes if access has been restricted since bootstrap.
    // Until it arrives they know only the initial access policy, which allows everything.
    const wasClosed = wasBootstrappedOpen && !isOpenPolicy(this.#meta.store.access());
    this.#joiningNodes.step(isComing && !wasClosed, clock.nowMs());
    if (!this.#meta.isSettled) return;
    if (split !== undefined && split.cancelId === undefined) this.#end(split);
    this.#grow(isMoving || split !== undefined);
  }

  /**
   * Splits automatically until there are as many shards as nodes, if there are more nodes than the
   * replication factor.
   */
  #grow(isBusy: boolean): void {
    const { clock, log, splitAfterMs } = this.#parts;
    const seen = new Set([...this.#hosts, ...this.#shardHosts().map(({ nodeUid }) => nodeUid)]);
    const hosts = this.#meta.store.nodes().flatMap(({ cordoned, leaving, nodeUid }) => {
      return seen.has(nodeUid) && !cordoned && !leaving ? nodeUid : [];
    });
    const known = hosts.join();
    const nowMs = clock.nowMs();
    if (known !== this.#hosts.join()) {
      this.#hosts = hosts;
      this.#lacksRoom = false;
      this.#sinceMs = nowMs;
    }
    if (isBusy || nowMs - this.#sinceMs < splitAfterMs) return;
    const group = this.#nextGroup();
    if (group === undefined) return;
    this.#sinceMs = nowMs;
    this.start({ group, into: 0, isAutomatic: true }, nowMs + RECORD_MS, (response) => {
      const isTooLarge =
        response.result === 'rejected' && response.code === Code.RESOURCE_EXHAUSTED;
      if (isTooLarge && !this.#lacksRoom)
        log.warn('a shard is not split', { group, reason: response.message });
      this.#lacksRoom = isTooLarge;
      if (response.result === 'rejected') {
        log.info('automatic split rejected', { group, reason: response.message });
      } else if (known === this.#hosts.join()) {
        // The set of nodes is unchanged, so the next split may start without another `splitAfterMs`
        // delay.
        this.#sinceMs = nowMs - splitAfterMs;
      }
    });
  }

  #comingGroup(): number | undefined {
    return this.#lacksRoom ? undefined : this.#nextGroup();
  }

  /** The group that is split next, unless automatic splits are held. */
  #nextGroup(): number | undefined {
    const { isSettled, store } = this.#meta;
    if (!isSettled || this.#parts.splitAfterMs === Infinity) return undefined;
    if (!this.#holds.allowsAutoSplit) return undefined;
    const { replicationFactor } = store.settings();
    const nodes = this.#shardHosts().length;
    if (nodes <= Math.max(replicationFactor, store.groups().choice?.nodesMax ?? 0))
      return undefined;
    return groupToSplit(store.groups().slots, nodes, replicationFactor);
  }

  #shardHosts(): readonly NodeRecord[] {
    return this.#ableNodes().filter(({ cordoned }) => !cordoned);
  }

  /**
   * Records the end of a split or merge once all groups involved report that the migration is done.
   */
  #end(split: Split): void {
    if (this.#isEnding || isKeyMove(split) || !this.#progress(split).isOver) return;
    const { group } = split;
    const into = mergeTarget(this.#meta.store.groups());
    this.#isEnding = this.#meta.proposeControl(
      { kind: 'endSplit', group },
      Infinity,
      ({ code }) => {
        this.#isEnding = false;
        if (code !== Code.OK) return;
        if (into === undefined) this.#parts.log.info('a shard was split', { group });
        else this.#parts.log.info('a shard was merged', { group, into });
      },
    );
  }

  /** Responds once the split is recorded. It then proceeds in the background. */
  start(call: SplitCall, deadlineMs: number, done: (response: AdminResponse) => void): void {
    const { store } = this.#meta;
    const group = namedShard(store.groups(), call.group);
    if (!this.#meta.isSettled) {
      done(rejection(Code.BUSY, 'the leader of the meta group is still applying its log: retry'));
      return;
    }
    const groups = store.groups();
    const error = errorWith(groups, group);
    if (error !== undefined) {
      done(rejection(Code.INVALID_ARGUMENT, error));
      return;
    }
    const nodeUids = this.#hostsFor(group).map(({ nodeUid }) => nodeUid);
    if (group === 0 && nodeUids.length < this.#votersWanted()) {
      const message = 'a split needs all voters, but one is not responding or is still catching up';
      done(rejection(Code.BUSY, `${message}: retry later`));
      return;
    }
    // A new shard without a majority could neither start, nor replace a node that stays away.
    const able = this.#ableNodes().filter(({ nodeUid }) => nodeUids.includes(nodeUid));
    if (2 * able.length <= nodeUids.length) {
      const message = `too many nodes of shard ${group} are leaving or not responding`;
      done(rejection(Code.BUSY, `${message}: retry later`));
      return;
    }
    const shard = [...this.#parts.replicas()].find((one) => one.group === group)?.store;
    const request = { ...call, group, into: this.#partCount(call) };
    const tooLarge = copyError(store, shard, request, this.#parts.memory);
    if (tooLarge !== undefined) {
      done(rejection(Code.RESOURCE_EXHAUSTED, tooLarge));
      return;
    }
    const keyGroups = keyGroupsFor(store, shard, call).text;
    if (keyGroups !== store.slots.keys.groups.text) {
      const regroup = { kind: 'changeSettings', changes: { keyGroups }, revision: 0 } as const;
      runControl(this.#meta, regroup, deadlineMs, done, () => {
        this.#parts.log.info('learned key groups were applied', { keyGroups });
        this.start(call, deadlineMs, done);
      });
      return;
    }
    const control = this.#controlFor({ ...call, group }, nodeUids);
    runControl(this.#meta, control, deadlineMs, done, () => {
      const { split } = store.groups();
      const begun = (split?.parts ?? []).map((part) => part.group);
      this.#parts.log.info('a shard is being split', { group, into: begun });
      done({ kind: 'admin', result: 'splitting', groups: begun });
    });
  }

  /** Describes a split. It runs on the shard's leader, which has the keys. */
  plan(request: SplitRequest, replicas: Iterable<Replica>): AdminResponse {
    const { store } = this.#meta;
    const group = namedShard(store.groups(), request.group);
    const error = errorWith(store.groups(), group);
    if (error !== undefined) return rejection(Code.INVALID_ARGUMENT, error);
    const shard = [...replicas].find((one) => one.group === group && one.isSettled);
    if (!shard) return rejection(Code.NOT_LEADER, `this node does not lead shard ${group}`);
    const { clock, memory } = this.#parts;
    return planSplit(store, shard.store, { ...request, group }, clock.wallMs(), memory);
  }

  #partCount({ into }: Pick<SplitRequest, 'into'>): number {
    const isFirst = shardsOf(this.#meta.store.groups()).length === 1;
    return into || (isFirst ? Math.max(2, this.#ableNodes().length) : 2);
  }

  #controlFor({ group, isAutomatic, ...call }: SplitCall, nodeUids: readonly string[]): ControlOp {
    const { store } = this.#meta;
    const shards = shardsOf(store.groups()).length;
    const into = this.#partCount(call);
    // A split that the cluster would have made without its hold is not the operator's choice.
    const isDue =
      shards === 1 &&
      call.into === 0 &&
      this.#ableNodes().length > store.settings().replicationFactor;
    const choice = {
      shardsMin: isAutomatic || isDue ? shardsMin(store) : shards + into - 1,
      nodesMax: 0,
    };
    const reused = this.#reusable().slice(0, into - 1);
    // With `isAutomatic`, the state machine rejects the split if automatic ones have been disabled.
    const optional = { ...(isAutomatic && { isAutomatic }), ...(reused.length > 0 && { reused }) };
    return { kind: 'splitGroup', group, into, nodeUids, choice, ...optional };
  }

  /** The retired shards that have a leader. */
  #reusable(): readonly TargetShard[] {
    const { clock, reported } = this.#parts;
    return retiredGroups(this.#meta.store.groups()).flatMap((group) => {
      const report = settledReport(reported(group), 0, clock.nowMs());
      return report === undefined ? [] : { group, revision: report.revision };
    });
  }

  /**
   * The nodes for the new shards' first replicas: the source's nodes, because migration needs a
   * node that leads both.
   */
  #hostsFor(group: number): readonly NodeRecord[] {
    const { store } = this.#meta;
    if (group !== 0) return hostsOf(store, group).filter(({ leaving }) => !leaving);
    const { voters } = this.#meta.raft.status().configurationCommitted;
    const able = this.#ableNodes().filter(({ replicaId }) => voters.includes(replicaId));
    const self = able.filter(({ replicaId }) => replicaId === this.#meta.replicaId);
    const hosts = [...self, ...able.filter((node) => !self.includes(node))];
    return hosts.slice(0, this.#votersWanted());
  }

  /**
   * The voter count for new shards: the meta group's, capped at the replication factor and rounded
   * down to odd. With fewer, a node loss that the meta group survives could stop a shard
   * permanently.
   */
  #votersWanted(): number {
    const { raft, store } = this.#meta;
    const { voters } = raft.status().configurationCommitted;
    const most = Math.min(voters.length, store.settings().replicationFactor);
    return most % 2 === 0 ? most - 1 : most;
  }

  /**
   * The responsive nodes that are not leaving, and that have either caught up or are joining with
   * their snapshot delayed until after the split.
   */
  #ableNodes(): readonly NodeRecord[] {
    const { raft, replicaId, store } = this.#meta;
    const settled = raft.ablePeers().filter((peer) => peer.state === 'replicate');
    const able = new Set([replicaId, ...settled.map((peer) => peer.replicaId)]);
    for (const joiner of waitingJoiners(this.#meta)) able.add(joiner);
    return store.nodes().filter((node) => able.has(node.replicaId) && !node.leaving);
  }

  #progress({ group, id = 0, parts }: Split): Progress {
    const all = parts.reduce((sum, { end, first }) => sum + end - first, 0);
    const reports = parts.map((part) => this.#parts.reported(part.group));
    const { slots } = this.#meta.store.groups();
    const had = slots.filter((one) => one === parts[0]?.group).length;
    const moved = reports.reduce((sum, reported) => sum + (reported?.slots ?? had), -had);
    // Reports from an earlier merge and split of the same shards could show the same slots.
    const isCurrent = [...reports, this.#parts.reported(group)].some(
      (one) => (one?.reshard ?? 0) >= id,
    );
    const isIdle = isCurrent && reports.every((reported) => reported?.isMovingSlots === false);
    return { moved, all, isOver: moved === all && isIdle && this.#hasReleasedSlots(group, all) };
  }

  /** Whether the source group has given away all migrated slots and deleted their keys. */
  #hasReleasedSlots(group: number, given: number): boolean {
    const { slots } = this.#meta.store;
    if (group === 0) return slots.count === 0 && !isMoving(slots.state);
    const had = this.#meta.store.groups().slots.filter((one) => one === group).length;
    const reported = this.#parts.reported(group);
    return reported?.isMovingSlots === false && reported.slots === had - given;
  }
}

/** The shard with the most slots, or undefined if there are enough shards for this many nodes. */
export function groupToSplit(
  slots: SlotMap,
  nodes: number,
  replicationFactor: number,
): number | undefined {
  const counts = new Map<number, number>();
  for (const group of slots) counts.set(group, (counts.get(group) ?? 0) + 1);
  if (nodes <= replicationFactor || nodes <= counts.size) return undefined;
  const [most] = [...counts].sort(([a, held], [b, other]) => other - held || a - b);
  return most?.[0];
}

function describeMigration(groups: GroupsState): string {
  const into = mergeTarget(groups);
  const change = into === undefined ? 'split' : `merged into shard ${into}`;
  return `shard ${groups.split?.group} is being ${change}`;
}

function errorWith(groups: GroupsState, group: number): string | undefined {
  const { count, slots, split } = groups;
  if (group >= count) return `there is no shard ${group}: shards are 0 to ${count - 1}`;
  if (isKeyMove(split)) return 'cluster.key_groups is still changing: wait until it finishes';
  if (split !== undefined) {
    const change = mergeTarget(groups) === undefined ? 'split' : 'merged';
    return `shard ${split.group} is still being ${change}: wait until it finishes`;
  }
  if (slots.includes(group)) return undefined;
  return `shard ${group} owns none of the ${SLOT_COUNT} key slots: see cashe groups`;
}
