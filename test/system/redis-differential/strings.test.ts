import { keys } from './families/keys.js';
import { bitFields, bits, counters, hyperLogLogs, strings } from './families/strings.js';
import { compareWithRedis } from './harness/differential.js';
import { StoreSubject } from './harness/store-subject.js';

compareWithRedis(
  [strings, counters, bits, bitFields, hyperLogLogs, keys],
  () => new StoreSubject(),
);
