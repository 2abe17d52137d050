import { keys } from './families/keys.js';
import { bits, counters, strings } from './families/strings.js';
import { compareWithRedis } from './harness/differential.js';
import { StoreSubject } from './harness/store-subject.js';

compareWithRedis([strings, counters, bits, keys], () => new StoreSubject());
