// One client's calls keep their order while slots migrate back and forth, whichever way the client
// learns of a route. A model of three shards executes requests after random delays. Where
// migrations are aborted, as in a failover, its responses also arrive in any order.
import {
  Code,
  encodeScanPage,
  type Op,
  type OpException,
  Outcome,
  opFor,
  packSlots,
  type SessionResponse,
  slotOfKey,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { Request } from '../support/fake-net.js';
import { Harness, type Recorder } from '../support/harness.js';
import { decodedOps } from '../support/model-group.js';
import { SeededRandom } from '../support/virtual-time.js';

const KEYS = ['a', 'b', 'c'];
const GROUPS = [0, 1, 2];

interface Call {
  readonly kind: 'set' | 'get' | 'invalidate';
  readonly keys: readonly string[];
  readonly recorder: Recorder;
}

class Run {
  readonly harness = new Harness();
  readonly calls: Call[] = [];
  /** The numbers of the calls that took effect on each key, in order. */
  readonly applied = new Map(KEYS.map((key): [string, number[]] => [key, []]));
  readonly #random: SeededRandom;
  readonly #aborts: boolean;
  readonly #node = this.harness.net.add('n1');
  /** Each group's own view of the slots. It serves those that it maps to itself. */
  readonly #maps = GROUPS.map(() => new Uint16Array(1024));
  readonly #moves = new Map<number, { from: number; to: number }>();
  readonly #requests: Request<'read' | 'write'>[][] = GROUPS.map(() => []);
  readonly #responses: SessionResponse[] = [];

  constructor(seed: number, aborts: boolean) {
    this.#random = new SeededRandom(seed);
    this.#aborts = aborts;
    this.#node.onRequest = (request, link) => {
      if (request.kind === 'read' || request.kind === 'write') {
        this.#requests[request.group]!.push(request);
      } else if (request.kind !== 'hello') {
        const { transmission } = request;
        link.reply({ kind: 'session', transmission, code: Code.OK, message: '', session: 7 });
      }
    };
    this.harness.start([this.#node.address]);
    for (let turn = 0; turn < 250; turn++) {
      if (this.#random.below(3) === 0) this.#call();
      if (this.#random.below(6) === 0) this.#migrate();
      this.#turn();
    }
    for (const slot of this.#moves.keys()) this.#endMove(slot, false);
    for (let turn = 0; turn < 20_000 && this.harness.core.status().openOps > 0; turn++)
      this.#turn();
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]!;
  }

  #call(): void {
    const choice = this.#random.below(20);
    const [key, number] = [this.#pick(KEYS), String(this.calls.length)];
    const keys = [...new Set([key, choice < 3 ? this.#pick(KEYS) : key])];
    const options = { waitMs: 60_000, slots: keys.length > 1 ? keys.map(slotOfKey) : undefined };
    const submit = (kind: Call['kind'], op: Op) => {
      this.calls.push({ kind, keys, recorder: this.harness.submit(op, options) });
    };
    if (choice < 13) submit('set', opFor.execute(key, Buffer.from(number)));
    else if (choice < 19) submit('get', opFor.get(key));
    else submit('invalidate', opFor.invalidateTag(number));
  }

  /** Splits only move slots to newer shards. Between hand-off and opening a slot has no owner. */
  #migrate(): void {
    const slot = slotOfKey(this.#pick(KEYS));
    if (this.#moves.has(slot)) {
      this.#endMove(slot, this.#aborts && this.#random.below(4) > 0);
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

  #turn(): void {
    const request = this.#pick(this.#requests).shift();
    if (request?.kind === 'write') this.#write(request);
    else if (request !== undefined) this.#read(request);
    const at = this.#aborts ? this.#random.below(this.#responses.length) : 0;
    for (const response of this.#responses.splice(at, this.#random.below(2)))
      this.#node.reply(response);
    this.harness.time.advance(1);
  }

  #write({ group, ops, transmission }: Request<'write'>): void {
    const map = this.#maps[group]!;
    const owns = (key: string) => map[slotOfKey(key)] === group;
    const exceptions: OpException[] = [];
    for (const [index, { kind, key, value }] of decodedOps(ops, 'write').entries()) {
      const exception = { index, message: '', revision: map[slotOfKey(key)]! };
      if (kind === 'invalidateTag') {
        for (const owned of KEYS.filter(owns)) this.applied.get(owned)!.push(Number(key));
        const result = encodeScanPage({ keys: [], cursor: undefined, slots: packSlots(map) });
        exceptions.push({ ...exception, code: Code.OK, result });
        continue;
      }
      const number = Number(String(value));
      const { keys } = this.calls[number]!;
      if (!owns(key)) exceptions.push({ ...exception, code: Code.WRONG_GROUP });
      else if (!keys.every(owns)) exceptions.push({ ...exception, code: Code.INVALID_ARGUMENT });
      else for (const written of keys) this.applied.get(written)!.push(number);
    }
    const done = { code: Code.OK, outcome: Outcome.COMMITTED, message: '', firstRevision: 1 };
    this.#responses.push({ kind: 'write', transmission, ...done, exceptions });
  }

  #read({ group, ops, transmission }: Request<'read'>): void {
    const results = decodedOps(ops, 'read').map(({ key }) => {
      const owner = this.#maps[group]![slotOfKey(key)]!;
      const value = Buffer.from(String(this.setsOf(key).at(-1) ?? -1));
      const code = owner === group ? Code.OK : Code.WRONG_GROUP;
      return {
        found: true,
        value,
        revision: owner,
        version: 1,
        ttlMs: undefined,
        code,
        message: '',
      };
    });
    const done = { code: Code.OK, message: '', revision: 1, ageMs: 0 };
    this.#responses.push({ kind: 'read', transmission, ...done, results });
  }

  setsOf(key: string): number[] {
    return this.applied.get(key)!.filter((number) => this.calls[number]!.kind === 'set');
  }
}

function violations(run: Run, aborts: boolean): string[] {
  const found: string[] = [];
  for (const key of KEYS) {
    const sets = run.setsOf(key);
    if (sets.some((number, at) => number <= (sets[at - 1] ?? -1))) found.push(`${key}: ${sets}`);
  }
  for (const [number, { kind, keys, recorder }] of run.calls.entries()) {
    const { summary } = recorder;
    const report = (what: string) => found.push(`${number} ${kind} ${keys} ${summary}: ${what}`);
    const lastSet = (key: string) => run.setsOf(key).findLast((other) => other < number) ?? -1;
    const mayBeOvertaken = kind === 'set' && (aborts || keys.length > 1);
    const isAllowed = mayBeOvertaken
      ? /^(INVALID_ARGUMENT|UNAVAILABLE) notC/
      : /^INVALID_ARGUMENT notC/;
    if (!/^(written|read)/.test(summary) && !isAllowed.test(summary)) report('not served');
    if (kind === 'get' && Number(summary.slice('read '.length)) < lastSet(keys[0]!)) {
      report('missed a write');
    }
    if (kind === 'set' && run.setsOf(keys[0]!).includes(number) !== summary.startsWith('written')) {
      report('wrong outcome');
    }
    for (const [key, order] of kind === 'invalidate' ? run.applied : []) {
      if (order.lastIndexOf(number) < order.indexOf(lastSet(key))) report(`ran before ${key}`);
    }
  }
  return found;
}

describe('a client whose slots migrate', () => {
  it.each([
    ['finish', false],
    ['are aborted', true],
  ])('keeps the order of its calls when migrations %s', (_, aborts) => {
    fc.assert(
      fc.property(fc.noShrink(fc.integer({ min: 0, max: 2 ** 31 - 1 })), (seed) => {
        const run = new Run(seed, aborts);
        expect(violations(run, aborts)).toEqual([]);
        expect(run.harness.core.status()).toMatchObject({ openOps: 0, waitingOps: 0 });
      }),
      { numRuns: 50 },
    );
  });
});
