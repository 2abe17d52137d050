/**
 * Decides whether the coordinator evaluates a span's units itself, or leaves that to the shards.
 */
import { type Bytes, type CommandUnit, detached } from '@cashe/codec';
import type { Division } from '../division.js';
import type { CoordinatedRequest } from '../span.js';

const SCRIPTS_MAX = 1024;
/** A digest has this length, and a function's name rarely more. */
const NAME_BYTES_MAX = 40;

export class GatheringChoice {
  /** The scripts that have needed gathering although their listed keys are in one shard. */
  readonly #crossing = new Set<Bytes>();

  /**
   * A pipeline's script is tried in its shard unless it is known to need others, because its sender
   * runs it again by itself if that fails.
   */
  needsGathering(requests: readonly CoordinatedRequest[], divided: readonly Division[][]): boolean {
    let isNeeded = false;
    for (const [at, { request }] of requests.entries()) {
      for (const [index, { isSpread, maySpread }] of divided[at]!.entries()) {
        // Only a gathered unit has its whole reply in time to record it with its writes.
        isNeeded ||= isSpread || request.units[index]!.idempotency !== undefined;
        isNeeded ||= request.units[index]!.scope !== undefined;
        if (isSpread || !maySpread) continue;
        const unit = request.units[index]!;
        const hasCrossed = request.units.length === 1 || unit.scope !== undefined;
        if (hasCrossed && !unit.isTransaction) this.#remember(scriptOf(unit));
        isNeeded ||= request.units.length === 1 || this.#crossing.has(scriptOf(unit));
      }
    }
    return isNeeded;
  }

  #remember(script: Bytes): void {
    if (this.#crossing.has(script)) return;
    if (this.#crossing.size >= SCRIPTS_MAX) this.#crossing.clear();
    this.#crossing.add(detached(script));
  }
}

function scriptOf({ commands }: CommandUnit): Bytes {
  return commands[0]?.[1]?.slice(0, NAME_BYTES_MAX) ?? '';
}
