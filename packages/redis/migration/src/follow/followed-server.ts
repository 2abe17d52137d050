/** The replication stream of one server, and the scans that its keys still need. */
import { type Bytes, listOf } from '@cashe/codec';
import type { Destination } from '../destination/destination.js';
import type { Page } from '../page.js';
import { addressOf, type Connections } from '../source/connections.js';
import { type RedisKey, unlessRejected } from '../source/key-reader.js';
import type { ServerState } from '../source/layout.js';
import type { LiveSource } from '../source/live-source.js';
import { NotReady, nameOf, type Readable, textOf } from '../source/redis-source.js';
import { ChangedKeys } from './changed-keys.js';
import { LargeKeys } from './large-keys.js';
import { ReplicaLink } from './replica-link.js';

export class FollowedServer {
  readonly changed: ChangedKeys;
  /** The next cursor of each database that is being copied whole. */
  readonly scans: Map<number, Bytes> = new Map();
  state: ServerState;
  /** The stream has a gap, and it is not known yet which databases have keys. */
  needsCopy = false;
  /** The run ID of the server when its stream last had no gap. */
  copiedRunId: string | undefined;
  readonly #link: ReplicaLink;
  readonly #large: LargeKeys;
  readonly #connections: Connections;

  constructor(state: ServerState, source: LiveSource, ca: Buffer | undefined) {
    this.state = state;
    this.changed = new ChangedKeys(state.url.database, async (args) => {
      const redis = await source.connections.to(this.state.url, 0);
      const keys = await redis.call('COMMAND', 'GETKEYS', ...args).catch(unlessRejected);
      return keys === undefined ? args.slice(1, 2) : listOf(keys).map(textOf);
    });
    this.#link = new ReplicaLink(state.url, {
      ca,
      isMonitored: () => source.layout.isMonitored === true,
      onGap: () => this.changed.restart(),
      onCommand: (args, offset) => this.changed.add(args, offset),
    });
    this.#connections = source.connections;
    this.#large = new LargeKeys(this.changed.edits, (offset) => this.#link.reach(offset));
  }

  isAt({ url }: ServerState): boolean {
    return addressOf(url) === addressOf(this.state.url);
  }

  /** Whether the other server has this one's stream, as a promoted replica does. */
  isContinuedBy({ streamIds }: ServerState): boolean {
    return streamIds.includes(this.#link.id);
  }

  update(state: ServerState): void {
    if (!this.isAt(state)) this.#link.moveTo(state.url);
    // A cursor means nothing to another process.
    if (state.runId !== this.state.runId)
      for (const database of this.scans.keys()) this.scans.set(database, '0');
    this.state = state;
  }

  /** Resolves once the snapshot has been skipped. */
  connected(): Promise<void> {
    return this.#link.reach(0);
  }

  /** Resolves once `changed` has every write that `state` counts. */
  async catchUp(): Promise<void> {
    await this.connected();
    const { url, streamIds, offset } = this.state;
    if (this.#link.id !== streamIds[0]) {
      this.#link.moveTo(url);
      throw new NotReady(`${nameOf(url)} has started another replication stream`);
    }
    await this.#link.reach(offset);
    if (this.state.isShuttingDown) this.#link.allowShutdown();
  }

  /** Reads a whole key, so that `applyEdits` can continue from there if the key is large. */
  async *pagesOf(
    redis: Readable,
    database: number,
    source: RedisKey,
    isScan: boolean,
    onLoss: (what: string) => void,
  ): AsyncGenerator<Page> {
    const node = await this.#connections.to(this.state.url, database);
    yield* this.#large.pagesOf({ node, redis, isScan }, database, source, onLoss);
  }

  /** Resolves to false if the key must be copied whole instead. */
  async applyEdits(destination: Destination, database: number, key: Bytes): Promise<boolean> {
    const redis = await this.#connections.to(this.state.url, database);
    return this.#large.update(redis, destination, database, key);
  }

  close(): void {
    this.#link.close();
  }
}
