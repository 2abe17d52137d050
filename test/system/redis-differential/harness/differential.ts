/**
 * Sends the same generated sequences to Redis 8 and to a subject, and compares their replies,
 * keyspace events and final keyspaces. `REDIS_SEEDS=500` runs more sequences, and `REDIS_SEED=17`
 * replays one.
 */
import {
  type Bytes,
  type CommandArgs,
  decodeReply,
  encodeReply,
  errorTextOf,
  type Protocol,
  type Reply,
} from '@cashe/codec';
import { Draw } from './draw.js';
import { type Family, sequenceOf } from './family.js';
import { commonNormalizers, withItems } from './normalizers.js';
import { startReference } from './reference.js';
import type { Subject } from './subject.js';

const SEEDS_DEFAULT = 30;
const TIMEOUT_MS_PER_SEED = 10_000;
const TIMEOUT_MS_MIN = 120_000;
const REPORTS_MAX = 8;
const HISTORY_LINES = 5;
const QUOTED_CHARS_MAX = 400;
/** The databases whose final contents are compared. */
const DATABASES = ['0', '1', '15'] as const;
const READ_BY_TYPE: Readonly<Record<string, (key: Bytes) => CommandArgs>> = {
  '+string\r\n': (key) => ['GET', key],
  '+hash\r\n': (key) => ['HGETALL', key],
  '+set\r\n': (key) => ['SMEMBERS', key],
  '+zset\r\n': (key) => ['ZRANGE', key, '0', '-1', 'WITHSCORES'],
  '+list\r\n': (key) => ['LRANGE', key, '0', '-1'],
  '+stream\r\n': (key) => ['XRANGE', key, '-', '+'],
};

/** Declares one test per family and protocol. The subject's keys are deleted. */
export function compareWithRedis(
  families: readonly Family[],
  openSubject: () => Subject | Promise<Subject>,
  seedCount: number = SEEDS_DEFAULT,
): void {
  const { REDIS_SEED, REDIS_SEEDS = seedCount } = process.env;
  const seeds = REDIS_SEED
    ? [Number(REDIS_SEED)]
    : Array.from({ length: Number(REDIS_SEEDS) }, (_, at) => at + 1);
  let reference: Required<Subject>;
  let subject: Subject;
  beforeAll(async () => {
    reference = await startReference();
    subject = await openSubject();
  }, 60_000);
  afterAll(() => Promise.all([reference?.close(), subject?.close()]));

  describe.each(families)('$name', (family) => {
    test.each([2, 3] as const)(
      'replies, events and keys match Redis in RESP%i',
      async (protocol) => {
        const reports: string[] = [];
        for (const seed of seeds) {
          const comparison = new Comparison(reference, subject, family, protocol, seed);
          const difference = await comparison.firstDifference();
          if (difference !== undefined) reports.push(`REDIS_SEED=${seed}\n${difference}`);
          if (reports.length === REPORTS_MAX) break;
        }
        expect(reports.join('\n\n')).toBe('');
      },
      Math.max(seeds.length * TIMEOUT_MS_PER_SEED, TIMEOUT_MS_MIN),
    );
  });
}

class Comparison {
  readonly #reference: Required<Subject>;
  readonly #subject: Subject;
  readonly #family: Family;
  readonly #protocol: Protocol;
  readonly #draw: Draw;
  readonly #history: CommandArgs[] = [];

  constructor(
    reference: Required<Subject>,
    subject: Subject,
    family: Family,
    protocol: Protocol,
    seed: number,
  ) {
    this.#reference = reference;
    this.#subject = subject;
    this.#family = family;
    this.#protocol = protocol;
    this.#draw = new Draw(seed * 2 + protocol);
  }

