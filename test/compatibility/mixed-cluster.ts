/** A full cache of processes, under checked load from both releases' SDKs and Redis clients. */
import { freePorts, transferLeadership, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { FORMAT_VERSION } from '@cashe/codec';
import { expect } from '@jest/globals';
import { ByHand } from '../processes/support/by-hand.js';
import { ServerProcess } from '../processes/support/server-process.js';
import { CheckedLoad, evictingLane, redisLane, sdkLane } from './checked-load.js';
import { bundledCommandOf, commandOf, current, sdkOf } from './releases.js';

export const WAIT_MS = 200_000;
export const timeouts = { timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS };
const SEGMENT_BYTES = 32 * 1024 * 1024;
/** This many steps of `evictingLane` write more than a group's 512 KiB. */
const FILLS_PER_GROUP = 10;
export const initial = ['a', 'b', 'c'];
export const ids = [...initial, 'd'];

/** Five times the defaults, which cost a busy machine many heartbeats and needless elections. */
const timers = {
  tick_ms: 50,
  heartbeat_ms: 200,
  stickiness_ms: 800,
  election_ms_min: 1000,
  election_ms_max: 1600,
};

/** A cluster whose nodes each run the release that they were last started with. */
class MixedCluster {
  readonly hand: ByHand;
  readonly redis: ReadonlyMap<string, string>;
  readonly nodes: Map<string, ServerProcess> = new Map();
  readonly #config: readonly string[];

  constructor(hand: ByHand, redisPorts: readonly number[], groups: number) {
    this.hand = hand;
    this.redis = new Map(ids.map((id, at) => [id, `127.0.0.1:${redisPorts[at]}`]));
    const cache = { max_bytes: `${groups * 512}KiB`, eviction: 'volatile-lru' };
    // A node that misses a WAL segment's worth of writes needs a snapshot.
    const memory = { tail_bytes_max: '5MiB', proposal_bytes_max: '1MiB' };
    const disk = { segment_bytes: SEGMENT_BYTES, follower_log_bytes_max: 0 };
    const raft = { ...timers, ...memory, ...disk, snapshot_bytes: '1MiB' };
    const others = { raft, limits: { call_deadline_ms: 60_000 } };
    this.#config = [hand.founders('cashe.json', initial, cache, others), `--groups=${groups}`];
  }

  async start(id: string, checkout: string, ...extra: string[]): Promise<ServerProcess> {
    const { client, raft, dataDir } = this.hand.place(id);
    const ports = [`--listenaddr=${client}`, `--raftaddr=${raft}`];
    const flags = [`--id=${id}`, `--data-dir=${dataDir}`, `--redisaddr=${this.redis.get(id)}`];
    const args = [...this.#config, ...flags, ...ports, ...extra];
    const command = checkout === current ? commandOf(current) : bundledCommandOf(checkout);
    const node = this.hand.keep(new ServerProcess(args, command));
    this.nodes.set(id, node);
    await node.serves();
    return node;
  }

  async stop(id: string): Promise<void> {
    expect(await this.nodes.get(id)?.stop()).toEqual({ code: 0, signal: null });
  }

  /** Writes until the node has taken two more snapshots, and so released its present log. */
  async compacts(id: string, write: () => Promise<void>): Promise<void> {
    const written = (): number =>
      this.nodes.get(id)?.lines.filter(({ message }) => message === 'snapshot written').length ?? 0;
    const wanted = written() + 2;
    const deadlineMs = performance.now() + WAIT_MS;
    while (written() < wanted) {
      if (performance.now() > deadlineMs) throw new Error(`${id} does not compact its log`);
      await write();
    }
  }

  async upgrade(id: string): Promise<void> {
    await this.stop(id);
    await this.start(id, current);
  }

  /** Makes the node the leader of group 0, which holds the keys unless there are shards. */
  async lead(id: string): Promise<void> {
    await waitUntil(`${id} leads`, WAIT_MS, async () => {
      await transferLeadership(this.hand.place(id).client, id, 10_000);
      return (await this.hand.leader(id)) === id || undefined;
    });
  }

  /** Waits until the replicas of each group have applied the same entries to the same state. */
  async agrees(): Promise<void> {
    await waitUntil('the replicas agree', WAIT_MS, async () => {
      const statuses = await Promise.all([...this.nodes.keys()].map((id) => this.hand.status(id)));
      const replicas = statuses.flatMap(({ groups }) => groups);
      const states = new Set(
        replicas.map((one) => `${one.group} ${one.appliedIndex} ${one.digest}`),
      );
      if (states.size === new Set(replicas.map(({ group }) => group)).size) return true;
      throw new Error([...states].sort().join(', '));
    });
    const lines = [...this.nodes.values()].flatMap((node) => node.lines);
    expect(lines.filter(({ level }) => level === 'error')).toEqual([]);
  }
}

const closers: (() => unknown)[] = [];
export async function closeAll(): Promise<void> {
  await Promise.all(closers.splice(0).map((close) => close()));
}

export async function startLoaded(old: string, groups: number, ...flags: string[]) {
  const hand = await ByHand.plan(...ids);
  closers.push(() => hand.end());
  const cluster = new MixedCluster(hand, await freePorts(ids.length), groups);
  await Promise.all(initial.map((id) => cluster.start(id, old, ...flags)));
  const options = { endpoints: hand.endpoints(...initial), ...timeouts };
  const oldSdk: Cashe = await sdkOf(old).connect(options);
  const newSdk = await connect(options);
  const redis = initial.map((id) => redisLane(cluster.redis.get(id) ?? '', `redis-${id}`));
  closers.push(...[oldSdk, newSdk, ...redis].map((client) => () => client.close()));
  const fill = evictingLane(oldSdk);
  for (let n = 0; n < groups * FILLS_PER_GROUP; n++) await fill();
  const sdks = [sdkLane(oldSdk, 'old'), sdkLane(newSdk, 'new'), fill];
  const load = new CheckedLoad([...sdks, ...redis]);
  const step = async (change: () => Promise<unknown>, steps = 1): Promise<void> => {
    await load.during(change, steps);
    await cluster.agrees();
  };
  return { cluster, step, oldSdk, fill };
}

/** Released entries stay readable until their WAL segment is deleted. */
export async function fillSegment(sdk: Cashe): Promise<void> {
  const text = 'x'.repeat(64 * 1024);
  // With a TTL the key can be evicted, and so takes no memory from the load.
  const write = () => sdk.set('padding', text, { ttlMs: WAIT_MS });
  for (let bytes = 0; bytes <= SEGMENT_BYTES; bytes += 8 * text.length) {
    await Promise.all(Array.from({ length: 8 }, write));
  }
}

export async function expectUpgraded({ hand, nodes }: MixedCluster, oldSdk: Cashe): Promise<void> {
  for (const id of nodes.keys()) {
    expect((await hand.status(id)).formatVersionMax).toBe(FORMAT_VERSION);
  }
  // The replicas agreed although they had to evict.
  expect(await oldSdk.commands.exists('filler:1')).toBe(0);
}
