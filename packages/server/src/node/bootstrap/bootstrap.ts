/**
 * Cluster bootstrap. The initial members listed in the configuration poll each other. Once all are
 * running with empty data directories, the first in the list creates the genesis record and
 * distributes it. A node whose uid is in the record adopts it, no matter how late. Any other node
 * joins as a new member. See docs/internals.md#membership.
 */
import { createHash } from 'node:crypto';
import { memoryBudgetError, type Room } from '@cashe/host';
import type { Founder } from '../../config/options.js';
import type {
  BootstrapResponse,
  FoundHandler,
  FoundRequest,
  LocalIdentity,
  RecoveryNotice,
} from '../../rpc/index.js';
import { type Admission, type AdmissionContext, AdmissionError, pause } from './admission.js';
import {
  type FoundNode,
  fittingTerms,
  type Genesis,
  type GenesisTerms,
  newGenesisRecord,
  readGenesis,
} from './records.js';

/** The RPC timeout. Each RPC opens a connection, which can take seconds on a CPU-starved node. */
const ASK_MS = 5000;
const ROUND_MS = 200;
/** The minimum delay between polling rounds, so that a flood of requests is not amplified. */
const ROUND_MS_MIN = 20;

type BootstrapResult =
  | { readonly kind: 'founded'; readonly admission: Admission }
  /** The cluster already exists without this node, which must join through these addresses. */
  | { readonly kind: 'join'; readonly addresses: readonly string[] }
  | { readonly kind: 'stopped' };

interface BootstrapOptions {
  readonly founders: readonly Founder[];
  readonly terms: GenesisTerms;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Persists the admission. Must complete before other nodes can see the genesis record. */
  persist(admission: Admission): Promise<void>;
  ask(address: string, request: FoundRequest, timeoutMs: number): Promise<BootstrapResponse>;
}

