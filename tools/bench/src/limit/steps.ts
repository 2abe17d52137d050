/** What a full node must get through within its memory while clients overwrite its keys. */
import type { Cashe } from '@cashe/client';
import { listMembers, splitGroup } from '../cluster/cluster-calls.js';
import type { ClusterProcess } from '../cluster/cluster-process.js';
import type { ExtraPorts } from '../cluster/extra-ports.js';
import {
  followerOf,
  MAINTENANCE_MS_MAX,
  scanOneKey,
  takeBackup,
  untilCaughtUp,
  untilReplica,
} from '../cluster/maintenance.js';
import type { NodeProcess } from '../cluster/node-process.js';
import { waitUntil } from '../cluster/wait-until.js';
import { largeCommands, type Target } from './large-commands.js';

export interface Scene extends Pick<Target, 'payloadBytes' | 'valueBytes'> {
  readonly cluster: ClusterProcess;
  readonly ports: ExtraPorts;
  readonly cashe: Cashe;
  /** Kills the node, and restarts it after `whileDown`. Any other exit fails the run. */
  restart(node: NodeProcess, whileDown: () => Promise<unknown>): Promise<void>;
}

type Step = (scene: Scene) => Promise<unknown>;

const CALL_MS_MAX = 60_000;
const leaderOf = (cluster: ClusterProcess): Promise<NodeProcess> =>
  cluster.leader(MAINTENANCE_MS_MAX);

export function targetOf({ ports, ...scene }: Scene, { clientAddress }: NodeProcess): Target {
  const redis = ports.of(clientAddress, 'redisaddr');
  return { ...scene, grpc: clientAddress, redis, rest: ports.of(clientAddress, 'restaddr') };
}

/** Waits until every node has finished a snapshot that it began after this call. */
async function snapshot({ cluster }: Scene): Promise<void> {
  const { commitIndex } = await untilReplica(await leaderOf(cluster), 'serves');
  for (const node of cluster.nodes) {
    await untilReplica(node, 'writes a snapshot', (one) => one.snapshotIndex > commitIndex);
  }
}

async function replay(scene: Scene): Promise<void> {
  const node = await followerOf(scene.cluster);
  await scene.restart(node, async () => undefined);
  await untilCaughtUp(scene.cluster, node);
}

/** A follower stays down until it needs a snapshot, which it receives on top of its old data. */
async function receive(scene: Scene): Promise<void> {
  const { cluster } = scene;
  const node = await followerOf(cluster);
  await scene.restart(node, async () => {
    const leader = await leaderOf(cluster);
    const { lastIndex } = await untilReplica(leader, 'serves');
    await untilReplica(leader, 'deletes its log', ({ firstIndex }) => firstIndex > lastIndex + 1);
  });
  await untilCaughtUp(cluster, node);
}

async function split({ cluster }: Scene): Promise<void> {
  const { clientAddress } = await leaderOf(cluster);
  await splitGroup(clientAddress, { group: 0, into: 2 }, CALL_MS_MAX);
  await waitUntil('the split ends', MAINTENANCE_MS_MAX, async () => {
    const { splitting, slots } = await listMembers(clientAddress, CALL_MS_MAX);
    return splitting === undefined && slots.filter(Boolean).length > 1 ? true : undefined;
  });
}

const commandSteps = Object.entries(largeCommands).flatMap(([name, run]): [string, Step][] => [
  [name, async (scene) => run(targetOf(scene, await leaderOf(scene.cluster)))],
  [`${name}@follower`, async (scene) => run(targetOf(scene, await followerOf(scene.cluster)))],
]);

/** Clients of every protocol send their largest request to the leader at the same time. */
async function together(scene: Scene): Promise<void> {
  const target = targetOf(scene, await leaderOf(scene.cluster));
  const names = ['mset', 'multi', 'grpc-mset', 'sdk-mset', 'rest-put'];
  await Promise.all(names.map((name) => largeCommands[name]?.(target)));
}

/** In order. The split is last, because a command cannot be atomic across shards. */
export const steps: ReadonlyMap<string, Step> = new Map([
  ['snapshot', snapshot],
  ['index', ({ cluster }) => scanOneKey(cluster)],
  ['backup', ({ cluster }) => takeBackup(cluster)],
  // The SDK finds the leader itself.
  ...commandSteps.filter(([name]) => name !== 'sdk-mset@follower'),
  ['together', together],
  ['replay', replay],
  ['receive', receive],
  ['split', split],
]);