  async firstDifference(): Promise<string | undefined> {
    const reset = [['HELLO', `${this.#protocol}`], ['SELECT', '0'], ['FLUSHALL']];
    const inReplies = await this.#compare([
      ...reset,
      ...(this.#family.setup ?? []),
      ...sequenceOf(this.#family, this.#draw),
    ]);
    // Always take the events, so that they do not reach the next sequence.
    const inEvents = await this.#compareEvents();
    return inReplies ?? inEvents ?? (await this.#compare(await this.#keyspaceReads()));
  }

  async #compare(commands: readonly CommandArgs[]): Promise<string | undefined> {
    const [expected, actual] = await Promise.all([
      this.#reference.send(commands),
      this.#subject.send(commands),
    ]);
    for (const [at, args] of commands.entries()) {
      this.#history.push(args);
      if (expected[at] === actual[at]) continue;
      if (this.#normalized(expected[at]!) === this.#normalized(actual[at]!)) continue;
      return report(this.#context(), expected[at], actual[at]);
    }
    return undefined;
  }

  async #compareEvents(): Promise<string | undefined> {
    const expected = await this.#reference.takeEvents();
    const actual = await this.#subject.takeEvents?.();
    if (actual === undefined || this.#family.ignoresEvents) return undefined;
    for (let at = 0; at < Math.max(expected.length, actual.length); at++) {
      if (expected[at] === actual[at]) continue;
      const earlier = expected.slice(Math.max(0, at - HISTORY_LINES), at);
      return report(earlier, expected.slice(at, at + 2), actual.slice(at, at + 2));
    }
    return undefined;
  }

  /** Returns the commands that read everything that the reference holds. */
  async #keyspaceReads(): Promise<CommandArgs[]> {
    const reads: CommandArgs[] = [];
    for (const database of DATABASES) {
      const listing = [
        ['SELECT', database],
        ['KEYS', '*'],
      ];
      const keys = decodeReply((await this.#reference.send(listing))[1]!) as Bytes[];
      const types = await this.#reference.send(keys.map((key) => ['TYPE', key]));
      reads.push(...listing);
      for (const [at, key] of keys.entries())
        reads.push(READ_BY_TYPE[types[at]!]!(key), ['PTTL', key]);
    }
    return reads;
  }

  /** Normalizes a reply to the last command of the history. */
  #normalized(encoded: Bytes): Bytes {
    const args = this.#history.at(-1)!;
    const reply = decodeReply(encoded);
    const queued = this.#transaction();
    const normalized =
      args[0] === 'EXEC'
        ? withItems(reply, (items) => items.map((item, at) => this.#normalize(item, queued[at]!)))
        : this.#normalize(reply, args);
    // A reply that no normalizer changed is compared as it was sent.
    return normalized === reply ? encoded : encodeReply(normalized, this.#protocol);
  }

  #normalize(reply: Reply, args: CommandArgs): Reply {
    const name = args[0]!.toLowerCase();
    const normalizer = this.#family.normalizers?.[name] ?? commonNormalizers[name];
    if (normalizer === undefined || errorTextOf(reply) !== undefined) return reply;
    return normalizer(reply, args, this.#draw.startMs);
  }

  #transaction(): CommandArgs[] {
    return this.#history.slice(this.#history.findLastIndex(([name]) => name === 'MULTI') + 1);
  }

  /** The last command after the latest others with its key, or the whole last transaction. */
  #context(): CommandArgs[] {
    const last = this.#history.at(-1)!;
    if (last[0] === 'EXEC') return this.#transaction();
    return this.#history
      .filter((args) => args === last || args.includes(last[1]!))
      .slice(-HISTORY_LINES);
  }
}

function report(context: readonly unknown[], expected: unknown, actual: unknown): string {
  const quoted = (value: unknown) =>
    JSON.stringify(value).slice(0, QUOTED_CHARS_MAX).replaceAll('"', "'");
  return [...context.map(quoted), `Redis: ${quoted(expected)}`, `Cashe: ${quoted(actual)}`].join(
    '\n',
  );
}
