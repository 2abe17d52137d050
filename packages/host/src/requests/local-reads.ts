/**
 * Reads that this node's own frontends pass as objects. They are served by the local replica of
 * their shard, or declined. See docs/internals/reads.md#linearizable-reads.
 */

import {
  Code,
  DecodedOp,
  type KeyGroups,
  type Op,
  type Origin,
  opRule,
  type ReadResponse,
  type ReadResult,
  validateKey,
} from '@cashe/codec';
import type { LongRead } from '../commands/long-read.js';
import { Queries, STEPS_PER_OP } from '../commands/queries.js';
import type { Attempt } from '../reads/read-attempt.js';
import type { PendingRead, ReadView } from '../reads/read-queue.js';
import { BARRIER } from '../reads/reads.js';
import type { Replica } from '../replica/replica.js';
import type { LocalRead } from './calls.js';
import { mayFollowerServe, needsLeader } from './follower-reads.js';

type LocalCommands = Extract<LocalRead, { readonly kind: 'commands' }>;

/** Submits the read to the local replica of its shard. Returns false if that cannot serve it. */
export function submitLocalRead(replicas: ReadonlyMap<number, Replica>, read: LocalRead): boolean {
  const meta = replicas.get(0);
  if (meta === undefined) return false;
  const { count, slots } = meta.store.groups();
  const { groups } = meta.store.slots.keys;
  if (read.kind === 'commands') {
    const replica = count === 1 ? meta : replicas.get(slots[slotOf(read, groups)]!);
    if (replica === undefined) return false;
    if (!replica.leads && (!replica.reads.servesAsFollower || needsLeader(read.request)))
      return false;
    return replica.reads.submit(new CommandRead(read));
  }
  const group = groupOfOps(read.ops, slots, groups);
  const replica = group === undefined ? undefined : replicas.get(group);
  if (replica === undefined || read.ops.length > replica.limits.batchOpsMax) return false;
  const { origin, deadlineMs, traceparent } = read;
  const ops = read.ops.map(DecodedOp.of);
  if (!replica.leads && !mayFollowerServe(replica, ops)) return false;
  const batch = traceparent === undefined ? BARRIER : { ...BARRIER, traceparent };
  const done = replica.observed(ops, (response: ReadResponse) => read.done(finalResults(response)));
  replica.read({ batch, origin, ops, rejections: [], deadlineMs, done });
  return true;
}

function slotOf({ key, request }: LocalCommands, groups: KeyGroups): number {
  return key === undefined ? 0 : groups.slotOf(key, request.database);
}

/**
 * The group of all the ops' keys. Undefined unless all ops are valid reads of single keys in it.
 */
function groupOfOps(
  ops: readonly Op[],
  slots: ArrayLike<number>,
  groups: KeyGroups,
): number | undefined {
  let group: number | undefined;
  for (const { kind, key } of ops) {
    const { does, isRange } = opRule(kind);
    if (does !== 'read' || isRange || validateKey(key) !== undefined) return undefined;
    const owner = slots[groups.slotOfText(key)];
    if (group !== undefined && owner !== group) return undefined;
    group = owner;
  }
  return group;
}

/** The response's results, or undefined if any op must be sent again. */
function finalResults({ code, results }: ReadResponse): readonly ReadResult[] | undefined {
  const isFinal = (result: ReadResult): boolean =>
    result.code !== Code.RETRY && result.code !== Code.BUSY && result.code !== Code.WRONG_GROUP;
  return code === Code.OK && results.every(isFinal) ? results : undefined;
}

/** Read-only Redis commands, whose request and replies are never encoded. */
class CommandRead implements PendingRead {
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly opCount = 1;
  readonly #read: LocalCommands;
  #long: LongRead | undefined;

  constructor(read: LocalCommands) {
    this.origin = read.origin;
    this.deadlineMs = read.deadlineMs;
    this.#read = read;
  }

  serve(view: ReadView): Attempt {
    const { access, commands } = view;
    const isOwned = commands.ownsKey(this.#read.key, this.#read.request.database);
    // Decline, so that the read gets its redirect or its permission error as a batch.
    if (!isOwned || !access.mayUseKeys(this.origin)) {
      this.fail();
      return 'served';
    }
    const { request } = this.#read;
    const waiting = this.#long?.wait();
    if (waiting !== undefined) return waiting;
    const queries = new Queries(view, this.origin, this.#long?.run);
    const result = queries.evaluate(request);
    view.budget.opsLeft -= 1 + queries.steps / STEPS_PER_OP;
    if (queries.needsLongRun) {
      this.#long = commands.longRead(this.origin);
      return 'waiting';
    }
    if (queries.metUnloggedExpiry) return 'unloggedExpiry';
    commands.served(request, this.#read.startedMs);
    this.#read.done(result);
    return 'served';
  }

  fail(): void {
    this.#long?.cancel();
    this.#read.done(undefined);
  }
}
