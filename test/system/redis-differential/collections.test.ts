import { hashes, lists, sets } from './families/collections.js';
import { fieldTtls } from './families/field-ttls.js';
import { geo } from './families/geo.js';
import { lexicalSets, sortedSets } from './families/sorted-sets.js';
import { sorting } from './families/sorting.js';
import { streamGroups } from './families/stream-groups.js';
import { cappedStreams, streams } from './families/streams.js';
import { Coverage } from './harness/coverage.js';
import { compareWithRedis } from './harness/differential.js';
import { StoreSubject } from './harness/store-subject.js';

const SEEDS = 24;
const coverage = new Coverage();

compareWithRedis(
  [
    hashes,
    fieldTtls,
    sets,
    lists,
    sortedSets,
    lexicalSets,
    streams,
    cappedStreams,
    streamGroups,
    geo,
    sorting,
  ],
  () => new StoreSubject({}, coverage),
  SEEDS,
);

// This test evaluates the ones above, so it needs all their sequences.
if (process.env.REDIS_SEED === undefined) {
  test('every collection command was compared on a packed collection and on a tree', () => {
    expect(coverage.gaps()).toEqual([]);
  });
}
