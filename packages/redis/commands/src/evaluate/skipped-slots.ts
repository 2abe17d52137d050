/**
 * Keeps the order within a batch of one client: once a command has not run, the later ones on its
 * slots are skipped too, and the client resends them all. See
 * docs/internals/requests.md#order-of-calls.
 */
import { type CommandRequest, type KeyGroups, noKeyGroups, slotOfBinary } from '@cashe/codec';
import { isWrite } from '../command.js';
import { copyLibrariesCommand } from '../scripts/libraries.js';
import { commandNamed } from '../table.js';
import { waiterIdOf } from '../woken.js';
import type { EvaluatedRequest } from './evaluator.js';
import { listedKeys } from './listed-keys.js';

export class SkippedSlots {
  readonly #slots = new Set<number>();
  readonly #groups: KeyGroups;
  #routed: readonly number[] = [];
  #hasAll = false;

  constructor(groups: KeyGroups = noKeyGroups) {
    this.#groups = groups;
  }

  /**
   * Names the slot by which the client has routed the next request. Its keys have another one if
   * the client still uses a key group that has been removed.
   */
  routedBy(slot: number | undefined): void {
    this.#routed = slot === undefined ? [] : [slot];
  }

  /** Whether a write on all keys is unfinished, so that nothing may follow it. */
  get hasAll(): boolean {
    return this.#hasAll;
  }

  /** Returns true if the request must be skipped, because an earlier one on its slots was. */
  skips(request: CommandRequest): boolean {
    if (this.#hasAll) return true;
    if (this.#slots.size === 0) return false;
    const isBehind =
      writesAllKeys(request) || this.#slotsOf(request).some((slot) => this.#slots.has(slot));
    if (isBehind) this.evaluated(request);
    return isBehind;
  }

  /**
   * Without a result, none of the request's units has run. With `hasOtherShards`, the client has
   * yet to take a write on all keys to those.
   */
  evaluated(
    request: CommandRequest,
    result?: Pick<EvaluatedRequest, 'hasForeignKey' | 'replies'>,
    hasOtherShards = false,
  ): void {
    const { units } = request;
    if (hasOtherShards) this.#hasAll ||= writesAllKeys(request);
    // The client sends a unit that needs other shards again, in parts or to the coordinator.
    if (result?.replies.length === units.length && !result.hasForeignKey) return;
    // The attempt of a blocking command may take effect after later calls.
    if (units.some((unit) => waiterIdOf(unit) !== undefined)) return;
    this.#hasAll ||= writesAllKeys(request);
    for (const slot of this.#slotsOf(request)) this.#slots.add(slot);
  }

  /** A request without keys is routed to slot 0. The client may or may not know the key groups. */
  #slotsOf({ database, units }: CommandRequest): number[] {
    const keys = units.flatMap(({ commands }) => commands.flatMap(listedKeys));
    const own = keys.flatMap((key) => [slotOfBinary(key), this.#groups.slotOf(key, database)]);
    return keys.length === 0 ? [0] : [...this.#routed, ...own];
  }
}

function writesAllKeys({ units }: CommandRequest): boolean {
  for (const { commands } of units) {
    for (const args of commands) {
      const command = commandNamed(args[0] ?? '');
      if (command?.isGlobal && isWrite(command, args)) return true;
      // The client copies functions to the other shards with this command.
      if (command === copyLibrariesCommand) return true;
    }
  }
  return false;
}
