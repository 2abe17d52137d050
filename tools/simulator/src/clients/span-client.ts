/**
 * Runs transactions, MSET, MSETNX and MGET over unrelated keys through the SDK's own driver, on the
 * core of a key-value client. `SpanHistory` checks what it sees.
 */
import { UnitRunner } from '@cashe/client/commands';
import { CasheError, type Core, type OpCall, slotRanges } from '@cashe/client/core';
import {
  type CommandArgs,
  type CommandUnit,
  errorTextOf,
  isArrayReply,
  packSlots,
  type Reply,
  unitOf,
} from '@cashe/codec';
import type { MultiKeyCall } from '../checker/transactions.js';
import type { SeededRandom } from '../environment/random.js';
import { SPAN_PREFIX } from '../reference/span-history.js';
import { fail, SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

type Ports = ConstructorParameters<typeof UnitRunner>[0];
type Listener = Parameters<Core['onStatus']>[0];

const THINK_MS_MAX = 50;
const REJECTED = /^(OOM|NOPERM|EXECABORT .*NOPERM)/;
const REGROUPING = /^(EXECABORT .*)?TRYAGAIN the key is joining or leaving/;

export class SpanClient {
  openCalls = 0;
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #runner: UnitRunner;
  readonly #listeners: Listener[] = [];
  #ops: OpCall[] = [];
  #count = 0;
  #isStopped = false;

  constructor(world: World, name: string, core: Core) {
    this.#world = world;
    this.#name = name;
    this.#random = world.random.fork();
    const own: Partial<Core> = {
      submit: (...given) => {
        const op = core.submit(...given);
        this.#ops.push(op);
        return op;
      },
      onStatus: (listener) => {
        this.#listeners.push(listener);
        return core.onStatus(listener);
      },
    };
    const observed = new Proxy(core, {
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
    this.#runner = new UnitRunner({ core: observed, time, ownWrites } as Ports);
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

  stop(): void {
    this.#isStopped = true;
  }

  async #call(): Promise<void> {
    const random = this.#random;
    if (random.chance(0.2)) this.#learnSlots();
    const id = `${this.#name}#${++this.#count}`;
    const pick = (): string => SPAN_PREFIX + random.below(this.#world.swarm.spanKeys);
    const keys = [...new Set(Array.from({ length: 2 + random.below(3) }, pick))];
    const kind = random.pick(['MGET', 'MGET', 'MSET', 'MSETNX', 'MULTI', 'MULTI', 'WATCH']);
    if (kind === 'MULTI' || kind === 'WATCH') return this.#transact(id, keys, kind === 'WATCH');
    const isRead = kind === 'MGET';
    const args = isRead ? keys : keys.flatMap((key) => [key, ` ${id}`]);
    const call = this.#begin(id, isRead ? [] : keys);
    return this.#finish(call, unitOf([kind, ...args]), (reply) => {
      if (kind !== 'MSET') noteReads(call, keys, isRead ? reply : keys.map(() => null));
    });
  }

  /** Reads all keys, and writes all or all but the first, which it may only watch. */
  async #transact(id: string, keys: readonly string[], isWatching: boolean): Promise<void> {
    const writes = keys.slice(keys.length > 1 && this.#random.chance(0.5) ? 1 : 0);
    const watched = isWatching ? keys.slice(0, 1) : [];
    const tokens = isWatching ? await this.#run(unitOf(['WATCH', ...watched])) : [];
    const before = isWatching ? await this.#run(unitOf(['MGET', ...watched])) : [];
    if (!isArrayReply(tokens) || !isArrayReply(before)) return;
    const reads = isWatching ? writes : keys;
    const commands = [['MGET', ...reads], ...writes.map((key) => this.#write(key, ` ${id}`))];
    const call = this.#begin(id, writes);
    const unit = { commands, isTransaction: true, watches: tokens.map(String) };
    return this.#finish(call, unit, (reply) => {
      const [values = null, ...results] = reply as readonly Reply[];
      noteReads(call, reads, values);
      noteReads(call, watched, before);
      const failed = results.find((one) => errorTextOf(one) !== undefined);
      if (failed !== undefined) fail(`${id} has the reply ${errorTextOf(failed)}`);
    });
  }

  #write(key: string, value: string): CommandArgs {
    const { ttls, ttlsMs } = this.#world.swarm;
    const random = this.#random;
    if (random.chance(0.4)) return ['APPEND', key, value];
    return ['SET', key, value, ...(random.chance(ttls) ? ['PX', `${random.pick(ttlsMs)}`] : [])];
  }

  #begin(id: string, writes: readonly string[]): MultiKeyCall {
    return this.#world.groups.spans.begin({ id, writes, isTransaction: writes.length > 0 });
  }

  async #finish(call: MultiKeyCall, unit: CommandUnit, saw: (reply: Reply) => void): Promise<void> {
    const { spans } = this.#world.groups;
    const reply = await this.#run(unit).catch((error: CasheError) => {
      spans.end(call, error.outcome);
      throw error;
    });
    this.#world.trace(() => `${call.id} ${JSON.stringify([unit.commands, reply])}`);
    const error = errorTextOf(reply);
    const isRegrouping = this.#world.swarm.regroupGapMs > 0 && REGROUPING.test(error ?? '');
    if (error !== undefined && !REJECTED.test(error) && !isRegrouping) {
      fail(`${call.id} failed with ${error}`);
    }
    const hasRun = error === undefined && reply !== null && reply !== 0;
    if (hasRun) saw(reply);
    spans.end(call, hasRun ? 'committed' : 'notCommitted');
  }

  #run(unit: CommandUnit): Promise<Reply> {
    return this.#runner.run(unit, { timeoutMs: this.#random.pick([100, 1_000, 3_000]) });
  }

  /** The simulated connections carry no topology, so the client takes some node's slot map. */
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

function noteReads(call: MultiKeyCall, keys: readonly string[], values: Reply): void {
  if (!isArrayReply(values) || values.length !== keys.length) fail(`${call.id} lacks values`);
  for (const [at, key] of keys.entries()) call.reads.set(key, values[at] as string | null);
}
