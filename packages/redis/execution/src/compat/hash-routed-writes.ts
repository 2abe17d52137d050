/**
 * Serves the writes of SDKs before 0.5.0, which ignore key groups. Such a client has one route per
 * hash slot, although the slot's keys are now in several shards. See
 * docs/internals/sharding.md#clients-that-ignore-key-groups.
 *
 * - An MSET or DEL that spans shards is redirected to the meta group, which coordinates it. The
 *   client's own session there makes it exactly-once.
 * - The client would fail a redirected write if a later call overtook it. So the leader also
 *   redirects its later writes to that slot that are already in flight, if either write is a
 *   command or transaction, and the batch's tag invalidations. SDK 0.3.0 is exempt.
 * - During a migration, a queued write may yet be redirected, so the leader sends back those that
 *   follow it on its hash slot in another key group.
 */
import {
  type Bytes,
  binaryOf,
  bytesOfBinary,
  COORDINATOR_KEY,
  Code,
  type CommandRequest,
  DecodedOp,
  hashTag,
  opRule,
  SLOT_COUNT,
  STALLING_BYTES_MIN,
  slotOfBinary,
  slotOfKeyAt,
} from '@cashe/codec';
import { fansOut, listedKeys } from '@cashe/commands';
import type { QueuedWrite } from '@cashe/host/executor';
import type { CommandReplica } from '../command-replica.js';
import { requestOf } from '../commands/replica-commands.js';
import {
  addRedirect,
  type Redirect,
  type Redirects,
  UnheardRedirects,
} from './unheard-redirects.js';

type Leader = Pick<
  CommandReplica,
  'access' | 'commands' | 'group' | 'isSettled' | 'store' | 'term'
>;

export class HashRoutedWrites {
  readonly #leader: Leader;
  readonly #unheard: UnheardRedirects;

  constructor(leader: Leader) {
    this.#leader = leader;
    this.#unheard = new UnheardRedirects(leader);
  }

  /** Returns undefined if the client must retry, because the leader is too new to decide. */
  route(write: QueuedWrite, isMigrating: boolean): QueuedWrite | undefined {
    const { isSettled, store } = this.#leader;
    const { count, isPartial, keys } = store.slots;
    const hasAllKeys = !isPartial || count === SLOT_COUNT;
    if (hasAllKeys) this.#withholdGroups(write);
    if ((hasAllKeys && !isMigrating) || keys.arePlain) return write;
    const own: Redirects = new Map();
    // SDK 0.3.0 fails no overtaken write, and its reads would miss one that the owner sent away.
    if (!write.batch.repeatsEarlyReads) return this.#redirect(write, [], own, false);
    if (!isSettled) return undefined;
    const earlier = this.#unheard.before(write);
    const routed = this.#redirect(write, earlier && [...earlier, own], own, isMigrating);
    this.#unheard.record(write, own);
    return routed;
  }

