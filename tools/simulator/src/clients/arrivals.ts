/**
 * Calls that arrive at a fixed rate, whether or not earlier ones have returned. They come through
 * SDK clients and through the proxy session of each node.
 */

import {
  COORDINATOR_KEY,
  type CommandArgs,
  decodeCommandResult,
  encodeCommandRequest,
  type Op,
  opFor,
  unitOf,
} from '@cashe/codec';
import type { Caller, Core } from '@cashe/engine';
import type { CasheOutcome } from '@cashe/engine/api';
import type { SeededRandom } from '../environment/random.js';
import { SPAN_PREFIX } from '../reference/span-history.js';
import type { World } from '../run/world.js';
import type { CallRecord } from './call-record.js';
import { SimClient } from './client.js';
import { UnaryClient, UnaryFronts } from './unary-client.js';

export type CallType =
  | 'set'
  | 'get'
  | 'script'
  | 'readScript'
  | 'mset'
  | 'spanScript'
  | 'invalidate';

export type Way = 'sdk' | 'proxy';

export interface Traffic {
  readonly perSecond: number;
  /** Each call draws its type, its way in and its timeout from these. */
  readonly types: readonly CallType[];
  readonly ways: readonly Way[];
  readonly timeoutsMs: readonly number[];
  /** How long a script keeps its node busy. */
  readonly scriptMs: number;
  /** Default 3. */
  readonly sdkCount?: number;
  /** Default 2,000. */
  readonly keyCount?: number;
  /** An SDK keeps each `mset` in order with its other calls on these slots. */
  readonly orderedSlots?: readonly number[];
}

export interface Arrival {
  readonly description: string;
  readonly way: Way;
  readonly atMs: number;
  readonly timeoutMs: number;
  /** Undefined until the call has ended, and forever if its node crashed meanwhile. */
  outcome?: CasheOutcome;
  endedAtMs?: number;
}

type Done = (outcome: CasheOutcome) => void;
type Terms = Pick<Caller, 'deadlineMs' | 'footprint'>;

const KEY_COUNT = 2_000;

export class Arrivals {
  readonly calls: Arrival[] = [];
  /** Multiplies the rate, for a spike. */
  factor = 1;
  /** Begins as the traffic's. */
  scriptMs: number;
  readonly #world: World;
  readonly #traffic: Traffic;
  readonly #random: SeededRandom;
  readonly #fronts: UnaryFronts;
  readonly #sdks: readonly SimClient[];
  readonly #unary: UnaryClient;
  #isStopped = false;

