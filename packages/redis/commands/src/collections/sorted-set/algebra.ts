/** Unions, intersections and differences of sorted sets. A plain set has the score 1 throughout. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import type { Collection, Command, CommandContext } from '../../command.js';
import { CommandError } from '../../errors.js';
import { doubleOf } from '../shared/double.js';
import { hashOf, nameOf } from '../shared/names.js';
import { countedKeys, limitOf } from '../shared/options.js';
import { visitRange } from '../shared/runs.js';
import { sortByScore, storeResult } from './results.js';
import { decodeScore, membersReply, type Scored } from './sorted-set.js';

/**
 * A set or sorted set to combine. Both store their members in the same form, as the first `size` of
 * `elements`.
 */
interface Input {
  readonly elements: Collection;
  readonly size: number;
  weight: number;
}

type Aggregate = (total: number, score: number) => number;

interface Request {
  readonly context: CommandContext;
  readonly inputs: Input[];
  aggregate: Aggregate;
  withScores: boolean;
  limit: number;
}

type Operation = (request: Request) => Scored[];

const COMPARED_BYTES_PER_STEP = 128;

/** Infinity times 0, and the sum of opposite infinities, count as 0. */
function orZero(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}

const sum: Aggregate = (total, score) => orZero(total + score);
const aggregates: ReadonlyMap<Bytes, Aggregate> = new Map<Bytes, Aggregate>([
  ['sum', sum],
  ['min', (total, score) => (score < total ? score : total)],
  ['max', (total, score) => (score > total ? score : total)],
]);

function inputOf(context: CommandContext, key: Bytes): Input {
  const type = context.keyspace.type(key) === 'set' ? 'set' : 'zset';
  const elements = context.keyspace.collection(key, type);
  return { elements, size: type === 'set' ? elements.size : elements.size / 2, weight: 1 };
}

function weighted({ weight }: Input, value: Bytes): number {
  return weight * (value === '' ? 1 : decodeScore(value));
}

/** Parses the arguments from the number of keys at `countAt` on. */
function requestOf(
  context: CommandContext,
  args: CommandArgs,
  countAt: number,
  options: readonly string[],
): Request {
  const count = integerOf(args[countAt]!);
  if (count < 1) {
    const name = args[0]!.toLowerCase();
    throw new CommandError(`ERR at least 1 input key is needed for '${name}' command`);
  }
  const keysEnd = countAt + 1 + count;
  if (keysEnd > args.length) throw new CommandError(SYNTAX_ERROR);
  const inputs = args.slice(countAt + 1, keysEnd).map((key) => inputOf(context, key));
  const request = {
    context,
    inputs,
    aggregate: sum,
    withScores: false,
    limit: Number.POSITIVE_INFINITY,
  };
  for (let at = keysEnd; at < args.length; ) {
    if (!options.includes(args[at]!.toLowerCase())) throw new CommandError(SYNTAX_ERROR);
    at = readOption(request, args, at);
  }
  return request;
}

/** Returns the index of the next option. */
function readOption(request: Request, args: CommandArgs, start: number): number {
  const option = args[start]!.toLowerCase();
  let at = start + 1;
  if (option === 'withscores') request.withScores = true;
  else if (option === 'weights' && at + request.inputs.length <= args.length) {
    for (const input of request.inputs) {
      input.weight = doubleOf(args[at++]!, 'ERR weight value is not a float');
    }
  } else if (option === 'limit' && at < args.length) request.limit = limitOf(args[at++]!);
  else {
    const aggregate = aggregates.get(args[at++]?.toLowerCase() ?? '');
    if (option !== 'aggregate' || aggregate === undefined) throw new CommandError(SYNTAX_ERROR);
    request.aggregate = aggregate;
  }
  return at;
}

/** Redis adds scores in this order too, which affects the rounding. */
function smallestFirst(inputs: Input[]): Input[] {
  return inputs.sort((a, b) => a.size - b.size);
}

interface Total extends Scored {
  readonly element: Bytes;
  readonly hash: number;
  score: number;
  /** Another member with the same hash. */
  readonly next: Total | undefined;
}

