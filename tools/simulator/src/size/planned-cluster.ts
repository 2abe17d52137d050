/**
 * Runs the placement planner on a model of a cluster. The planner issues moves until it has to
 * wait, and then all pending moves complete at once.
 */
import { type PlacementInput, type PlacementStep, planPlacement } from '@cashe/host';

type Host = PlacementInput['hosts'][number];
type Replica = PlacementInput['replicas'][number];
type Observed = NonNullable<ReturnType<PlacementInput['groups']['get']>>;

const FACTOR = 3;

export interface Settling {
  readonly moves: number;
  /** Lower bound on the moves that any planner would need. */
  readonly movesMin: number;
  /** Difference in replica count between the fullest and the emptiest node. */
  readonly spread: number;
  readonly decisionsMs: readonly number[];
}

export class PlannedCluster {
  #hosts: Host[] = [];
  #replicas: Replica[] = [];
  readonly #groups: Map<number, Observed> = new Map();
  #groupsPerNode: number;
  #lastId = 0;

  /** Creates a cluster with replicas placed round-robin. */
  constructor(nodes: number, groups: number) {
    this.join(nodes);
    for (let at = 0; at < groups * FACTOR; at++) {
      this.#place(1 + Math.trunc(at / FACTOR), (this.#hosts[at % nodes] as Host).nodeUid);
    }
    this.#groupsPerNode = Math.max(...this.#loads());
    this.#endMoves();
  }

  join(count: number): void {
    for (let joined = 0; joined < count; joined++) {
      const nodeId = `n${++this.#lastId}`;
      const plain = { leaving: false, cordoned: false, zone: '', isAble: true };
      this.#hosts.push({ nodeId, nodeUid: nodeId, ...plain });
    }
  }

  /** Marks the `count` oldest nodes as leaving. */
  leave(count: number): void {
    this.#hosts = this.#hosts.map((host, at) => ({ ...host, leaving: at < count }));
  }

  settle(): Settling {
    const movesMin = this.#movesMin();
    const decisionsMs: number[] = [];
    let moves = 0;
    for (let hasDecided = true; hasDecided; this.#endMoves()) {
      hasDecided = false;
      for (let step = this.#decide(decisionsMs); step; step = this.#decide(decisionsMs)) {
        hasDecided = true;
        if (step.kind === 'place') moves += 1;
        this.#carryOut(step);
      }
    }
    const loads = this.#loads();
    return { moves, movesMin, spread: Math.max(...loads) - Math.min(...loads), decisionsMs };
  }

  #decide(decisionsMs: number[]): PlacementStep | undefined {
    const startMs = performance.now();
    const { step } = planPlacement({
      hosts: this.#hosts,
      replicas: this.#replicas,
      groups: this.#groups,
      groupCount: this.#groups.size + 1,
      replicationFactor: FACTOR,
      groupsPerNode: this.#groupsPerNode,
    });
    decisionsMs.push(performance.now() - startMs);
    return step;
  }

  #carryOut(step: PlacementStep): void {
    if (step.kind === 'share') {
      this.#groupsPerNode = step.groupsPerNode;
      return;
    }
    if (step.kind !== 'place') throw new Error(`unexpected placement step: ${step.kind}`);
    this.#replicas = this.#replicas.map((one) => {
      return one.replicaId === step.leaves ? { ...one, leaving: true } : one;
    });
    this.#place(step.group, step.nodeUid);
  }

  #place(group: number, nodeUid: string): void {
    this.#replicas.push({ group, nodeUid, replicaId: ++this.#lastId, leaving: false });
  }

  #endMoves(): void {
    this.#replicas = this.#replicas.filter(({ leaving }) => !leaving);
    const used = new Set(this.#replicas.map(({ nodeUid }) => nodeUid));
    this.#hosts = this.#hosts.filter(({ leaving, nodeUid }) => !leaving || used.has(nodeUid));
    this.#groups.clear();
    for (const { group, nodeUid, replicaId } of this.#replicas) {
      const voters = [...(this.#groups.get(group)?.configuration.voters ?? []), replicaId];
      this.#groups.set(group, {
        leaderUid: this.#groups.get(group)?.leaderUid ?? nodeUid,
        configuration: { voters, votersOutgoing: [], learners: [], replicaIdMax: replicaId },
        caughtUp: new Set(voters),
        isWithinLimits: true,
      });
    }
  }

  #loads(): number[] {
    return this.#hosts.map(({ nodeUid }) => {
      return this.#replicas.filter((replica) => replica.nodeUid === nodeUid).length;
    });
  }

  /** Every replica above a node's fair share must move out, and every shortfall must be filled. */
  #movesMin(): number {
    const loads = this.#loads();
    const share = this.#replicas.length / this.#hosts.filter(({ leaving }) => !leaving).length;
    let [going, coming] = [0, 0];
    for (const [at, { leaving }] of this.#hosts.entries()) {
      const load = loads[at] ?? 0;
      going += leaving ? load : Math.max(0, load - Math.ceil(share));
      coming += leaving ? 0 : Math.max(0, Math.floor(share) - load);
    }
    return Math.max(going, coming);
  }
}
