/**
 * Linearizable reads where they are answered (R4): from a state that holds everything any replica
 * had applied when the read was sent. Stricter than what the values show, which may be the same.
 */
import { Code, Consistency, type SessionRequest, type SessionResponse } from '@cashe/codec';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

export class FreshCheck {
  readonly #world: World;
  /** The group's revision when the batch was sent, by transmission. */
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
    const text = `a read is answered at revision ${revision}, ${known} was known when it was sent`;
    this.#world.fail(new SimulationFailure('safety', text));
  }
}