/** Finds members by their stored hashes, which is much quicker than a `Map` of strings. */
function union({ context, inputs, aggregate }: Request): Scored[] {
  const byHash = new Map<number, Total>();
  const totals: Total[] = [];
  for (const input of smallestFirst(inputs)) {
    input.elements.forEach(0, input.size, (element, value) => {
      const score = orZero(weighted(input, value));
      const hash = hashOf(element);
      const next = byHash.get(hash);
      let total = next;
      for (; total !== undefined && total.element !== element; total = total.next) {
        context.charge(1 + element.length / COMPARED_BYTES_PER_STEP);
      }
      if (total !== undefined) total.score = aggregate(total.score, score);
      else {
        total = { member: nameOf(element), score, element, hash, next };
        byHash.set(hash, total);
        totals.push(total);
      }
    });
    context.charge(input.size);
  }
  // Storing is quickest in the order of the hashes. Each input has added one sorted run.
  context.charge((totals.length / 4) * Math.log2(inputs.length));
  return totals.sort((a, b) => a.hash - b.hash);
}

function intersection({ inputs, aggregate, limit }: Request): Scored[] {
  const [first, ...others] = smallestFirst(inputs);
  const found: Scored[] = [];
  visitRange(first!.elements, 0, first!.size, false, (element, value) => {
    let score = orZero(weighted(first!, value));
    for (const other of others) {
      const otherValue = other.elements.get(element);
      if (otherValue === undefined) return true;
      score = aggregate(score, weighted(other, otherValue));
    }
    return found.push({ member: nameOf(element), score, element }) < limit;
  });
  return found;
}

function difference({ inputs: [first, ...others] }: Request): Scored[] {
  const found: Scored[] = [];
  visitRange(first!.elements, 0, first!.size, false, (element, value) => {
    if (others.every((other) => other.elements.get(element) === undefined)) {
      found.push({ member: nameOf(element), score: weighted(first!, value), element });
    }
    return true;
  });
  return found;
}

/** Defines the command that returns the result of an operation, and the one that stores it. */
function operationCommands(name: string, result: string, operation: Operation): Command[] {
  const isWeighted = operation !== difference;
  const options = isWeighted ? ['weights', 'aggregate'] : [];
  const weights = ' [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]';
  const syntax = `numkeys key [key ...]${isWeighted ? weights : ''}`;
  const storeName = `${name}store`;
  return [
    {
      name,
      group: 'sorted-set',
      summary: `Returns ${result}.`,
      syntax: `${syntax} [WITHSCORES]`,
      arity: -3,
      access: 'read',
      keys: countedKeys(1),
      reply: 'strings',
      replyWith: { withScores: 'scored' },
      run(context, args) {
        const request = requestOf(context, args, 1, [...options, 'withscores']);
        return membersReply(context, sortByScore(context, operation(request)), request.withScores);
      },
    },
    {
      name: storeName,
      group: 'sorted-set',
      summary: `Stores ${result}, and returns its size.`,
      syntax: `destination ${syntax}`,
      arity: -4,
      access: 'write',
      keys: countedKeys(2, true),
      reply: 'integer',
      run: (context, args) =>
        storeResult(context, args[1]!, operation(requestOf(context, args, 2, options)), storeName),
    },
  ];
}

export const sortedSetAlgebraCommands: readonly Command[] = [
  ...operationCommands('zunion', 'the union of sorted sets', union),
  ...operationCommands('zinter', 'the intersection of sorted sets', intersection),
  ...operationCommands('zdiff', 'the first sorted set without the members of others', difference),
  {
    name: 'zintercard',
    group: 'sorted-set',
    summary: 'Returns the size of the intersection of sorted sets.',
    syntax: 'numkeys key [key ...] [LIMIT limit]',
    arity: -3,
    access: 'read',
    keys: countedKeys(1),
    reply: 'integer',
    run: (context, args) => intersection(requestOf(context, args, 1, ['limit'])).length,
  },
];
