import { deriveLimits, encodedOpBytes, keySpanOf, opFor, RECENCY_HINTS_MAX } from '@cashe/codec';
import { envelopeBytesMax, recencyHintBytesMax } from '@cashe/store';
import { blockBytes } from '@cashe/wal';
import { describe, expect, it } from '@jest/globals';
import { steadyLoad } from '../../src/cli/steady-load.js';
import { SeededRandom } from '../../src/environment/random.js';
import { type Swarm, swarmOf } from '../../src/run/swarm.js';

const LONGEST_KEY = 'k199';
const LONGEST_PRINCIPAL = 'client/u99';
const LONGEST_TTL_MS = 86_400_000;
const ENTRY_FRAMING_BYTES = 1_024;

/** The largest entry that a node can propose after a long pause. It must fit in a WAL block. */
function largestEntryBytes({ valueBytes }: Swarm): number {
  const { batchBytesMax, batchOpsMax } = deriveLimits(2 ** 20);
  const op = opFor.set(LONGEST_KEY, new Uint8Array(valueBytes), LONGEST_TTL_MS, true);
  return (
    Math.min(batchBytesMax, batchOpsMax * encodedOpBytes(op)) +
    envelopeBytesMax(LONGEST_PRINCIPAL, batchOpsMax) +
    RECENCY_HINTS_MAX * recencyHintBytesMax(keySpanOf(LONGEST_KEY)) +
    ENTRY_FRAMING_BYTES
  );
}

describe('a simulated cluster', () => {
  it('splits automatically only in runs whose clients support splits', () => {
    const times = new Set<number>();
    for (let seed = 0; seed < 100; seed += 1) {
      const { hostConfig, ranges, rogueCount, splitGapMs } = swarmOf(new SeededRandom(seed));
      times.add(hostConfig.splitAfterMs);
      expect(hostConfig.splitAfterMs < Infinity).toBe(splitGapMs > 0);
      if (splitGapMs > 0) expect([ranges, rogueCount]).toEqual([false, 0]);
    }
    expect(times).toEqual(new Set([1_000, 10_000, Infinity]));
  });
});

describe('the log of a simulated node', () => {
  const drawn = Array.from({ length: 100 }, (_, seed) => swarmOf(new SeededRandom(seed)));
  const swarms = [...drawn, ...drawn.slice(0, 1).map(steadyLoad)];

  it('is generated for small, medium and large values', () => {
    expect(new Set(drawn.map(({ valueBytes }) => valueBytes))).toEqual(new Set([12, 200, 1_500]));
  });

  it('has blocks that hold the largest entry, and segments that hold two blocks', () => {
    for (const swarm of swarms) {
      expect(swarm.blockBytesMax).toBeGreaterThan(largestEntryBytes(swarm));
      expect(swarm.segmentBytes).toBeGreaterThanOrEqual(2 * blockBytes(swarm.blockBytesMax));
    }
  });
});
