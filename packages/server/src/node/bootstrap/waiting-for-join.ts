/**
 * The joining side of `--wait-for-join`. The node starts with an empty data directory and waits. A
 * member that is given the node's Raft address asks for its identity, adds it to the cluster and
 * sends it the genesis record. Every step is idempotent and can be retried by any member.
 */
import type {
  Admitting,
  Introduced,
  Introducing,
  IntroductionHandler,
  LocalIdentity,
} from '../../rpc/index.js';
import type { Admission, AdmissionContext } from './admission.js';
import { type Genesis, readGenesis } from './records.js';

interface WaitingOptions {
  /** Stores this node's membership on disk. Must finish before the `Admit` RPC responds. */
  persist(admission: Admission): Promise<void>;
}

export class WaitingForJoin {
  readonly #context: AdmissionContext;
  readonly #options: WaitingOptions;
  #adopting: { readonly admission: Admission; readonly kept: Promise<void> } | undefined;
  #resolve: (admission: Admission | undefined) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  constructor(context: AdmissionContext, options: WaitingOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Resolves when this node is admitted, or with undefined if it is stopped first. Rejects if the
   * admission cannot be persisted.
   */
  async run(): Promise<Admission | undefined> {
    const { signal, raftAddress, nodeId } = this.#context;
    this.#context.waitFor(`a member to add node ${nodeId} at ${raftAddress} (--wait-for-join)`);
    if (signal.aborted) return undefined;
    const stop = (): void => this.#resolve(undefined);
    signal.addEventListener('abort', stop);
    try {
      return await new Promise<Admission | undefined>((resolve, reject) => {
        this.#resolve = resolve;
        this.#reject = reject;
      });
    } finally {
      signal.removeEventListener('abort', stop);
    }
  }

  /** The id of the cluster that admitted this node, or an empty string. */
  get clusterId(): string {
    return this.#adopting?.admission.genesis.clusterId ?? '';
  }

  /** Returns why this node cannot join the requesting cluster, or an empty string if it can. */
  errorWith({ genesisRecord }: Introducing): string {
    const genesis = genesisOf(genesisRecord);
    return typeof genesis === 'string' ? genesis : '';
  }

  /**
   * Accepts membership in a cluster, and resolves once that is durable. Rejects if the request is
   * invalid or another cluster has already admitted this node.
   */
  async admit(request: Admitting): Promise<void> {
    const { nodeId, nodeUid } = this.#context;
    const genesis = genesisOf(request.genesisRecord);
    if (typeof genesis === 'string') throw new Error(genesis);
    if (this.#adopting === undefined) {
      const { replicaId, members } = request;
      const own = members.find((member) => member.nodeUid === nodeUid);
      if (own?.replicaId !== replicaId) throw new Error('the member list lacks this node');
      const admission = { genesis, identity: { nodeId, replicaId, members } };
      this.#adopting = { admission, kept: this.#keep(admission) };
    }
    if (this.clusterId !== genesis.clusterId) {
      throw new Error(`this node was just admitted to cluster ${this.clusterId}`);
    }
    await this.#adopting.kept;
  }

  async #keep(admission: Admission): Promise<void> {
    try {
      await this.#options.persist(admission);
      this.#resolve(admission);
    } catch (error) {
      // Make `run` reject too, so that a disk failure stops the node.
      this.#reject(error);
      throw error;
    }
  }
}

/** Handles the `Introduce` and `Admit` RPCs in every state of the node. */
export class Introductions implements IntroductionHandler {
  readonly #own: LocalIdentity;
  #waiting: WaitingForJoin | undefined;
  #clusterId = '';

  constructor(own: LocalIdentity) {
    this.#own = own;
  }

  /** Marks this node as waiting to be added. */
  waits(waiting: WaitingForJoin): void {
    this.#waiting = waiting;
  }

  /** Marks this node as a member of the cluster. */
  belongsTo(clusterId: string): void {
    this.#clusterId = clusterId;
  }

  onIntroduce(request: Introducing): Introduced {
    const { nodeId, nodeUid, clientAddress, raftAddress, roomBytes, zone } = this.#own;
    const clusterId = this.#member();
    const isWaiting = clusterId === '' && this.#waiting !== undefined;
    const isMeant = isWaiting && request.nodeId === nodeId;
    const error = isMeant ? (this.#waiting?.errorWith(request) ?? '') : '';
    const addresses = { clientAddress, raftAddress };
    const { formatVersionMax } = this.#own;
    const state = { clusterId, waiting: isWaiting, problem: error };
    return { nodeId, nodeUid, ...addresses, formatVersionMax, ...state, roomBytes, zone };
  }

  async onAdmit(request: Admitting): Promise<void> {
    const { nodeId, nodeUid } = this.#own;
    if (request.nodeId !== nodeId || request.nodeUid !== nodeUid) {
      throw new Error(`this is node ${nodeId} with data directory ${nodeUid}`);
    }
    if (this.#clusterId === '' && this.#waiting !== undefined) {
      await this.#waiting.admit(request);
      return;
    }
    const genesis = genesisOf(request.genesisRecord);
    const requested = typeof genesis === 'string' ? '' : genesis.clusterId;
    if (this.#clusterId === '' || this.#clusterId !== requested) {
      throw new Error(`node ${nodeId} is not waiting to be added`);
    }
  }

  #member(): string {
    return this.#clusterId === '' ? (this.#waiting?.clusterId ?? '') : this.#clusterId;
  }
}

/** Decodes a genesis record, or returns the error message. */
function genesisOf(bytes: Uint8Array): Genesis | string {
  try {
    return readGenesis(bytes);
  } catch (error) {
    return (error as Error).message;
  }
}
