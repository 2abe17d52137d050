/** Turns the result of `cashe import --dry-run` into settings and container sizes. */
import { sizeText } from '@cashe/codec/units';
import type { MemoryNeeds } from '@cashe/migration';
import { containerBytesFor } from '@cashe/server/config';

const MIB = 1024 * 1024;
/** Every cluster allows values of this size by default. */
const SMALL_VALUE_BYTES = 4 * MIB;
const SPARE_PART = 0.25;

export function describeNeeds({ bytesByType, valueBytesMax }: MemoryNeeds): string[] {
  const sizes = [...bytesByType].sort(([, one], [, other]) => other - one);
  const bytes = sizes.reduce((sum, [, size]) => sum + size, 0);
  const container = (countedBytes: number): string =>
    `${containerBytesFor(countedBytes) / MIB} MiB`;
  const lines = [
    `cache.max_bytes needed: ${sizeText(bytes)} (${bytes} bytes)`,
    ...sizes.map(([type, size]) => `  ${type}: ${sizeText(size)}`),
    `container per node: at least ${container(bytes)}, or ` +
      `${container(bytes * (1 + SPARE_PART))} for ${100 * SPARE_PART} % more data`,
  ];
  if (valueBytesMax <= SMALL_VALUE_BYTES) return lines;
  const valueMib = Math.ceil(valueBytesMax / MIB);
  return [...lines, `cache.max_value_bytes needed: ${valueMib} MiB`];
}
