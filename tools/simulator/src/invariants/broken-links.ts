/**
 * Checks that a cluster keeps working while some links between its nodes stay broken. Every replica
 * still reaches a majority of its group, and every two nodes have a third that they know and reach.
 * The first link breaks during two-phase commit, if the run has transactions across shards.
 */
import { compareSpans, type SpanId } from '@cashe/codec';
import type { SeededRandom } from '../environment/random.js';
import { shuffled } from '../nemesis/context.js';
import { stepsIn } from '../nemesis/span-fault.js';
import { currentLeader, replicaIdIn, runningMembers } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

/**
 * How long one span may hold a shard: a few election timeouts, and the 1.5 s after which a node
 * without a replica of a shard misses its reports.
 */
const HELD_MS_MAX = 3_000;
const SPANS_RESUME_WITHIN_MS = 15_000;
/** How long the first cut waits for its step of two-phase commit. */
const STEP_WITHIN_MS = 500;
const POLL_MS = 50;
const EXTRA_CUT_CHANCE = 0.3;
const ONE_WAY_CHANCE = 0.3;

interface Run extends World {
  until(done: () => boolean, withinMs: number, what: string): Promise<void>;
}

export class BrokenLinks {
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #members: readonly SimulatedNode[];
  readonly #holds = new Map<number, { readonly id: SpanId; readonly sinceMs: number }>();
  #isOver = false;

  constructor(run: Run) {
    this.#run = run;
    this.#random = run.random.fork();
    this.#members = runningMembers(run.nodes);
  }

  /** Whether any link can break without costing a majority. */
  get isPossible(): boolean {
    return this.#pairs().some(([one, other]) => this.#mayCut(one, other));
  }

