/**
 * Checks that a linearizable read is served from a revision at least as high as any replica had
 * applied when the read was sent. This catches stale reads even if the value is unchanged.
 */
import { Code, Consistency, type SessionRequest, type SessionResponse } from '@cashe/codec';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

export class FreshCheck {
  readonly #world: World;
  /** Maps a read's transmission number to the shard's revision when it was sent. */
  readonly #pending: Map<number, number> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  onRequest(request: SessionRequest): void {
    if (request.kind !== 'read' || request.consistency === Consistency.STALE) return;
    const watched = this.#world.groups.at(request.group);
    if (watched !== undefined) {
      this.#pending.set(request.transmission, watched.ledger.counts().revision);
    }
  }

  onResponse(response: SessionResponse): void {
    if (response.kind !== 'read') return;
    const { transmission, revision, code } = response;
    const known = this.#pending.get(transmission);
    this.#pending.delete(transmission);
    if (known === undefined || code !== Code.OK || revision >= known) return;
    const text = `a read was served at revision ${revision}, but was sent after revision ${known}`;
    this.#world.fail(new SimulationFailure('safety', text));
  }
}
