/** Restarts, replaces and backs up a node of a loaded cluster, while a client writes. */
import { connect } from '@cashe/client';
import { MemberRole } from '@cashe/proto';
import { listMembers, removeMember } from '../cluster/cluster-calls.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import {
  followerOf,
  MAINTENANCE_MS_MAX,
  scanOneKey,
  takeBackup,
  untilCaughtUp,
  untilReplica,
} from '../cluster/maintenance.js';
import { waitUntil } from '../cluster/wait-until.js';
import { SteadySets } from '../leadership/steady-sets.js';
import { type DataSet, load, type Measure, type Phase } from './subject.js';

const CALL_MS_MAX = 60_000;
const WRITE_PAUSE_MS = 5;
/** A key and `cache.entry_bytes`. */
const ENTRY_BYTES = 12 + 72;
const SPARE_BYTES = 16 * 1024 * 1024;

/** Returns the longest wait of a small write in each phase after the load. */
export async function measureCashe(
  data: DataSet,
  parentDir: string,
  measure: Measure,
): Promise<ReadonlyMap<Phase, number>> {
  const bytesMax = data.keys * (data.valueBytes + ENTRY_BYTES) + SPARE_BYTES;
  const config = { cache: { eviction: 'noeviction', max_bytes: bytesMax } };
  const cluster = await ClusterProcess.start({ parentDir, config });
  const cashe = await connect({ endpoints: cluster.endpoints });
  const waitsMs = new Map<Phase, number>();
  let sets: SteadySets | undefined;
  const withWrites: Measure = async (phase, work) => {
    sets ??= new SteadySets(cashe, 1, WRITE_PAUSE_MS);
    sets.takeGapMs();
    await measure(phase, work);
    waitsMs.set(phase, Math.max(0, sets.takeGapMs() - WRITE_PAUSE_MS));
    if (sets.failed > 0) throw new Error(`${sets.failed} writes failed during ${phase}`);
  };
  try {
    const options = { timeoutMs: MAINTENANCE_MS_MAX };
    await measure('load', () => load(data, (entries) => cashe.setMany(entries, options)));
    await cluster.waitUntilEqual(MAINTENANCE_MS_MAX);
    const follower = await followerOf(cluster);
    await follower.kill();
    await withWrites('restart of one node', () => {
      follower.start();
      return untilCaughtUp(cluster, follower);
    });
    await follower.kill();
    await removeMember((await cluster.leader()).clientAddress, follower.id, CALL_MS_MAX);
    await withWrites('a new replica', () => addVoter(cluster, data));
    await withWrites('backup', () => takeBackup(cluster));
    await withWrites('first scan', () => scanOneKey(cluster));
    return waitsMs;
  } finally {
    await sets?.stop();
    await cashe.close();
    await cluster.stop('kill');
  }
}

async function addVoter(cluster: ClusterProcess, { keys }: DataSet): Promise<void> {
  const { clientAddress } = await cluster.leader();
  for (const node of await cluster.startJoiners(1)) {
    await untilReplica(node, 'has all keys', ({ entries }) => entries >= keys);
    await waitUntil(`${node.id} votes`, MAINTENANCE_MS_MAX, async () => {
      const { members } = await listMembers(clientAddress, CALL_MS_MAX);
      return members.find(({ nodeId, role }) => nodeId === node.id && role === MemberRole.VOTER);
    });
  }
}