  /**
   * Sends an MSET or DEL that spans shards to the coordinator. Also redirects each op that follows
   * an `unheard` redirect on its hash slot, or the client would fail the earlier op as overtaken.
   * Without `unheard`, every op may follow one. Adds the batch's redirects to `own`.
   */
  #redirect(
    write: QueuedWrite,
    unheard: Redirects[] | undefined,
    own: Redirects,
    isMigrating: boolean,
  ): QueuedWrite {
    const { group } = this.#leader;
    const targets = new Map<number, number>();
    let hasRedirect = false;
    const ops = write.ops.map((op, index) => {
      if (op === undefined) return op;
      if (opRule(op.kind).isForAll) {
        // The client would complete an invalidation before it looks at the batch's redirects.
        if (!hasRedirect || !write.batch.repeatsEarlyReads) return op;
        targets.set(index, group);
        return undefined;
      }
      const keys = commandKeysOf(op);
      const slots = [slotOfKeyAt(op.bytes, op.keyStart, op.keyEnd), ...keys.map(slotOfBinary)];
      // A slot may leave or arrive between this decision and the op's execution.
      const groupSlot = isMigrating ? this.#groupSlotOf(op, keys) : undefined;
      const isWholeSlot = isMigrating || op.kind === 'execute' || op.kind === 'transaction';
      let to = unheard
        ? precedingTarget(unheard, slots, { isWholeSlot, groupSlot })
        : (this.#otherOwnerOf(op) ?? group);
      if (to === undefined && op.request !== undefined && this.#spansShards(op.request, keys)) {
        if (group === 0) return coordinated(op.request);
        to = 0;
      }
      if (to !== undefined) targets.set(index, to);
      to ??= this.#otherOwnerOf(op);
      if (to === undefined && !isMigrating) return op;
      hasRedirect ||= to !== undefined;
      const redirect =
        to === undefined ? { to: group, isWholeSlot, groupSlot } : { to, isWholeSlot };
      for (const slot of slots) addRedirect(own, slot, redirect);
      return targets.has(index) ? undefined : op;
    });
    return withRedirects({ ...write, ops }, targets);
  }

  /** The client's keys get a group only if the operator asks for it. */
  #withholdGroups({ ops, origin }: QueuedWrite): void {
    const { access, commands } = this.#leader;
    const learner = commands.keyObserver;
    if (!learner?.hasLearnedGroups) return;
    const authorizer = access.authorizer(origin);
    for (const op of ops) {
      if (op === undefined || opRule(op.kind).isForAll) continue;
      const keys = op.kind === 'execute' ? commandKeysOf(op) : [keyOf(op)];
      for (const key of keys) {
        if (authorizer?.allows('write', key) !== false)
          learner.withholdGroupOf(key, op.request?.database ?? 0);
      }
    }
  }

  #groupSlotOf(op: DecodedOp, [key = keyOf(op)]: readonly Bytes[]): number {
    const { groups } = this.#leader.store.slots.keys;
    return groups.ruleOf(hashTag(key), op.request?.database ?? 0)?.group.slot ?? -1;
  }

  #otherOwnerOf(op: DecodedOp): number | undefined {
    const { commands, group, store } = this.#leader;
    if (op.kind === 'execute') return commands.otherOwnerOf(op, op.request);
    const owner = store.slots.state.map[store.slots.keys.slotAt(op)];
    return owner === group ? undefined : owner;
  }

  #spansShards(request: CommandRequest, keys: readonly Bytes[]): boolean {
    if (keys.length < 2 || !fansOut(request)) return false;
    const { group, store } = this.#leader;
    const slots = keys.map((key) => store.slots.keys.groups.slotOf(key, request.database));
    // After CROSSSLOT, the client can divide keys without a group by itself, and keeps their order.
    if (slots.every((slot, at) => slot === slotOfBinary(keys[at]!))) return false;
    const owned = slots.filter((slot) => store.slots.state.map[slot] === group).length;
    if (owned > 0 || group !== 0) return owned > 0 && owned < slots.length;
    // The meta group's map changes only at the end of a migration.
    const { slots: owners, split } = store.groups();
    return split !== undefined || slots.some((slot) => owners[slot] !== owners[slots[0]!]);
  }
}

function keyOf({ bytes, keyStart, keyEnd }: DecodedOp): Bytes {
  return binaryOf(bytes, keyStart, keyEnd);
}

/** Decodes the op's request, unless that would stall the node. */
function commandKeysOf(op: DecodedOp): Bytes[] {
  if (op.kind !== 'execute' || op.valueEnd - op.valueStart >= STALLING_BYTES_MIN) return [];
  op.request = requestOf(op);
  return op.request?.units.flatMap(({ commands }) => commands.flatMap(listedKeys)) ?? [];
}

function precedingTarget(
  batches: readonly Redirects[],
  slots: readonly number[],
  { groupSlot, isWholeSlot }: Omit<Redirect, 'to'>,
): number | undefined {
  for (const redirects of batches) {
    for (const slot of slots) {
      const earlier = redirects.get(slot);
      if (groupSlot !== undefined && earlier?.groupSlot === groupSlot) continue;
      if (earlier !== undefined && (isWholeSlot || earlier.isWholeSlot)) return earlier.to;
    }
  }
  return undefined;
}

function coordinated(request: CommandRequest): DecodedOp {
  const op = new DecodedOp('execute', bytesOfBinary(COORDINATOR_KEY));
  op.keyEnd = op.bytes.length;
  op.request = request;
  return op;
}

/** The log has no target for a rejected op, so a retry may be sent to group 0, which redirects. */
function withRedirects(write: QueuedWrite, targets: ReadonlyMap<number, number>): QueuedWrite {
  if (targets.size === 0) return write;
  const added = [...targets.keys()].map((index) => ({
    index,
    code: Code.WRONG_GROUP,
    message: '',
  }));
  return {
    ...write,
    rejections: [...write.rejections, ...added].sort((one, other) => one.index - other.index),
    done: (response) => {
      const exceptions = response.exceptions.map((one) => {
        const revision = one.code === Code.WRONG_GROUP ? targets.get(one.index) : undefined;
        return revision === undefined ? one : { ...one, revision };
      });
      write.done({ ...response, exceptions });
    },
  };
}
