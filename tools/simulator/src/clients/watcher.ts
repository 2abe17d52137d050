/**
 * A client that watches all keys. Like the SDK, it resumes from its last position on another node
 * when the stream ends or goes silent. Every event is checked against the log.
 */
import { decodeWatchPart } from '@cashe/codec';
import { Watch } from '@cashe/host';
import type { SeededRandom } from '../environment/random.js';
import { WatchCheck } from '../invariants/watch-check.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { OPERATOR } from './principals.js';

/** A node sends a watch message at least every 5 s, so longer silence means a dead connection. */
const SILENCE_MS = 6_000;
const RECONNECT_MS_MAX = 500;

export class Watcher {
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #checks: ReadonlyMap<number, WatchCheck>;
  /** Connection counter, used to ignore late messages from earlier connections. */
  #connection = 0;
  #receivedAtMs = 0;
  #isOver = false;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
    this.#random = world.random.fork();
    this.#checks = new Map(
      world.groups.withKeys.map(({ group, ledger }) => {
        const between = (from: number, to: number) => ledger.changesBetween(from, to);
        return [group, new WatchCheck(`${name}, in group ${group},`, between)];
      }),
    );
  }

  start(): void {
    this.#connect();
  }

  stop(): void {
    this.#isOver = true;
    this.#connection += 1;
  }

  /** Whether the watcher has received every change up to the given revision of each shard. */
  isPast(revisions: ReadonlyMap<number, number>): boolean {
    return this.#world.groups.withKeys.every(({ group }) => {
      const [check, revision] = [this.#checks.get(group), revisions.get(group)];
      // Skip a shard that a split created after the watch began or after `revisions` was captured.
      if (check === undefined || revision === undefined) return true;
      return (check.position?.revision ?? 0) > revision;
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
    const positions = [...this.#checks.values()].flatMap(({ position }) => position ?? []);
    const watch = new Watch(
      {
        clock: { nowMs: () => time.nowMs, wallMs: () => time.nowMs },
        scheduler: { after, defer: (run) => void after(0, run), every: unused },
        groupsWith: (key) => calls.groupsWith(key),
        lineageOf: (group) => calls.lineageOf(group),
        onTopology: (listener) => calls.onTopology(listener),
        unsent: node.load,
        read: (batch, origin, done) => calls.read(batch, origin, done),
      },
      { prefix: '', previousValues: false, positions },
      OPERATOR,
      {
        send: (part, taken) => {
          toClient(() => this.#onPart(part));
          if (connection === this.#connection) after(0, taken);
          else watch.stop();
        },
        end: () => toClient(() => this.#reconnect(connection)),
      },
    );
    watch.start();
  }

  #onPart(bytes: Uint8Array): void {
    this.#receivedAtMs = this.#world.time.nowMs;
    const part = decodeWatchPart(bytes);
    const { changes, gap } = part;
    if (gap !== undefined)
      this.#world.trace(() => `${this.#name} receives gap: ${JSON.stringify(gap)}`);
    if (changes.length > 0)
      this.#world.trace(() => `${this.#name} receives changes: ${changes.length}`);
    try {
      for (const position of part.positions) {
        this.#checks.get(position.group)?.take(part, position);
      }
    } catch (error) {
      if (!(error instanceof SimulationFailure)) throw error;
      this.#world.fail(error);
    }
  }
}

function unused(): never {
  throw new Error('unexpected periodic timer in a watch');
}
