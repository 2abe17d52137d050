// One client's commands keep their order, and none fails, while leaders skip commands at random and
// slots migrate. A model of three shards executes requests after random delays, and its responses
// arrive in any order.
import {
  bytesOfBinary,
  COORDINATOR_KEY,
  Code,
  type CommandRequest,
  decodeCommandRequest,
  encodeCommandResult,
  encodeMixedResult,
  encodeReply,
  errorReply,
  type OpException,
  Outcome,
  type Reply,
  type SessionResponse,
  SLOT_COUNT,
  slotOfKey,
} from '@cashe/codec';
import { SkippedSlots } from '@cashe/commands';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { Request } from '../../../core/engine/test/support/fake-net.js';
import { Harness, type Recorder } from '../../../core/engine/test/support/harness.js';
import { decodedOps } from '../../../core/engine/test/support/model-group.js';
import { SeededRandom } from '../../../core/engine/test/support/virtual-time.js';
import { OwnWrites } from '../../src/calls/own-writes.js';
import { createCommands } from '../../src/commands/commands.js';

const KEYS = ['{a}1', '{a}2', 'b', 'c'];
const GROUPS = [0, 1, 2];
const WAIT = { waitMs: 600_000 };

interface Call {
  readonly kind: 'command' | 'flush' | 'set' | 'get';
  readonly keys: readonly string[];
  result: Pick<Recorder, 'summary'>;
}

