/** Distances on a spherical Earth, and the cells that a search must read to cover an area. */
import { type Cell, cellOf, cornerOf, LEVEL_MAX, type Point, scoreOf } from './grid.js';

/** Redis's value, so that distances are the same. */
const EARTH_RADIUS_M = 6372797.560856;
const HALF_EQUATOR_M = 20037726.37;
const RADIANS_PER_DEGREE = Math.PI / 180;
/** A cell and its neighbours as steps east and north, in the order of Redis's unsorted results. */
const NEIGHBOURS = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

/** A circle has its radius as both extents. */
export interface Shape {
  readonly isCircle: boolean;
  readonly halfWidthM: number;
  readonly halfHeightM: number;
}

function radians(degrees: number): number {
  return degrees * RADIANS_PER_DEGREE;
}

function meridianDistance(from: Point, to: Point): number {
  return EARTH_RADIUS_M * Math.abs(radians(to.latitude) - radians(from.latitude));
}

/** The haversine distance in metres. */
export function distanceBetween(from: Point, to: Point): number {
  const across = Math.sin((radians(to.longitude) - radians(from.longitude)) / 2);
  if (across === 0) return meridianDistance(from, to);
  const [one, other] = [radians(from.latitude), radians(to.latitude)];
  const along = Math.sin((other - one) / 2);
  const haversine = along * along + Math.cos(one) * Math.cos(other) * across * across;
  return 2 * EARTH_RADIUS_M * Math.asin(Math.sqrt(Math.min(1, haversine)));
}

/** Returns the point's distance from the centre, or undefined if it is outside the shape. */
export function distanceWithin(centre: Point, shape: Shape, point: Point): number | undefined {
  if (shape.isCircle) {
    const distanceM = distanceBetween(centre, point);
    return distanceM > shape.halfWidthM ? undefined : distanceM;
  }
  if (meridianDistance(centre, point) > shape.halfHeightM) return undefined;
  const onMeridian = { longitude: centre.longitude, latitude: point.latitude };
  if (distanceBetween(point, onMeridian) > shape.halfWidthM) return undefined;
  return distanceBetween(centre, point);
}

/** Returns the south-west and north-east corners of a box around the shape. */
function boundsOf({ longitude, latitude }: Point, shape: Shape): readonly [Point, Point] {
  const along = shape.halfHeightM / EARTH_RADIUS_M / RADIANS_PER_DEGREE;
  const polewards = radians(latitude < 0 ? latitude - along : latitude + along);
  const across = shape.halfWidthM / EARTH_RADIUS_M / Math.cos(polewards) / RADIANS_PER_DEGREE;
  return [
    { longitude: longitude - across, latitude: latitude - along },
    { longitude: longitude + across, latitude: latitude + along },
  ];
}

/** Chooses cells that are about as large as the shape. They get narrower towards the poles. */
function levelOf({ latitude }: Point, { isCircle, halfWidthM, halfHeightM }: Shape): number {
  const radiusM = isCircle ? halfWidthM : Math.hypot(halfWidthM, halfHeightM);
  if (radiusM === 0) return LEVEL_MAX;
  let level = -1 - Number(Math.abs(latitude) > 66) - Number(Math.abs(latitude) > 80);
  for (let spanM = radiusM; spanM < HALF_EQUATOR_M; spanM *= 2) level++;
  return Math.min(Math.max(level, 1), LEVEL_MAX);
}

/** The grid wraps around at its edges. */
function neighbourOf({ column, row, level }: Cell, east: number, north: number): Cell {
  const moved = (index: number, step: number) =>
    step === 0 ? index : (index + step) & (2 ** level - 1);
  return { column: moved(column, east), row: moved(row, north), level };
}

function reaches(cell: Cell, [from, to]: readonly [Point, Point]): boolean {
  const [southWest, northEast] = [neighbourOf(cell, -1, -1), neighbourOf(cell, 1, 1)];
  const [low, high] = [cornerOf(southWest, 0), cornerOf(northEast, 1)];
  if (low.longitude > from.longitude || low.latitude > from.latitude) return false;
  return high.longitude >= to.longitude && high.latitude >= to.latitude;
}

/** Returns up to nine ranges of scores that cover the shape. Each excludes its end. */
export function scoreRangesOf(centre: Point, shape: Shape): (readonly [number, number])[] {
  const bounds = boundsOf(centre, shape);
  const [from, to] = bounds;
  let cell = cellOf(centre, levelOf(centre, shape));
  if (cell.level > 1 && !reaches(cell, bounds)) cell = cellOf(centre, cell.level - 1);
  const [low, high] = [cornerOf(cell, 0), cornerOf(cell, 1)];
  const isNeeded = (step: number, axis: keyof Point): boolean => {
    if (step === 0 || cell.level < 2) return true;
    return step < 0 ? low[axis] >= from[axis] : high[axis] <= to[axis];
  };
  const starts = NEIGHBOURS.filter(
    ([east, north]) => isNeeded(east, 'longitude') && isNeeded(north, 'latitude'),
  ).map(([east, north]) => scoreOf(neighbourOf(cell, east, north)));
  return [...new Set(starts)].map((start) => [start, start + 4 ** (LEVEL_MAX - cell.level)]);
}
