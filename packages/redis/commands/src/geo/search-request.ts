/** The arguments of GEOSEARCH and of its predecessors, GEORADIUS and GEORADIUSBYMEMBER. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../arguments.js';
import { doubleOf } from '../collections/shared/double.js';
import type { SortedSet } from '../collections/sorted-set/sorted-set.js';
import { CommandError } from '../errors.js';
import type { Shape } from './areas.js';
import { type Point, pointAt, pointOf } from './grid.js';
import { unitOf } from './positions.js';

/** How a command gives its centre and shape: as options, or after its key. */
export type SearchForm = 'options' | 'position' | 'member';

const ANYWHERE: Point = { longitude: 0, latitude: 0 };

export class SearchRequest {
  centre: Point = ANYWHERE;
  shape: Shape = { isCircle: true, halfWidthM: 0, halfHeightM: 0 };
  /** The length in metres of the unit for distances. */
  unitM = 1;
  /** 1 sorts by distance, -1 does so in reverse, and 0 does not sort. */
  order = 0;
  count: number = Number.POSITIVE_INFINITY;
  /** The search ends once it has found `count` members, which need not be the nearest. */
  takesAny = false;
  withDistance = false;
  withScore = false;
  withPosition = false;
  destination: Bytes | undefined;
  storesDistance = false;
  readonly #args: CommandArgs;
  readonly #index: SortedSet;
  /** The options that gave the centre and the shape. */
  #from: string | undefined;
  #by: string | undefined;
  #at: number;

  constructor(args: CommandArgs, index: SortedSet, form: SearchForm, mayStore: boolean) {
    const isSearchStore = form === 'options' && mayStore;
    this.#args = args;
    this.#index = index;
    this.#at = isSearchStore ? 3 : 2;
    if (isSearchStore) this.destination = args[1];
    if (form === 'position') this.#readPosition();
    else if (form === 'member') this.#readMember();
    // Redis does not check the radius if there is no index in which to look up the member.
    if (form === 'member' && index.size === 0) this.#at += 2;
    else if (form !== 'options') this.#readCircle();
    while (this.#at < args.length) {
      const option = this.#next().toLowerCase();
      const isKnown =
        this.#readCommonOption(option) ||
        (form === 'options' && this.#readAreaOption(option)) ||
        (mayStore && this.#readStoreOption(option, isSearchStore));
      if (!isKnown) throw new CommandError(SYNTAX_ERROR);
    }
    this.#check(form === 'options');
  }

  get hasDetails(): boolean {
    return this.withDistance || this.withScore || this.withPosition;
  }

  #next(): Bytes {
    return this.#args[this.#at++]!;
  }

  #has(count: number): boolean {
    return this.#at + count <= this.#args.length;
  }

  #readCommonOption(option: string): boolean {
    if (option === 'withdist') this.withDistance = true;
    else if (option === 'withhash') this.withScore = true;
    else if (option === 'withcoord') this.withPosition = true;
    else if (option === 'any') this.takesAny = true;
    else if (option === 'asc' || option === 'desc') this.order = option === 'asc' ? 1 : -1;
    else if (option === 'count' && this.#has(1)) this.count = integerOf(this.#next());
    else return false;
    if (this.count <= 0) throw new CommandError('ERR COUNT must be > 0');
    return true;
  }

  #readAreaOption(option: string): boolean {
    const isCentre = option.startsWith('from');
    if (((isCentre ? this.#from : this.#by) ?? option) !== option) return false;
    if (option === 'frommember' && this.#has(1)) this.#readMember();
    else if (option === 'fromlonlat' && this.#has(2)) this.#readPosition();
    else if (option === 'byradius' && this.#has(2)) this.#readCircle();
    else if (option === 'bybox' && this.#has(3)) this.#readBox();
    else return false;
    if (isCentre) this.#from = option;
    else this.#by = option;
    return true;
  }

  #readStoreOption(option: string, isSearchStore: boolean): boolean {
    if (option !== 'storedist' && (option !== 'store' || isSearchStore)) return false;
    if (!isSearchStore && !this.#has(1)) return false;
    if (!isSearchStore) this.destination = this.#next();
    this.storesDistance = option === 'storedist';
    return true;
  }

  #readPosition(): void {
    this.centre = pointOf(this.#next(), this.#next());
  }

  #readMember(): void {
    const score = this.#index.scoreOf(this.#next());
    if (score !== undefined) this.centre = pointAt(score);
    else if (this.#index.size > 0) {
      throw new CommandError('ERR could not decode requested zset member');
    }
  }

  #readCircle(): void {
    const radius = doubleOf(this.#next(), 'ERR need numeric radius');
    if (radius < 0) throw new CommandError('ERR radius cannot be negative');
    this.unitM = unitOf(this.#next());
    const radiusM = radius * this.unitM;
    this.shape = { isCircle: true, halfWidthM: radiusM, halfHeightM: radiusM };
  }

  #readBox(): void {
    const width = doubleOf(this.#next(), 'ERR need numeric width');
    const height = doubleOf(this.#next(), 'ERR need numeric height');
    if (width < 0 || height < 0) throw new CommandError('ERR height or width cannot be negative');
    const unitM = unitOf(this.#next());
    this.unitM = unitM;
    this.shape = {
      isCircle: false,
      halfWidthM: (width * unitM) / 2,
      halfHeightM: (height * unitM) / 2,
    };
  }

  #check(needsArea: boolean): void {
    const onlyOne = (choices: string) =>
      new CommandError(`ERR exactly one of ${choices} can be specified for ${this.#args[0]}`);
    if (this.destination !== undefined && this.hasDetails) {
      const subject = needsArea ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS';
      const details = 'WITHDIST, WITHHASH and WITHCOORD options';
      throw new CommandError(`ERR ${subject} is not compatible with ${details}`);
    }
    if (needsArea && this.#from === undefined) throw onlyOne('FROMMEMBER or FROMLONLAT');
    if (needsArea && this.#by === undefined) throw onlyOne('BYRADIUS and BYBOX');
    const hasCount = Number.isFinite(this.count);
    if (this.takesAny && !hasCount) {
      throw new CommandError('ERR the ANY argument requires COUNT argument');
    }
    if (hasCount && !this.takesAny) this.order ||= 1;
  }
}
