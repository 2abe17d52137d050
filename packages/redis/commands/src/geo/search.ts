/** The commands that find the members of a geospatial index within a circle or a box. */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';
import { clearDestination, keysWithStore } from '../collections/shared/destination.js';
import { chargeSort } from '../collections/shared/names.js';
import { type Scored, SortedSet } from '../collections/sorted-set/sorted-set.js';
import { type Command, type CommandContext, ONE_KEY, TWO_KEYS } from '../command.js';
import { distanceWithin, scoreRangesOf } from './areas.js';
import { pointAt } from './grid.js';
import { formatDistance, pointReply, STEPS_PER_POSITION } from './positions.js';
import { type SearchForm, SearchRequest } from './search-request.js';

/** Members are read in chunks, so that a search with ANY reads little more than it needs. */
const CHUNK_MEMBERS = 128;
/** The cost of testing whether a member is within the shape, in steps of the work budget. */
const STEPS_PER_CANDIDATE = 2;

const UNIT = '<M | KM | FT | MI>';
const ORDER = '[ASC | DESC] [COUNT count [ANY]]';
const DETAILS = '[WITHCOORD] [WITHDIST] [WITHHASH]';
const DETAILED = { withCoord: 'places', withDist: 'places', withHash: 'places' } as const;
const AREA =
  `<FROMMEMBER member | FROMLONLAT longitude latitude> ` +
  `<BYRADIUS radius ${UNIT} | BYBOX width height ${UNIT}>`;

interface Found extends Scored {
  /** In the request's unit. */
  readonly distance: number;
}

function find(context: CommandContext, index: SortedSet, request: SearchRequest): Found[] {
  const { centre, shape, unitM } = request;
  const countMax = request.takesAny ? request.count : Number.POSITIVE_INFINITY;
  const found: Found[] = [];
  for (const [min, max] of scoreRangesOf(centre, shape)) {
    const last = index.countBelow(max, false);
    for (let start = index.countBelow(min, false); start < last; start += CHUNK_MEMBERS) {
      const chunk = index.range({ start, end: Math.min(last, start + CHUNK_MEMBERS) });
      context.charge(chunk.length * STEPS_PER_CANDIDATE);
      for (const { member, score } of chunk) {
        const distanceM = distanceWithin(centre, shape, pointAt(score));
        if (distanceM === undefined) continue;
        if (found.push({ member, score, distance: distanceM / unitM }) === countMax) return found;
      }
    }
  }
  return found;
}

function detailsOf(context: CommandContext, found: Found, request: SearchRequest): Reply {
  const details: Reply[] = [found.member];
  context.charge(STEPS_PER_POSITION);
  if (request.withDistance) details.push(formatDistance(found.distance));
  if (request.withScore) details.push(BigInt(Math.trunc(found.score)));
  if (request.withPosition) details.push(pointReply(pointAt(found.score)));
  return details;
}

function store(context: CommandContext, key: Bytes, scored: readonly Scored[], event: string) {
  clearDestination(context, key, scored.length);
  const destination = new SortedSet(context, key);
  for (const { member, score } of scored) destination.put(member, score, undefined);
  if (scored.length > 0) context.notify('z', event, key);
  return scored.length;
}

function search(context: CommandContext, args: CommandArgs, form: SearchForm, mayStore: boolean) {
  const index = new SortedSet(context, args[form === 'options' && mayStore ? 2 : 1]!);
  const request = new SearchRequest(args, index, form, mayStore);
  const { order, count, destination } = request;
  const found = find(context, index, request);
  if (order !== 0) {
    chargeSort(context, found.length, 0);
    found.sort((a, b) => order * (a.distance - b.distance));
  }
  const first = found.slice(0, count);
  if (destination === undefined) {
    return first.map((one) => (request.hasDetails ? detailsOf(context, one, request) : one.member));
  }
  const scored = request.storesDistance
    ? first.map(({ member, distance }) => ({ member, score: distance }))
    : first;
  const event = form === 'options' ? 'geosearchstore' : 'georadiusstore';
  return store(context, destination, scored, event);
}

function radiusCommand(name: string, form: 'position' | 'member'): Command {
  const mayStore = !name.endsWith('_ro');
  const [centre, arity] = form === 'member' ? ['member', 5] : ['longitude latitude', 6];
  const storing = mayStore ? ' [STORE destination | STOREDIST destination]' : '';
  return {
    name,
    group: 'geo',
    summary: `Returns ${mayStore ? 'or stores ' : ''}the members within a radius of a ${form}.`,
    syntax: `key ${centre} radius ${UNIT} ${ORDER} ${DETAILS}${storing}`,
    arity: -arity,
    access: mayStore ? 'write' : 'read',
    keys: mayStore ? keysWithStore(arity) : ONE_KEY,
    reply: 'strings',
    replyWith: mayStore ? { store: 'integer', storeDist: 'integer', ...DETAILED } : DETAILED,
    run: (context, args) => search(context, args, form, mayStore),
  };
}

export const geoSearchCommands: readonly Command[] = [
  {
    name: 'geosearch',
    group: 'geo',
    summary: 'Returns the members within a circle or a box.',
    syntax: `key ${AREA} ${ORDER} ${DETAILS}`,
    arity: -7,
    access: 'read',
    keys: ONE_KEY,
    reply: 'strings',
    replyWith: DETAILED,
    run: (context, args) => search(context, args, 'options', false),
  },
  {
    name: 'geosearchstore',
    group: 'geo',
    summary: 'Stores the members within a circle or a box, and returns their number.',
    syntax: `destination source ${AREA} ${ORDER} [STOREDIST]`,
    arity: -8,
    access: 'write',
    keys: TWO_KEYS,
    reply: 'integer',
    run: (context, args) => search(context, args, 'options', true),
  },
  radiusCommand('georadius', 'position'),
  radiusCommand('georadius_ro', 'position'),
  radiusCommand('georadiusbymember', 'member'),
  radiusCommand('georadiusbymember_ro', 'member'),
];
