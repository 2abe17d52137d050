/** Decides how a node enters a cluster: it resumes its membership, bootstraps, or joins. */

import type { NodeConfiguration } from '@cashe/codec';
import type { NodeOptions } from '../../config/options.js';
import type { BootstrapHandler, BootstrapResponse, FoundRequest } from '../../rpc/index.js';
import type { Storage } from '../wiring/storage.js';
import { type Admission, type AdmissionContext, AdmissionError } from './admission.js';
import { Bootstrap } from './bootstrap.js';
import { recordError } from './directory-owner.js';
import { join, type MemberClient } from './join.js';
import type { GenesisTerms, Identity } from './records.js';
import { WaitingForJoin } from './waiting-for-join.js';

/** The node options that affect bootstrapping and joining. */
type AdmittingOptions = Pick<NodeOptions, 'id' | 'dataDir' | 'join' | 'founders' | 'rejoin'> &
  Partial<Pick<NodeOptions, 'keepCluster'>>;

/** The interfaces through which a node reaches initial members and existing members. */
export interface AdmissionPorts {
  /** The initial configuration, used if this node bootstraps a cluster. */
  readonly terms: GenesisTerms;
  /** The replicated options that a cluster checks before it admits this node. */
  readonly configuration?: NodeConfiguration | undefined;
  readonly randomBytes: (count: number) => Uint8Array;
  serveBootstrapRequests(handler: BootstrapHandler): void;
  queryInitialMember(
    address: string,
    request: FoundRequest,
    timeoutMs: number,
  ): Promise<BootstrapResponse>;
  /** Set with `--wait-for-join`. Registers the handler through which a member adds this node. */
  readonly serveWaiting?: ((waiting: WaitingForJoin) => void) | undefined;
  /** Gives a former cluster time to reach this node, before it bootstraps alone. */
  readonly listenForPeers?: () => Promise<void>;
  /** Connects to a member's client port. */
  dial(address: string): MemberClient;
}

/**
 * Returns the membership stored in the data directory, or undefined if the node must bootstrap or
 * join. Throws AdmissionError if this node cannot use the directory.
 */
export function existingAdmission(
  options: AdmittingOptions,
  storage: Storage,
): Admission | undefined {
  const genesis = storage.genesis();
  const identity = storage.identity();
  if (genesis === undefined || identity === undefined) return undefined;
  const mixed = recordError({ genesis, identity }, storage.nodeUid);
  if (mixed !== undefined) throw new AdmissionError(`${options.dataDir}: ${mixed}`);
  if (identity.nodeId !== options.id) {
    throw new AdmissionError(
      `${options.dataDir} belongs to node ${identity.nodeId}, not ${options.id}: ` +
        `use --id=${identity.nodeId}, or the --data-dir of ${options.id}`,
    );
  }
  const stray = storage.conflicts().find(({ kind }) => kind === 'stray');
  if (stray !== undefined && options.keepCluster !== genesis.clusterId) {
    throw new AdmissionError(stray.text);
  }
  if (storage.removedIdentity() === undefined) return { genesis, identity };
  if (!options.rejoin) {
    throw new AdmissionError(
      `node ${options.id} was removed from cluster ${genesis.clusterId}: ` +
        'to join again, start it with --rejoin and with --leaderaddr set to a running member. ' +
        'That discards its data. If cashe recover removed it, it may have writes that the ' +
        'cluster lacks: first see "Undoing a recovery" in docs/operating/recovery.md',
    );
  }
  return undefined;
}

/** Bootstraps or joins a cluster. Returns undefined if the node is stopped first. */
export async function admit(
  options: AdmittingOptions,
  context: AdmissionContext,
  storage: Storage,
  ports: AdmissionPorts,
): Promise<Admission | undefined> {
  if (ports.serveWaiting !== undefined) {
    const persist = (admission: Admission): Promise<void> =>
      storeAdmission(storage, context, admission);
    const waiting = new WaitingForJoin(context, { persist });
    ports.serveWaiting(waiting);
    return await waiting.run();
  }
  const removed = storage.removedIdentity();
  const addresses = joinAddresses(options, context, removed);
  const through = (members: readonly string[]): Promise<Admission | undefined> => {
    context.waitFor(`a member to admit this node (${members.join(', ')})`);
    return joinThrough(storage, context, {
      addresses: () => members,
      rejoin: removed !== undefined,
      configuration: ports.configuration,
      dial: (address) => ports.dial(address),
    });
  };
  if (addresses.length > 0) return through(addresses);
  const own = {
    id: options.id,
    client: context.clientAddress,
    raft: context.raftAddress,
  };
  const founders = options.founders ?? [own];
  const bootstrap = new Bootstrap(context, {
    founders,
    terms: ports.terms,
    randomBytes: ports.randomBytes,
    persist: (admission) => storage.admit(admission),
    send: (address, request, timeoutMs) => ports.queryInitialMember(address, request, timeoutMs),
  });
  ports.serveBootstrapRequests(bootstrap);
  if (founders.length === 1) await ports.listenForPeers?.();
  const result = await bootstrap.run();
  if (result.kind === 'bootstrapped') return result.admission;
  if (result.kind === 'stopped') return undefined;
  return through(result.addresses);
}

/** The client addresses to join through. Empty if this node takes part in the bootstrap. */
function joinAddresses(
  options: AdmittingOptions,
  context: AdmissionContext,
  removed: Identity | undefined,
): readonly string[] {
  const former = (removed?.members ?? [])
    .filter((member) => member.nodeUid !== context.nodeUid)
    .map((member) => member.clientAddress);
  if (options.join !== undefined) {
    // A seed that was a member may have been removed too, and be waiting for this node.
    return former.includes(options.join) ? [...new Set([options.join, ...former])] : [options.join];
  }
  const others = options.founders?.filter((member) => member.id !== options.id) ?? [];
  const named = options.founders?.length !== others.length;
  if (options.founders !== undefined && (!named || removed !== undefined)) {
    return others.map((member) => member.client);
  }
  if (removed === undefined) return [];
  if (former.length > 0) return former;
  throw new AdmissionError('--rejoin needs a member to join through: add --leaderaddr');
}

async function joinThrough(
  storage: Storage,
  context: AdmissionContext,
  options: Parameters<typeof join>[1],
): Promise<Admission | undefined> {
  const admission = await join(context, options);
  if (admission !== undefined) await storeAdmission(storage, context, admission);
  return admission;
}

function storeAdmission(
  storage: Storage,
  context: AdmissionContext,
  admission: Admission,
): Promise<void> {
  context.waitFor('its disk to store the admission and a new log');
  return storage.admit(admission);
}
