const FIRST_SEED = Number(process.env.TEST_SEED ?? 1);

/** `CACHING_SEEDS=500` runs that many seeds from `TEST_SEED` on. */
export function seeds(countByDefault: number): number[] {
  const length = Number(process.env.CACHING_SEEDS ?? countByDefault);
  return Array.from({ length }, (_, at) => FIRST_SEED + at);
}