/** A hash of the bootstrap configuration, on which all initial members must agree. */
export function foundersHash(founders: readonly Founder[], terms: GenesisTerms): string {
  const list = founders.map(({ id, client, raft }) => [id, client, raft]);
  const { roles, bindings, tokens } = terms.access;
  // Omit a group count of 1, so that the hash matches releases that predate sharding.
  const groups = terms.groupCount === 1 ? [] : [terms.groupCount];
  const text = JSON.stringify([list, terms.settings, roles, bindings, tokens, ...groups]);
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** The fields of an initial member that come from its response, not from the configuration. */
type OpPayload = Pick<BootstrapResponse, 'nodeUid' | 'zone'>;

/** The result of polling one initial member: its response or an error message. */
type Asked =
  | { readonly founder: Founder; readonly answer: BootstrapResponse }
  | { readonly founder: Founder; readonly problem: string };

/** Runs this node's side of the bootstrap and responds to the other initial members. */
export class Bootstrap implements FoundHandler {
  readonly #context: AdmissionContext;
  readonly #options: BootstrapOptions;
  readonly #hash: string;
  readonly #others: readonly Founder[];
  #genesis: Genesis | undefined;
  /** A genesis record that includes this node, received from the first initial member. */
  #offered: Genesis | undefined;
  /** Aborted when `#offered` is set, which cuts the current round short. */
  readonly #offer: AbortController = new AbortController();
  /** Aborted to start the next polling round early. */
  #news: AbortController = new AbortController();
  /** The uids of the nodes that responded in the last round. */
  #heard: ReadonlySet<string> = new Set();
  /** The client address of a recovered node whose cluster this node belonged to. */
  #recoveredAt: string | undefined;

  constructor(context: AdmissionContext, options: BootstrapOptions) {
    this.#context = context;
    this.#options = options;
    this.#hash = foundersHash(options.founders, options.terms);
    this.#others = options.founders.filter((founder) => founder.id !== context.nodeId);
  }

  onFound(request: FoundRequest): BootstrapResponse {
    this.#learn(request);
    const { nodeId, nodeUid } = this.#context;
    return {
      nodeId,
      nodeUid,
      blank: this.#genesis === undefined,
      foundersHash: this.#hash,
      genesis: this.#genesis?.bytes,
      joining: this.#recoveredAt !== undefined,
      roomBytes: this.#context.roomBytes,
      zone: this.#context.zone,
    };
  }

  async run(): Promise<BootstrapResult> {
    const { signal } = this.#context;
    while (!signal.aborted) {
      this.#news = new AbortController();
      const result = await this.#round();
      if (result !== undefined) return result;
      await pause(this.#context, ROUND_MS_MIN, signal);
      await pause(this.#context, ROUND_MS - ROUND_MS_MIN, signal, this.#news.signal);
    }
    return { kind: 'stopped' };
  }

  /** Starts the next round early if the request has a genesis record or is from a new node. */
  #learn({ genesis, nodeUid, recovery }: FoundRequest): void {
    if (this.#genesis !== undefined || this.#offered !== undefined) return;
    if (recovery?.toNodeId === this.#context.nodeId) this.#recoveredAt = recovery.clientAddress;
    this.#offered = genesis && this.#naming(genesis);
    if (this.#offered !== undefined) this.#offer.abort();
    if (this.#offered !== undefined || !this.#heard.has(nodeUid)) this.#news.abort();
  }

  async #round(): Promise<BootstrapResult | undefined> {
    const asked = await this.#askAll();
    if (this.#recoveredAt !== undefined) return { kind: 'join', addresses: [this.#recoveredAt] };
    if (this.#offered !== undefined) return this.#adopt(this.#offered);
    for (const one of asked) {
      if (!('answer' in one) || one.answer.genesis === undefined) continue;
      const genesis = this.#naming(one.answer.genesis);
      if (genesis !== undefined) return this.#adopt(genesis);
      return { kind: 'join', addresses: this.#others.map((founder) => founder.client) };
    }
    const found = this.#foundNodes(asked);
    if (found === undefined) return undefined;
    const first = this.#options.founders[0];
    if (first?.id !== this.#context.nodeId) {
      this.#context.waitFor(`initial member ${first?.id} to bootstrap the cluster`);
      return undefined;
    }
    return this.#found(found, this.#rooms(asked));
  }

  /** Polls all other initial members. Returns nothing if a genesis record arrives meanwhile. */
  async #askAll(): Promise<readonly Asked[]> {
    const { signal } = this.#offer;
    if (signal.aborted) return [];
    const answers = Promise.all(this.#others.map((founder) => this.#ask(founder)));
    const asked = await new Promise<readonly Asked[]>((resolve, reject) => {
      const cut = (): void => resolve([]);
      signal.addEventListener('abort', cut);
      answers.then(resolve, reject).finally(() => signal.removeEventListener('abort', cut));
    });
    this.#heard = new Set(asked.flatMap((one) => ('answer' in one ? one.answer.nodeUid : [])));
    return asked;
  }

  async #ask(founder: Founder): Promise<Asked> {
    const { nodeId, nodeUid } = this.#context;
    const request = { nodeId, nodeUid, foundersHash: this.#hash, genesis: undefined };
    try {
      return { founder, answer: await this.#options.ask(founder.raft, request, ASK_MS) };
    } catch (error) {
      return { founder, problem: (error as Error).message };
    }
  }

  /** Lists the initial members in configured order, or undefined until all are ready. */
  #foundNodes(asked: readonly Asked[]): FoundNode[] | undefined {
    const problem = this.#errorOf(asked);
    if (problem !== undefined) {
      this.#context.waitFor(problem);
      return undefined;
    }
    const told = new Map<string, OpPayload>([[this.#context.nodeId, this.#context]]);
    for (const one of asked) if ('answer' in one) told.set(one.founder.id, one.answer);
    return this.#options.founders.map(({ id, client, raft }) => {
      const { nodeUid, zone } = told.get(id) ?? { nodeUid: '', zone: '' };
      return { nodeId: id, nodeUid, clientAddress: client, raftAddress: raft, zone };
    });
  }

  /** Describes what blocks the bootstrap, or returns undefined if nothing does. */
  #errorOf(asked: readonly Asked[]): string | undefined {
    const silent: string[] = [];
    for (const one of asked) {
      const { id, raft } = one.founder;
      if ('problem' in one) {
        silent.push(`initial member ${id} at ${raft} (${one.problem})`);
      } else if (one.answer.nodeId !== id) {
        const what = `initial member ${id}: the node at ${raft} is ${one.answer.nodeId}`;
        return `${what}; check for duplicate node ids and wrong addresses in cluster.genesis`;
      } else if (one.answer.joining) {
        return `initial member ${id} to join the recovered cluster that it belonged to`;
      } else if (one.answer.foundersHash !== this.#hash) {
        const what = `initial member ${id} to be started with the same members, settings and`;
        return `${what} access policy as this node; its configuration differs`;
      }
    }
    return silent.length === 0 ? undefined : silent.join(', ');
  }

  #rooms(asked: readonly Asked[]): readonly Room[] {
    const others = asked.flatMap((one) => {
      return 'answer' in one ? { nodeId: one.founder.id, roomBytes: one.answer.roomBytes } : [];
    });
    return [this.#context, ...others];
  }

  async #found(nodes: readonly FoundNode[], rooms: readonly Room[]): Promise<BootstrapResult> {
    const { terms, randomBytes } = this.#options;
    const fitting = fittingTerms(terms, rooms);
    const problem = memoryBudgetError(fitting.settings, rooms);
    if (problem !== undefined) throw new AdmissionError(problem);
    const genesis = readGenesis(newGenesisRecord(nodes, fitting, randomBytes));
    const result = await this.#adopt(genesis);
    const { nodeId, nodeUid } = this.#context;
    const request = { nodeId, nodeUid, foundersHash: this.#hash, genesis: genesis.bytes };
    // Best effort: a node that misses this message gets the record when it next polls.
    void Promise.allSettled(
      this.#others.map((founder) => this.#options.ask(founder.raft, request, ASK_MS)),
    );
    return result;
  }

  async #adopt(genesis: Genesis): Promise<BootstrapResult> {
    const { nodeId } = this.#context;
    const replicaId = this.#ownRecord(genesis)?.replicaId ?? 0;
    const identity = { nodeId, replicaId, members: genesis.founders };
    const admission = { genesis, identity };
    await this.#options.persist(admission);
    this.#genesis = genesis;
    return { kind: 'founded', admission };
  }

  #ownRecord(genesis: Genesis): Genesis['founders'][number] | undefined {
    return genesis.founders.find((founder) => founder.nodeUid === this.#context.nodeUid);
  }

  /** Decodes a genesis record and returns it only if it includes this node's uid. */
  #naming(bytes: Uint8Array): Genesis | undefined {
    try {
      const genesis = readGenesis(bytes);
      return this.#ownRecord(genesis) === undefined ? undefined : genesis;
    } catch (error) {
      this.#context.waitFor(`a genesis record that can be read (${(error as Error).message})`);
      return undefined;
    }
  }
}

/** Responds to late or restarted initial members after this node has entered a cluster. */
export class BootstrapResponder implements FoundHandler {
  readonly #answer: BootstrapResponse;
  readonly #onRecovery: ((notice: RecoveryNotice) => void) | undefined;

  constructor(
    { nodeId, nodeUid, roomBytes, zone }: LocalIdentity,
    genesis: Genesis,
    hash: string,
    onRecovery?: (notice: RecoveryNotice) => void,
  ) {
    this.#onRecovery = onRecovery;
    const record = { blank: false, foundersHash: hash, genesis: genesis.bytes, joining: false };
    this.#answer = { nodeId, nodeUid, ...record, roomBytes, zone };
  }

  onFound({ recovery }: FoundRequest): BootstrapResponse {
    if (recovery?.toNodeId === this.#answer.nodeId) this.#onRecovery?.(recovery);
    return this.#answer;
  }
}
