import { Random } from '../../src/random.js';
import type { RaftConfig, ReplicaId } from '../../src/types.js';
import { Checker } from './checker.js';
import { bytes, configuration, raftConfig } from './fixtures.js';
import { Node, type Packet } from './node.js';
import { TickClock } from './tick-clock.js';

interface Event {
  readonly at: number;
  readonly run: () => void;
}

/** A replica that the test can pause or take down for a given time. */
interface Member {
  readonly node: Node;
  isPaused: boolean;
  /** Messages that arrived while it was paused. */
  inbox: Packet[];
  /** Identifies the replica's current run, so that events from before a restart are dropped. */
  generation: number;
}

const TICK_MS = 10;
const LEASE_TICKS = 12;

/**
 * A Raft group in which messages and writes take time, and overdue ticks fire in bursts as on a
 * real host. Lease safety depends on this timing. Time is measured in ticks.
 */
export class TimedGroup {
  readonly checker = new Checker();
  readonly random: Random;
  readonly #members = new Map<ReplicaId, Member>();
  readonly #cut = new Set<string>();
  #events: Event[] = [];
  #now = 0;
  #contexts = 0;
  #writesFrom = 0;
  /** The replicas whose incoming messages are delayed, and until when. */
  readonly #deaf = new Map<ReplicaId, number>();

  constructor(seed: number, voters: readonly ReplicaId[], learners: readonly ReplicaId[] = []) {
    this.random = new Random(seed);
    const members = configuration(voters, { learners });
    const base = { lastIncludedIndex: 0, lastIncludedTerm: 0, configuration: members };
    for (const id of [...voters, ...learners]) {
      const config: RaftConfig = raftConfig(id, { seed: seed * 31 + id, tickMs: TICK_MS });
      // Each clock drifts by at most as much as leases allow for.
      const rate = 1 + this.random.between(-1, 1) / 10;
      const clock = new TickClock(() => this.#now, this.random.between(0, 1000), rate, config);
      const send = (packet: Packet): void => this.#send(packet);
      const node = new Node(config, base, this.checker, send, clock);
      this.#members.set(id, { node, isPaused: false, inbox: [], generation: 0 });
      this.#beat(id);
    }
  }

  get ids(): readonly ReplicaId[] {
    return [...this.#members.keys()];
  }

  get readsByLease(): number {
    return [...this.#members.values()].reduce((sum, { node }) => sum + node.readsByLease, 0);
  }

  /** The leader of the newest term. */
  get leader(): ReplicaId | undefined {
    return this.#leaders().sort((a, b) => this.#termOf(b) - this.#termOf(a))[0];
  }

  node(id: ReplicaId): Node {
    return this.#member(id).node;
  }

  after(ticks: number, run: () => void): void {
    const at = this.#now + ticks;
    const place = this.#events.findLastIndex((event) => event.at <= at) + 1;
    this.#events.splice(place, 0, { at, run });
  }

  run(ticks: number): void {
    const end = this.#now + ticks;
    for (let event = this.#events[0]; event !== undefined; event = this.#events[0]) {
      if (event.at > end) break;
      this.#events.shift();
      this.#now = event.at;
      event.run();
    }
    this.#now = end;
  }

  pause(id: ReplicaId, ticks: number): void {
    const member = this.#member(id);
    member.isPaused = true;
    this.after(ticks, () => {
      member.isPaused = false;
      this.#turn(id);
    });
  }

  restart(id: ReplicaId, ticks: number): void {
    const member = this.#member(id);
    member.node.crash(0);
    member.generation += 1;
    member.inbox = [];
    this.after(ticks, () => member.node.start());
  }

  /** Partitions two replicas in both directions for `ticks`. */
  cut(one: ReplicaId, other: ReplicaId, ticks: number): void {
    this.silence(one, other, ticks);
    this.silence(other, one, ticks);
  }

  /** Drops messages from `from` to `to` for `ticks`. */
  silence(from: ReplicaId, to: ReplicaId, ticks: number): void {
    const link = `${from}>${to}`;
    this.#cut.add(link);
    this.after(ticks, () => this.#cut.delete(link));
  }

  /** For `ticks`, delays messages to the replica by at least the length of a lease. */
  slow(id: ReplicaId, ticks: number): void {
    this.#deaf.set(id, this.#now + ticks);
  }

  /** Suspends proposals for `ticks`, so that all logs become equal. */
  rest(ticks: number): void {
    this.#writesFrom = this.#now + ticks;
  }

  isolate(id: ReplicaId, ticks: number): void {
    for (const other of this.ids) if (other !== id) this.cut(id, other, ticks);
  }

  /** Reads from every replica that believes it leads. */
  readAll(): void {
    for (const id of this.#leaders()) {
      if (this.#member(id).isPaused) continue;
      this.#contexts += 1;
      this.node(id).read(this.#contexts);
      this.#turn(id);
    }
  }

  propose(): void {
    const { leader } = this;
    if (leader === undefined || this.#member(leader).isPaused) return;
    if (this.#now < this.#writesFrom) return;
    this.node(leader).act((raft) => raft.propose([bytes('write')]));
    this.#turn(leader);
  }

  #member(id: ReplicaId): Member {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`there is no replica ${id}`);
    return member;
  }

  #leaders(): ReplicaId[] {
    return this.ids.filter((id) => this.node(id).raft?.status().role === 'leader');
  }

  #termOf(id: ReplicaId): number {
    return this.node(id).raft?.status().currentTerm ?? 0;
  }

  /** The host's tick timer: runs the replica about once per tick, with 10 % jitter. */
  #beat(id: ReplicaId): void {
    this.#turn(id);
    this.after(this.random.between(90, 110) / 100, () => this.#beat(id));
  }

  #turn(id: ReplicaId): void {
    const member = this.#member(id);
    const { node } = member;
    if (member.isPaused || node.raft === undefined) return;
    for (const packet of member.inbox.splice(0)) node.receive(packet);
    // The next tick may already be due.
    if (node.tick()) this.after(0, () => this.#turn(id));
    node.takeReady();
    node.apply(1_000);
    const { generation } = member;
    if (node.writesCount > 0) {
      this.after(this.random.between(1, 30) / 100, () => {
        if (generation !== member.generation) return;
        node.completeWrites(1);
        this.#turn(id);
      });
    }
    if (node.raft.hasReady()) this.after(0, () => this.#turn(id));
  }

  #send(packet: Packet): void {
    const { from, to } = packet.message;
    const isLate = this.random.between(0, 99) === 0;
    const hundredths = this.random.between(2, isLate ? 2_000 : 20);
    const slowness = (this.#deaf.get(to) ?? 0) > this.#now ? LEASE_TICKS : 0;
    this.after(slowness + hundredths / 100, () => {
      const member = this.#members.get(to);
      if (member?.node.raft === undefined || this.#cut.has(`${from}>${to}`)) return;
      member.inbox.push(packet);
      this.#turn(to);
    });
  }
}
