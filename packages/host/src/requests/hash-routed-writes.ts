/**
 * Serves the writes of clients that ignore key groups. Such a client has one route per hash slot,
 * although the slot's keys are now in several shards. See
 * docs/internals/sharding.md#clients-that-ignore-key-groups.
 */
import {
  type Bytes,
  bytesOfBinary,
  COORDINATOR_KEY,
  Code,
  type CommandRequest,
  DecodedOp,
  opRule,
  SLOT_COUNT,
  STALLING_BYTES_MIN,
  slotOfBinary,
  slotOfKeyAt,
} from '@cashe/codec';
import { fansOut, listedKeys } from '@cashe/commands';
import { requestOf } from '../commands/replica-commands.js';
import type { Replica } from '../replica/replica.js';
import type { QueuedWrite } from '../writes/writes.js';

type Leader = Pick<Replica, 'commands' | 'group' | 'store'>;

interface Redirect {
  readonly to: number;
  /** The client orders a command or transaction with all calls on its slots, whatever their key. */
  readonly isWholeSlot: boolean;
}

/** The redirects of one batch, by hash slot. */
type Redirects = Map<number, Redirect>;

/** The oldest redirects beyond this number are forgotten. They matter only for a round trip. */
const REDIRECTS_MAX = 32_768;

export class HashRoutedWrites {
  readonly #leader: Leader;
  /** By principal, session and sequence number, oldest first. */
  readonly #batches = new Map<string, Redirects>();
  #count = 0;

  constructor(leader: Leader) {
    this.#leader = leader;
  }

  /**
   * Sends an MSET or DEL that spans shards to the coordinator. Also redirects each op that follows
   * a redirected one on its hash slot, or the client would fail the earlier op as overtaken.
   */
  route(write: QueuedWrite): QueuedWrite {
    const { group, store } = this.#leader;
    if (!store.slots.isPartial || store.slots.count === SLOT_COUNT) return write;
    const own: Redirects = new Map();
    // SDK 0.3.0 fails no overtaken write, and its reads would miss one that the owner sent away.
    const unheard = write.batch.repeatsEarlyReads ? [...this.#earlierRedirects(write), own] : [];
    const targets = new Map<number, number>();
    const ops = write.ops.map((op, index) => {
      if (op === undefined || opRule(op.kind).isForAll) return op;
      const keys = commandKeysOf(op);
      const slots = [slotOfKeyAt(op.bytes, op.keyStart, op.keyEnd), ...keys.map(slotOfBinary)];
      const isWholeSlot = op.kind === 'execute' || op.kind === 'transaction';
      let to = precedingTarget(unheard, slots, isWholeSlot);
      if (to === undefined && op.request !== undefined && this.#spansShards(op.request, keys)) {
        if (group === 0) return coordinated(op.request);
        to = 0;
      }
      if (to !== undefined) targets.set(index, to);
      to ??= this.#otherOwnerOf(op);
      if (to === undefined) return op;
      for (const slot of slots) if (!own.get(slot)?.isWholeSlot) own.set(slot, { to, isWholeSlot });
      return targets.has(index) ? undefined : op;
    });
    this.#record(nameOf(write, write.batch.sequence), own);
    return withRedirects({ ...write, ops }, targets);
  }

  /** The redirects of the batches whose responses the client did not have when it sent this one. */
  #earlierRedirects(write: QueuedWrite): Redirects[] {
    const { firstOutstanding, sequence } = write.batch;
    const { sessionWindow } = this.#leader.store.settings();
    const length = Math.min(sequence - firstOutstanding, sessionWindow);
    const names = Array.from({ length }, (_, at) => nameOf(write, firstOutstanding + at));
    return names.flatMap((name) => this.#batches.get(name) ?? []);
  }

  #record(name: string, redirects: Redirects): void {
    if (redirects.size === 0 || this.#batches.has(name)) return;
    this.#batches.set(name, redirects);
    this.#count += redirects.size;
    if (this.#count <= REDIRECTS_MAX) return;
    for (const [oldest, { size }] of this.#batches) {
      if (this.#count <= REDIRECTS_MAX / 2) break;
      this.#batches.delete(oldest);
      this.#count -= size;
    }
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
    const owned = slots.filter((slot) => store.slots.state.map[slot] === group).length;
    if (owned > 0 || group !== 0) return owned > 0 && owned < slots.length;
    // The meta group's map changes only at the end of a migration.
    const { slots: owners, split } = store.groups();
    return split !== undefined || slots.some((slot) => owners[slot] !== owners[slots[0]!]);
  }
}

function nameOf({ batch, origin }: QueuedWrite, sequence: number): string {
  return `${batch.session} ${sequence} ${origin.principal}`;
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
  isWholeSlot: boolean,
): number | undefined {
  for (const redirects of batches) {
    for (const slot of slots) {
      const earlier = redirects.get(slot);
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
