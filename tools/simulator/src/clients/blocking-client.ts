/**
 * A client that waits in BLPOP. As in production, the node that it is connected to alternates
 * between attempts and long polls. The `CommandLedger` checks each attempt. This client checks that
 * it receives what an attempt has popped, and that it does not wait while its key has elements.
 */
import { type Bytes, type CommandUnit, encodeReply, NULL_ARRAY, unitOf } from '@cashe/codec';
import { type BlockedCall, BlockingCommands } from '@cashe/server/simulation';
import type { SeededRandom } from '../environment/random.js';
import type { Timer } from '../environment/virtual-time.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { type Family, tagOf } from '../reference/command-ledger.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { jobsKeyOf } from './command-generator.js';
import { CommandSender } from './command-sender.js';
import { BLOCKING } from './principals.js';
import { UnaryFronts } from './unary-client.js';

const THINK_MS_MAX = 40;
const ATTEMPT_MS = 2_000;
/** 0 waits forever. */
const TIMEOUTS_MS: readonly number[] = [0, 0, 50, 500];
const NOTHING: Bytes = encodeReply(NULL_ARRAY, 2);

interface Wait {
  readonly node: SimulatedNode;
  readonly family: Family;
  readonly key: Bytes;
  call: BlockedCall | undefined;
}

export class BlockingClient {
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #fronts: UnaryFronts;
  readonly #sender: CommandSender;
  readonly #byProcess: Map<string, BlockingCommands> = new Map();
  #wait: Wait | undefined;
  #isPushing = false;
  #isStopped = false;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
    this.#random = world.random.fork();
    this.#fronts = new UnaryFronts(world, BLOCKING);
    this.#sender = new CommandSender(world, name);
  }

  /** Whether the client has to wait no longer, or has nothing to take. */
  get isServed(): boolean {
    const wait = this.#wait;
    if (wait === undefined) return true;
    return !this.#isPushing && !this.#world.groups.commands.has(wait.family, wait.key);
  }

  start(): void {
    const random = this.#random;
    this.#world.time.after(random.between(0, THINK_MS_MAX), () => {
      if (this.#isStopped) return;
      const tag = tagOf(random.below(this.#world.swarm.commandTags));
      this.#block({ database: 0, tag }, jobsKeyOf(tag), random.pick(TIMEOUTS_MS));
    });
  }

  /** Starts no more commands. One that is blocked keeps waiting. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Gives up the current wait, and waits on a key that no other client has ever waited for. */
  blockAlone(): void {
    this.leave();
    const tag = tagOf(0);
    this.#block({ database: 0, tag }, `${jobsKeyOf(tag)}-${this.#name}`, 0);
  }

  /** Pushes an element to the key that the client is waiting for, if any. */
  push(): void {
    if (this.#wait === undefined) return;
    const { node, family, key } = this.#wait;
    this.#isPushing = true;
    this.#execute(node, family, unitOf(['RPUSH', key, this.#name]), () => {
      this.#isPushing = false;
    });
  }

  leave(): void {
    const call = this.#wait?.call;
    this.#wait = undefined;
    call?.cancel();
  }

  #block(family: Family, key: Bytes, timeoutMs: number): void {
    const { nodes, time, groups } = this.#world;
    const node = this.#random.pick(nodes);
    const commands = node.isPaused || node.isBusy ? undefined : this.#commandsOf(node);
    if (commands === undefined) {
      this.start();
      return;
    }
    const wait: Wait = { node, family, key, call: undefined };
    this.#wait = wait;
    const startedMs = time.nowMs;
    const popped: Bytes[] = [];
    let attempts = 0;
    wait.call = commands.run({
      origin: { principal: BLOCKING, address: '' },
      database: family.database,
      protocol: 2,
      args: ['BLPOP', key, String(timeoutMs / 1000)],
      execute: (unit, done) => {
        if (popped.length > 0) this.#fail(`pops again after it has popped ${popped[0]}`);
        attempts += 1;
        this.#execute(node, family, unit, (reply, isRetryable) => {
          if (isElement(reply)) popped.push(reply);
          done(reply, isRetryable);
          if (isElement(reply) && this.#wait === wait) this.#fail(`never receives ${reply}`);
        });
      },
      done: (reply) => {
        if ((isElement(reply) ? reply : undefined) !== popped[0]) {
          this.#fail(`receives ${reply} but has popped ${popped[0]}`);
        }
        if (reply === NOTHING && timeoutMs === 0) this.#fail('times out without a timeout');
        if (isElement(reply) && attempts > 1) groups.commands.counts.woken += 1;
        this.#world.trace(() => `${this.#name} waited ${time.nowMs - startedMs} ms for ${key}`);
        this.#end(wait);
      },
    });
  }

  #end(wait: Wait): void {
    if (this.#wait !== wait) return;
    this.#wait = undefined;
    this.start();
  }

  #execute(
    node: SimulatedNode,
    family: Family,
    unit: CommandUnit,
    done: (reply: Bytes, isRetryable: boolean) => void,
  ): void {
    const core = this.#fronts.coreOf(node);
    if (core === undefined) {
      done('-TRYAGAIN\r\n', false);
      return;
    }
    this.#sender.execute(
      { family, units: [unit], watched: undefined },
      {
        core,
        waitMs: ATTEMPT_MS,
        scripts: [],
        onReplies: ([reply]) => done(reply ?? '-TRYAGAIN\r\n', reply === undefined),
        onFailed: ({ code }) => done(`-${code}\r\n`, /^(DEADLINE_EXC|UNAVAILABLE)/.test(code)),
      },
    );
  }

  /** Returns undefined while the node is not serving. */
  #commandsOf(node: SimulatedNode): BlockingCommands | undefined {
    const { calls } = node;
    if (calls?.hello() === undefined) return undefined;
    const processId = `${this.#name}@${node.nodeId}/${node.generation}`;
    const known = this.#byProcess.get(processId);
    if (known !== undefined) return known;
    const scheduler = node.clientScheduler();
    const commands = new BlockingCommands({
      calls,
      clock: { nowMs: () => this.#world.time.nowMs },
      scheduler: { after: (ms, run) => scheduler.schedule(ms, run) as Timer },
      processId,
    });
    this.#byProcess.set(processId, commands);
    node.onceEnded(() => {
      if (this.#wait?.node === node) this.#end(this.#wait);
    });
    return commands;
  }

  #fail(what: string): void {
    this.#world.fail(new SimulationFailure('safety', `${this.#name} ${what}`));
  }
}

function isElement(reply: Bytes): boolean {
  return reply.startsWith('*2');
}
