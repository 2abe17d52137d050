/**
 * Runs transactions, scripts and multi-key commands over unrelated keys through the SDK's own
 * driver, on the core of a key-value client. `SpanHistory` checks what it sees.
 */
import { UnitRunner } from '@cashe/client/parts';
import {
  COORDINATOR_KEY,
  type CommandUnit,
  decodeCommandResult,
  decodeReply,
  encodeCommandRequest,
  errorTextOf,
  isArrayReply,
  opFor,
  packSlots,
  type Reply,
  unitOf,
} from '@cashe/codec';
import { type Caller, type Core, type OpCall, slotRanges } from '@cashe/engine';
import { CasheError } from '@cashe/engine/api';
import type { MultiKeyCall } from '../checker/transactions.js';
import type { SeededRandom } from '../environment/random.js';
import { digestOf } from '../node/sim-scripts.js';
import { SOURCE_PREFIX, SPAN_PREFIX } from '../reference/span-history.js';
import { fail, SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { noteReads, type SpanUnit, SpanUnits } from './span-units.js';

type Ports = ConstructorParameters<typeof UnitRunner>[0];
type Listener = Parameters<Core['onStatus']>[0];

const THINK_MS_MAX = 50;
const TIMEOUTS_MS: readonly number[] = [100, 1_000, 3_000];
const REJECTED = /^(OOM|NOPERM|EXECABORT .*(NOPERM|whether a watched key)|ERR no such key)/;
const SOURCE_TTL_MS = 2_000;
/** What the conversion of a TTL between two shards may round off. */
const MOVE_ROUNDING_MS = 3;
/** The SDK sends a script of this size only to a leader that it does not expect to have it. */
const SOURCE_BYTES = 1_100;

export class SpanClient {
  openCalls = 0;
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #core: Core;
  readonly #runner: UnitRunner;
  readonly #units: SpanUnits;
  readonly #listeners: Listener[] = [];
  #ops: OpCall[] = [];
  #count = 0;
  /** Whether the latest op went to the coordinator. */
  #isCoordinated = false;
  #isStopped = false;

  constructor(world: World, name: string, core: Core) {
    this.#world = world;
    this.#name = name;
    world.groups.spans.hasClients = true;
    this.#random = world.random.fork();
    this.#units = new SpanUnits(this.#random, world.swarm);
    const own: Partial<Core> = {
      submit: (...given) => {
        const op = core.submit(...given);
        this.#ops.push(op);
        this.#isCoordinated = given[1].key === COORDINATOR_KEY;
        return op;
      },
      onStatus: (listener) => {
        this.#listeners.push(listener);
        return core.onStatus(listener);
      },
    };
    this.#core = new Proxy(core, {
      get: (_, name: keyof Core) => {
        const member = own[name] ?? core[name];
        return typeof member === 'function' ? member.bind(core) : member;
      },
    });
    const time: Partial<Ports['time']> = { nowMs: () => world.time.nowMs };
    const ownWrites: Partial<Ports['ownWrites']> = {
      started: () => undefined,
      settled: () => undefined,
    };
    this.#runner = new UnitRunner({ core: this.#core, time, ownWrites } as Ports);
  }

  /** Whether an op has settled since the last call, so that the driver's promises can continue. */
  takeSettled(): boolean {
    if (!this.#ops.some(({ isSettled }) => isSettled)) return false;
    this.#ops = this.#ops.filter(({ isSettled }) => !isSettled);
    return true;
  }

  start(): void {
    this.#world.time.after(this.#random.between(0, THINK_MS_MAX), () => {
      if (this.#isStopped) return;
      this.openCalls += 1;
      void this.#call()
        .catch((error: unknown) => {
          if (error instanceof CasheError) return;
          this.#world.fail(new SimulationFailure('safety', `${this.#name}: ${error}`, error));
        })
        .then(() => {
          this.openCalls -= 1;
          this.start();
        });
    });
  }

  /** Call this only once the calls before `stop` have ended. */
  resume(): void {
    this.#isStopped = false;
    this.start();
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #call(): Promise<void> {
    const random = this.#random;
    if (random.chance(0.2)) this.#learnSlots();
    if (this.#runner.isSharded && random.chance(0.1)) return this.#pipeline();
    const id = this.#nextId();
    if (random.chance(0.1)) return this.#moveExpiring(id);
    const keys = this.#someKeys(2 + random.below(3));
    const kind = random.pick(['MGET', 'MGET', 'MSET', 'MSETNX', 'RENAME', 'UNIT', 'UNIT', 'UNIT']);
    if (kind === 'UNIT') return this.#transact(id, keys, random.chance(0.25));
    if (kind === 'RENAME') return this.#rename(id, keys[0] as string);
    const isRead = kind === 'MGET';
    const args = isRead ? keys : keys.flatMap((key) => [key, ` ${id}`]);
    const call = this.#begin(id, isRead ? [] : keys, !isRead);
    return this.#finish(call, unitOf([kind, ...args]), (reply) => {
      if (kind !== 'MSET') noteReads(call, keys, isRead ? reply : keys.map(() => null));
    });
  }

  #nextId(): string {
    return `${this.#name}#${++this.#count}`;
  }

  #someKeys(length: number): string[] {
    const pick = (): string => SPAN_PREFIX + this.#random.below(this.#world.swarm.spanKeys);
    return [...new Set(Array.from({ length }, pick))];
  }

  /** Sends the coordinator several units, as the Redis port does. Only the first ones may run. */
  async #pipeline(): Promise<void> {
    const { spans } = this.#world.groups;
    const drawn = Array.from({ length: 2 + this.#random.below(4) }, () => {
      const keys = this.#someKeys(1 + this.#random.below(2));
      return this.#units.draw(this.#nextId(), keys, keys);
    });
    const calls = drawn.map(({ id, writes }) => this.#begin(id, writes));
    const replies = await this.#coordinate(drawn.map(({ unit }) => unit)).catch(
      (error: CasheError) => {
        for (const call of calls) spans.end(call, error.outcome);
        throw error;
      },
    );
    let previous: string | undefined;
    for (const [at, call] of calls.entries()) {
      this.#settle(call, replies[at] ?? null, (reply) => {
        (drawn[at] as SpanUnit).note(call, reply);
        call.follows = previous;
        previous = call.id;
      });
    }
  }

  #coordinate(units: readonly CommandUnit[]): Promise<Reply[]> {
    const request = {
      database: 0,
      protocol: 3,
      units,
      scripts: [],
      suppliesScripts: false,
    } as const;
    return new Promise((resolve, reject) => {
      const caller: Caller = {
        deadlineMs: this.#world.time.nowMs + this.#random.pick(TIMEOUTS_MS),
        isStale: false,
        isUnordered: true,
        onWritten: (_index, _revision, _found, _isApplied, payload) => {
          const { replies } = decodeCommandResult(payload?.result ?? new Uint8Array(0));
          resolve(replies.map((reply) => decodeReply(reply)));
        },
        onRead: () => fail('a write got the result of a read'),
        onFailed: (_index, error) => reject(error),
      };
      this.#core.submit(caller, opFor.execute(COORDINATOR_KEY, encodeCommandRequest(request)), 0);
    });
  }

  /** Reads all keys, and writes all or all but the first, which it may only watch. */
  async #transact(id: string, keys: readonly string[], isWatching: boolean): Promise<void> {
    const writes = keys.slice(keys.length > 1 && this.#random.chance(0.5) ? 1 : 0);
    const watched = isWatching ? keys.slice(0, 1) : [];
    const tokens = isWatching ? await this.#run(unitOf(['WATCH', ...watched])) : [];
    const before = isWatching ? await this.#run(unitOf(['MGET', ...watched])) : [];
    if (!isArrayReply(tokens) || !isArrayReply(before)) return;
    const drawn = this.#units.draw(id, isWatching ? writes : keys, writes, tokens.map(String));
    const call = this.#begin(id, drawn.writes);
    return this.#finish(call, drawn.unit, (reply) => {
      drawn.note(call, reply);
      noteReads(call, watched, before);
      if (drawn.needsGathering) this.#countGathered();
    });
  }

  /** Moves a new value from a key that no other call uses, so that values stay unique. */
  async #rename(id: string, key: string): Promise<void> {
    const source = SOURCE_PREFIX + id;
    const stored = await this.#run(unitOf(['SET', source, ` ${id}`, 'PX', `${SOURCE_TTL_MS}`]));
    if (errorTextOf(stored) !== undefined) return;
    const name = this.#random.pick(['RENAME', 'RENAME', 'RENAMENX']);
    const call = this.#begin(id, [key]);
    await this.#finish(call, unitOf([name, source, key]), () => {
      if (name === 'RENAMENX') call.reads.set(key, null);
      this.#countGathered();
    });
    if (call.outcome !== 'committed') return;
    if ((await this.#run(unitOf(['EXISTS', source]))) === 1) fail(`${id} has kept its source`);
  }

  /** Moves a key with a TTL to a name that no other call uses, where it must not expire early. */
  async #moveExpiring(id: string): Promise<void> {
    const { groups, time } = this.#world;
    const [source, target] = [SOURCE_PREFIX + id, `${SOURCE_PREFIX}moved-${id}`];
    const calledMs = time.nowMs;
    await this.#run(unitOf(['SET', source, ` ${id}`, 'PX', `${SOURCE_TTL_MS}`]));
    const move = [this.#random.pick(['RENAME', 'COPY']), source, target];
    // The shard of a script's listed key is frozen before the other.
    const listed = this.#random.pick([source, target]);
    const script = ['EVAL', 'script 0', '1', listed, JSON.stringify([move])];
    const [sentMs, skewMs] = [time.nowMs, this.#wallSkewMs()];
    await this.#run(unitOf(this.#random.pick([move, script])));
    // The coordinator cannot notice a skew that is shorter than its round trips to both shards.
    const unnoticedMs = Math.min(Math.max(skewMs, this.#wallSkewMs()), 2 * (time.nowMs - sentMs));
    groups.ttlCheck.inherited(target, SOURCE_TTL_MS - MOVE_ROUNDING_MS - unnoticedMs, calledMs);
  }

  /** The largest difference between the Unix times of two leaders. */
  #wallSkewMs(): number {
    const times = [...this.#world.nodes]
      .flatMap(({ cluster }) => (cluster === undefined ? [] : [cluster.host]))
      .flatMap(({ context, replicas }) =>
        [...replicas.values()]
          .filter(({ leads }) => leads)
          .map(({ clusterClock, reads }) => {
            return clusterClock.stamp(context.clock.nowMs()) + reads.wallOffset.ms();
          }),
      );
    return times.length < 2 ? Infinity : Math.max(...times) - Math.min(...times);
  }

  #countGathered(): void {
    if (this.#isCoordinated) this.#world.groups.coverage.gathered();
  }

  #begin(id: string, writes: readonly string[], isTransaction = true): MultiKeyCall {
    return this.#world.groups.spans.begin({ id, writes, isTransaction });
  }

  async #finish(call: MultiKeyCall, unit: CommandUnit, saw: (reply: Reply) => void): Promise<void> {
    const { spans } = this.#world.groups;
    const reply = await this.#run(unit).catch((error: CasheError) => {
      spans.end(call, error.outcome);
      throw error;
    });
    this.#world.trace(() => `${call.id} ${JSON.stringify([unit.commands, reply])}`);
    this.#settle(call, reply, saw);
  }

  #settle(call: MultiKeyCall, reply: Reply, saw: (reply: Reply) => void): void {
    // A transaction of one script has that script's error.
    const error = errorTextOf(
      isArrayReply(reply) && reply.length === 1 ? (reply[0] ?? null) : reply,
    );
    if (error !== undefined && !REJECTED.test(error)) {
      fail(`${call.id} failed with ${error}`);
    }
    const hasRun = error === undefined && reply !== null && reply !== 0;
    if (hasRun) saw(reply);
    this.#world.groups.spans.end(call, hasRun ? 'committed' : 'notCommitted');
  }

  #run(unit: CommandUnit): Promise<Reply> {
    const timeoutMs = this.#random.pick(TIMEOUTS_MS);
    const [name, text = '', ...args] = unit.commands[0] ?? [];
    if (name !== 'EVAL' || unit.isTransaction || this.#random.chance(0.5)) {
      return this.#runner.run(unit, { timeoutMs });
    }
    const source = text.padEnd(SOURCE_BYTES);
    const script = { source, digest: digestOf(source) };
    return this.#runner.run(unitOf(['EVALSHA', script.digest, ...args]), { timeoutMs, script });
  }

  /** Takes any node's slot map, which may be outdated. */
  #learnSlots(): void {
    const map = this.#random
      .pick([...this.#world.nodes])
      .replicaOf(0)
      ?.store.groups().slots;
    if (map === undefined) return;
    const topology = { members: [], leaders: [], replicas: [], slots: slotRanges(packSlots(map)) };
    for (const listener of this.#listeners) listener({ kind: 'topology', topology });
  }
}
