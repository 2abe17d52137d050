import { newEngine } from '../../../packages/redis/lua/test/support/script-server.js';
import { functions } from './families/functions.js';
import { scriptLibraries, scripts } from './families/scripts.js';
import { compareWithRedis } from './harness/differential.js';
import { StoreSubject } from './harness/store-subject.js';

compareWithRedis(
  [scripts, scriptLibraries, functions],
  () => new StoreSubject({ scripts: newEngine() }),
);
