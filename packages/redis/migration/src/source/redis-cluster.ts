/** Finds the current primaries of a Redis Cluster, by asking each of them for its view. */
import { REDIS_SLOT_COUNT, redisSlotOf } from '@cashe/codec';
import { type ClusterNode, nodesOf } from './cluster-nodes.js';
import type { Connections } from './connections.js';
import { type Layout, type Locator, stateOf } from './layout.js';
import { NotReady, nameOf, textOf } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';

type View = readonly ClusterNode[];

export class RedisCluster implements Locator {
  readonly #url: RedisUrl;
  readonly #connections: Connections;
  /** The node at the user's URL, which may work where the node's own address does not. */
  #entryId: string | undefined;
  #view: View = [];
  /** The IDs of the nodes to which slots are moving. They have keys before they have a slot. */
  #receivers = new Set<string>();
  #isOutdated = true;

  constructor(url: RedisUrl, connections: Connections) {
    this.#url = url;
    this.#connections = connections;
  }

  async locate(): Promise<Layout> {
    if (this.#isOutdated) await this.#askAll();
    this.#isOutdated = true;
    const atMs = performance.now();
    const primaries = this.#primaries();
    if (primaries.length === 0) throw new NotReady('no node of the cluster has slots');
    const urls = primaries.map((node) => this.#urlOf(node));
    const servers = await Promise.all(urls.map((url) => stateOf(this.#connections, url)));
    // Read the roles after the offsets: an offset is valid only if its node is still a primary.
    const views = await Promise.all(urls.map((url) => this.#viewAt(url)));
    const replaced = servers.find(
      ({ primary }, at) => primary !== undefined || idIn(views[at]!) !== primaries[at]!.id,
    );
    if (replaced !== undefined)
      throw new NotReady(`${nameOf(replaced.url)} is no longer a primary`);
    this.#adopt(views);
    const idsOf = (nodes: View): string =>
      nodes
        .map(({ id }) => id)
        .sort()
        .join();
    const agrees =
      new Set(views.map(slotsText)).size === 1 && idsOf(primaries) === idsOf(this.#primaries());
    this.#isOutdated = false;
    const owners = new Uint16Array(REDIS_SLOT_COUNT);
    for (const [at, view] of views.entries()) {
      for (const range of rangesOf(view.find(({ isConnected }) => isConnected)!)) {
        const [first = 0, last = first] = range.split('-').map(Number);
        owners.fill(at, first, last + 1);
      }
    }
    return {
      servers,
      atMs,
      doubt: agrees ? undefined : 'the primaries of the cluster report different slot maps',
      ownerOf: (key) => servers[owners[redisSlotOf(key)] ?? 0]!,
    };
  }

  /** After a failure, a replica may be the only node that knows the new primary. */
  async #askAll(): Promise<void> {
    const others = this.#view.filter(({ id, port }) => id !== this.#entryId && port > 0);
    const urls = [this.#url, ...others.map((node) => this.#urlOf(node))];
    const results = await Promise.allSettled(urls.map((url) => this.#viewAt(url)));
    const views = results.flatMap((result) =>
      result.status === 'fulfilled' ? [result.value] : [],
    );
    const entry = results[0]!;
    if (entry.status === 'rejected' && views.length === 0) throw entry.reason;
    this.#entryId = entry.status === 'fulfilled' ? idIn(entry.value) : undefined;
    this.#adopt(views);
  }

  /** A failover or a slot move gives the new owner the highest epoch. */
  #adopt(views: readonly View[]): void {
    const epochOf = (view: View): number =>
      Math.max(...view.map(({ epoch, slots }) => (slots ? epoch : -1)));
    this.#view = views.reduce((best, view) => (epochOf(view) > epochOf(best) ? view : best));
    const moves = views.flat().flatMap(({ slots }) => [...slots.matchAll(/->-(\w+)\]/g)]);
    this.#receivers = new Set(moves.map(([, id]) => id!));
  }

  #primaries(): View {
    return this.#view.filter((node) => rangesOf(node).length > 0 || this.#receivers.has(node.id));
  }

  #urlOf({ id, host, port }: ClusterNode): RedisUrl {
    return id === this.#entryId ? this.#url : { ...this.#url, host, port };
  }

  async #viewAt(url: RedisUrl): Promise<View> {
    const reply = await this.#connections.probe(url, (redis) => redis.call('CLUSTER', 'NODES'));
    return nodesOf(textOf(reply), url.host);
  }
}

function idIn(view: View): string | undefined {
  return view.find(({ isConnected }) => isConnected)?.id;
}

/** Omits the slots that are moving, which are listed in square brackets. */
function rangesOf({ slots }: ClusterNode): string[] {
  return slots.split(' ').filter((range) => /^\d/.test(range));
}

function slotsText(view: View): string {
  return view
    .flatMap((node) => rangesOf(node).map((range) => `${range} ${node.id}`))
    .sort()
    .join();
}
