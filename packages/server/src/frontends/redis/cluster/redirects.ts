/**
 * Decides which of a connection's commands get MOVED. Any node can run any command, so a redirect
 * is sent only where the client can follow it without harm.
 */
import { type Bytes, type CommandArgs, REDIS_SLOT_SHIFT, redisSlotOf } from '@cashe/codec';
import { type Command, isWrite, keysOf } from '@cashe/commands';
import type { Client } from '../client.js';
import type { Transaction, Watches } from '../transaction.js';
import type { ClusterMap, Targets } from './cluster-map.js';

interface Redirected extends Pick<Client, 'database' | 'libraryName' | 'replyMode'> {
  readonly transaction: Transaction | undefined;
  readonly watches: Watches | undefined;
}

export class Redirects {
  /** Set by READONLY. */
  servesAllReads = false;
  /** Overrides READONLY until one redirect has made the client reload its map. */
  isReloadDue = false;
  readonly #map: Pick<ClusterMap, 'targets'>;
  readonly #client: Redirected;
  #targets: Targets = [];
  #commandCount = 0;

  constructor(map: Pick<ClusterMap, 'targets'>, client: Redirected) {
    this.#map = map;
    this.#client = client;
  }

  /**
   * Commands that arrive together see one map. Otherwise a write could run here, and overtake an
   * earlier one on its key that was redirected.
   */
  startBurst(): void {
    this.#targets = this.#map.targets();
    this.#commandCount = 0;
  }

  /** `isLast` is true if no input follows the command. */
  errorFor(command: Command | undefined, args: CommandArgs, isLast: boolean): Bytes | undefined {
    this.#commandCount += 1;
    if (command === undefined || this.#targets.length === 0) return undefined;
    const { find, first } = command.keys;
    const key = find === undefined && first > 0 ? args[first] : keysOf(command, args)[0];
    if (key === undefined) return undefined;
    const slot = redisSlotOf(key);
    const target = this.#targets[slot >> REDIS_SLOT_SHIFT];
    if (target === undefined || this.#mustRun(command, args, isLast)) return undefined;
    this.isReloadDue = false;
    return `MOVED ${slot} ${target.host}:${target.port}`;
  }

  #mustRun(command: Command, args: CommandArgs, isLast: boolean): boolean {
    const { database, libraryName, replyMode, transaction, watches } = this.#client;
    // The client would miss the redirect, or lose state of this connection by following it.
    if (replyMode !== 'on' || database !== 0 || watches !== undefined) return true;
    // The first key decides for a whole transaction.
    if (transaction && (!transaction.unit || transaction.unit.key !== undefined)) return true;
    // A transaction behind a redirected WATCH would run without its condition.
    if (command.name === 'watch' && !isLast) return true;
    // ioredis passes MOVED on to the application if a pipeline has keys of several slots.
    if (libraryName.startsWith('ioredis') && (!isLast || this.#commandCount > 1)) return true;
    if (command.group === 'pubsub') return true;
    return this.servesAllReads && !this.isReloadDue && !isWrite(command, args);
  }
}
