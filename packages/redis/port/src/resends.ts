/**
 * Many clients resend by themselves after TRYAGAIN. A connection gets that error only if its
 * client's resend can neither repeat a write, nor change the order on a key, nor drop a WATCH.
 * See docs/internals/commands.md#errors-that-clients-retry.
 *
 * A command that exceeds the input quota fails before the later commands have arrived, so the node
 * cannot check them. If the client resends whole pipelines, the node therefore also fails the
 * writes that directly follow.
 */

import { type Bytes, binaryOfReply } from '@cashe/codec';
import { execAbort, listedKeys, REGROUPING } from '@cashe/commands';
import type { CallFailure } from '@cashe/engine/handlers';
import type { PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';

/** The defaults of the ioredis cluster client, in whose place the node resends. */
export const RESENDS_MAX = 16;
export const RESEND_DELAY_MS = 100;

/**
 * No known client resends after UNKNOWN, REPLYLOST, BUSY or OOM. CLUSTERDOWN and MASTERDOWN are
 * replies only to topology queries.
 */
const RETRIED = /^-(?:TRYAGAIN|LOADING) /;

function libraryOf({ libraryName, port }: PipelineOwner): Bytes {
  return libraryName || port.assumedLibrary;
}

export function isIoredis(owner: PipelineOwner): boolean {
  return /^io(redis|valkey)/.test(libraryOf(owner));
}

export function isRedisPy(owner: PipelineOwner): boolean {
  return /^(redis|valkey)-py/.test(libraryOf(owner));
}

/**
 * On the ordinary port, a connection belongs to a cluster client if it has sent a CLUSTER command.
 * Such a client may load its map on one connection and send its commands on others, so CLUSTER
 * SLOTS and SHARDS count for all connections with the same host, principal and library.
 */
export function isClusterClient(owner: PipelineOwner): boolean {
  const { clusterMap, hasAskedCluster, port } = owner;
  if (clusterMap !== undefined) return true;
  return (
    port.hasClusterClients ?? (hasAskedCluster || port.mapReaders.addedMs(owner) !== undefined)
  );
}

/**
 * The commands that the client resends. An unknown client may be go-redis, which resends whole
 * pipelines.
 */
export function resentBy(owner: PipelineOwner): 'nothing' | 'commands' | 'pipelines' {
  const library = libraryOf(owner);
  if (library.startsWith('node-redis')) return 'nothing';
  if (!isIoredis(owner) && !isRedisPy(owner)) return 'pipelines';
  return isClusterClient(owner) ? 'commands' : 'nothing';
}

/** Turns an error that the client would retry into one that it reports. Other replies stay. */
export function withoutResend(reply: Bytes, owner: PipelineOwner): Bytes {
  if (!RETRIED.test(reply) || resentBy(owner) === 'nothing') return reply;
  return `-NOTRUN ${reply.slice(1)}`;
}

/** Whether the unit has a TRYAGAIN of this cluster. A script's own keeps the script's writes. */
export function isRejected({ hasFailed, isScripting, reply }: PendingUnit): boolean {
  if (typeof reply !== 'string' || reply[0] !== '-' || !reply.startsWith('-TRYAGAIN '))
    return false;
  return hasFailed || !isScripting || reply.startsWith(REGROUPING, 1);
}

/** Replaces each unsafe TRYAGAIN among the first `count` units, whose replies are due. */
export function replaceUnsafeErrors(
  units: readonly PendingUnit[],
  count: number,
  owner: PipelineOwner,
): void {
  const resendsPipelines = resentBy(owner) === 'pipelines';
  const racing = racingResends(units, owner);
  // The keys of the later units that have run or still may.
  const [used, written] = [new KeySet(), new KeySet()];
  for (let at = units.length - 1; at >= 0; at--) {
    const unit = units[at]!;
    unit.hasFailed ||= isRejected(unit);
    written.hasAll ||= unit.deferred?.some(({ mayPublish }) => mayPublish) === true;
    if (!isRejected(unit)) {
      used.add(unit);
      if (unit.isReadOnly && !unit.mayPublish) continue;
      written.add(unit);
      written.hasAll ||= resendsPipelines;
    } else if (at < count && unit.watches.length > 0) {
      // A client would resend the transaction without its WATCH.
      unit.reply = `-${execAbort(binaryOfReply(unit.reply!).slice(1))}`;
    } else if (at < count && unit.done === undefined) {
      const isOvertaken =
        racing.has(unit) || written.overlaps(unit) || (!unit.isReadOnly && used.overlaps(unit));
      const isUnsafe = isOvertaken || owner.hasMoreCommands || unit.resendCount >= RESENDS_MAX;
      if (isUnsafe) unit.reply = withoutResend(binaryOfReply(unit.reply!), owner);
    }
  }
}

/**
 * The rejected units whose resends could swap places on a key that one of them writes. ioredis
 * sends each to a random primary, and only the cluster port lists more than one.
 */
function racingResends(units: readonly PendingUnit[], owner: PipelineOwner): Set<PendingUnit> {
  const racing = new Set<PendingUnit>();
  if (owner.clusterMap === undefined || !isIoredis(owner)) return racing;
  const resent = units.filter((unit) => isRejected(unit) && unit.watches.length === 0);
  for (const inOrder of [resent, resent.toReversed()]) {
    const [used, written] = [new KeySet(), new KeySet()];
    for (const unit of inOrder) {
      if ((unit.isReadOnly ? written : used).overlaps(unit)) racing.add(unit);
      used.add(unit);
      if (!unit.isReadOnly) written.add(unit);
    }
  }
  return racing;
}

/**
 * Whether the node resends a shed request itself, and counts that. While ioredis waits to resend a
 * command it sends newer ones, which no reply can hold back. Known limit: if a shard has no leader
 * or the client is not recognized, a command that was not awaited can be overtaken.
 */
export function takeResend(
  units: readonly PendingUnit[],
  { code, outcome }: CallFailure,
  owner: PipelineOwner,
): boolean {
  if (code !== 'DEADLINE_EXCEEDED' && code !== 'RESOURCE_EXHAUSTED') return false;
  if (outcome !== 'notCommitted' && units.some((unit) => !unit.isReadOnly)) return false;
  if (owner.isClosing || !isIoredis(owner)) return false;
  if (resentBy(owner) === 'nothing' || units[0]!.done !== undefined) return false;
  // A shard that is down must not hold back the replies of the others.
  const { calls } = owner.port.dispatcher;
  const isDown = calls.leaders().some((one) => !one.nodeId || !calls.seemsAvailable(one.group));
  if (isDown) return false;
  const isLast = units[0]!.resendCount >= RESENDS_MAX;
  for (const unit of units) {
    unit.resendCount = isLast ? RESENDS_MAX : unit.resendCount + 1;
    unit.deadline = undefined;
  }
  return !isLast;
}

/** The keys of some units. A unit that lists no key may use any. */
class KeySet {
  hasAll = false;
  readonly #keys = new Set<Bytes>();

  add({ commands, key }: PendingUnit): void {
    this.hasAll ||= key === undefined;
    if (this.hasAll) return;
    for (const args of commands) for (const one of listedKeys(args)) this.#keys.add(one);
  }

  overlaps({ commands, key }: PendingUnit): boolean {
    if (this.hasAll || this.#keys.size === 0) return this.hasAll;
    if (key === undefined) return true;
    return commands.some((args) => listedKeys(args).some((one) => this.#keys.has(one)));
  }
}
