/** Simulated RPCs that a new node uses to bootstrap or join a cluster. */

import { Code, FORMAT_VERSION } from '@cashe/codec';
import type { AdminResponse } from '@cashe/host';
import {
  type AdmissionPorts,
  JoinRejectedError,
  type MemberClient,
} from '@cashe/server/simulation';
import type { World } from '../run/world.js';
import type { SimulatedNode } from './simulated-node.js';

const CALL_MS = 10_000;

/** Errors that a joining node does not retry. Mirrors the server's `node/bootstrap/join.ts`. */
const FINAL: ReadonlySet<Code> = new Set([
  Code.INVALID_ARGUMENT,
  Code.CLUSTER_MISMATCH,
  Code.PERMISSION_DENIED,
]);

type Serve<Reply> = (target: SimulatedNode, respond: (response: Reply | Error) => void) => void;

export function simAdmissionPorts(
  world: World,
  node: SimulatedNode,
  alive: () => boolean,
): AdmissionPorts {
  const query = <Reply>(
    target: SimulatedNode | undefined,
    timeoutMs: number,
    serve: Serve<Reply>,
  ): Promise<Reply> => dial({ world, node, alive }, target, timeoutMs, serve);
  return {
    terms: {
      settings: world.settings,
      access: world.access,
      groupCount: world.groups.initialCount,
    },
    randomBytes: (count) => node.random.bytes(count),
    serveBootstrapRequests: (handler) => {
      node.founders = handler;
    },
    queryInitialMember: (address, request, timeoutMs) => {
      const target = world.nodes.find(({ raftAddress }) => raftAddress === address);
      return query(target, timeoutMs, (member, respond) => {
        const handler = member.founders;
        if (handler === undefined) respond(new Error('the node is not ready yet'));
        else respond(handler.onFound(request));
      });
    },
    dial: (address) => memberClient(world.nodes, address, query),
  };
}

function memberClient(
  nodes: readonly SimulatedNode[],
  address: string,
  query: <Reply>(
    target: SimulatedNode | undefined,
    timeoutMs: number,
    serve: Serve<Reply>,
  ) => Promise<Reply>,
): MemberClient {
  const target = nodes.find(({ clientAddress }) => clientAddress === address);
  const rejected = (error: unknown): never => {
    if (error instanceof JoinRejectedError) throw error;
    throw new JoinRejectedError((error as Error).message, false);
  };
  return {
    nodeUid: () =>
      query<string>(target, CALL_MS, (member, respond) => respond(member.nodeUid)).catch(rejected),
    addMember: (call) =>
      query<Awaited<ReturnType<MemberClient['addMember']>>>(target, CALL_MS, (member, respond) => {
        const { calls } = member;
        if (calls === undefined) respond(new JoinRejectedError('the node has no cluster', false));
        else
          calls.admin(call, { principal: `node/${call.nodeId}`, address: '' }, CALL_MS, (result) =>
            respond(admittedOf(result)),
          );
      }).catch(rejected),
    close: () => undefined,
  };
}

function admittedOf(
  response: AdminResponse,
): Awaited<ReturnType<MemberClient['addMember']>> | JoinRejectedError {
  if (response.result === 'rejected') {
    return new JoinRejectedError(response.message, FINAL.has(response.code));
  }
  if (response.result !== 'added')
    return new JoinRejectedError(`unexpected ${response.result}`, false);
  const { replicaId, genesisRecord } = response;
  const members = response.members.map((member) => ({
    ...member,
    formatVersionMax: FORMAT_VERSION,
  }));
  return { replicaId, genesisRecord, members };
}

interface Dialer {
  readonly world: World;
  readonly node: SimulatedNode;
  readonly alive: () => boolean;
}

/** A single RPC on its own connection. It gets one response, is refused, or times out. */
function dial<Reply>(
  { world, node, alive }: Dialer,
  target: SimulatedNode | undefined,
  timeoutMs: number,
  serve: Serve<Reply>,
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    let isSettled = false;
    const settle = (response: Reply | Error): void => {
      node.enter(() => {
        if (isSettled || !alive()) return;
        isSettled = true;
        if (response instanceof Error) reject(response);
        else resolve(response);
      });
    };
    world.time.after(timeoutMs, () => settle(new Error('timed out')));
    const lost = (): void => undefined;
    const reply = (response: Reply | Error): void => {
      if (target === undefined) settle(response);
      else world.network.send(target.nodeId, node.nodeId, () => settle(response), lost);
    };
    if (target === undefined) {
      reply(new Error('unknown host name'));
      return;
    }
    let hasArrived = false;
    world.network.send(
      node.nodeId,
      target.nodeId,
      () => {
        if (hasArrived) return;
        hasArrived = true;
        if (!target.isRunning) {
          reply(new Error('connection refused'));
          return;
        }
        target.enter(() => {
          const stillThere = target.alive();
          serve(target, (response) => {
            if (stillThere()) reply(response);
          });
        });
      },
      lost,
    );
  });
}
