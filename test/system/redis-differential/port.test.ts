// The same sequences through the Redis port, the log and the store of a real node.
import { hashes, lists, sets } from './families/collections.js';
import { keys } from './families/keys.js';
import { sortedSets } from './families/sorted-sets.js';
import { streamGroups } from './families/stream-groups.js';
import { streams } from './families/streams.js';
import { bits, counters, strings } from './families/strings.js';
import { compareWithRedis } from './harness/differential.js';
import { openNode } from './harness/node-subject.js';

/** Few, because the writes wait for the disk. */
const SEEDS = 3;

compareWithRedis(
  [strings, counters, bits, keys, hashes, sets, lists, sortedSets, streams, streamGroups],
  openNode,
  SEEDS,
);
