/** The commands that add positions to a geospatial index, and that look them up. */
import { type Bytes, type CommandArgs, NULL_ARRAY, type Reply } from '@cashe/codec';
import { SYNTAX_ERROR } from '../arguments.js';
import { doubleReply } from '../collections/shared/double.js';
import { addMembers } from '../collections/sorted-set/members.js';
import { SortedSet } from '../collections/sorted-set/sorted-set.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';
import { distanceBetween } from './areas.js';
import { cellOf, geohashOf, LEVEL_MAX, type Point, pointAt, pointOf, scoreOf } from './grid.js';

const read = { group: 'geo', access: 'read', keys: ONE_KEY } as const;
const metresPerUnit: ReadonlyMap<Bytes, number> = new Map(
  Object.entries({ m: 1, km: 1000, ft: 0.3048, mi: 1609.34 }),
);
/** The cost of parsing, converting or printing a position, in steps of the work budget. */
export const STEPS_PER_POSITION = 10;

/** Returns the length of the unit in metres. */
export function unitOf(text: Bytes): number {
  const metres = metresPerUnit.get(text.toLowerCase());
  if (metres !== undefined) return metres;
  throw new CommandError('ERR unsupported unit provided. please use M, KM, FT, MI');
}

export function formatDistance(distance: number): Bytes {
  return distance.toFixed(4);
}

export function pointReply({ longitude, latitude }: Point): Reply {
  return [longitude, latitude].map(doubleReply);
}

function add(context: CommandContext, args: CommandArgs): Reply {
  let first = 2;
  while (/^(nx|xx|ch)$/i.test(args[first] ?? '')) first++;
  const scored = args.slice(0, first);
  const flags = scored.slice(2).map((flag) => flag.toLowerCase());
  if ((args.length - first) % 3 !== 0 || (flags.includes('nx') && flags.includes('xx'))) {
    throw new CommandError(SYNTAX_ERROR);
  }
  for (let at = first; at < args.length; at += 3) {
    context.charge(STEPS_PER_POSITION);
    const cell = cellOf(pointOf(args[at]!, args[at + 1]!), LEVEL_MAX);
    scored.push(String(scoreOf(cell)), args[at + 2]!);
  }
  return addMembers(context, scored, 0);
}

function pointsOf(context: CommandContext, key: Bytes, members: readonly Bytes[]) {
  const index = new SortedSet(context, key);
  return members.map((member): Point | undefined => {
    context.charge(STEPS_PER_POSITION);
    const score = index.scoreOf(member);
    return score === undefined ? undefined : pointAt(score);
  });
}

export const positionCommands: readonly Command[] = [
  {
    name: 'geoadd',
    group: 'geo',
    summary: 'Adds members to a geospatial index, or moves them.',
    syntax: 'key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]',
    arity: -5,
    access: 'write',
    keys: ONE_KEY,
    reply: 'integer',
    run: add,
  },
  {
    ...read,
    name: 'geopos',
    summary: 'Returns the longitudes and latitudes of members.',
    syntax: 'key [member ...]',
    arity: -2,
    reply: 'positions',
    run: (context, args) =>
      pointsOf(context, args[1]!, args.slice(2)).map((at) => (at ? pointReply(at) : NULL_ARRAY)),
  },
  {
    ...read,
    name: 'geohash',
    summary: 'Returns the standard geohashes of members.',
    syntax: 'key [member ...]',
    arity: -2,
    reply: 'strings?[]',
    run: (context, args) =>
      pointsOf(context, args[1]!, args.slice(2)).map((at) => (at ? geohashOf(at) : null)),
  },
  {
    ...read,
    name: 'geodist',
    summary: 'Returns the distance between two members.',
    syntax: 'key member1 member2 [M | KM | FT | MI]',
    arity: -4,
    reply: 'string?',
    run(context, args) {
      if (args.length > 5) throw new CommandError(SYNTAX_ERROR);
      const unitM = unitOf(args[4] ?? 'm');
      const [from, to] = pointsOf(context, args[1]!, args.slice(2, 4));
      return from && to ? formatDistance(distanceBetween(from, to) / unitM) : null;
    },
  },
];
