/**
 * A client that runs pipelines of Redis commands and transactions, with and without WATCH. Like a
 * Redis connection, it has one request in flight. If the leader executes only the start of a
 * pipeline, the client resends the rest. It shares its SDK core with a key-value client, so that
 * the same sessions carry both Redis commands and plain ops.
 */
import type { Caller, Core } from '@cashe/client/core';
import {
  type Bytes,
  type CommandUnit,
  decodeCommandResult,
  decodeReply,
  encodeCommandRequest,
  isArrayReply,
  opFor,
  unitOf,
} from '@cashe/codec';
import type { SeededRandom } from '../environment/random.js';
import {
  COMMAND_PREFIX,
  type CommandLedger,
  type Family,
  type WatchedRead,
} from '../reference/command-ledger.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { CommandGenerator } from './command-generator.js';

const DATABASES: readonly number[] = [0, 0, 3];
const PIPELINE_UNITS_MAX = 3;
/** Lower bound on the mean think time. Redis commands cost more CPU to simulate than plain ops. */
const THINK_MS_MIN = 10;
/**
 * Added to the deadline of half of the requests, so that they can outlast an election and be
 * retried on the new leader.
 */
const PATIENT_MS = 1_500;
const READS = /^(GET|EXISTS|LRANGE|LLEN|HMGET|HLEN|ZRANGE|ZRANK)$/;

export class CommandClient {
  openCalls = 0;
  readonly #world: World;
  readonly #name: string;
  readonly #core: Core;
  readonly #random: SeededRandom;
  readonly #generator: CommandGenerator;
  readonly #ledger: CommandLedger;
  #calls = 0;
  #isStopped = false;

  constructor(world: World, name: string, core: Core) {
    this.#world = world;
    this.#name = name;
    this.#core = core;
    this.#random = world.random.fork();
    this.#generator = new CommandGenerator(this.#random, world.swarm, name);
    this.#ledger = world.groups.commands;
  }

  start(): void {
    const { time, swarm } = this.#world;
    time.after(this.#random.between(0, 2 * Math.max(THINK_MS_MIN, swarm.thinkMs)), () => {
      if (!this.#isStopped) this.#call();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #call(): void {
    const random = this.#random;
    const tag = `${COMMAND_PREFIX.slice(1)}${random.below(this.#world.swarm.commandTags)}`;
    const family = { database: random.pick(DATABASES), tag };
    if (random.chance(0.15)) {
      this.#watch(family);
      return;
    }
    const length = 1 + random.below(PIPELINE_UNITS_MAX);
    const units = Array.from({ length }, () => this.#unit(tag));
    this.#pipeline(family, units, undefined);
  }

  #unit(tag: string): CommandUnit {
    const generator = this.#generator;
    const isRead = this.#random.chance(0.35);
    if (this.#random.chance(0.7)) {
      return unitOf(isRead ? generator.read(tag) : generator.write(tag));
    }
    const commands = isRead
      ? [generator.read(tag), generator.read(tag)]
      : generator.transaction(tag);
    return { commands, isTransaction: true, watches: [] };
  }

  #watch(family: Family): void {
    const args = this.#generator.read(family.tag);
    const [key, read] = [args[1] ?? '', unitOf(args)];
    const from = this.#ledger.positionOf(family);
    this.#send('query', family, [unitOf(['WATCH', key]), read], '', ([first, reply]) => {
      const tokens = first === undefined ? null : decodeReply(first);
      if (reply === undefined || reply.startsWith('-') || !isArrayReply(tokens)) {
        this.start();
        return;
      }
      this.#ledger.read(family, read, reply, from);
      const commands = this.#generator.transaction(family.tag);
      const unit = { commands, isTransaction: true, watches: tokens.map(String) };
      const watched = { key, read, reply, changes: this.#ledger.changesOf(family, key) };
      // Wait, so that other clients, expiries and faults can intervene.
      this.#world.time.after(this.#random.pick([0, 0, 10, 200]), () => {
        if (!this.#isStopped) this.#pipeline(family, [unit], watched);
      });
    });
  }

  #pipeline(family: Family, units: readonly CommandUnit[], watched: WatchedRead | undefined): void {
    if (units.length === 0 || this.#isStopped) {
      this.start();
      return;
    }
    const firstWrite = units.findIndex(({ commands }) => {
      return commands.some(([name = '']) => !READS.test(name));
    });
    if (firstWrite !== 0) {
      const reads = firstWrite < 0 ? units : units.slice(0, firstWrite);
      let from = this.#ledger.positionOf(family);
      this.#send('query', family, reads, '', (replies) => {
        for (const [at, reply] of replies.entries()) {
          from = this.#ledger.read(family, reads[at] as CommandUnit, reply, from);
        }
        this.#pipeline(family, units.slice(replies.length), watched);
      });
      return;
    }
    this.#calls += 1;
    const id = `${this.#name}#${this.#calls}`;
    this.#ledger.called(id, { family, units, watched });
    this.#send('execute', family, [unitOf(['ECHO', id]), ...units], id, (replies) => {
      this.#pipeline(family, units.slice(Math.max(0, replies.length - 1)), watched);
    });
  }

  /** After a failure the client gives up the rest of its pipeline. */
  #send(
    kind: 'execute' | 'query',
    { database, tag }: Family,
    units: readonly CommandUnit[],
    id: string,
    onReplies: (replies: readonly Bytes[]) => void,
  ): void {
    const { swarm, time } = this.#world;
    const onResult = (result: Uint8Array): void => {
      if (kind === 'execute') this.#ledger.returned(id, result);
      onReplies(decodeCommandResult(result).replies);
    };
    const waitMs = this.#random.between(swarm.deadlineMinMs, swarm.deadlineMaxMs);
    const caller: Caller = {
      deadlineMs: time.nowMs + waitMs + this.#random.pick([0, PATIENT_MS]),
      isStale: false,
      onWritten: (_index, _revision, _found, _isApplied, payload) => {
        this.#settle(() => onResult(payload?.result ?? new Uint8Array(0)));
      },
      onRead: (_index, { value }) => this.#settle(() => onResult(value)),
      onFailed: (_index, { outcome, message }) => {
        this.#world.trace(() => `${this.#name} ${kind} ${id} failed: ${message}`);
        this.#settle(() => {
          if (kind === 'execute' && outcome === 'notCommitted') this.#ledger.notCommitted(id);
          this.start();
        });
      },
    };
    const request = { database, protocol: 2, units, scripts: [], suppliesScripts: false } as const;
    this.openCalls += 1;
    this.#core.submit(caller, opFor[kind](`{${tag}}`, encodeCommandRequest(request)), 0);
  }

  #settle(check: () => void): void {
    this.openCalls -= 1;
    try {
      check();
    } catch (error) {
      if (!(error instanceof SimulationFailure)) throw error;
      this.#world.fail(error);
    }
  }
}
