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
  readonly #asked: Map<number, number> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  asked(request: SessionRequest): void {
    if (request.kind !== 'read' || request.consistency === Consistency.STALE) return;
    const asked = this.#world.groups.at(request.group);
    if (asked !== undefined) {
      this.#asked.set(request.transmission, asked.ledger.counts().revision);
    }
  }

  answered(response: SessionResponse): void {
    if (response.kind !== 'read') return;
    const { transmission, revision, code } = response;
    const known = this.#asked.get(transmission);
    this.#asked.delete(transmission);
    if (known === undefined || code !== Code.OK || revision >= known) return;
    const text = `a read was served at revision ${revision}, but was sent after revision ${known}`;
    this.#world.fail(new SimulationFailure('safety', text));
  }
}
