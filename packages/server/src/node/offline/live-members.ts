/** Which members of a cluster still run, asked at their client ports (R47). */
import type { NodeRecord } from '@cashe/store';
import { realScheduler } from '../../real-time.js';
import type { PeerMaterial } from '../../rpc/index.js';
import { type MemberView, memberAt, type PlacesView } from '../bootstrap/member-client.js';

/** A machine that is gone does not even refuse; one that is busy is not to be taken for gone. */
const RESPONSE_MS = 10_000;

export interface AskedMember {
  readonly nodeId: string;
  readonly clientAddress: string;
  /** It answered, and with the data directory that made it a member. */
  readonly isAlive: boolean;
  /** That it has a replica of; of who is alive only. */
  readonly groups: readonly number[];
  /** Groups whose replica on the node that asks is gone for ever, as this one knows. */
  readonly movedAway: readonly number[];
  /** For people: what came of asking. */
  readonly answer: string;
}

interface Requester {
  readonly self: NodeRecord;
  /** Those of groups of keys that it has. */
  readonly replicas: PlacesView['replicas'];
  readonly material: PeerMaterial;
}

/**
 * All members that `self` knows, and those that came while it was down: whoever still runs tells of
 * them.
 */
export async function askMembers(
  requester: Requester,
  members: readonly NodeRecord[],
): Promise<AskedMember[]> {
  const { self } = requester;
  const known = await Promise.all(members.map((member) => ask(member, requester)));
  const newer = new Map<string, NodeRecord>();
  for (const member of known.flatMap(({ knows }) => knows)) newer.set(member.nodeUid, member);
  for (const { nodeUid } of [self, ...members]) newer.delete(nodeUid);
  const others = await Promise.all([...newer.values()].map((member) => ask(member, requester)));
  return [...known, ...others].map(({ knows: _, ...member }) => member);
}

interface Reply extends AskedMember {
  readonly knows: readonly NodeRecord[];
}

async function ask(member: NodeRecord, { replicas, material }: Requester): Promise<Reply> {
  const { nodeId, clientAddress } = member;
  const who = { nodeId, clientAddress };
  const dead = { ...who, isAlive: false, groups: [], movedAway: [], knows: [] };
  try {
    const { nodeUid, groups, members, places } = await whatRunsAt(clientAddress, material);
    if (nodeUid !== member.nodeUid) {
      return { ...dead, answer: 'a node with another data directory runs there' };
    }
    const gone = replicas.filter((replica) => places && isLetGo(replica, places));
    const movedAway = gone.map(({ group }) => group);
    return { ...who, isAlive: true, groups, movedAway, knows: members, answer: 'runs' };
  } catch (error) {
    return { ...dead, answer: `no answer: ${(error as Error).message}` };
  }
}

/** As the node would find itself once it runs (R44). An older release tells of no replicas. */
function isLetGo(
  { group, replicaId }: PlacesView['replicas'][number],
  { replicas, appliedIndex }: PlacesView,
): boolean {
  const ids = replicas.filter((one) => one.group === group).map((one) => one.replicaId);
  return ids.length > 0 && !ids.includes(replicaId) && appliedIndex >= replicaId;
}

interface Answering extends MemberView {
  readonly nodeUid: string;
}

interface Running extends Answering {
  /** undefined: it did not tell, which is no reason to take it for dead. */
  readonly places: PlacesView | undefined;
}

async function whatRunsAt(address: string, material: PeerMaterial): Promise<Running> {
  const client = memberAt(address, material);
  const asked = new Promise<Answering>((resolve, reject) => {
    const timer = realScheduler.after(RESPONSE_MS, () =>
      reject(new Error(`silent for ${RESPONSE_MS / 1000} s`)),
    );
    const both = async (): Promise<Answering> => {
      const nodeUid = await client.nodeUid();
      return { nodeUid, ...(await client.view()) };
    };
    both()
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
  try {
    const running = await asked;
    return { ...running, places: await client.places().catch(() => undefined) };
  } finally {
    client.close();
  }
}
