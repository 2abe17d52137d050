/**
 * Isolates a leader together with a client, which reads a key that the next leader has overwritten.
 * An ordinary partition hardly ever gets there, because the leader steps down about when the others
 * elect its successor, and a busy client has stopped asking followers by then. So this leader is
 * paused until the key is overwritten, and its client stays idle until then.
 */
import type { CallKind } from '../clients/call-record.js';
import { SimClient } from '../clients/client.js';
import { currentLeader } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { type FaultContext, shuffled } from './context.js';

const KEY = 'stranded';
const CALL_MS = 2_000;
/** A client asks followers for their terms only after it has surveyed them. */
const FIRST_READS = 3;
const READ_GAP_MS = 20;

export function strandLeader(context: FaultContext): boolean {
  const { world, random, any, after } = context;
  const { network, nodes, time } = world;
  const meta = any.replica?.store;
  const group = meta?.groups().slots[meta.slots.keys.groups.slotOfText(KEY)];
  if (group === undefined || nodes.length < 3) return false;
  const clients: SimClient[] = [];
  const connect = (to: readonly SimulatedNode[]): SimClient => {
    const endpoints = to.map(({ clientAddress }) => clientAddress);
    // Every access policy gives full access to names that begin with `p`.
    const name = `p${time.events}-${clients.length}`;
    clients.push(new SimClient(world, name, endpoints, endpoints.length, 'leader'));
    return clients.at(-1)!;
  };
  const call = (client: SimClient, kind: CallKind, then: () => void): void => {
    const spec = { kind, key: KEY, ttlMs: 0, keepTtl: false, isStale: false };
    client.call([spec], CALL_MS, () => after(0, then));
  };
  const close = (): void => {
    for (const { core } of clients) core.close(() => undefined);
  };
  const reader = connect(nodes);

  const isolate = (leader: SimulatedNode): void => {
    const others = shuffled(nodes, random).filter((node) => node !== leader);
    const voters = leader.replicaOf(group)?.raft.status().configuration.voters.length ?? 0;
    // A stranded follower reports the old term, so the client must count such reports.
    const minority = Math.max(1, Math.floor((voters - 1) / 2));
    const stranded = [leader, ...others.splice(0, random.below(minority))];
    const names = stranded.map(({ nodeId }) => nodeId);
    // A client that reaches the other side gets reports of the new term instead of none.
    if (random.chance(0.5)) names.push(reader.name);
    for (const name of names) {
      for (const { nodeId } of others) {
        network.cut(name, nodeId);
        network.cut(nodeId, name);
      }
    }
    leader.pause();
    call(connect(others), 'set', () => {
      leader.resume();
      call(reader, 'get', close);
      context.later(CALL_MS, () => network.heal());
    });
  };
  const read = (left: number): void => {
    const leader = currentLeader(nodes, group);
    if (left > 0) call(reader, 'get', () => after(READ_GAP_MS, () => read(left - 1)));
    else if (leader === undefined) close();
    else isolate(leader);
  };
  read(FIRST_READS);
  return true;
}
