import { hashes, lists, sets } from './families/collections.js';
import { lexicalSets, sortedSets } from './families/sorted-sets.js';
import { cappedStreams, streams } from './families/streams.js';
import { compareWithRedis } from './harness/differential.js';
import { ModelSubject } from './harness/model-subject.js';

compareWithRedis(
  [hashes, sets, lists, sortedSets, lexicalSets, streams, cappedStreams],
  () => new ModelSubject(),
);
