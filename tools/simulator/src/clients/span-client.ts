/**
 * Runs transactions, MSET, MSETNX and MGET over unrelated keys through the SDK's own driver, on the
 * core of a key-value client. `SpanHistory` checks what it sees.
 */
import { UnitRunner } from '@cashe/client/commands';
import { type Caller, CasheError, type Core, type OpCall, slotRanges } from '@cashe/client/core';
import {
  COORDINATOR_KEY,
  type CommandArgs,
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
import type { MultiKeyCall } from '../checker/transactions.js';
import type { SeededRandom } from '../environment/random.js';
import { SPAN_PREFIX } from '../reference/span-history.js';
import { fail, SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

type Ports = ConstructorParameters<typeof UnitRunner>[0];
type Listener = Parameters<Core['onStatus']>[0];

const THINK_MS_MAX = 50;
const TIMEOUTS_MS: readonly number[] = [100, 1_000, 3_000];
const REJECTED = /^(OOM|NOPERM|EXECABORT .*NOPERM)/;
const REGROUPING = /^(EXECABORT .*)?TRYAGAIN the key is joining or leaving/;

export class SpanClient {
  openCalls = 0;
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #core: Core;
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
    const keys = this.#someKeys(2 + random.below(3));
    const kind = random.pick(['MGET', 'MGET', 'MSET', 'MSETNX', 'MULTI', 'MULTI', 'WATCH']);
    if (kind === 'MULTI' || kind === 'WATCH') return this.#transact(id, keys, kind === 'WATCH');
    const isRead = kind === 'MGET';
    const args = isRead ? keys : keys.flatMap((key) => [key, ` ${id}`]);
    const call = this.#begin(id, isRead ? [] : keys);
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
    const calls = Array.from({ length: 2 + this.#random.below(4) }, () =>
      this.#begin(this.#nextId(), this.#someKeys(1 + this.#random.below(2))),
    );
    const units = calls.map(({ id, writes }) => {
      const commands = [['MGET', ...writes], ...writes.map((key) => this.#write(key, ` ${id}`))];
      return { commands, isTransaction: true, watches: [] };
    });
    const replies = await this.#coordinate(units).catch((error: CasheError) => {
      for (const call of calls) spans.end(call, error.outcome);
      throw error;
    });
    let previous: string | undefined;
    for (const [at, call] of calls.entries()) {
      this.#settle(call, replies[at] ?? null, (reply) => {
        noteReads(call, call.writes, (reply as readonly Reply[])[0] ?? null);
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
    this.#settle(call, reply, saw);
  }

  #settle(call: MultiKeyCall, reply: Reply, saw: (reply: Reply) => void): void {
    const error = errorTextOf(reply);
    const isRegrouping = this.#world.swarm.regroupGapMs > 0 && REGROUPING.test(error ?? '');
    if (error !== undefined && !REJECTED.test(error) && !isRegrouping) {
      fail(`${call.id} failed with ${error}`);
    }
    const hasRun = error === undefined && reply !== null && reply !== 0;
    if (hasRun) saw(reply);
    this.#world.groups.spans.end(call, hasRun ? 'committed' : 'notCommitted');
  }

  #run(unit: CommandUnit): Promise<Reply> {
    return this.#runner.run(unit, { timeoutMs: this.#random.pick(TIMEOUTS_MS) });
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

function noteReads(call: MultiKeyCall, keys: readonly string[], values: Reply): void {
  if (!isArrayReply(values) || values.length !== keys.length) fail(`${call.id} lacks values`);
  for (const [at, key] of keys.entries()) call.reads.set(key, values[at] as string | null);
}
