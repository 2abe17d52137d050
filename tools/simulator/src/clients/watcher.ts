/**
 * A client that watches one key or all. Like the SDK, it resumes from its last position on another
 * node when the stream ends or goes silent. Every event is checked against the log. A watcher with
 * `fronts` also asks for the current values.
 */
import {
  decodeWatchPart,
  type GroupPosition,
  type ReadResult,
  valuesPosition,
  type WatchPart,
  withoutValuesPosition,
} from '@cashe/codec';
import { createWatch, type ValuesWatchPorts } from '@cashe/host';
import type { SeededRandom } from '../environment/random.js';
import { ValuesCheck } from '../invariants/values-check.js';
import { WatchCheck } from '../invariants/watch-check.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { OPERATOR } from './principals.js';
import type { UnaryFronts } from './unary-client.js';

/** A node sends a watch message at least every 5 s, so longer silence means a dead connection. */
const SILENCE_MS = 6_000;
const RECONNECT_MS_MAX = 500;
/** In runs with merges, a watcher also goes away, for long enough to miss several of them. */
const AWAY_MS_MAX = 4_000;
/** A higher revision marks a group that has no watched keys left. */
const REVISION_MAX = 2 ** 52;
/** Small, so that even a few keys need several pages. */
const KEYS_PER_PAGE = 3;
const READ_MS = 1_000;

export class Watcher {
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #key: string | undefined;
  readonly #fronts: UnaryFronts | undefined;
  readonly #values: ValuesCheck;
  readonly #checks = new Map<number, WatchCheck>();
  /** The latest position in each group, which the watcher resumes from. */
  readonly #positions = new Map<number, GroupPosition>();
  /** Each group's revision when the first response arrived. All later changes are due. */
  #startRevisions: readonly number[] | undefined;
  /** The revision of each key's latest event. It rises across shards too. */
  readonly #latest = new Map<string, number>();
  /** Connection counter, used to ignore late messages from earlier connections. */
  #connection = 0;
  #receivedAtMs = 0;
  #isOver = false;

  constructor(world: World, name: string, key: string | undefined, fronts?: UnaryFronts) {
    this.#world = world;
    this.#name = name;
    this.#random = world.random.fork();
    this.#key = key;
    this.#fronts = fronts;
    this.#values = new ValuesCheck(world, name, key);
  }

  start(): void {
    this.#connect();
    const { mergeGapMs, regroupGapMs } = this.#world.swarm;
    if (mergeGapMs + regroupGapMs > 0) this.#goAwayLater();
  }

  stop(): void {
    this.#isOver = true;
    this.#connection += 1;
  }

  /** Whether the watcher has received every change up to the given revision of each shard. */
  isPast(revisions: ReadonlyMap<number, number>): boolean {
    if (this.#fronts !== undefined && !this.#values.isComplete) return false;
    return this.#world.groups.withKeys.every(({ group }) => {
      const revision = revisions.get(group);
      if (this.#startRevisions === undefined) return false;
      // Skip a shard that a split created after `revisions` was captured.
      if (revision === undefined) return true;
      const position = this.#positions.get(group)?.revision ?? Infinity;
      return position > REVISION_MAX ? this.#checkOf(group).hasAll(revision) : position > revision;
    });
  }