class Run {
  readonly harness = new Harness();
  readonly calls: Call[] = [];
  /** The numbers of the calls that took effect on each key, in order. */
  readonly applied = new Map(KEYS.map((key): [string, number[]] => [key, []]));
  readonly #random: SeededRandom;
  readonly #node = this.harness.net.add('n1');
  readonly #maps = GROUPS.map(() => new Uint16Array(SLOT_COUNT));
  readonly #moves = new Map<number, { from: number; to: number }>();
  readonly #requests: Request<'read' | 'write'>[][] = GROUPS.map(() => []);
  readonly #responses: SessionResponse[] = [];
  readonly #commands;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#node.hello = { ...this.#node.hello, acceptsMixedBatches: seed % 3 > 0 };
    this.#node.onRequest = (request, link) => {
      if (request.kind === 'read' || request.kind === 'write') {
        this.#requests[request.group]!.push(request);
      } else if (request.kind !== 'hello') {
        const { transmission } = request;
        link.reply({ kind: 'session', transmission, code: Code.OK, message: '', session: 7 });
      }
    };
    const core = this.harness.start([this.#node.address]);
    const ownWrites = new OwnWrites(() => undefined);
    const ports = { core, ownWrites, time: this.harness.time, timeoutMs: WAIT.waitMs };
    this.#commands = createCommands(ports as never, 'string');
  }

  async play(aborts: boolean): Promise<void> {
    // The client's first flush may follow a write that its only shard will redirect.
    if (this.#random.below(3) === 0) {
      this.#migrate(aborts);
      for (const key of KEYS) this.#set(key);
      this.#flush();
    }
    for (let turn = 0; turn < 200; turn++) {
      while (this.#random.below(3) === 0) this.#call();
      if (this.#random.below(15) === 0) this.#migrate(aborts);
      await this.#turn();
    }
    for (const slot of this.#moves.keys()) this.#endMove(slot, false);
    const isPending = ({ result }: Call) => result.summary === 'pending';
    for (let turn = 0; turn < 20_000 && this.calls.some(isPending); turn++) await this.#turn();
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]!;
  }

  #call(): void {
    const choice = this.#random.below(40);
    const [key, number] = [this.#pick(KEYS), String(this.calls.length)];
    if (choice < 20) this.#command('command', [key], ['rpush', key, number]);
    else if (choice < 25) {
      const keys = [...new Set([key, this.#pick(KEYS)])];
      this.#command('command', keys, ['mset', ...keys.flatMap((one) => [one, number])]);
    } else if (choice < (this.calls.length < 20 ? 29 : 26)) this.#flush();
    else if (choice < 32) this.#set(key);
    else this.calls.push({ kind: 'get', keys: [key], result: this.harness.get(key, WAIT) });
  }

  #flush(): void {
    this.#command('flush', KEYS, ['flushdb', String(this.calls.length)]);
  }

  #set(key: string): void {
    const result = this.harness.set(key, String(this.calls.length), WAIT);
    this.calls.push({ kind: 'set', keys: [key], result });
  }

  #command(kind: Call['kind'], keys: readonly string[], args: [string, ...string[]]): void {
    const result = { summary: 'pending' };
    this.calls.push({ kind, keys, result });
    this.#commands.execute(args).then(
      () => Object.assign(result, { summary: 'written' }),
      ({ message }) => Object.assign(result, { summary: message }),
    );
  }

  #migrate(aborts: boolean): void {
    const slot = slotOfKey(this.#pick(KEYS));
    if (this.#moves.has(slot)) {
      this.#endMove(slot, aborts && this.#random.below(4) > 0);
      return;
    }
    const from = GROUPS.find((group) => this.#maps[group]![slot] === group)!;
    if (from === GROUPS.at(-1)) return;
    this.#moves.set(slot, { from, to: from + 1 });
    this.#maps[from]![slot] = from + 1;
    this.#maps[from + 1]![slot] = from;
  }

  #endMove(slot: number, isAborted: boolean): void {
    const { from, to } = this.#moves.get(slot)!;
    const owner = isAborted ? from : to;
    this.#maps[owner]![slot] = owner;
    this.#moves.delete(slot);
  }

  async #turn(): Promise<void> {
    const request = this.#pick(this.#requests).shift();
    if (request?.kind === 'write') this.#write(request);
    else if (request !== undefined) this.#read(request);
    const at = this.#random.below(this.#responses.length);
    for (const response of this.#responses.splice(at, this.#random.below(2)))
      this.#node.reply(response);
    this.harness.time.advance(1);
    // A command's next op may be submitted before or after the next flush.
    if (this.#random.below(2) === 0) await new Promise(setImmediate);
  }

  #write({ group, ops, transmission }: Request<'write'>): void {
    const skipped = new SkippedSlots();
    const decoded = decodedOps(ops, 'write');
    const isMixed = new Set(decoded.map(({ kind }) => kind)).size > 1;
    const endsAfterFlush =
      this.#node.hello.acceptsMixedBatches && this.#maps[group]!.some((owner) => owner !== group);
    let hasEnded = false;
    const exceptions = decoded.map(({ kind, key, value }, index): OpException => {
      const owner = this.#maps[group]![slotOfKey(key)]!;
      const exception = { index, message: '', revision: owner, code: Code.OK };
      const request = kind === 'execute' ? decodeCommandRequest(value) : undefined;
      if (owner !== group) {
        if (request !== undefined) skipped.evaluated(request);
        hasEnded = isMixed;
        return { ...exception, code: Code.WRONG_GROUP };
      }
      if (hasEnded || skipped.hasAll) return { ...exception, result: new Uint8Array(0) };
      if (request === undefined) {
        this.applied.get(key)!.push(Number(String(value)));
        const result = bytesOfBinary(encodeMixedResult(1, undefined));
        return isMixed ? { ...exception, result } : exception;
      }
      const isSkipped = skipped.skips(request) || this.#random.below(4) === 0;
      const ownsAll = key === COORDINATOR_KEY;
      const replies = isSkipped ? [] : [encodeReply(this.#evaluate(group, request, ownsAll), 3)];
      const hasForeignKey = replies[0]?.startsWith('-CROSSSLOT') === true;
      skipped.evaluated(request, { replies, hasForeignKey }, endsAfterFlush);
      hasEnded = isMixed && (isSkipped || hasForeignKey);
      const crossing = hasForeignKey ? { shard: group, bounds: [] } : undefined;
      const result = bytesOfBinary(encodeCommandResult({ replies, missingScripts: [], crossing }));
      return { ...exception, result };
    });
    const done = { code: Code.OK, outcome: Outcome.COMMITTED, message: '', firstRevision: 1 };
    this.#responses.push({ kind: 'write', transmission, ...done, exceptions });
  }

  #evaluate(group: number, { units }: CommandRequest, ownsAll: boolean): Reply {
    const map = this.#maps[group]!;
    const owns = (key: string) => ownsAll || map[slotOfKey(key)] === group;
    const args = units[0]!.commands.at(-1)!;
    const isFlush = args[0] === 'flushdb';
    const keys = isFlush ? KEYS.filter(owns) : args.filter((_, at) => at % 2 === 1);
    if (!keys.every(owns)) return errorReply('CROSSSLOT');
    for (const key of keys) this.applied.get(key)!.push(Number(args.at(-1)));
    if (!isFlush) return 'OK';
    const isBound = (slot: number) => (map[slot] === group) !== (map[slot - 1] === group);
    const bounds = Array.from({ length: SLOT_COUNT + 1 }, (_, slot) => slot).filter(isBound);
    return [[group, ...bounds], 'OK'];
  }

  #read({ group, ops, transmission }: Request<'read'>): void {
    const results = decodedOps(ops, 'read').map(({ key }) => {
      const revision = this.#maps[group]![slotOfKey(key)]!;
      const value = Buffer.from(String(this.applied.get(key)!.at(-1) ?? -1));
      const code = revision === group ? Code.OK : Code.WRONG_GROUP;
      return { found: true, value, revision, version: 1, ttlMs: undefined, code, message: '' };
    });
    const done = { code: Code.OK, message: '', revision: 1, ageMs: 0 };
    this.#responses.push({ kind: 'read', transmission, ...done, results });
  }
}

function violations({ applied, calls }: Run, aborts: boolean): string[] {
  const found: string[] = [];
  for (const [key, order] of applied) {
    // A flush may reach a shard twice.
    const isLate = (number: number, at: number) =>
      number < order[at - 1]! || (number === order[at - 1] && calls[number]!.kind !== 'flush');
    if (order.some(isLate)) found.push(`${key}: ${order}`);
  }
  for (const [number, { kind, keys, result }] of calls.entries()) {
    const { summary } = result;
    const report = (what: string) => found.push(`${number} ${kind} ${keys} ${summary}: ${what}`);
    const mayFail = aborts && kind === 'set' && summary === 'UNAVAILABLE notCommitted';
    if (!/^(written|read)/.test(summary) && !mayFail) report('not served');
    for (const order of keys.map((key) => applied.get(key)!)) {
      if (kind !== 'get' && order.includes(number) === mayFail) report('wrong outcome');
      const earlier = order.findLast((other) => other < number) ?? -1;
      if (kind === 'get' && Number(summary.slice('read '.length)) < earlier) report('stale');
    }
  }
  return found;
}

it.each([
  ['finish', false],
  ['are aborted', true],
])('keeps the order of skipped commands, and fails none, when migrations %s', async (_, aborts) => {
  await fc.assert(
    fc.asyncProperty(fc.noShrink(fc.integer({ min: 0, max: 2 ** 31 - 1 })), async (seed) => {
      const run = new Run(seed);
      await run.play(aborts);
      expect(violations(run, aborts)).toEqual([]);
      expect(run.harness.core.status()).toMatchObject({ openOps: 0, waitingOps: 0 });
    }),
    { numRuns: 40 },
  );
});