  constructor(world: World, traffic: Traffic) {
    this.#world = world;
    this.#traffic = traffic;
    world.groups.spans.hasClients = true;
    this.scriptMs = traffic.scriptMs;
    this.#random = world.random.fork();
    this.#fronts = new UnaryFronts(world);
    const endpoints = world.founders.map(({ client }) => client);
    this.#sdks = Array.from({ length: traffic.sdkCount ?? 3 }, (_, at) => {
      return new SimClient(world, `c${at}`, endpoints, endpoints.length, 'leader');
    });
    this.#unary = new UnaryClient(world, 'u0', new UnaryFronts(world), () =>
      this.#random.pick(world.nodes),
    );
  }

  get records(): readonly CallRecord[] {
    return [...this.#sdks, this.#unary].flatMap(({ records }) => records);
  }

  start(): void {
    if (this.#isStopped) return;
    this.arrive();
    this.#world.time.after(1000 / (this.factor * this.#traffic.perSecond), () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Makes one call now. */
  arrive(type: CallType = this.#random.pick(this.#traffic.types)): void {
    const random = this.#random;
    const { nodes, time } = this.#world;
    const way = random.pick(this.#traffic.ways);
    const timeoutMs = random.pick(this.#traffic.timeoutsMs);
    const arrival: Arrival = { description: `${type} (${way})`, way, atMs: time.nowMs, timeoutMs };
    const id = `a#${this.calls.push(arrival)}`;
    const done: Done = (outcome) => {
      arrival.outcome = outcome;
      arrival.endedAtMs = time.nowMs;
    };
    const sdk = way === 'sdk' ? random.pick(this.#sdks) : undefined;
    if (type === 'set' || type === 'get') {
      const spec = { kind: type, key: this.#key('k'), ttlMs: 0, keepTtl: false, isStale: false };
      (sdk ?? this.#unary).call([spec], timeoutMs, ([record]) =>
        done(record?.outcome ?? 'unknown'),
      );
      return;
    }
    const core = sdk?.core ?? this.#fronts.coreOf(random.pick(nodes));
    if (core === undefined) {
      done('notCommitted');
      return;
    }
    if (type === 'invalidate') {
      const terms = { deadlineMs: time.nowMs + timeoutMs };
      invalidate(core, this.#key('t'), terms, done);
      return;
    }
    const { op, writes } = this.#command(type, id);
    const { spans } = this.#world.groups;
    const call = spans.begin({ id, writes, isTransaction: true });
    const slots = sdk && type === 'mset' ? this.#traffic.orderedSlots : undefined;
    const footprint = slots && ({ access: 'write', scope: 'slots', keys: [], slots } as const);
    const terms = { deadlineMs: time.nowMs + timeoutMs, footprint };
    send(core, op, terms, sdk !== undefined, (outcome) => {
      spans.end(call, outcome);
      done(outcome);
    });
  }

  #key(prefix: string): string {
    return prefix + this.#random.below(this.#traffic.keyCount ?? KEY_COUNT);
  }

  #command(type: CallType, id: string): { readonly op: Op; readonly writes: string[] } {
    const key = this.#key(SPAN_PREFIX);
    const value = ` ${id}`;
    const script = (name: string, args: CommandArgs): Uint8Array =>
      requestOf([name, 'script', '1', key, JSON.stringify([args]), `${this.scriptMs}`]);
    if (type === 'readScript') {
      return { op: opFor.query(key, script('EVAL_RO', ['GET', key])), writes: [] };
    }
    if (type === 'script') {
      return { op: opFor.execute(key, script('EVAL', ['SET', key, value])), writes: [key] };
    }
    const other = `${key}b`;
    const sets = JSON.stringify([key, other].map((one) => ['SET', one, value]));
    const request = requestOf(
      type === 'mset'
        ? ['MSET', key, value, other, value]
        : ['EVAL', 'script', '2', key, other, sets],
    );
    return { op: opFor.execute(COORDINATOR_KEY, request), writes: [key, other] };
  }
}

function requestOf(args: CommandArgs): Uint8Array {
  const units = [unitOf(args)];
  return encodeCommandRequest({
    database: 0,
    protocol: 2,
    units,
    scripts: [],
    suppliesScripts: false,
  });
}

/** No key has the tag, but the client orders its other calls with the invalidation. */
function invalidate(core: Core, tag: string, terms: Terms, done: Done): void {
  const caller: Caller = {
    ...terms,
    isStale: false,
    onWritten: () => done('committed'),
    onRead: () => done('committed'),
    onFailed: (_index, { outcome }) => done(outcome),
  };
  core.submit(caller, opFor.invalidateTag(tag), 0);
}

/** The SDK has its core resend a skipped command in order, whereas a frontend submits it again. */
function send(core: Core, op: Op, terms: Terms, isSdk: boolean, done: Done): void {
  const replyIn = (result: Uint8Array): string | undefined =>
    decodeCommandResult(result).replies[0];
  const onResult = (result: Uint8Array = new Uint8Array(0)): void => {
    const reply = replyIn(result);
    if (reply === undefined) core.submit(caller, op, 0);
    else done(reply.startsWith('-') ? 'notCommitted' : 'committed');
  };
  const caller: Caller = {
    ...terms,
    isStale: false,
    isUnordered: !isSdk,
    resendAfter: isSdk ? (result) => (replyIn(result) === undefined ? op : undefined) : undefined,
    onWritten: (_index, _revision, _found, _isApplied, payload) => onResult(payload?.result),
    onRead: (_index, { value }) => onResult(value),
    onFailed: (_index, { outcome }) => done(outcome),
  };
  core.submit(caller, op, 0);
}