  #checkOf(group: number): WatchCheck {
    const { ledger } = this.#world.groups.watch(group);
    const between = (from: number, to: number) =>
      ledger.changesBetween(from, to).filter(({ key }) => key === (this.#key ?? key));
    const first = this.#startRevisions && (this.#startRevisions[group] ?? 0) + 1;
    const name = `${this.#name}, in group ${group},`;
    const check = this.#checks.get(group) ?? new WatchCheck(name, between, first);
    this.#checks.set(group, check);
    return check;
  }

  #goAwayLater(): void {
    const { time } = this.#world;
    time.after(this.#random.between(1, 2 * AWAY_MS_MAX), () => {
      if (this.#isOver || time.nowMs > this.#world.swarm.safetyMs) return;
      this.#connection += 1;
      time.after(this.#random.between(1, AWAY_MS_MAX), () => {
        this.#connect();
        this.#goAwayLater();
      });
    });
  }

  #connect(): void {
    if (this.#isOver) return;
    const { network, nodes, time } = this.#world;
    this.#connection += 1;
    const connection = this.#connection;
    const node = this.#random.pick(nodes);
    const isCurrent = (): boolean => connection === this.#connection;
    if (!node.isUp || network.isCut(this.#name, node.nodeId)) {
      this.#reconnect(connection);
      return;
    }
    this.#receivedAtMs = time.nowMs;
    this.#watchForSilence(connection);
    node.onceEnded(() => isCurrent() && this.#reconnect(connection));
    node.enter(() => this.#watch(node, connection));
  }

  #reconnect(connection: number): void {
    this.#world.time.after(this.#random.between(1, RECONNECT_MS_MAX), () => {
      if (connection === this.#connection) this.#connect();
    });
  }

  #watchForSilence(connection: number): void {
    const { time } = this.#world;
    time.after(SILENCE_MS / 2, () => {
      if (connection !== this.#connection) return;
      if (time.nowMs - this.#receivedAtMs > SILENCE_MS) this.#connect();
      else this.#watchForSilence(connection);
    });
  }

  #watch(node: SimulatedNode, connection: number): void {
    const { calls } = node;
    const hello = calls?.hello();
    if (calls === undefined || hello === undefined) {
      this.#reconnect(connection);
      return;
    }
    const { network, time } = this.#world;
    const alive = node.alive();
    const after = (ms: number, run: () => void) => {
      return time.after(ms, () => node.enter(() => alive() && run()));
    };
    const toClient = (run: () => void): void => {
      if (network.isCut(node.nodeId, this.#name)) return;
      time.after(0, () => connection === this.#connection && run());
    };
    const currentValues = this.#fronts !== undefined;
    if (currentValues && this.#random.chance(0.7)) {
      // Gaps are too rare to test the values, so pretend that the stream broke during them.
      const incomplete = valuesPosition(false);
      this.#positions.set(incomplete.group, incomplete);
    }
    const positions = [...this.#positions.values()];
    const range = { prefix: this.#key ?? '', isKey: this.#key !== undefined };
    const watch = createWatch(
      {
        clock: { nowMs: () => time.nowMs, wallMs: () => time.nowMs },
        scheduler: { after, defer: (run) => void after(0, run), every: unused },
        groupsWith: (slot) => calls.groupsWith(slot),
        keyGroups: () => calls.hello()?.keyGroups,
        slotHistory: () => calls.slotHistory(),
        onTopology: (listener) => calls.onTopology(listener),
        unsent: node.load,
        read: (batch, origin, done) => calls.read(batch, origin, done),
        readOp: this.#readerAt(node),
        pageKeysMax: KEYS_PER_PAGE,
      },
      { ...range, previousValues: false, currentValues, positions },
      OPERATOR,
      {
        send: (part, taken) => {
          const { index } = this.#world.groups.overall;
          toClient(() => this.#onPart(part, index));
          if (connection === this.#connection) after(0, taken);
          else watch.stop();
        },
        end: () => toClient(() => this.#reconnect(connection)),
      },
    );
    watch.start();
  }

  #readerAt(node: SimulatedNode): ValuesWatchPorts['readOp'] {
    return (op, done) => {
      const caller = {
        deadlineMs: this.#world.time.nowMs + READ_MS,
        isStale: false,
        onWritten: () => done(new Error('a read got a write response')),
        onRead: (_: number, result: ReadResult) => done(result),
        onFailed: (_: number, error: Error) => done(error),
      };
      this.#fronts?.coreOf(node)?.submit(caller, op, 0);
    };
  }

  /** `index` is `Groups.overall.index` when the node sent the response. */
  #onPart(bytes: Uint8Array, index: number): void {
    this.#receivedAtMs = this.#world.time.nowMs;
    const part = decodeWatchPart(bytes);
    const { changes, gap } = part;
    if (gap !== undefined)
      this.#world.trace(() => `${this.#name} receives gap: ${JSON.stringify(gap)}`);
    if (changes.length > 0)
      this.#world.trace(() => `${this.#name} receives changes: ${changes.length}`);
    try {
      for (const position of part.positions) this.#positions.set(position.group, position);
      for (const position of withoutValuesPosition(part.positions)) {
        const known = this.#checks.get(position.group);
        if (position.revision <= REVISION_MAX) this.#checkOf(position.group).take(part, position);
        else if (known !== undefined) known.isDrained = true;
      }
      if (gap === undefined) {
        this.#startRevisions ??= this.#world.groups.all.map(
          ({ ledger }) => ledger.counts().revision,
        );
      }
      this.#checkOrder(part);
      this.#values.take(part, index);
    } catch (error) {
      if (!(error instanceof SimulationFailure)) throw error;
      this.#world.fail(error);
    }
  }

  #checkOrder({ changes }: WatchPart): void {
    for (const change of changes) {
      const key = new TextDecoder().decode(change.key);
      const latest = this.#latest.get(key) ?? 0;
      this.#latest.set(key, change.revision);
      if (change.revision >= latest) continue;
      const text = `${this.#name} received revision ${change.revision} of ${key} after ${latest}`;
      throw new SimulationFailure('safety', text);
    }
  }
}

function unused(): never {
  throw new Error('unexpected periodic timer in a watch');
}
