/**
 * Checks stale reads on the serving node: every result in a batch must match that node's applied
 * state, and a key may be reported missing only if its TTL could have expired.
 */
import {
  Code,
  Consistency,
  decodeOps,
  deriveLimits,
  type Op,
  type ReadResult,
  type SessionRequest,
  type SessionResponse,
  VALUE_BYTES_MAX_DEFAULT,
} from '@cashe/codec';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

const limits = deriveLimits(VALUE_BYTES_MAX_DEFAULT);

interface PendingRequest {
  readonly group: number;
  readonly ops: readonly (Op | undefined)[];
}

export class StaleCheck {
  readonly #world: World;
  readonly #node: SimulatedNode | undefined;
  /** Pending stale reads, by the transmission number that matches a response to its request. */
  readonly #pending: Map<number, PendingRequest> = new Map();

  constructor(world: World, node: SimulatedNode | undefined) {
    this.#world = world;
    this.#node = node;
  }

  onRequest(request: SessionRequest): void {
    if (request.kind !== 'read' || request.consistency !== Consistency.STALE) return;
    const decoded = decodeOps(request.ops, { kind: 'read', limits });
    // A node forwards the read to the leader unless its own replica has caught up since it started.
    const isHere = this.#node?.replicaOf(request.group)?.ageMs() !== undefined;
    if (decoded.kind !== 'ops' || !isHere) return;
    this.#pending.set(request.transmission, { group: request.group, ops: decoded.ops });
  }

  onResponse(response: SessionResponse): void {
    if (response.kind !== 'read') return;
    const pending = this.#pending.get(response.transmission);
    this.#pending.delete(response.transmission);
    if (pending === undefined) return;
    const store = this.#node?.replicaOf(pending.group)?.store;
    if (store === undefined) return;
    for (const [at, result] of response.results.entries()) {
      const op = pending.ops[at];
      if (op !== undefined && hasResponse(result)) this.#check(op, result, store.appliedIndex);
    }
  }

  #check({ kind, key }: Op, { found, revision, version }: ReadResult, index: number): void {
    const { groups, time } = this.#world;
    if (groups.isSplit) return;
    const ledger = groups.ledgerOf(key);
    const state = ledger.at(key, index);
    const isSame = kind !== 'get' || (revision === state?.revision && version === state.version);
    if (found ? state !== undefined && isSame : state === undefined) return;
    if (!found && state !== undefined && state.expireAtMs !== 0) {
      if (index === ledger.index) ledger.ttlCheck.hidden(key, time.nowMs);
      return;
    }
    const reported = `${kind} ${key} @${revision} ${found ? 'found' : 'none'}`;
    const was = state === undefined ? 'nothing' : `revision ${state.revision}`;
    const where = `${this.#node?.nodeId} at entry ${index}`;
    this.#world.fail(
      new SimulationFailure('safety', `stale ${reported}, but ${where} holds ${was}`),
    );
  }
}

function hasResponse({ code }: ReadResult): boolean {
  return code === Code.UNSPECIFIED || code === Code.OK;
}