  /** Returns once the shard that was cut off in a span, if there is one, has prepared another. */
  async cut(hasSpans: boolean): Promise<void> {
    const run = this.#run;
    this.#watch();
    const group = hasSpans ? await this.#cutInSpan() : undefined;
    let isFirst = group === undefined;
    for (const [one, other] of shuffled(this.#pairs(), this.#random)) {
      if (!this.#mayCut(one, other) || !(isFirst || this.#random.chance(EXTRA_CUT_CHANCE)))
        continue;
      this.#cut(one, other);
      isFirst = false;
    }
    if (group === undefined) return;
    // One span may have been on its way when the link broke.
    for (let count = 0; count < 2; count++) {
      const before = this.#spansOf(group)?.latest ?? { term: 0, number: 0 };
      const hasNext = (): boolean =>
        compareSpans(this.#spansOf(group)?.latest ?? before, before) > 0;
      await run.until(
        hasNext,
        SPANS_RESUME_WITHIN_MS,
        `a span in shard ${group} over broken links`,
      );
    }
  }

  /** Waits until no shard is held, and only then repairs the links. */
  async heal(): Promise<void> {
    const { groups, network } = this.#run;
    const areFree = (): boolean => groups.all.every(({ group }) => !this.#spansOf(group)?.prepared);
    await this.#run.until(areFree, 2 * HELD_MS_MAX, 'the end of all spans over broken links');
    this.#isOver = true;
    network.heal();
  }

  /** Returns the shard whose leader has lost the coordinator, if a span came in time. */
  async #cutInSpan(): Promise<number | undefined> {
    const { nodes, time, traps } = this.#run;
    const step = this.#random.pick(['prepare', 'commit', 'finish']);
    const coordinator = currentLeader(nodes);
    const victims = (): number[] =>
      this.#run.groups.all.flatMap(({ group }) => {
        const leader = currentLeader(nodes, group);
        const isApart = leader && coordinator && this.#mayCut(coordinator, leader);
        return isApart && this.#spansOf(group)?.prepared !== undefined ? group : [];
      });
    let victim: number | undefined;
    traps.arm({
      matches: (event) => stepsIn(event).includes(step) && victims().length > 0,
      spring: () => {
        victim = this.#random.pick(victims());
        this.#cut(coordinator!, currentLeader(nodes, victim)!);
      },
    });
    const untilMs = time.nowMs + STEP_WITHIN_MS;
    const isDone = (): boolean => victim !== undefined || time.nowMs >= untilMs;
    await this.#run.until(isDone, 2 * STEP_WITHIN_MS, `a ${step}`);
    traps.disarmAll();
    return victim;
  }

  #watch(): void {
    if (this.#isOver) return;
    this.#checkHolds();
    // A removal that was requested during the faults may take effect only now.
    const staying = this.#members.filter(({ isUp }) => isUp);
    const hasLeft = staying.length < this.#members.length;
    if (hasLeft && !haveRelays(staying, (a, b) => this.#areLinked(a, b))) this.#run.network.heal();
    this.#run.time.after(POLL_MS, () => this.#watch());
  }

  #checkHolds(): void {
    const { groups, time } = this.#run;
    for (const { group } of groups.all) {
      const id = this.#spansOf(group)?.prepared;
      const known = this.#holds.get(group);
      if (id === undefined) continue;
      if (known === undefined || compareSpans(id, known.id) !== 0) {
        this.#holds.set(group, { id, sinceMs: time.nowMs });
      } else if (time.nowMs - known.sinceMs > HELD_MS_MAX) {
        const text = `shard ${group} is held for over ${HELD_MS_MAX} ms while majorities can talk`;
        this.#run.fail(new SimulationFailure('liveness', text));
      }
    }
  }

  #spansOf(group: number): { latest: SpanId; prepared: SpanId | undefined } | undefined {
    return currentLeader(this.#run.nodes, group)?.replicaOf(group)?.store.spans;
  }

  #pairs(): (readonly [SimulatedNode, SimulatedNode])[] {
    const members = this.#members;
    return members.flatMap((one, at) =>
      members.slice(at + 1).map((other) => [one, other] as const),
    );
  }

  #cut(one: SimulatedNode, other: SimulatedNode): void {
    const directions = [
      [one.nodeId, other.nodeId],
      [other.nodeId, one.nodeId],
    ] as const;
    const isOneWay = this.#random.chance(ONE_WAY_CHANCE);
    for (const [from, to] of isOneWay ? [this.#random.pick(directions)] : directions) {
      this.#run.trace(() => `the link from ${from} to ${to} breaks and stays broken`);
      this.#run.network.cut(from, to);
    }
  }

  /** A node whose meta group lags has no link to the members that have joined since. */
  #areLinked(one: SimulatedNode, other: SimulatedNode): boolean {
    const reaches = (from: SimulatedNode, to: SimulatedNode): boolean =>
      !this.#run.network.isCut(from.nodeId, to.nodeId) &&
      from.cluster?.members().some(({ nodeUid }) => nodeUid === to.nodeUid) === true;
    return one === other || (reaches(one, other) && reaches(other, one));
  }

  #mayCut(one: SimulatedNode, other: SimulatedNode): boolean {
    const { groups, nodes } = this.#run;
    const areLinked = (a: SimulatedNode, b: SimulatedNode): boolean => {
      if (a !== b && [a, b].every((node) => node === one || node === other)) return false;
      return this.#areLinked(a, b);
    };
    const members = this.#members;
    const keepsMajorities = groups.all.every(({ group }) => {
      const status = currentLeader(nodes, group)?.replicaOf(group)?.raft.status();
      const ids = status?.configuration.voters ?? [];
      const voters = members.filter((node) => ids.includes(replicaIdIn(node, group)));
      return voters.every((a) => 2 * voters.filter((b) => areLinked(a, b)).length > ids.length);
    });
    return one !== other && keepsMajorities && haveRelays(members, areLinked);
  }
}

/** Whether every two members are linked, directly or through a third. */
function haveRelays(
  members: readonly SimulatedNode[],
  areLinked: (one: SimulatedNode, other: SimulatedNode) => boolean,
): boolean {
  return members.every((a) =>
    members.every((b) => members.some((relay) => areLinked(a, relay) && areLinked(relay, b))),
  );
}
