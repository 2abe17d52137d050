/**
 * A geospatial index is a sorted set whose scores are 52-bit geohashes, as in Redis: the bits of a
 * position's column and row in a grid, interleaved. A coarser cell is a range of scores.
 */
import type { Bytes } from '@cashe/codec';
import { doubleOf } from '../collections/shared/double.js';
import { CommandError } from '../errors.js';

export interface Point {
  readonly longitude: number;
  readonly latitude: number;
}

/** A cell of the grid that has 2^`level` columns and rows. */
export interface Cell {
  readonly column: number;
  readonly row: number;
  readonly level: number;
}

export const LEVEL_MAX = 26;
const LONGITUDE_MAX = 180;
/** The limit of the Web Mercator projection. */
const LATITUDE_MAX = 85.05112878;
/** Coordinates are interleaved in two halves, because bit operations have only 32 bits. */
const HALF_BITS = 13;
const HALF_SCORE = 4 ** HALF_BITS;
const BASE32 = '0123456789bcdefghjkmnpqrstuvwxyz';

export function pointOf(longitudeText: Bytes, latitudeText: Bytes): Point {
  const [longitude, latitude] = [doubleOf(longitudeText), doubleOf(latitudeText)];
  if (Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX) {
    return { longitude, latitude };
  }
  const pair = [longitude, latitude].map((one) => one.toFixed(6).replace('Infinity', 'inf'));
  throw new CommandError(`ERR invalid longitude,latitude pair ${pair.join()}`);
}

export function cellOf(point: Point, level: number, latitudeMax: number = LATITUDE_MAX): Cell {
  const index = (degrees: number, max: number) =>
    Math.floor(((degrees + max) / (2 * max)) * 2 ** level);
  return {
    column: index(point.longitude, LONGITUDE_MAX),
    row: index(point.latitude, latitudeMax),
    level,
  };
}

/** Returns a cell's south-west corner, or with an offset of 1, its north-east corner. */
export function cornerOf({ column, row, level }: Cell, offset: 0 | 1): Point {
  const degrees = (index: number, max: number) => -max + ((index + offset) / 2 ** level) * 2 * max;
  return { longitude: degrees(column, LONGITUDE_MAX), latitude: degrees(row, LATITUDE_MAX) };
}

/** Moves the lowest 16 bits to the even positions. */
function spread(value: number): number {
  let bits = (value | (value << 8)) & 0x00ff00ff;
  bits = (bits | (bits << 4)) & 0x0f0f0f0f;
  bits = (bits | (bits << 2)) & 0x33333333;
  return (bits | (bits << 1)) & 0x55555555;
}

/** The inverse of `spread`. */
function gather(value: number): number {
  let bits = value & 0x55555555;
  bits = (bits | (bits >>> 1)) & 0x33333333;
  bits = (bits | (bits >>> 2)) & 0x0f0f0f0f;
  bits = (bits | (bits >>> 4)) & 0x00ff00ff;
  return (bits | (bits >>> 8)) & 0xffff;
}

/** Returns the lowest score within the cell. */
export function scoreOf({ column, row, level }: Cell): number {
  const mask = 2 ** HALF_BITS - 1;
  const high = 2 * spread(column >> HALF_BITS) + spread(row >> HALF_BITS);
  const low = 2 * spread(column & mask) + spread(row & mask);
  return (high * HALF_SCORE + low) * 4 ** (LEVEL_MAX - level);
}

/** Returns the centre of the score's cell. ZADD can store any score, which gives some point. */
export function pointAt(score: number): Point {
  const [high, low] = [score / HALF_SCORE, score % HALF_SCORE];
  const cell = {
    column: (gather(high >>> 1) << HALF_BITS) | gather(low >>> 1),
    row: (gather(high) << HALF_BITS) | gather(low),
    level: LEVEL_MAX,
  };
  const [from, to] = [cornerOf(cell, 0), cornerOf(cell, 1)];
  return {
    longitude: Math.min((from.longitude + to.longitude) / 2, LONGITUDE_MAX),
    latitude: Math.min((from.latitude + to.latitude) / 2, LATITUDE_MAX),
  };
}

/** Returns the standard geohash, whose rows span both poles. Its 11th character is always 0. */
export function geohashOf(point: Point): Bytes {
  const bits = scoreOf(cellOf(point, LEVEL_MAX, 90));
  let text = '';
  for (let shift = 2 * LEVEL_MAX - 5; shift > 0; shift -= 5) {
    text += BASE32[Math.floor(bits / 2 ** shift) % 32];
  }
  return `${text}0`;
}
